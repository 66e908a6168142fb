package ordered

import (
	"container/heap"
	"errors"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// expireAtOnce bounds the leases that a leader expires in one step.
const expireAtOnce = 100

// leaseKey names a lease. An ID can be granted again later, and leaseClock.granted tells the grants apart.
type leaseKey struct {
	namespace string
	id        int64
}

// leases holds a leader's lease timers. They use the monotonic clock, so setting the wall clock ends no lease.
//
// The leases themselves are in the state machine, which has no clock. A new leader sets the timers from the ages (loadLeases),
// and then follows the log (note). When a timer runs out the leader proposes an expiry, and the lease ends when that is
// applied.
type leases struct {
	known   bool // loadLeases has run; until then no lease expires or is renewed
	pledged bool // this leader has proposed its pledge, see ages
	clocks  map[leaseKey]*leaseClock
	order   leaseHeap
	busy    time.Duration // the sum of the long rounds and deletions, see endRound
}

// leaseClock is the timer of one lease.
type leaseClock struct {
	leaseKey
	granted uint64 // index of the entry that granted it
	ttl     time.Duration
	beyond  int64 // seconds of its time to live that ttlOf has cut off
	ends    time.Time
	ending  bool // its expiry is in the log, so renewals are no longer confirmed
	unheard bool // it has not been renewed under this leader
	direct  bool // its renewal needs no notice, see ages
	at      int  // its place in leases.order

	busy  time.Duration // leases.busy when ends was last set
	added time.Duration // by extend, since the last renewal
}

func newLeases() leases { return leases{clocks: make(map[leaseKey]*leaseClock)} }

func (l *leases) clear() { *l = newLeases() }

// ttlOf returns the time to live of a lease, capped at 100 years so that sums do not overflow.
func ttlOf(l mvcc.Lease) time.Duration {
	return time.Duration(min(l.TTL, int64(100*365*24*time.Hour/time.Second))) * time.Second
}

// start starts or restarts the timer of a lease.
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
	c.beyond = lease.TTL - int64(ttl/time.Second)
	l.renew(c)
}

func (l *leases) renew(c *leaseClock) {
	c.ends, c.unheard, c.busy, c.added = time.Now().Add(c.ttl), false, l.busy, 0
	heap.Fix(&l.order, c.at)
}

// extend gives a lease back the time for which the leader has been busy, up to maxBusy. It reports whether there was any.
func (l *leases) extend(c *leaseClock) bool {
	more := min(l.busy-c.busy, maxBusy-c.added)
	c.ends, c.busy, c.added = c.ends.Add(more), l.busy, c.added+more
	heap.Fix(&l.order, c.at)
	return more > 0
}

// renew restarts the timer of a lease. If the ages need a notice, it proposes one and returns a channel. The renewal may then
// be confirmed only after an answer without an error. Otherwise it returns nil. The caller holds the lock of the timers.
func (g *group) renew(c *leaseClock) (noticed chan answer) {
	g.leases.renew(c)
	notice := g.ages.notice(c.leaseKey)
	if c.direct = notice == nil; !c.direct {
		noticed = make(chan answer, 1)
		if g.logs.ownRoom().writes {
			g.propose(notice, noticed)
		} else { // a failed write would stop reads too
			noticed <- answer{err: raftlog.ErrBusy}
		}
	}
	return noticed
}

// maxTransferLeases is the most leases with which a leader still follows its callers, since canTransfer checks each.
const maxTransferLeases = 1000

// canTransfer reports whether it does little harm if the next leader restarts all timers. The lease of a dead owner then ends
// later by at most half its time to live. That happens only once, since the next leader keeps the lead until every lease is
// renewed or gone.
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

func (g *group) leasesCanTransfer() bool {
	g.timers.Lock()
	defer g.timers.Unlock()
	return g.leases.canTransfer()
}

// drop forgets a lease that has ended.
func (l *leases) drop(key leaseKey) {
	if c := l.clocks[key]; c != nil {
		heap.Remove(&l.order, c.at)
		delete(l.clocks, key)
	}
}

