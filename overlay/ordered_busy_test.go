package overlay

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store/mvcc"
)

// A lease is renewed while a large entry holds up the loops of all replicas. A leader without a majority renews none.
func TestOrderedRenewsWhileBusy(t *testing.T) { virtual(t, testOrderedRenewsWhileBusy) }

func testOrderedRenewsWhileBusy(t *testing.T) {
	const hold = 1600 * time.Millisecond
	ctx, nodes := t.Context(), orderedRing(t, 3)
	_, err := nodes[0].WaitWell(ctx, nil)
	wait.NoError(t, err)
	_, err = doInBank(t, nodes[0], mvcc.Command{Grant: &mvcc.Lease{ID: 7, TTL: 30}})
	wait.NoError(t, err)
	for _, n := range nodes {
		_, err := n.ordered.Renew(ctx, "bank", 7)
		wait.NoError(t, err)
	}
	time.Sleep(time.Second) // the small writes are on disk by then

	var held atomic.Int32
	for _, n := range nodes {
		var once atomic.Bool
		slow := func() {
			if !once.Swap(true) {
				held.Add(1)
				time.Sleep(hold)
			}
		}
		n.ordered.Synced.Store(&slow)
	}
	var puts []mvcc.Op
	for _, key := range []string{"a", "b", "c"} {
		puts = append(puts, mvcc.Op{Put: &mvcc.Put{Key: []byte(key), Value: make([]byte, 1<<20)}})
	}
	done := make(chan error, 1)
	go func() {
		_, err := doInBank(t, nodes[0], mvcc.Command{Txn: &mvcc.Txn{Then: puts}})
		done <- err
	}()
	for i := 0; len(done) == 0; i++ {
		began := time.Now()
		if ttl, err := nodes[i%3].ordered.Renew(ctx, "bank", 7); err != nil || ttl != 30 || time.Since(began) > hold*3/4 {
			t.Errorf("a renewal for %d s took %v, error %v", ttl, time.Since(began), err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	if wait.NoError(t, <-done); held.Load() < 2 {
		t.Errorf("%d replicas were held up", held.Load())
	}

	r, err := nodes[0].Put(ctx, "bank/z", nil)
	wait.NoError(t, err)
	leader := nodes[slices.IndexFunc(nodes, func(n *Node) bool { return n.ID() == r.Acks[0].Peer })]
	for _, n := range nodes {
		if n != leader {
			n.Kill()
		}
	}
	if _, err := leader.ordered.Renew(ctx, "bank", 7); err == nil {
		t.Error("a leader without a majority has renewed a lease")
	}
}
