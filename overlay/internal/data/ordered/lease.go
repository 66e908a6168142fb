package ordered

import (
	"container/heap"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// expireAtOnce bounds the leases that a leader ends in one step.
const expireAtOnce = 100

// leaseKey names a lease. The same name may be granted again later, which leaseClock.granted tells.
type leaseKey struct {
	namespace string
	id        int64
}

// leases are the clocks of a leader. They are monotonic: no change of the wall clock ends a lease.
//
// The machine has the leases themselves, the same at each member, and knows no time. A new leader sets the clocks by the
// ages (loadLeases), and then follows the log (note). When the time of a lease is over it proposes an entry, and the lease ends
// when that is applied.
type leases struct {
	known   bool // all leases of the machine are here; before that none is ended or renewed
	pledged bool // this leader has proposed its pledge, see ages
	clocks  map[leaseKey]*leaseClock
	order   leaseHeap
}

// leaseClock is the time of one lease.
type leaseClock struct {
	leaseKey
	granted uint64 // index of the entry that granted it
	ttl     time.Duration
	ends    time.Time
	ending  bool // its end is in the log, so no renewal is confirmed any more
	unheard bool // it has not been renewed since this member leads
	at      int  // its place in leases.order
}

func newLeases() leases { return leases{clocks: make(map[leaseKey]*leaseClock)} }

func (l *leases) clear() { *l = newLeases() }

// ttlOf returns the time to live of a lease. It stops at 100 years, so that sums of times do not overflow.
func ttlOf(l mvcc.Lease) time.Duration {
	return time.Duration(min(l.TTL, int64(100*365*24*time.Hour/time.Second))) * time.Second
}

// start has the time of a lease begin now.
func (l *leases) start(ns string, lease mvcc.Lease) {
	key := leaseKey{ns, lease.ID}
	c := l.clocks[key]
	ttl := ttlOf(lease)
	if c == nil {
		c = &leaseClock{leaseKey: key}
		l.clocks[key] = c
		c.ends = time.Now().Add(ttl)
		heap.Push(&l.order, c)
	}
	c.granted, c.ttl, c.ending = lease.Granted, ttl, false
	l.renew(c)
}

func (l *leases) renew(c *leaseClock) {
	c.ends, c.unheard = time.Now().Add(c.ttl), false
	heap.Fix(&l.order, c.at)
}

// renew has the time of a lease begin anew. If the other members have to hear of that, it proposes a notice. Then the renewal may
// be confirmed only when the channel has an answer without an error. Otherwise the channel is nil.
func (g *group) renew(c *leaseClock) (noticed chan answer) {
	g.leases.renew(c)
	if notice := g.ages.notice(c.leaseKey); notice != nil {
		noticed = make(chan answer, 1)
		if g.logs.ownRoom().writes {
			g.propose(notice, noticed)
		} else { // a write that fails would stop reads too
			noticed <- answer{err: raftlog.ErrBusy}
		}
	}
	return noticed
}

// maxTransferLeases is with how many leases a leader hands over to its callers at most, since it looks at all of them.
const maxTransferLeases = 1000

// canTransfer reports whether the next leader may begin all clocks anew without much harm. A lease whose owner is dead then ends
// later, by at most half its time to live, and only once: the next leader keeps the lead until it has heard of all owners.
func (l *leases) canTransfer() bool {
	if !l.known || len(l.clocks) > maxTransferLeases {
		return false
	}
	now := time.Now()
	for _, c := range l.clocks {
		if c.ending || c.unheard || c.ends.Sub(now) < c.ttl/2 {
			return false
		}
	}
	return true
}

// drop forgets a lease that has ended.
func (l *leases) drop(key leaseKey) {
	if c := l.clocks[key]; c != nil {
		heap.Remove(&l.order, c.at)
		delete(l.clocks, key)
	}
}

// note takes in what an entry did to leases. Their clocks follow the log, and not the callers: one may be gone before its
// lease is granted.
func (l *leases) note(list []mvcc.LeaseChange) {
	if !l.known {
		return // loadLeases finds them
	}
	for _, c := range list {
		if c.Ended {
			l.drop(leaseKey{c.Namespace, c.ID})
		} else {
			l.start(c.Namespace, c.Lease)
		}
	}
}

// next returns when the next lease ends, or an hour.
func (l *leases) next() time.Duration {
	if len(l.order) == 0 {
		return time.Hour
	}
	return min(time.Until(l.order[0].ends), time.Hour)
}

// loadLeases sets the clocks of all leases, once this leader has applied an entry of its own term and
// so knows all that were granted.
func (g *group) loadLeases() {
	if !g.log.IsCurrent() {
		return
	}
	g.state.RLock()
	defer g.state.RUnlock()
	g.machine.Leases(func(ns string, l mvcc.Lease) bool {
		g.leases.start(ns, l)
		c := g.leases.clocks[leaseKey{ns, l.ID}]
		c.ends, c.unheard = time.Now().Add(g.ages.left(c.leaseKey, l)), true
		heap.Fix(&g.leases.order, c.at)
		return true
	})
	g.leases.known = true
}

// expireLeases proposes the end of leases whose time is over. The entry counts only in this leader's term.
func (g *group) expireLeases() error {
	if !g.leases.known {
		if g.loadLeases(); !g.leases.known {
			return nil
		}
	}
	for range expireAtOnce {
		if g.leases.next() > 0 {
			return nil
		}
		c := g.leases.order[0]
		if !g.hasLease(c) { // its namespace was dropped
			g.leases.drop(c.leaseKey)
			continue
		}
		if c.ending { // for as long as this replica leads, the entry stays in the log, and need not be proposed again
			c.ends = time.Now().Add(time.Hour)
			heap.Fix(&g.leases.order, c.at)
			continue
		}
		e := mvcc.Command{Namespace: c.namespace, Expire: &mvcc.Expiry{Lease: c.id, Granted: c.granted, Term: g.log.Term()}}
		switch err := g.proposeOwn(e); err {
		case nil:
			c.ending = true
		case raftlog.ErrBusy: //nolint:errorlint // proposeOwn returns it as it is
		default:
			return err
		}
		c.ends = time.Now().Add(time.Second) // to try again, if the log took no entry
		heap.Fix(&g.leases.order, c.at)
	}
	return nil
}

// holdsLeases reports whether there are leases, which end only if somebody leads the log.
func (g *group) holdsLeases() bool {
	g.state.RLock()
	defer g.state.RUnlock()
	return g.machine != nil && g.machine.HasLeases()
}

// mayHoldLeases reports whether there are leases, or entries that may grant some when a leader has committed them.
func (g *group) mayHoldLeases() bool {
	_, last := g.log.Span()
	return g.applied() < last || g.holdsLeases()
}

// hasLease reports whether there still is the lease of a clock, and not another one with its ID.
func (g *group) hasLease(c *leaseClock) bool {
	g.state.RLock()
	defer g.state.RUnlock()
	l, err := g.machine.Lease(c.namespace, c.id)
	return err == nil && l.Granted == c.granted
}

// leaseHeap has the lease that ends first in front.
type leaseHeap []*leaseClock

func (h leaseHeap) Len() int           { return len(h) }
func (h leaseHeap) Less(i, j int) bool { return h[i].ends.Before(h[j].ends) }
func (h leaseHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].at, h[j].at = i, j
}

// Push implements heap.Interface.
func (h *leaseHeap) Push(x any) {
	c := x.(*leaseClock) // nothing else is pushed
	c.at = len(*h)
	*h = append(*h, c)
}

// Pop implements heap.Interface.
func (h *leaseHeap) Pop() any {
	old := *h
	c := old[len(old)-1]
	*h = old[:len(old)-1]
	return c
}
