package ordered

import (
	"errors"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// due does what a leader has to do by the clock: it sends heartbeats, hands over if its disk stalls, ends leases, compacts
// namespaces, and begins reads.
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
	if g.history.due(g.written) <= 0 {
		if err := g.compactRevisions(); err != nil {
			return err
		}
	}
	return g.reads.begin(g.log)
}

// handOver has another member lead when this one's disk stalls. A leader applies only entries that its own disk has, so all
// callers would wait for that disk.
//
// It looks twice, a quarter of a second apart. If the same write is still under way the second time, and another member had
// its entries on disk the first time already, that member takes over. Where all disks are as slow, nobody is that far ahead,
// and the leader stays.
func (g *group) handOver() error {
	switch {
	case g.stallDue() > 0:
		return nil
	case !g.transferring.IsZero(): // nobody took over in time, and a log that is being handed over takes no entries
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

// overtaken returns the oldest write under way that has entries, and a member that has them on disk already. It returns nil
// if there is no such member in the ring.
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

// stallDue returns after how long handOver has something to do.
func (g *group) stallDue() time.Duration {
	switch {
	case !g.transferring.IsZero():
		return electionTime - time.Since(g.transferring)
	case len(g.pending) == 0:
		return time.Hour
	}
	return stalled/2 - min(time.Since(g.pending[0].began), time.Since(g.looked))
}

// mostPending returns how many writes may be on their way to the disk. The loop takes no more work from the log beyond that.
// A leader that hands over is an exception: the message that does it comes from the log as well, behind work that needs
// writes.
func (g *group) mostPending() int {
	if !g.transferring.IsZero() {
		return 50 * maxPending
	}
	return maxPending
}

// lead does what a leader does as soon as it leads, or has worked: it proposes the marker of a configuration that needs one,
// hands over if the shard moves away from it, and begins reads.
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
		case errors.Is(err, raftlog.ErrBusy): // it hands over just now; heartbeats bring it here again
			g.ticks = calmTicks
		default:
			return err
		}
	}
	return g.reads.begin(g.log)
}

// wantsMarker reports whether the log has yet to apply a marker, an entry that names the epoch of a configuration. Joint
// configurations need one: when it is committed, a majority of the new voters has all entries, and the shard may settle on
// them. A shard that goes on by force needs one too, as then its survivor leads and has applied what it found in the log.
func (g *group) wantsMarker(c store.Config) bool {
	marked := g.epoch.Load()
	return marked < c.Epoch && (!c.Stable() || (store.Config{Epoch: marked}).Forces() < c.Forces())
}

// The pauses between two attempts of stand. They double from the first to the last.
const (
	minEnsurePause = 200 * time.Millisecond
	maxEnsurePause = 5 * time.Second
)

// ensureLeader sees to it that there is a leader although nobody uses the log: without one it gets no marker, and no lease ends.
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
	g.logs.mesh.Group.Start(func() {
		// An election would depose a leader that is well, and prolong leases.
		if suspect != 0 || !g.isLed(c) {
			g.elect(suspect)
		}
	})
}

// tickDue returns after how long the next heartbeat is due, if this replica leads. That is about never if all members have
// all entries and no read waits to be confirmed.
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

// noteLeader publishes who leads. If this member has just ceased to, it answers all callers with errMoved and drops what only
// a leader keeps.
func (g *group) noteLeader() {
	leads := g.log != nil && g.log.Leads()
	if was := g.leads.Swap(leads); !was && leads {
		if g.chosen = time.Now(); g.candidate {
			g.chosen = time.Time{}
		}
		g.candidate = false
	} else if was && !leads {
		g.failAll(errMoved)
		g.leases.clear()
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
	}
}
