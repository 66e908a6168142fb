package access

import (
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
)

// Identify sets this peer's identity: the key of the libp2p host that the program gave, that of the home, or a new one.
func (n *Access) Identify() (err error) {
	switch {
	case n.Config.Host != nil:
		n.mesh.Key = n.Config.Host.Peerstore().PrivKey(n.Config.Host.ID())
	case n.mesh.Home != nil:
		n.mesh.Key, err = n.mesh.Home.Identity()
	default:
		n.mesh.Key, err = bootstrap.NewIdentity(rand.Reader)
	}
	if err != nil {
		return HomeError(err)
	}
	if n.mesh.Key == nil {
		return errors.New("config Host: the host does not have its own private key")
	}
	if n.mesh.Self.Peer, err = p2p.IDOf(n.mesh.Key); err != nil {
		return err
	}
	if !p2p.HasKey(n.mesh.Self.Peer) {
		return &client.Error{
			Code:    client.CodeUsage,
			Message: fmt.Sprintf("config Host: the host's identity is a key of type %v, by which no peer could check what this one signs", n.mesh.Key.Type()),
			Fix:     "give the host an Ed25519 key: libp2p.Identity(key), with a key of crypto.GenerateEd25519Key",
		}
	}
	return nil
}
