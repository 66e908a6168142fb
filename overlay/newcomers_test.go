package overlay

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// joinOld returns founders of a ring that is days old by their memory. Newcomers are to stay
// for ten minutes before they may take a live peer's seat.
func joinOld(t *testing.T, founders int, cfg Config) []*Node {
	t.Helper()
	cfg.SeatAfter = 10 * time.Minute
	nodes := ringOf(t, founders, cfg)
	for _, n := range nodes {
		remember(n, nodes)
	}
	wait.Until(t, "all founders vote", func() error { return alike(nodes, founders) })
	return nodes
}

// remember makes a peer believe that the ring is two days old, and that some peers founded it.
func remember(n *Node, founders []*Node) {
	then := time.Now().Add(-48 * time.Hour)
	n.replica.Tenure.Mu.Lock()
	defer n.replica.Tenure.Mu.Unlock()
	n.replica.Tenure.Created = then
	if len(founders) > 0 {
		n.replica.Tenure.Book = bootstrap.NewStays(time.Hour)
	}
	for _, other := range founders {
		n.replica.Tenure.Book.Came(other.mesh.Self.Peer, then)
	}
	n.placement.Kick()
}

// allSeeAll waits until each peer has all others in its view.
func allSeeAll(t *testing.T, nodes []*Node) {
	t.Helper()
	wait.Until(t, "all see all", func() error {
		for _, n := range nodes {
			if n.mesh.View().Len() != len(nodes) {
				return fmt.Errorf("%s sees %d peers", n.Name(), n.mesh.View().Len())
			}
		}
		return nil
	})
}

// Newcomers who hold copies, and have no votes for a day, are no trouble: a wait ends, and nothing
// is said to move or to lack copies.
func TestNewcomersAreWell(t *testing.T) {
	t.Parallel()
	for _, ring := range []struct {
		founders, newcomers int
		mayStop             bool // a founder may be stopped
	}{{1, 1, false}, {1, 2, false}, {2, 1, true}, {2, 2, true}, {3, 1, true}} {
		bubble.Sub(t, fmt.Sprintf("%d and %d", ring.founders, ring.newcomers), func(t *testing.T) {
			cfg := Config{SeatAfter: 10 * time.Minute}
			nodes := joinOld(t, ring.founders, cfg)
			for i := range 20 {
				if _, err := nodes[0].Put(t.Context(), fmt.Sprintf("k/%d", i), []byte("v")); err != nil {
					t.Fatal(err)
				}
			}
			for range ring.newcomers {
				nodes = append(nodes, joinTest(t, nodes[0], cfg))
			}
			allSeeAll(t, nodes)
			for i, n := range nodes {
				var last client.Health
				wait.Until(t, n.Name()+" waited", func() (err error) {
					last, err = n.Health(t.Context())
					if err == nil && (!last.Well || !last.MayStop && !last.NeedsPeers) {
						err = fmt.Errorf("%+v", last)
					}
					return err
				})
				if want := i >= ring.founders || ring.mayStop; last.MayStop != want || !want && last.StopWhy == "" {
					t.Errorf("peer %d may stop: %t, %s", i, last.MayStop, last.StopWhy)
				}
				if s, err := n.Status(t.Context()); err != nil || s.UnderReplicated > 0 || s.Unavailable != nil {
					t.Errorf("status of peer %d: %+v, %v", i, s, err)
				}
				if d, err := n.Doctor(t.Context()); err != nil || checkNamed(t, d, "keys").State != client.CheckOK {
					t.Errorf("doctor at peer %d: %+v, %v", i, d, err)
				}
			}
		})
	}
}

// A namespace that is given five replicas while newcomers are there goes on without them, whoever
// gave it: the founders are a majority of each shard's voters from the start.
func TestBankAmongNewcomers(t *testing.T) {
	t.Parallel()
	for _, by := range []string{"founder", "newcomer"} {
		for _, founders := range []int{1, 3} {
			bubble.Sub(t, fmt.Sprintf("%d founders, by a %s", founders, by), func(t *testing.T) {
				nodes := joinOld(t, founders, Config{})
				for range 4 {
					n := joinTest(t, nodes[0], Config{SeatAfter: 10 * time.Minute})
					remember(n, nil)
					nodes = append(nodes, n)
				}
				allSeeAll(t, nodes)
				giver := nodes[0]
				if by == "newcomer" {
					giver = nodes[len(nodes)-1]
				}
				if _, err := giver.SetNamespace(t.Context(), Namespace{Name: "five", Replicas: 5}); err != nil {
					t.Fatal(err)
				}
				for _, id := range nodes[0].kv.ShardsOfBank(5) {
					c, old := newestConfig(nodes, id), 0
					for _, n := range nodes[:founders] {
						if c.IsVoter(n.mesh.Self) {
							old++
						}
					}
					if old < len(c.Voters)/2+1 {
						t.Errorf("shard %d: %d of %d voters are founders", id, old, len(c.Voters))
					}
				}
				const keys = 40
				put := func(value string) {
					t.Helper()
					ctx, cancel := context.WithTimeout(t.Context(), giveUp)
					defer cancel()
					for i := range keys {
						if _, err := nodes[0].Put(ctx, fmt.Sprintf("five/%d", i), []byte(value)); err != nil {
							t.Fatalf("put %s: %v", value, err)
						}
					}
				}
				put("with newcomers")
				for _, n := range nodes[founders:] {
					n.Kill()
				}
				for i := range keys {
					ctx, cancel := context.WithTimeout(t.Context(), giveUp)
					rec, err := nodes[0].Get(ctx, fmt.Sprintf("five/%d", i))
					cancel()
					if err != nil || string(rec.Value) != "with newcomers" {
						t.Fatalf("%q, %v", rec.Value, err)
					}
				}
				put("without them")
			})
		}
	}
}
