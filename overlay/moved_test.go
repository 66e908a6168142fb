package overlay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
)

// freePort returns a port of TCP that nobody has.
func freePort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp", "0.0.0.0:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

// All peers of a ring stop and start again at another port, each on its machine. They find each other, though what
// they remember of each other holds no more.
func TestAllPortsChange(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	homes := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	start := func(i, port int, first *Node) *Node {
		cfg := Config{
			Home: homes[i], Create: first == nil, Open: true, Shards: 16,
			Listen: []string{fmt.Sprintf("/ip4/127.0.%d.1/tcp/%d", i+1, port)}, // one machine each, as it were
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
	port := freePort(t)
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
	port = freePort(t)
	for i := range nodes {
		nodes[i] = start(i, port, nil)
	}
	wait.Until(t, "the ring is whole again", whole)
}

// A peer that is told to join by itself says so, and one that is among others on a list leaves itself out.
func TestJoinByItself(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	cfg := Config{Home: home, Engine: "memory", Listen: []string{"/ip4/127.0.0.1/tcp/0"}}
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
