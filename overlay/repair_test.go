package overlay

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/store"
)

var repairKeys = flag.Int("repair.keys", 5000, "keys that TestRepairCost spreads over the replicas")

// fill writes versions of keys straight to the disks of peers, past the ring.
func fill(t *testing.T, nodes []*Node, from, to int, clock uint64) {
	t.Helper()
	batches := make(map[store.ShardID][][]byte)
	for i := from; i < to; i++ {
		r := store.Record{Namespace: "k", Key: fmt.Sprintf("user-%d", i), Version: store.Version{Clock: clock, Writer: 1}, Value: []byte("v")}
		r.Position = store.Route(r.Namespace, r.Key)
		shard := store.Shard(r.Position, nodes[0].mesh.Ring.Shards)
		batches[shard] = append(batches[shard], r.AppendTo(nil))
	}
	for shard, records := range batches {
		for _, n := range nodes {
			if _, err := n.replica.Disk.ApplyMany(t.Context(), shard, records); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// holdPulls keeps peers from taking records over from others until release is called: what a test
// does to a replica must not be put right by a comparison that comes late.
func holdPulls(nodes ...*Node) (release func()) {
	for _, n := range nodes {
		for range repair.Pulling {
			n.repair.Slots <- struct{}{}
		}
	}
	return func() {
		for _, n := range nodes {
			for range repair.Pulling {
				<-n.repair.Slots
			}
		}
	}
}

// A replica finds out in which of its keys it is behind without hearing of the
// others: 100 of any number of keys cost about 1 KB each, at the most.
func TestRepairCost(t *testing.T) { virtual(t, testRepairCost) }

func testRepairCost(t *testing.T) {
	const differ, budget = 100, 256 << 10
	cfg := Config{RepairEvery: time.Hour}
	nodes := ringOf(t, 3, cfg)
	wait.Until(t, "three voters", func() error { return alike(nodes, 3) })

	release := holdPulls(nodes[2])
	clock := uint64(time.Now().UnixMilli()) << 16
	fill(t, nodes, 0, *repairKeys, clock)
	fill(t, nodes[:2], 0, differ, clock+1)
	meta := func() (sum uint64) {
		for _, n := range nodes {
			sum += n.replica.Repairs.Meta.Load()
		}
		return sum
	}
	before, pulled := meta(), nodes[2].replica.Repairs.Records.Load()
	release()
	nodes[2].repair.Kick()
	wait.Until(t, "repaired", func() error { return alike(nodes, 3) })
	wait.Until(t, "counted", func() error { // a moment after they are there
		if n := nodes[2].replica.Repairs.Records.Load() - pulled; n < differ {
			return fmt.Errorf("%d records", n)
		}
		return nil
	})
	pulled = nodes[2].replica.Repairs.Records.Load() - pulled
	t.Logf("%d differing keys of %d: %d records pulled for %d bytes of metadata", differ, *repairKeys, pulled, meta()-before)
	if pulled != differ || meta()-before > budget {
		t.Errorf("%d records pulled for %d bytes, want %d and at most %d", pulled, meta()-before, differ, budget)
	}
}
