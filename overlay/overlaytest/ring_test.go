package overlaytest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

var length = overlay.Func("length", func(_ context.Context, s string) (int, error) { return len(s), nil })

func withFuncs(_ int, c *overlay.Config) { c.Funcs = []overlay.AnyFunc{length} }

// use does what programs do: keys, registers, a watch and a job, each at another node.
func use(t *testing.T, nodes []*overlay.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	at := func(i int) *overlay.Node { return nodes[i%len(nodes)] }
	watch, err := at(2).Watch(ctx, client.WatchSpec{Prefix: "use/"})
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Close()
	if _, err := at(0).Put(ctx, "use/a", []byte("one")); err != nil {
		t.Fatal(err)
	}
	if r, err := at(1).Get(ctx, "use/a"); err != nil || string(r.Value) != "one" {
		t.Fatalf("get: %q, %v", r.Value, err)
	}
	for { // a watch that changes to another replica says so first
		e, err := watch.Next(ctx)
		if err != nil {
			t.Fatal("watch:", err)
		}
		if e.Key == "use/a" {
			break
		}
	}
	reg, err := at(0).ReadRegister(ctx, "turn")
	if err == nil {
		_, err = at(1).CompareAndSwap(ctx, "turn", reg.Version, []byte(fmt.Sprint(reg.Version)))
	}
	if err != nil {
		t.Fatal("register:", err)
	}
	job, err := length.Submit(ctx, at(2), "a", "bb", "ccc")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := job.WaitAll(ctx); err != nil || fmt.Sprint(got) != "[1 2 3]" {
		t.Fatalf("job: %v, %v", got, err)
	}
}

func TestThree(t *testing.T) {
	tier.Real(t)
	began := time.Now()
	ring := overlaytest.Start(t, 3, withFuncs)
	t.Logf("three nodes in %v", time.Since(began))
	use(t, ring.Nodes())
}

// A ring needs nothing but synctest, and leaves no goroutine in the bubble.
func TestThreeInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ring := overlaytest.Start(t, 3, withFuncs)
		t.Logf("three nodes in %v", time.Since(began))
		use(t, ring.Nodes())
	})
}

func TestClosedRing(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 3, withFuncs, func(_ int, c *overlay.Config) { c.Open = false })
		use(t, ring.Nodes())
	})
}

// A node that was killed is replaced, and comes back with its data as the same peer.
func TestKillAndRestart(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 5, withFuncs)
		nodes := ring.Nodes()
		for i := range 20 {
			put(t, nodes[i%5], fmt.Sprint("k", i))
		}
		nodes[1].Kill()
		for i := range 20 {
			read(t, nodes[2], fmt.Sprint("k", i))
		}
		ring.Settle()
		again := ring.Restart(nodes[1])
		ring.Settle()
		if again.ID() != nodes[1].ID() || ring.Nodes()[1] != again {
			t.Errorf("%s came back as %s", nodes[1].ID(), again.ID())
		}
		for i := range 20 {
			read(t, again, fmt.Sprint("k", i))
		}
		use(t, ring.Nodes())
	})
}

func put(t *testing.T, n *overlay.Node, key string) {
	t.Helper()
	if _, err := n.Put(t.Context(), key, []byte("value of "+key)); err != nil {
		t.Fatalf("put %s at %s: %v", key, n.Name(), err)
	}
}

func read(t *testing.T, n *overlay.Node, key string) {
	t.Helper()
	if r, err := n.Get(t.Context(), key); err != nil || string(r.Value) != "value of "+key {
		t.Fatalf("get %s at %s: %q, %v", key, n.Name(), r.Value, err)
	}
}

// All nodes stop, and start again as after a power cut.
func TestRestartAll(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 3, withFuncs)
		put(t, ring.Nodes()[0], "k")
		for _, n := range ring.Nodes() {
			n.Kill()
		}
		for _, n := range ring.Nodes() {
			ring.Restart(n)
		}
		ring.Settle()
		read(t, ring.Nodes()[2], "k")
	})
}

