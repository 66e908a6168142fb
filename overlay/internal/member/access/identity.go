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
func (a *Access) Identify() (err error) {
	switch {
	case a.Config.Host != nil:
		a.mesh.Key = a.Config.Host.Peerstore().PrivKey(a.Config.Host.ID())
	case a.mesh.Home != nil:
		a.mesh.Key, err = a.mesh.Home.Identity()
	default:
		a.mesh.Key, err = bootstrap.NewIdentity(rand.Reader)
	}
	if err != nil {
		return HomeError(err)
	}
	if a.mesh.Key == nil {
		return errors.New("config Host: the host does not have its own private key")
	}
	if a.mesh.Self.Peer, err = p2p.IDOf(a.mesh.Key); err != nil {
		return err
	}
	if !p2p.HasKey(a.mesh.Self.Peer) {
		return &client.Error{
			Code:    client.CodeUsage,
			Message: fmt.Sprintf("config Host: the host's identity is a key of type %v, by which no peer could check what this one signs", a.mesh.Key.Type()),
			Fix:     "give the host an Ed25519 key: libp2p.Identity(key), with a key of crypto.GenerateEd25519Key",
		}
	}
	return nil
}
