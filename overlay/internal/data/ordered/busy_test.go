package ordered

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// A long round does not count against a lease, up to maxBusy. A lease whose end is in the log is not renewed.
func TestLongRoundSparesLeases(t *testing.T) {
	g := alone(t)
	g.campaign(t)
	grant, to := mvcc.Command{Namespace: "bank", Grant: &mvcc.Lease{ID: 1, TTL: 60}}, make(chan answer, 1)
	g.propose(grant.AppendTo(nil), to)
	key := leaseKey{"bank", 1}
	g.until(t, "the lease has a timer", func() bool { return g.leases.clocks[key] != nil })
	if ttl, ok := g.renewDirectly(key); !ok || ttl != 60 {
		t.Fatalf("renewed for %d s: %v", ttl, ok)
	}
	c := g.leases.clocks[key]
	for _, ending := range []bool{false, true} {
		began := time.Now().Add(-maxBusy)
		g.rounds.began.Store(&began)
		g.endRound()
		c.ends = time.Now().Add(-time.Second)
		if err := g.expireLeases(); err != nil || c.ending != ending {
			t.Fatalf("after %v of long rounds the lease ends: %v, error %v", g.leases.busy, c.ending, err)
		}
	}
	if _, ok := g.renewDirectly(key); ok {
		t.Error("a lease that ends was renewed")
	}
}

// A loop in a long round is busy, unless it waits for a disk that is slower than the size of the write explains.
func TestBusyOrStalled(t *testing.T) {
	began := time.Now().Add(-time.Second)
	ended, small := &pending{began: began, done: make(chan struct{})}, &pending{began: began}
	close(ended.done)
	for name, tt := range map[string]struct {
		writes  []*pending
		stalled bool
	}{
		"no write":               {nil, false},
		"a write that has ended": {[]*pending{ended}, false},
		"a small one after it":   {[]*pending{ended, small}, true},
		"a large write":          {[]*pending{{began: began, extra: time.Hour}}, false},
	} {
		var g group
		g.rounds.began.Store(&began)
		if g.saving.Store(&tt.writes); g.isStalled() != tt.stalled || g.isBusy() == tt.stalled {
			t.Errorf("%s: stalled %v, busy %v", name, g.isStalled(), g.isBusy())
		}
	}
}
