package ordered

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// due runs a leader's timers: heartbeats, transfers of the lead, lease expiry, compaction, and reads.
func (g *group) due() error {
	if !g.log.Leads() {
		return nil
	}
	if g.tickDue() <= 0 {
		g.ticked = time.Now()
		g.ticks = max(g.ticks-1, 0)
		if err := errors.Join(g.log.Tick(), g.log.RetryCopies()); err != nil {
			return err
		}
	}
	if g.deferredDue() <= 0 {
		if g.proposeDeferred(); g.log == nil {
			return raftlog.ErrBroken
		}
	}
	if err := errors.Join(g.handOver(), g.yield(), g.followCallers(), g.pledge(), g.expireLeases()); err != nil {
		return err
	}
	if g.resumeDue() <= 0 {
		g.resume()
	}
	if g.history.due(g.written) <= 0 {
		g.sampleRevisions()
	}
	return g.reads.begin(g.log)
}

// handOver transfers the lead when this member's disk stalls. A leader applies only entries that its own disk has, so all
// callers would wait for that disk.
//
// It checks twice, 250 ms apart. If the same write is still in flight, and another member had its entries on disk at the first
// check, that member takes over. If all disks are equally slow, the leader stays.
func (g *group) handOver() error {
	switch {
	case g.stallDue() > 0:
		return nil
	case !g.transferring.IsZero(): // abort a transfer that timed out, since it blocks proposals
		g.transferring = time.Time{}
		return g.log.Transfer(g.logs.mesh.Self)
	}
	g.looked = time.Now()
	p, to := g.overtaken()
	if p == nil || p != g.late {
		g.late = p
		return nil
	}
	g.transferring, g.late = g.looked, nil
	return g.log.Transfer(to)
}

// overtaken returns the oldest write in flight that has entries, and a reachable member that has them on disk. It returns nil
// if there is no such member.
func (g *group) overtaken() (*pending, store.Voter) {
	for _, p := range g.pending {
		if len(p.saves) == 0 || len(p.saves[0].Entries) == 0 {
			continue
		}
		for _, v := range g.log.Holds(p.saves[0].Entries[len(p.saves[0].Entries)-1].Index) {
			if g.isReachable(v) {
				return p, v
			}
		}
		break
	}
	return nil, store.Voter{}
}

// stallDue returns the time until handOver must run.
func (g *group) stallDue() time.Duration {
	switch {
	case !g.transferring.IsZero():
		return electionTime + 2*g.trip() - time.Since(g.transferring)
	case len(g.pending) == 0:
		return time.Hour
	}
	return stalled/2 - min(time.Since(g.pending[0].began), time.Since(g.looked))
}

// mostPending returns how many writes may be in flight before the loop stops taking work from the log. The limit is higher
// during a transfer of the lead, whose message is queued behind work that needs writes.
func (g *group) mostPending() int {
	if !g.transferring.IsZero() {
		return 50 * maxPending
	}
	return maxPending
}

// lead runs after each Work of a leader. It resigns if the shard moves away from this member, proposes a marker if the
// configuration needs one, and starts reads.
func (g *group) lead() error {
	if !g.log.Leads() {
		return nil
	}
	c := g.log.Config()
	if err := g.resignIfReplaced(c); err != nil {
		return err
	}
	if g.wantsMarker(c) && g.marker < c.Epoch {
		switch err := g.proposeOwn(mvcc.Command{Marker: c.Epoch}); {
		case err == nil:
			g.marker = c.Epoch
		case errors.Is(err, raftlog.ErrBusy): // a transfer is under way; retry after the next heartbeat
			g.ticks = calmTicks
		default:
			return err
		}
	}
	return g.reads.begin(g.log)
}

// wantsMarker reports whether the configuration still needs a marker, an entry that names its epoch. Once the marker of a joint
// configuration is committed, a majority of the new voters has all entries, and the move can complete. After a forced recovery
// the marker shows that the survivor leads, and has applied its log.
func (g *group) wantsMarker(c store.Config) bool {
	marked := g.epoch.Load()
	return marked < c.Epoch && (!c.Stable() || (store.Config{Epoch: marked}).Forces() < c.Forces())
}

