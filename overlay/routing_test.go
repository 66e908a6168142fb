package overlay

import (
	"fmt"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// In a small ring Kademlia's table comes to hold every other peer, also those
// that nobody asked anything by way of Kademlia, and loses those that leave.
func TestKadTableFills(t *testing.T) { virtual(t, testKadTableFills) }

func testKadTableFills(t *testing.T) {
	nodes := ringOf(t, 5, Config{})
	full := func(want int) func() error {
		return func() error {
			for _, n := range nodes {
				if got := n.mesh.Host.Kad().RoutingTable().Size(); got != want {
					return fmt.Errorf("%s: %d peers in the table, want %d", n.Name(), got, want)
				}
			}
			return nil
		}
	}
	wait.Until(t, "full tables", full(4))
	gone := nodes[4]
	nodes = nodes[:4]
	if err := gone.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "tables without the peer that left", full(3))
	if err := nodes[1].Routing().Bootstrap(t.Context()); err != nil {
		t.Error(err)
	}
}

// A ring of one has nobody to ask, which is no failure.
func TestRoutingAlone(t *testing.T) { virtual(t, testRoutingAlone) }

func testRoutingAlone(t *testing.T) {
	n := joinTest(t, nil, Config{})
	r, ctx := n.Routing(), t.Context()
	key := cid.MustParse("bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku")
	if err := r.Provide(ctx, key, true); err != nil {
		t.Error(err)
	}
	var found []peer.ID
	for info := range r.FindProvidersAsync(ctx, key, 0) {
		found = append(found, info.ID)
	}
	if len(found) != 1 || found[0].String() != n.ID() {
		t.Errorf("providers %v", found)
	}
	stranger, err := peer.Decode("12D3KooWQnwEGNqcM2nAcPtRR9rAX8Hrg4k9kJLCHoTR5chJfz6d")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.FindPeer(ctx, stranger); err != routing.ErrNotFound {
		t.Errorf("find a stranger: %v", err)
	}
	if err := r.PutValue(ctx, "/v/alone", []byte("x")); err != nil {
		t.Error(err)
	}
	if v, err := r.GetValue(ctx, "/v/alone"); err != nil || string(v) != "x" {
		t.Errorf("get: %q, %v", v, err)
	}
	if _, err := r.GetValue(ctx, "/v/none"); err != routing.ErrNotFound {
		t.Errorf("get of what is not there: %v", err)
	}
}
