package overlay_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// The link between the leader and another peer is cut. Writes, reads, locks and a watch at that peer go through the third one.
func TestOrderedCallsPassCutLink(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name                 string
		replicas             int
		toLeader, fromLeader bool // which directions are cut
	}{
		{"both ways", 3, true, true},
		{"to the leader", 3, true, false},
		{"from the leader", 3, false, true},
		{"one replica", 1, true, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				ring, links := bankRing(t, 3, tt.replicas)
				leader, others := bankLeader(t, ring)
				far := others[0]
				watch, err := far.Watch(t.Context(), client.WatchSpec{Prefix: "bank/k"})
				if err != nil {
					t.Fatal(err)
				}
				defer watch.Close()
				if tt.toLeader {
					links.set(far, leader, 0)
				}
				if tt.fromLeader {
					links.set(leader, far, 0)
				}
				for i := range 12 { // until long after the two have dropped each other from their rings
					useAcrossCut(t, leader, far, watch, i)
					time.Sleep(3 * time.Second)
				}
			})
		})
	}
}

// useAcrossCut has each of two nodes write a key, and far see both writes within 8 s.
func useAcrossCut(t *testing.T, leader, far *overlay.Node, watch *overlay.Watch, round int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
	defer cancel()
	for i, n := range []*overlay.Node{leader, far} {
		key := fmt.Sprintf("bank/k%d.%d", round, i)
		if _, err := n.Put(ctx, key, []byte(key)); err != nil {
			t.Fatal(err)
		}
		if rec, err := far.Get(ctx, key); err != nil || string(rec.Value) != key {
			t.Fatalf("get %s: %q, %v", key, rec.Value, err)
		}
		for e := (client.Event{}); e.Key != key; {
			var err error
			if e, err = watch.Next(ctx); err != nil || e.Key != "" && e.Key != key {
				t.Fatalf("the watch shows %q in place of %s: %v", e.Key, key, err)
			}
		}
	}
	held, err := leader.Lock(ctx, "bank/door")
	if err != nil {
		t.Fatal(err)
	}
	unlocked := make(chan error, 1)
	time.AfterFunc(time.Second/2, func() { unlocked <- held.Unlock(ctx) })
	next, err := far.Lock(ctx, "bank/door")
	if err == nil {
		err = next.Unlock(ctx)
	}
	if first := <-unlocked; first != nil || err != nil {
		t.Fatalf("the lock does not pass on: %v, %v", first, err)
	}
}

// A leader reaches only one of four other replicas. That one still hears it, so its calls have to get the others to elect.
func TestOrderedLeaderWithMinority(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		ring, links := bankRing(t, 5, 5)
		leader, others := bankLeader(t, ring)
		for _, n := range others[1:] {
			links.set(leader, n, 0)
			links.set(n, leader, 0)
		}
		if _, err := others[0].Put(t.Context(), "bank/k", nil); err != nil {
			t.Error(err)
		}
	})
}
