package ipfs

import (
	"context"
	"io"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Facade offers the ring as datastores and as libp2p's routing. Its methods may be called from any
// goroutine.
type Facade struct {
	keys Keys
	mesh *mesh.Peer
}

// Keys are the calls of the ring that datastores and routing are built on. A member carries them out by
// itself, and a guest has members do it.
type Keys interface {
	// Get does the work of Node.Get, where it is documented; so do the others.
	Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error)
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
	GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error)
	PutStream(ctx context.Context, key string, r io.Reader, opts ...client.PutOption) (client.Receipt, error)
	Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error)
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
}

// New returns a facade for the ring that keys and mesh belong to.
func New(keys Keys, mesh *mesh.Peer) *Facade {
	return &Facade{keys: keys, mesh: mesh}
}
