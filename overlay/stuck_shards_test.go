package overlay

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// Shards whose new replica does not answer for them hold up no others.
func TestStuckShardsHoldUpNoOthers(t *testing.T) {
	if testing.Short() {
		t.Skip("takes half a minute")
	}
	virtual(t, testStuckShardsHoldUpNoOthers)
}

func testStuckShardsHoldUpNoOthers(t *testing.T) {
	const shards, stuck = 512, 504
	var nodes []*Node
	for range 3 {
		cfg := Config{Shards: shards, ReplaceAfter: time.Hour, RepairEvery: time.Hour}
		if nodes = append(nodes, nil); len(nodes) == 1 {
			nodes[0] = joinTest(t, nil, cfg)
		} else {
			nodes[len(nodes)-1] = joinTest(t, nodes[0], cfg)
		}
	}
	wait.Until(t, "seats", func() error { return alike(nodes, 3) })
	third := nodes[2]
	weigh := func(weight uint32) {
		t.Helper()
		if err := third.ring.Publish(t.Context(), func(p *chord.Peer) { p.Weight = weight }); err != nil {
			t.Fatal(err)
		}
	}
	weigh(0)
	wait.Until(t, "no seats", func() error {
		if seats := third.leave.Seats(); len(seats) > 0 {
			return fmt.Errorf("%d are left", len(seats))
		}
		return nil
	})
	for id := range store.ShardID(stuck) {
		third.replica.Shards.At(id).Change <- struct{}{} // it learns nothing of these
	}
	weigh(third.ring.Weight())
	lack := func(from, to store.ShardID) (n int) {
		for id := from; id < to; id++ {
			if c := newestConfig(nodes, id); !c.Stable() || !c.IsVoter(third.mesh.Self) {
				n++
			}
		}
		return n
	}
	wait.Until(t, "seats where it answers", func() error {
		if n := lack(stuck, shards); n > 0 {
			return fmt.Errorf("%d lack it", n)
		}
		return nil
	})
	if n := lack(0, stuck); n != stuck {
		t.Errorf("%d seats of %d where it does not", stuck-n, stuck)
	}
	for id := range store.ShardID(stuck) {
		<-third.replica.Shards.At(id).Change
	}
	wait.Until(t, "all seats", func() error { return alike(nodes, 3) })
}
