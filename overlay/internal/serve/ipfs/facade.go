package ipfs

import (
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Facade offers the ring as datastores and as libp2p's routing. Its methods may be called from any
// goroutine.
type Facade struct {
	keys Keys
	mesh *mesh.Peer
}

// New returns a facade for the ring that keys and mesh belong to.
func New(keys Keys, mesh *mesh.Peer) *Facade {
	return &Facade{keys: keys, mesh: mesh}
}