// The backoff of ensureLeader doubles between these bounds.
const (
	minEnsurePause = 200 * time.Millisecond
	maxEnsurePause = 5 * time.Second
)

// askOthersPause is the backoff from which on a member that has won no election asks the others to hold one.
const askOthersPause = 16 * minEnsurePause

// ensureLeader starts an election in an idle log that needs a leader, to write a marker, to expire leases or to finish a deletion.
func (g *group) ensureLeader() {
	c := g.log.Config()
	if !c.IsMember(g.logs.mesh.Self) || !g.wantsMarker(c) && (g.leader.Load() != nil || !g.mayHoldLeases()) {
		g.ensurePause = 0
		return
	}
	if time.Since(g.ensured) < g.ensurePause {
		return
	}
	g.ensured, g.ensurePause = time.Now(), min(max(2*g.ensurePause, minEnsurePause), maxEnsurePause)
	suspect := uint64(0)
	if l := g.leader.Load(); l != nil {
		suspect = l.Incarnation
	}
	if g.log.Leads() {
		return
	}
	pause, stuck := g.ensurePause, g.ensurePause >= askOthersPause && g.wantsMarker(c)
	g.logs.mesh.Group.Start(func() {
		// An election would depose a healthy leader, and prolong leases.
		if suspect != 0 || !g.isLed(c) {
			g.elect(suspect)
		}
		// A member that lacks the marker cannot win against those that have it, and they see no need for a leader. A request makes
		// them elect one. It is a no-op, since no shard has a lower epoch.
		if stuck && g.leader.Load() == nil {
			ctx, cancel := context.WithTimeout(g.logs.mesh.Ctx, pause)
			defer cancel()
			_, _ = g.logs.doAt(ctx, g.id, "", mvcc.Command{Marker: 1}) // the next round tries again
		}
	})
}

// electForOlder starts an election when a member with a shorter log campaigns during a move, and no leader is known. A member of an
// earlier release that lacks the marker only campaigns, and never asks the others as ensureLeader does. The move would wait until
// somebody used the log.
func (g *group) electForOlder() {
	c := g.log.Config()
	if c.Stable() || g.wantsMarker(c) || !slices.ContainsFunc(c.Next, g.logs.isOlder) {
		return
	}
	g.logs.mesh.Group.Start(func() {
		if !g.isLed(c) {
			g.elect(0)
		}
	})
}

// tickDue returns the time until a leader's next heartbeat. That is up to an hour if no member lags and no read waits.
func (g *group) tickDue() time.Duration {
	since := time.Since(g.ticked)
	if g.ticks > 0 {
		return tickEvery - since
	}
	due := max(tickEvery-since, g.reads.due())
	for _, v := range g.log.Lagging() {
		if g.logs.mesh.Present(v) {
			return tickEvery - since
		}
		due = min(due, awayEvery-since)
	}
	return due
}

// noteLeader publishes who leads. If this member has just lost the lead, it fails all callers with errMoved and drops the
// leader's state.
func (g *group) noteLeader() {
	leads := g.log != nil && g.log.Leads()
	if was := g.leads.Swap(leads); !was && leads {
		if g.chosen = time.Now(); g.candidate {
			g.chosen = time.Time{}
		}
		g.candidate = false
	} else if was && !leads {
		g.failAll(errMoved)
		g.timers.Lock()
		g.leases.clear()
		g.timers.Unlock()
		g.marker, g.history, g.transferring, g.late, g.wanted = 0, history{}, time.Time{}, nil, ""
	}
	var v store.Voter
	ok := false
	if g.log != nil {
		v, ok = g.log.Leader()
	}
	if old := g.leader.Load(); !ok {
		g.leader.Store(nil)
	} else if old == nil || *old != v {
		g.leader.Store(&v)
		g.trip() // starts to measure, so that the round trips are known when this leader fails
	}
}
