package ordered

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// resignTime is how long a stopping peer waits for its transfers of the lead, beyond two round trips. If one fails, an
// election follows later.
const resignTime = 200 * time.Millisecond

// Resign transfers the lead of each log to another member, and waits up to resignTime for that. A peer calls it before it
// stops, so that callers need not wait for an election.
func (lg *Logs) Resign() {
	leading := lg.leading()
	if len(leading) == 0 {
		return
	}
	var trip time.Duration
	for _, g := range leading {
		trip = max(trip, g.trip())
	}
	ctx, cancel := context.WithTimeout(lg.mesh.Ctx, resignTime+2*trip)
	defer cancel()
	_ = lg.mesh.EachAbreast(ctx, len(leading), len(leading), func(ctx context.Context, i int) error {
		g, begun := leading[i], make(chan bool, 1)
		g.do(func() {
			ok, err := g.resign()
			if err != nil {
				g.fail(err)
			}
			begun <- ok
		})
		select {
		case ok := <-begun:
			// Stay until the next leader is known, since it may need this member's vote.
			for ok && mesh.Sleep(ctx, time.Millisecond) {
				l := g.leader.Load()
				ok = l == nil || *l == lg.mesh.Self
			}
		case <-ctx.Done():
		}
		return nil
	})
}

// leading returns the logs that this peer leads.
func (lg *Logs) leading() []*group {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(lg.groups)), func(g *group) bool { return !g.leads.Load() })
}

// resignIfReplaced transfers the lead if the shard moves to voters that exclude this member. It first waits for the move's
// marker, since a member that lacks the joint configuration would drop the message. It tries once for each move, because a
// transfer blocks proposals.
func (g *group) resignIfReplaced(c store.Config) error {
	if c.Stable() || slices.Contains(c.Next, g.logs.mesh.Self) || g.epoch.Load() < c.Epoch || g.resigned == c.Epoch {
		return nil
	}
	ok, err := g.resign()
	if ok {
		g.resigned = c.Epoch
	}
	return err
}

// resign starts a transfer to a reachable member that has all applied entries, and is a voter both before and after any move.
// It reports whether a transfer is under way.
func (g *group) resign() (ok bool, err error) {
	if g.log == nil || !g.log.Leads() {
		return false, nil
	}
	if !g.transferring.IsZero() {
		return true, nil
	}
	c := g.log.Config()
	for _, v := range g.log.Holds(g.applied()) {
		if c.IsVoter(v) && (c.Stable() || slices.Contains(c.Next, v)) && g.isReachable(v) {
			g.logs.mesh.Log.Debug("handing over the lead of a log", "shard", g.id, "peer", g.logs.mesh.FormatID(v.Peer))
			g.transferring = time.Now() // handOver aborts the transfer if it takes too long
			return true, g.log.Transfer(v)
		}
	}
	return false, nil
}

// isReachable reports whether a member is in the ring, and not suspected.
func (g *group) isReachable(v store.Voter) bool {
	return g.logs.mesh.Present(v) && !g.logs.mesh.View().Suspect(v.Peer)
}
