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

// forTest returns cfg with few shards, and with seats for newcomers at once, unless it says otherwise.
func forTest(cfg Config) Config {
	cfg.Shards, cfg.SeatAfter = cmp.Or(cfg.Shards, 16), cmp.Or(cfg.SeatAfter, time.Nanosecond)
	return cfg
}

// joinTest starts a peer of an open ring, at a contact if there is one.
func joinTest(t testing.TB, contact *Node, cfg Config) *Node {
	t.Helper()
	cfg.Create, cfg.Open = contact == nil, true
	if contact != nil {
		cfg.Peers = contact.Addrs()
	}
	n, err := tryJoin(t, listening(t, forTest(cfg)))
	wait.NoError(t, err)
	return n
}

// StartRing is overlaytest.Start, and returns the nodes. That package imports this one, so only an external test file can name it.
var StartRing func(t testing.TB, peers int, configure func(i int, c *Config)) []*Node

// ringWith starts an open ring in which peer i has the settings of cfg(i).
func ringWith(t testing.TB, peers int, cfg func(i int) Config) []*Node {
	t.Helper()
	return StartRing(t, peers, func(i int, c *Config) {
		contacts := c.Peers
		*c = listening(t, forTest(cfg(i)))
		c.Create, c.Open, c.Peers = i == 0, true, contacts
	})
}

// ringOf starts the peers of an open ring. It does not wait until they have their shards.
func ringOf(t testing.TB, peers int, cfg Config) []*Node {
	t.Helper()
	return ringWith(t, peers, func(int) Config { return cfg })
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

// closedConfig returns the settings of a peer of a closed ring, as edit changes them. Without a token the peer creates the ring.
func closedConfig(t *testing.T, tokens []string, edit func(*Config)) Config {
	cfg := listening(t, forTest(Config{Create: tokens == nil, Peers: tokens}), "/ip4/127.0.0.1/udp/0/quic-v1")
	if edit != nil {
		edit(&cfg)
	}
	return cfg
}

// inClosed starts the first peer of a closed ring, or one that joins with a token of inviter's.
func inClosed(t *testing.T, inviter *Node, edit func(*Config)) (*Node, error) {
	t.Helper()
	var tokens []string
	if inviter != nil {
		tokens = []string{invite(t, inviter, client.InviteSpec{}).Token}
	}
	return tryJoin(t, closedConfig(t, tokens, edit))
}

// closedRing starts the peers of a closed ring.
func closedRing(t *testing.T, peers int, edit func(*Config)) []*Node {
	t.Helper()
	return StartRing(t, peers, func(_ int, c *Config) { *c = closedConfig(t, c.Peers, edit) })
}