// note applies an entry's lease changes to the timers. Timers follow the log and not the callers, since a caller may be gone
// before its lease is granted.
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

// noteLeases updates the timers for an entry that was applied, after the ages.
func (g *group) noteLeases(tag uint64, command []byte, r *mvcc.Result) {
	g.timers.Lock()
	defer g.timers.Unlock()
	if errors.Is(r.Err, mvcc.ErrBusy) && tag == 0 {
		g.leases.putOff(command)
	}
	g.leases.note(r.Leases)
	for _, l := range r.Leases {
		if c := g.leases.clocks[leaseKey{l.Namespace, l.ID}]; c != nil {
			c.direct = g.ages.of[c.leaseKey] == nil
		}
	}
}

// putOff handles a command that a busy namespace has refused. If it is an expiry, the leader proposes it again in a second.
func (l *leases) putOff(command []byte) {
	c, err := mvcc.DecodeCommand(command)
	if err != nil || c.Expire == nil {
		return
	}
	if clock := l.clocks[leaseKey{c.Namespace, c.Expire.Lease}]; clock != nil && clock.ending {
		clock.ending, clock.ends = false, time.Now().Add(time.Second)
		heap.Fix(&l.order, clock.at)
	}
}

// next returns the time until the next lease ends, at most an hour.
func (l *leases) next() time.Duration {
	if len(l.order) == 0 {
		return time.Hour
	}
	return min(time.Until(l.order[0].ends), time.Hour)
}

// expiryDue returns the time until expireLeases must run.
func (g *group) expiryDue() time.Duration {
	g.timers.Lock()
	defer g.timers.Unlock()
	return g.leases.next()
}

// loadLeases sets all timers once this leader has applied an entry of its own term, and so knows every lease.
func (g *group) loadLeases() {
	if !g.log.IsCurrent() {
		return
	}
	g.state.RLock()
	defer g.state.RUnlock()
	g.machine.Leases(func(ns string, l mvcc.Lease) bool {
		if l.Granted == 0 {
			return true // its time begins when its import is published
		}
		g.leases.start(ns, l)
		c := g.leases.clocks[leaseKey{ns, l.ID}]
		c.ends, c.unheard = time.Now().Add(g.ages.left(c.leaseKey, l)), true
		c.direct = g.ages.of[c.leaseKey] == nil
		heap.Fix(&g.leases.order, c.at)
		return true
	})
	g.leases.known = true
}

// expireLeases proposes the expiry of leases whose time is over. Such an entry is valid only in this leader's term.
func (g *group) expireLeases() error {
	g.timers.Lock()
	defer g.timers.Unlock()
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
		if c.ending { // the entry stays in the log while this member leads, so it is not proposed again
			c.ends = time.Now().Add(time.Hour)
			heap.Fix(&g.leases.order, c.at)
			continue
		}
		if a := g.ages.of[c.leaseKey]; (a == nil || !a.ofKey) && g.leases.extend(c) { // nobody renews the time of a key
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
		c.ends = time.Now().Add(time.Second) // retry then, if the log was busy
		heap.Fix(&g.leases.order, c.at)
	}
	return nil
}

// holdsLeases reports whether there are leases, or a long deletion. Either ends only while the log has a leader.
func (g *group) holdsLeases() bool {
	g.state.RLock()
	defer g.state.RUnlock()
	return g.machine != nil && (g.machine.HasLeases() || len(g.machine.BusyNamespaces()) > 0)
}

// mayHoldLeases reports whether there are leases, or unapplied entries that may grant some.
func (g *group) mayHoldLeases() bool {
	_, last := g.log.Span()
	return g.applied() < last || g.holdsLeases()
}

// hasLease reports whether a timer's lease still exists, and was not replaced by a later grant of its ID.
func (g *group) hasLease(c *leaseClock) bool {
	g.state.RLock()
	defer g.state.RUnlock()
	l, err := g.machine.Lease(c.namespace, c.id)
	return err == nil && l.Granted == c.granted
}

// leaseHeap orders the timers by their end.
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
