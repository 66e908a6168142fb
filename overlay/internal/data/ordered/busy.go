package ordered

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// busyAfter is how long a round of the loop, or a renewal, takes before it counts as slow. It is well below tryTime.
	busyAfter = 100 * time.Millisecond
	// maxBusy is the longest round for which callers are told to wait, and the most time that a lease gets for a busy leader.
	maxBusy = time.Minute
)

// rounds times the rounds of a group's loop. See A busy leader in doc.go.
type rounds struct {
	began atomic.Pointer[time.Time] // nil while the loop waits
	// These belong to the loop.
	ended    time.Time
	deleting bool // a long deletion was under way then
}

func (g *group) beginRound() {
	now := time.Now()
	g.rounds.began.Store(&now)
}

// endRound adds a long round, or the time since the last step of a deletion, to the time that does not count against leases.
func (g *group) endRound() {
	r, now := &g.rounds, time.Now()
	g.timers.Lock()
	defer g.timers.Unlock()
	if took := now.Sub(*r.began.Swap(nil)); r.deleting {
		g.leases.busy += now.Sub(r.ended)
	} else if took > stalled {
		g.leases.busy += took
	}
	r.ended, r.deleting = now, g.deleting.Load()
}

// isBusy reports whether the loop is in a long round for a good reason: it computes, or its disk takes a large write in time.
func (g *group) isBusy() bool {
	began := g.rounds.began.Load()
	if began == nil || time.Since(*began) < busyAfter || time.Since(*began) > maxBusy {
		return false
	}
	p := g.unfinished()
	return p == nil || time.Since(p.began) < p.extra
}

// whenSlow calls fn in a goroutine after busyAfter, unless the caller has stopped the timer. ctx must end with the request.
func (g *group) whenSlow(ctx context.Context, fn func(ctx context.Context)) *time.Timer {
	return time.AfterFunc(busyAfter, func() { g.logs.mesh.Group.Start(func() { fn(ctx) }) })
}

// reportProgress renews the patience of a caller while this member leads and is busy, until ctx ends.
func (g *group) reportProgress(ctx context.Context) {
	for p := rpc.ProgressOf(ctx); p != nil; {
		if g.leads.Load() && g.isBusy() {
			p.Moved()
		}
		if !mesh.Sleep(ctx, busyAfter) {
			return
		}
	}
}

// serveRenewal renews a lease through the loop. If that is slow, it also tries without the loops of this member and the others.
func (g *group) serveRenewal(parent context.Context, req *wire.LogRequest) (wire.LogReply, error) {
	key, ok := leaseOf(req)
	if !ok {
		return g.serveRead(parent, req)
	}
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	arrived, renewed := time.Now(), make(chan int64, 1)
	defer g.whenSlow(ctx, func(ctx context.Context) {
		if !mesh.Sleep(ctx, g.trip()) || !g.ledAfter(ctx, arrived) {
			return
		}
		if ttl, ok := g.renewDirectly(key); ok {
			renewed <- ttl
			cancel()
		}
	}).Stop()
	r, err := g.serveRead(ctx, req)
	if err != nil && len(renewed) > 0 {
		ttl := <-renewed
		return wire.LogReply{Body: appendNumbers(nil, ttl, ttl)}, nil
	}
	return r, err
}

// renewDirectly restarts the timer of a lease, and returns its time to live in seconds. Any goroutine may call it. It leaves
// refusals, and renewals that need a notice, to the loop.
func (g *group) renewDirectly(key leaseKey) (ttl int64, ok bool) {
	g.timers.Lock()
	defer g.timers.Unlock()
	c := g.leases.clocks[key]
	if !g.leases.known || c == nil || c.ending || !c.direct {
		return 0, false
	}
	if g.state.TryRLock() { // the timers of a dropped namespace stay until they run out
		l, err := g.machine.Lease(key.namespace, key.id)
		if g.state.RUnlock(); err != nil || l.Granted != c.granted {
			return 0, false
		}
	}
	g.leases.renew(c)
	return int64(c.ttl / time.Second), true
}

// poll is the last time that a majority named this member as its leader.
type poll struct {
	turn  chan struct{} // has a token while a poll runs, and guards began
	began time.Time
}

// ledAfter reports whether a majority has named this member as its leader after a time. Any later leader then starts its timers
// after that time. Members of all releases answer without their loops. Callers that wait together share one poll.
func (g *group) ledAfter(ctx context.Context, since time.Time) bool {
	select {
	case g.poll.turn <- struct{}{}:
		defer func() { <-g.poll.turn }()
	case <-ctx.Done():
		return false
	}
	if g.poll.began.After(since) {
		return true
	}
	self, c, began := g.logs.mesh.Self, g.logs.replica.Shards.Config(g.id), time.Now()
	if !c.Stable() {
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var missing atomic.Int64
	missing.Store(int64(store.Majority(len(c.Voters))))
	_ = g.logs.mesh.Each(ctx, len(c.Voters), func(ctx context.Context, i int) error {
		follows := g.leads.Load()
		if v := c.Voters[i]; v != self {
			r, err := g.askAlive(ctx, v)
			follows = err == nil && r.Status == wire.LogElsewhere && r.Leader == self.Incarnation
		}
		if follows && missing.Add(-1) == 0 {
			cancel()
		}
		return nil
	})
	if missing.Load() > 0 || g.logs.replica.Shards.Config(g.id).Epoch != c.Epoch {
		return false
	}
	g.poll.began = began
	return true
}
