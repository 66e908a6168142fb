package overlay

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
)

// All peers of a ring stop and start again at another port, each on its machine. They find each other, though what
// they remember of each other holds no more.
func TestAllPortsChange(t *testing.T) { virtual(t, testAllPortsChange) }

func testAllPortsChange(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	homes := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	network := bubble.NetworkOf(t)
	hosts := []*memnet.Host{network.NewHost(), network.NewHost(), network.NewHost()}
	start := func(i, port int, first *Node) *Node {
		cfg := Config{
			Home: homes[i], Create: first == nil, Open: true, Shards: 16,
			Network: hosts[i], Listen: []string{fmt.Sprintf("/ip4/%s/tcp/%d", hosts[i].IP(), port)},
		}
		if first != nil {
			cfg.Peers = first.Addrs()
		}
		ctx, cancel := context.WithTimeout(t.Context(), giveUp)
		defer cancel()
		n, err := Join(ctx, cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Close() })
		return n
	}
	port := 4000
	nodes := []*Node{start(0, port, nil)}
	nodes = append(nodes, start(1, port, nodes[0]), start(2, port, nodes[0]))
	whole := func() error {
		for _, n := range nodes {
			if v := n.mesh.View(); v.Len() != len(nodes) {
				return fmt.Errorf("%s sees %d peers", n.Name(), v.Len())
			}
		}
		return nil
	}
	wait.Until(t, "a ring of three", whole)
	wait.Until(t, "all remember all", func() error {
		for _, n := range nodes {
			if known := n.mesh.Home.Book().Contacts(); len(known) != len(nodes)-1 {
				return fmt.Errorf("%s remembers %d peers", n.Name(), len(known))
			}
		}
		return nil
	})
	for _, n := range nodes {
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	port = 5000
	for i := range nodes {
		nodes[i] = start(i, port, nil)
	}
	wait.Until(t, "the ring is whole again", whole)
}

// A peer that is told to join by itself says so, and one that is among others on a list leaves itself out.
func TestJoinByItself(t *testing.T) { virtual(t, testJoinByItself) }

func testJoinByItself(t *testing.T) {
	home := t.TempDir()
	cfg := listening(t, Config{Home: home, Engine: "memory"})
	_, err := Join(t.Context(), cfg) // makes the identity
	var e *client.Error
	if !errors.As(err, &e) || e.Code != client.CodeNoRing {
		t.Fatal(err)
	}
	id := idOfHome(t, home)
	own := "/ip4/127.0.0.1/tcp/4747/p2p/" + id
	cfg.Peers = []string{own}
	_, err = Join(t.Context(), cfg)
	wantCode(t, err, client.CodeBadAddress)
	first, _ := startAt(t, t.TempDir())
	cfg.Peers = append(first.Addrs(), own)
	n, err := Join(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

// idOfHome returns the ID of a home's peer.
func idOfHome(t *testing.T, dir string) string {
	t.Helper()
	home, err := bootstrap.OpenHome(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	key, err := home.Identity()
	if err != nil {
		t.Fatal(err)
	}
	id, err := p2p.IDOf(key)
	if err != nil {
		t.Fatal(err)
	}
	return p2p.FormatPeerID(id)
}
