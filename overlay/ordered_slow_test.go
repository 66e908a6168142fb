package overlay

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// slowDisk has each sync of a peer's logs take as long as time says, one after the other. What is written meanwhile shares the
// next one.
type slowDisk struct{ time atomic.Int64 }

func (d *slowDisk) synced() {
	if t := time.Duration(d.time.Load()); t > 0 {
		time.Sleep(time.Until(time.Now().Truncate(t).Add(2 * t)))
	}
}

// When each sync of the leader's disk takes a second, another member takes the lead, and most puts do not wait for that disk.
func TestOrderedSlowDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	virtual(t, testOrderedSlowDisk)
}

func testOrderedSlowDisk(t *testing.T) {
	ctx := t.Context()
	var nodes []*Node
	disks := make([]slowDisk, 3)
	for i := range disks {
		var first *Node
		if i > 0 {
			first = nodes[0]
		}
		n, synced := joinTest(t, first, Config{Memory: NewMemory()}), disks[i].synced
		n.ordered.Synced.Store(&synced)
		nodes = append(nodes, n)
	}
	if _, err := nodes[0].ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[0].WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	put := func(i int) (time.Duration, Receipt) {
		t.Helper()
		began := time.Now()
		r, err := nodes[i%len(nodes)].Put(ctx, "bank/ada", []byte("1"))
		if err != nil {
			t.Fatal(err)
		}
		return time.Since(began), r
	}
	median := func() time.Duration {
		var took []time.Duration
		for i := range 30 {
			d, _ := put(i)
			took = append(took, d)
		}
		slices.Sort(took)
		return took[len(took)/2]
	}
	before := median()
	_, r := put(0)
	leader := slices.IndexFunc(nodes, func(n *Node) bool { return n.ID() == r.Acks[0].Peer })
	const second = time.Second
	disks[leader].time.Store(int64(second))
	longest := time.Duration(0)
	for i := 0; ; i++ {
		took, r := put(i)
		longest = max(longest, took)
		if r.Acks[0].Peer != nodes[leader].ID() {
			break
		}
		if i == 100 {
			t.Fatal("the peer with the slow disk still leads after 100 puts")
		}
	}
	after := median()
	t.Logf("longest time without a put %v; p50 %v before, %v after", longest, before, after)
	if after >= second {
		t.Errorf("half of the puts take %v or more: they wait for the slow disk", after)
	}
}
