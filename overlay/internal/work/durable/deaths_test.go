package durable

import (
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute"
)

// A task that ends each owner before anything of it is committed fails after the third. No peer comes back to say what it ran.
func TestTaskEndsItsOwners(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		r.done.Store(2)
		id := r.submit(t, "d", 3)
		for range 3 {
			var owner *peer
			for end := time.Now().Add(5 * time.Minute); owner == nil || !owner.tasks.runsLast.Swap(false); time.Sleep(10 * time.Millisecond) {
				if owner = r.peers[r.ledger(t, id).Owner]; time.Now().After(end) {
					t.Fatalf("the task does not run: %+v", r.ledger(t, id))
				}
			}
			time.Sleep(700 * time.Millisecond)
			r.kill(owner.mesh.Self.Peer)
		}
		time.Sleep(5 * time.Minute)
		l := r.ledger(t, id)
		if l.State != compute.LedgerDone || l.Failed != 1 || r.peers[l.Owner].tasks.runsLast.Load() {
			t.Fatalf("%+v", l)
		}
		results, err := r.peers[l.Owner].Results(t.Context(), id, &l.Batches[len(l.Batches)-1], false)
		if err != nil || results[0].Code != compute.CodeEndsPeer || !strings.Contains(results[0].Err, "task 2 of count/v1 has ended its peer 3 times (d, a, b)") {
			t.Errorf("%+v, %v", results, err)
		}
	})
}
