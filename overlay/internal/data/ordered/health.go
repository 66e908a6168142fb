package ordered

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// catchUpTime is how long a replica may take to apply what the leader had when it answered a probe.
	catchUpTime = 500 * time.Millisecond
	// A successful probe stays valid for probePause times the number of logs in use. So a healthy peer makes at most 100 probes
	// a second, however often it is asked.
	probePause = 10 * time.Millisecond
	// slowProbeValid is how long a successful probe stays valid if it took longer than callers wait, as between far peers.
	slowProbeValid = 5 * time.Second
)

// health is the state of a group that any goroutine may read.
type health struct {
	// The loop writes these.
	state         atomic.Uint32 // a wire.ReplicaState: damaged, copying, paused, or else whole
	used          atomic.Bool   // the state machine has had a namespace
	copies        atomic.Uint64 // snapshot copies begun
	leaderChanges atomic.Uint64
	lost          atomic.Pointer[Loss] // nil: none is known
	borrowed      atomic.Uint64        // bytes that repairs and snapshots have fetched; other goroutines add them
	lastLeader    store.Voter          // belongs to the loop

	verdict                  atomic.Pointer[verdict]   // of the last comparison; nil until the disk was read
	differed                 atomic.Pointer[time.Time] // when this replica was last found to differ; nil: not since the start
	comparisons, differences atomic.Uint64

	mu      sync.Mutex
	running *probe // nil: none is under way
	last    *probe // the newest one that has ended
}

// probe checks that a leader serves this peer, and that this replica has the leader's entries. It always has the timeout of an
// ordinary call. With a shorter one it would take a far leader for dead, and cause an election.
type probe struct {
	began  time.Time
	served atomic.Bool   // a leader has answered the read
	done   chan struct{} // closed when the fields below are set
	ended  time.Time
	state  wire.ReplicaState
}

// publishHealth is called by the loop after each round.
func (g *group) publishHealth() {
	h, state := &g.health, wire.ReplicaWhole
	switch {
	case g.differs():
		state = wire.ReplicaDiffers
	case g.unrepaired:
		state = wire.ReplicaDamaged
	case g.fetching != nil || g.copied != nil:
		state = wire.ReplicaCopying
	case g.log == nil && !g.aside && g.corrupt:
		state = wire.ReplicaDamaged
	case g.log == nil && !g.aside:
		state = wire.ReplicaPaused
	case g.repair.wanted:
		state = wire.ReplicaCopying
	case g.lastOutcome() == disputed:
		state = wire.ReplicaDisputed
	}
	if h.state.Load() != uint32(state) {
		if state == wire.ReplicaCopying {
			h.copies.Add(1)
		}
		h.state.Store(uint32(state))
	}
	if !h.used.Load() && g.machine != nil && len(g.machine.Namespaces()) > 0 { // only the loop changes the machine
		h.used.Store(true)
		g.noteUsed(g.machine.Namespaces())
	}
	if l := g.leader.Load(); l != nil && *l != h.lastLeader {
		h.lastLeader = *l
		h.leaderChanges.Add(1)
	}
}

// Examine reports the health of the logs of which this peer is a member. It reads through the leader of each log that has a
// namespace, so a log without a leader holds an election. It returns at the latest when ctx ends.
func (lg *Logs) Examine(ctx context.Context) []wire.LogReport {
	var groups []*group
	for id := range lg.replica.Shards.All() {
		if id.HasLog(lg.mesh.Ring.Shards) && lg.replica.Shards.Config(id).IsMember(lg.mesh.Self) {
			if g := lg.usedGroup(id); g != nil {
				groups = append(groups, g)
			}
		}
	}
	began, used := time.Now(), 0
	reports := make([]wire.LogReport, len(groups))
	for i, g := range groups {
		if reports[i] = g.describe(ctx); reports[i].State == wire.ReplicaWhole {
			used++
		}
	}
	probes := make([]*probe, len(groups))
	for i, g := range groups {
		if reports[i].State == wire.ReplicaWhole {
			probes[i] = g.startProbe(reports[i].Namespaces[0], time.Duration(used)*probePause)
		}
	}
	for i, g := range groups {
		if probes[i] != nil {
			state := g.outcome(ctx, probes[i], began)
			if reports[i] = g.describe(ctx); reports[i].State == wire.ReplicaWhole {
				reports[i].State = state
			}
		}
	}
	return reports
}

