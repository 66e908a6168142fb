package p2p_test

import (
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
)

// Two processes with one identity both learn from a third peer that there is another, and agree on which
// of them goes on. That peer is told where both are.
func TestCloneIsFound(t *testing.T) { bubble.Parallel(t, testCloneIsFound) }

func testCloneIsFound(t *testing.T) {
	key := newKey(t)
	withKey := func(c *p2p.Config) { c.Key = key }
	witness, first, second := start(t, nil), start(t, withKey), start(t, withKey)
	var mu sync.Mutex
	var seen []p2p.Sighting
	witness.OnClone(func(s p2p.Sighting) {
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, s)
	})
	connect(t, first, witness)
	if clone, err := first.FindClone(t.Context(), witness.ID()); err != nil || clone != nil {
		t.Fatalf("the only one with its identity finds %+v, %v", clone, err)
	}
	first.Serving()
	connect(t, second, witness)
	wait.For(t, "both find each other", func() bool {
		late, err := second.FindClone(t.Context(), witness.ID())
		if err != nil || late == nil {
			return false // the witness was busy, or the other one slow to answer
		}
		early, err := first.FindClone(t.Context(), witness.ID())
		if err != nil || early == nil {
			return false
		}
		if !late.First || early.First {
			t.Fatalf("the later one finds %+v, the first %+v", late, early)
		}
		return true
	})
	mu.Lock()
	defer mu.Unlock()
	if len(seen) == 0 || seen[0].ID != first.ID() || len(seen[0].Addrs) != 2 {
		t.Errorf("the witness saw %+v", seen)
	}
}

// A process with two connections to a peer has no clone, nor has one that was started again after a crash.
func TestNoClone(t *testing.T) {
	tier.Real(t)
	key := newKey(t)
	witness := start(t, quicToo)
	witness.OnClone(func(s p2p.Sighting) { t.Errorf("saw %+v", s) })
	for range 2 {
		h := start(t, func(c *p2p.Config) { quicToo(c); c.Key = key })
		id := peer.ID(h.ID())
		wait.For(t, "two connections", func() bool { // as when both dial at once
			_ = witness.Libp2p().Network().ClosePeer(id)
			var wg sync.WaitGroup
			wg.Go(func() { _, _ = h.Connect(t.Context(), addr(witness)) })
			wg.Go(func() { _, _ = witness.Connect(t.Context(), addr(h)) })
			wg.Wait()
			return len(witness.Libp2p().Network().ConnsToPeer(id)) > 1
		})
		if clone, err := h.FindClone(t.Context(), witness.ID()); err != nil || clone != nil {
			t.Errorf("found %+v, %v", clone, err)
		}
		h.Kill()
	}
}
