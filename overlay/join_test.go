package overlay

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// tryJoin starts a peer, and closes it when the test ends.
func tryJoin(t testing.TB, cfg Config) (*Node, error) {
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	n, err := Join(ctx, cfg)
	if err == nil {
		t.Cleanup(func() {
			if err := n.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	return n, err
}

// joinTest starts a peer of an open ring, at a contact if there is one.
func joinTest(t testing.TB, contact *Node, cfg Config) *Node {
	t.Helper()
	cfg.SeatAfter = cmp.Or(cfg.SeatAfter, time.Nanosecond)
	cfg.Shards, cfg.Create, cfg.Open = cmp.Or(cfg.Shards, 16), contact == nil, true
	if contact != nil {
		cfg.Peers = contact.Addrs()
	}
	n, err := tryJoin(t, listening(t, cfg))
	wait.NoError(t, err)
	return n
}

// ringOf starts the peers of an open ring. It does not wait until they have their shards.
func ringOf(t testing.TB, peers int, cfg Config) []*Node {
	t.Helper()
	nodes := make([]*Node, peers)
	for i := range nodes {
		nodes[i] = joinTest(t, nodes[0], cfg)
	}
	return nodes
}

// settledRing is ringOf, and waits until each shard has three replicas that agree, or one at each peer of a smaller ring.
func settledRing(t testing.TB, peers int, cfg Config) []*Node {
	t.Helper()
	nodes := ringOf(t, peers, cfg)
	wait.Until(t, "all shards have their replicas", func() error { return alike(nodes, min(peers, 3)) })
	return nodes
}

// trio is a settledRing of three peers.
func trio(t *testing.T, cfg Config) []*Node { return settledRing(t, 3, cfg) }

// inClosed starts the first peer of a closed ring, or one that joins with a token of inviter's.
func inClosed(t *testing.T, inviter *Node, edit func(*Config)) (*Node, error) {
	t.Helper()
	cfg := Config{Shards: 16, Create: inviter == nil, SeatAfter: time.Nanosecond}
	cfg = listening(t, cfg, "/ip4/127.0.0.1/udp/0/quic-v1")
	if inviter != nil {
		cfg.Peers = []string{invite(t, inviter, client.InviteSpec{}).Token}
	}
	if edit != nil {
		edit(&cfg)
	}
	return tryJoin(t, cfg)
}

// closedRing starts the peers of a closed ring.
func closedRing(t *testing.T, peers int, edit func(*Config)) []*Node {
	t.Helper()
	nodes := make([]*Node, peers)
	for i := range nodes {
		var err error
		if nodes[i], err = inClosed(t, nodes[0], edit); err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}
