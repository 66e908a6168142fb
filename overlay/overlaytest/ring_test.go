package overlaytest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/leaktest"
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
	began := time.Now()
	ring := overlaytest.Start(t, 3, withFuncs)
	t.Logf("three nodes in %v", time.Since(began))
	use(t, ring.Nodes())
}

func TestThreeInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ring := overlaytest.Start(t, 3, withFuncs)
		t.Logf("three nodes in %v", time.Since(began))
		use(t, ring.Nodes())
	})
}

func TestClosedRing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 3, withFuncs, func(_ int, c *overlay.Config) { c.Open = false })
		use(t, ring.Nodes())
	})
}

// A node that was killed is replaced, and comes back with its data as the same peer.
func TestKillAndRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	synctest.Test(t, func(t *testing.T) {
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
	synctest.Test(t, func(t *testing.T) {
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
	if testing.Short() {
		t.Skip("takes seconds")
	}
	began := time.Now()
	ring := overlaytest.Start(t, 20, withFuncs)
	t.Logf("20 nodes in %v", time.Since(began))
	use(t, ring.Nodes())
}

func TestTwentyInVirtualTime(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	synctest.Test(t, func(t *testing.T) {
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
	synctest.Test(t, func(t *testing.T) {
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