// describe reports what this replica knows without asking others. ReplicaWhole means that it knows of no fault.
func (g *group) describe(ctx context.Context) wire.LogReport {
	if !g.isOpen() { // the loop reads the disk before it calls the first function
		opened := make(chan struct{})
		g.do(func() { g.publishHealth(); close(opened) })
		select {
		case <-opened:
		case <-ctx.Done():
		}
	}
	r := wire.LogReport{Shard: g.id, State: wire.ReplicaState(g.health.state.Load())}
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine != nil {
		names := g.machine.Namespaces()
		r.Index, r.Namespaces = g.machine.Applied(), names[:min(len(names), wire.MaxReportedNames)]
	} else {
		r.Namespaces = g.logs.usedNames(g.id)
	}
	switch {
	case r.State != wire.ReplicaWhole:
	case g.machine == nil:
		r.State = wire.ReplicaBehind
	case len(r.Namespaces) == 0:
		r.State = wire.ReplicaUnused
	}
	return r
}

// startProbe returns the running probe, or a successful one younger than valid, or else a new one.
func (g *group) startProbe(ns string, valid time.Duration) *probe {
	h := &g.health
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.running != nil {
		return h.running
	}
	if h.last != nil && h.last.state == wire.ReplicaWhole && time.Since(h.last.ended) < valid {
		return h.last
	}
	p := &probe{began: time.Now(), done: make(chan struct{}), state: wire.ReplicaLeaderless}
	started := g.logs.mesh.Group.Start(func() {
		p.state = g.probe(g.logs.mesh.Ctx, p, ns)
		p.ended = time.Now()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.running, h.last = nil, p
		close(p.done)
	})
	if started {
		h.running = p
	} else {
		close(p.done) // the peer stops
	}
	return p
}

// outcome waits for a probe's result. began is when the caller started to wait.
func (g *group) outcome(ctx context.Context, p *probe, began time.Time) wire.ReplicaState {
	select {
	case <-p.done:
	case <-ctx.Done():
	}
	g.health.mu.Lock()
	last := g.health.last
	g.health.mu.Unlock()
	switch {
	case last == p:
		return p.state
	case last != nil && last.state == wire.ReplicaWhole && last.ended.Sub(last.began) > time.Since(began) && time.Since(last.ended) < slowProbeValid:
		return wire.ReplicaWhole
	case p.served.Load():
		return wire.ReplicaBehind
	default:
		return wire.ReplicaLeaderless
	}
}

// probe reads through the leader, asks for its last index, and waits until this replica has applied that. Leaders of earlier
// releases answer both requests.
func (g *group) probe(ctx context.Context, p *probe, ns string) wire.ReplicaState {
	lg := g.logs
	present := 0
	voters := lg.replica.Shards.Config(g.id).Voters
	for _, v := range voters {
		if lg.mesh.Present(v) {
			present++
		}
	}
	if present < store.Majority(len(voters)) {
		return wire.ReplicaLeaderless
	}
	if _, refused, err := lg.ask(ctx, "examine", ns, g.id, wire.LogStatus, appendName(nil, ns)); err != nil || refused != nil {
		return wire.ReplicaLeaderless
	}
	p.served.Store(true)
	lg.mu.Lock()
	leader := lg.leaders[g.id]
	lg.mu.Unlock()
	end, ok := lg.LastIndex(ctx, g.id, leader)
	if !ok {
		return wire.ReplicaBehind
	}
	for until := time.Now().Add(catchUpTime + g.trip()); g.applied() < end || g.isStalled(); {
		if time.Now().After(until) || !mesh.Sleep(ctx, 5*time.Millisecond) {
			return wire.ReplicaBehind
		}
	}
	return wire.ReplicaWhole
}
