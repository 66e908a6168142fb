package simnet_test

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/netsim/cluster/simnet"
)

const methodEcho rpc.Method = 1

// newPeer starts a peer's host, with Kademlia, as host i of the network.
func newPeer(t *testing.T, n *simnet.Network, i int, key crypto.PrivKey) *p2p.Host {
	t.Helper()
	registry := rpc.NewRegistry()
	registry.Handle(methodEcho, rpc.Spec{Name: "echo", Role: rpc.RoleMember}, func(_ context.Context, req *rpc.Request) ([]byte, error) {
		return bytes.Clone(req.Payload), nil
	})
	h, err := p2p.New(t.Context(), p2p.Config{
		Key:       key,
		Listen:    []string{n.ListenAddr(i).String()},
		ListenUDP: n.ListenUDP(i),
		Ring:      []byte("test"),
		Registry:  registry,
	})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// A peer's calls cross the network, stop at a partition, and work again with the
// one that was started in place of a peer that was killed.
func testPeers(t *testing.T) {
	n, err := simnet.New(simnet.Settings{Latency: latency, Loss: 0.02, Seed: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	keyA, keyB := newKey(t), newKey(t)
	a, b := newPeer(t, n, 0, keyA), newPeer(t, n, 1, keyB)
	defer func() {
		a.Close()
		b.Close()
	}()
	call := func(limit time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		_, err := a.Call(ctx, b.ID(), rpc.Header{Method: methodEcho}, []byte("hello"))
		return err
	}
	answers := func() error { return call(2 * time.Second) }
	if _, err := a.Connect(t.Context(), n.ListenAddr(1).String()+"/p2p/"+p2p.FormatPeerID(b.ID())); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "first call", answers)

	n.Partition([]int{0})
	if err := call(500 * time.Millisecond); err == nil {
		t.Error("a call crossed a partition")
	}
	n.Heal()
	wait.Until(t, "after the partition", answers)

	b.Kill()
	if err := call(500 * time.Millisecond); err == nil {
		t.Error("a peer that was killed answers")
	}
	b = newPeer(t, n, 1, keyB)
	wait.Until(t, "after the restart", answers)
}

func TestPeers(t *testing.T) {
	tier.Real(t)
	testPeers(t)
}

func TestPeersInVirtualTime(t *testing.T) {
	synctest.Test(t, testPeers)
}

// TestSilentManyInVirtualTime has a host dial more peers in vain than would do for libp2p to take
// its network for one that lets no UDP through: it still reaches the one that answers.
func TestSilentManyInVirtualTime(t *testing.T) {
	for name, listen := range map[string]func(t *testing.T, n *simnet.Network) (host.Host, io.Closer){
		"host of a peer": func(t *testing.T, n *simnet.Network) (host.Host, io.Closer) {
			p := newPeer(t, n, 0, newKey(t))
			return p.Libp2p(), p
		},
		"ready host": func(t *testing.T, n *simnet.Network) (host.Host, io.Closer) {
			h := newHost(t, n, 0, newKey(t))
			return h, h
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, err := simnet.New(simnet.Settings{Latency: latency, Seed: 3})
				if err != nil {
					t.Fatal(err)
				}
				defer n.Close()
				a, end := listen(t, n)
				defer end.Close()
				b := newHost(t, n, 1, newKey(t))
				defer b.Close()
				dial := func(id peer.ID, at int) error {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					return a.Connect(ctx, peer.AddrInfo{ID: id, Addrs: []multiaddr.Multiaddr{n.ListenAddr(at)}})
				}
				for range 120 {
					id, err := peer.IDFromPublicKey(newKey(t).GetPublic())
					if err != nil {
						t.Fatal(err)
					}
					if dial(id, 2) == nil {
						t.Fatal("reached nobody")
					}
				}
				if err := dial(b.ID(), 1); err != nil {
					t.Errorf("after that: %v", err)
				}
			})
		})
	}
}
