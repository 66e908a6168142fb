package ordered

import (
	"errors"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// leaseGrace is the least time that a new leader gives the owner of a lease to renew it, unless the lease's time to live is shorter.
const leaseGrace = time.Minute

// ages holds, for each lease, a lower bound of the time since its last renewal. Every member keeps the ages, so that a new
// leader continues where the last one stopped. They cover the leases of keys with a time to live, and all other leases longer
// than leaseGrace.
//
// A member measures on its own monotonic clock, from when it applies the grant. That clock stands still while the peer is down.
// So an age is never too high, whatever the wall clocks say.
//
// Renewals are not in the log. Two kinds of entry stand in for them:
//
//   - A notice, which a leader writes before it confirms the first renewal of such a lease in its term. The lease's age then
//     restarts with the next term.
//   - A pledge, by which a leader says that it writes notices. Leaders of earlier releases write none, so after a term without
//     a pledge all ages restart, except those of keys with a time to live, which nobody renews.
//
// Neither entry changes the state machine, in any release: a notice is an expiry of term 0, and a pledge has no command. The
// loop owns the ages.
type ages struct {
	of      map[leaseKey]*age
	term    uint64 // of the last entry that was applied
	pledged bool   // the leader of that term writes notices

	// The clock shows base at the time began.
	base  time.Duration
	began time.Time

	dirty   map[leaseKey]bool // changed since the last save
	changed time.Time         // when an age last restarted, or all were loaded
	saved   time.Time         // when the clock was last saved
}

// age is what a member knows of the time of one lease.
type age struct {
	granted uint64        // index of the entry that granted the lease
	since   time.Duration // the clock's reading when the age began
	ofKey   bool          // the lease is a key's time to live, and no renewal is known
	renewed bool          // it may have been renewed in the present term
}

// pledgeSize is the size of a pledge: it has a tag, and no command.
const pledgeSize = 8

func (a *ages) now() time.Duration { return a.base + time.Since(a.began) }

// set changes an age and marks it for saving. nil deletes it.
func (a *ages) set(key leaseKey, to *age) {
	if to == nil {
		delete(a.of, key)
	} else {
		a.of[key] = to
	}
	a.dirty[key] = true
}

// note updates the ages for an entry that was applied.
func (a *ages) note(e raftlog.Entry, command []byte, r *mvcc.Result) {
	if e.Term != a.term {
		a.beginTerm(e.Term)
	}
	a.pledged = a.pledged || len(e.Data) == pledgeSize
	for _, l := range r.Leases {
		key := leaseKey{l.Namespace, l.ID}
		// A published restore has no events, and all its leases belong to keys.
		if ofKey := r.Skipped || isOfKey(l.ID, r.Events); !l.Ended && (ofKey || ttlOf(l.Lease) > leaseGrace) {
			a.set(key, &age{granted: l.Granted, since: a.now(), ofKey: ofKey})
			a.changed = time.Now()
		} else if a.of[key] != nil {
			a.set(key, nil)
		}
	}
	if !errors.Is(r.Err, mvcc.ErrStaleExpiry) {
		return
	}
	if c, err := mvcc.DecodeCommand(command); err == nil && c.Expire != nil && c.Expire.Term == 0 {
		key := leaseKey{c.Namespace, c.Expire.Lease}
		if old := a.of[key]; old != nil {
			a.set(key, &age{granted: old.granted, since: old.since, renewed: true})
		}
	}
}

// beginTerm restarts the ages of leases that the last leader may have renewed. A majority has voted for the next leader by now,
// so the last one cannot confirm a later renewal.
func (a *ages) beginTerm(term uint64) {
	for key, old := range a.of {
		if old.renewed || !a.pledged && !old.ofKey {
			a.set(key, &age{granted: old.granted, since: a.now()})
			a.changed = time.Now()
		}
	}
	a.term, a.pledged = term, false
}

// isOfKey reports whether the entry that granted a lease also attached a key to it, other than a lock's or a session's.
func isOfKey(lease int64, events []mvcc.Event) bool {
	for i := range events {
		if kv := &events[i].KV; kv.Lease == lease {
			return !namesLease(kv.Key, lease)
		}
	}
	return false
}

// left returns how much time a new leader gives a lease.
func (a *ages) left(key leaseKey, l mvcc.Lease) time.Duration {
	ttl, known := ttlOf(l), a.of[key]
	if known == nil || known.granted != l.Granted || known.renewed {
		return ttl
	}
	left := ttl - (a.now() - known.since)
	if known.ofKey {
		return left
	}
	return max(left, min(ttl, leaseGrace))
}

// notice returns the command that has to be applied before a renewal of a lease is confirmed, or nil if none is needed.
func (a *ages) notice(key leaseKey) []byte {
	known := a.of[key]
	if known == nil || known.renewed {
		return nil
	}
	c := mvcc.Command{Namespace: key.namespace, Expire: &mvcc.Expiry{Lease: key.id, Granted: known.granted}}
	return c.AppendTo(nil)
}

// pledge proposes the leader's pledge, once a term, and only if there are ages.
func (g *group) pledge() error {
	if g.leases.pledged || len(g.ages.of) == 0 || g.isFull() || !g.logs.ownRoom().writes {
		return nil
	}
	err := g.log.Propose(make([]byte, pledgeSize))
	if g.leases.pledged = err == nil; errors.Is(err, raftlog.ErrBusy) {
		return nil
	}
	return err
}