// While the network is cut the larger part goes on, and the smaller one refuses.
func TestCut(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 3, withFuncs)
		nodes := ring.Nodes()
		put(t, nodes[0], "before")
		ring.Cut(nodes[0])
		put(t, nodes[1], "during")
		if _, err := nodes[0].Put(t.Context(), "alone", []byte("lost")); !errors.Is(err, overlay.ErrQuorum) {
			t.Errorf("put at a node that is cut off: %v", err)
		}
		ring.Settle()
		ring.Heal()
		ring.Settle()
		read(t, nodes[0], "before")
		read(t, nodes[0], "during")
		use(t, nodes)
	})
}

func TestTwenty(t *testing.T) {
	tier.Real(t)
	if testing.Short() {
		t.Skip("starts many peers")
	}
	began := time.Now()
	ring := overlaytest.Start(t, 20, withFuncs)
	t.Logf("20 nodes in %v", time.Since(began))
	use(t, ring.Nodes())
}

func TestTwentyInVirtualTime(t *testing.T) {
	tier.Long(t)
	bubble.Parallel(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 20, withFuncs)
		use(t, ring.Nodes())
		for _, n := range ring.Nodes()[:2] {
			n.Kill()
		}
		ring.Settle()
		use(t, ring.Nodes()[2:])
	})
}

// Of two nodes one leaves: the other has all keys.
func TestLeave(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 2)
		a, b := ring.Nodes()[0], ring.Nodes()[1]
		put(t, a, "k")
		if err := a.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		read(t, b, "k")
		put(t, b, "k")
	})
}

// Nodes with homes have their data there after a crash of all, and clients find them by those homes.
func TestHomes(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		var homes [3]string
		ring := overlaytest.Start(t, len(homes), func(i int, c *overlay.Config) {
			homes[i] = t.TempDir()
			c.Home = homes[i]
		})
		nodes := ring.Nodes()
		put(t, nodes[0], "k")
		for _, n := range nodes {
			n.Kill()
		}
		for _, n := range nodes {
			if again := ring.Restart(n); again.ID() != n.ID() {
				t.Errorf("%s came back as %s", n.ID(), again.ID())
			}
		}
		ring.Settle()
		c, err := client.Dial(t.Context(), homes[2])
		wait.NoError(t, err)
		defer c.Close()
		if r, err := c.Get(t.Context(), "k"); err != nil || string(r.Value) != "value of k" {
			t.Errorf("get: %q, %v", r.Value, err)
		}
	})
}

// What a configure function makes for a node, such as its home, lasts until the node has stopped.
func TestNodesStopFirst(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		var nodes []*overlay.Node
		nodes = overlaytest.Start(t, 2, func(i int, _ *overlay.Config) {
			t.Cleanup(func() {
				if i < len(nodes) && nodes[i].Alive() {
					t.Errorf("node %d still runs", i)
				}
			})
		}).Nodes()
	})
}

// Nodes are hosts of the bubble's network, so its sites and lines hold for them.
func TestSites(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		const delay = 40 * time.Millisecond
		network := bubble.NetworkOf(t)
		network.Link(0, 1, memnet.Line{Delay: delay})
		ring := overlaytest.Start(t, 3, func(i int, c *overlay.Config) { network.Place(min(i, 1), c.Network.(*memnet.Host)) })
		began := time.Now()
		put(t, ring.Nodes()[0], "k")
		if took := time.Since(began); took < 2*delay {
			t.Errorf("a put that needs the other site took %v", took)
		}
	})
}

// Two rings on one network have their own addresses and their own cuts.
func TestTwoRings(t *testing.T) {
	bubble.Parallel(t, func(t *testing.T) {
		a, b := overlaytest.Start(t, 3), overlaytest.Start(t, 1)
		put(t, a.Nodes()[0], "k")
		a.Cut(a.Nodes()[0])
		b.Heal()
		if _, err := a.Nodes()[0].Put(t.Context(), "k", nil); !errors.Is(err, overlay.ErrQuorum) {
			t.Errorf("put at a node that is cut off: %v", err)
		}
	})
}
