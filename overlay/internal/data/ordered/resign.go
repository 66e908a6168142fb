package ordered

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// resignTime is how long a peer that stops waits for other members to take the lead. Where none does, they hold an election later.
const resignTime = 200 * time.Millisecond

// Resign hands the lead of each log over to another member, and returns when those lead. A peer calls it before it stops, so
// that callers wait for no election.
func (lg *Logs) Resign() {
	leading := lg.leading()
	if len(leading) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(lg.mesh.Ctx, resignTime)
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
			// This member stays until it knows the next leader, who may need its vote.
			for ok && mesh.Sleep(ctx, time.Millisecond) {
				l := g.leader.Load()
				ok = l == nil || *l == lg.mesh.Self
			}
		case <-ctx.Done():
		}
		return nil
	})
}

// Leading returns how many logs this peer leads.
func (lg *Logs) Leading() int { return len(lg.leading()) }

func (lg *Logs) leading() []*group {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(lg.groups)), func(g *group) bool { return !g.leads.Load() })
}

// resignIfReplaced hands the lead over if the shard moves to voters of which this member is none. It waits for the marker of
// the move: a member that has the marker knows the joint configuration, and any other would drop the message. It tries once
// for each move, since the log takes no entries meanwhile.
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

// resign begins to hand the lead to a member that is well, has all applied entries, and stays a voter whether or not a move
// is completed. It reports whether a hand-over is under way.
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
			g.transferring = time.Now() // handOver gives it up if nobody takes over in time
			return true, g.log.Transfer(v)
		}
	}
	return false, nil
}

// isReachable reports whether a member is in the ring, and has answered of late.
func (g *group) isReachable(v store.Voter) bool {
	return g.logs.mesh.Present(v) && !g.logs.mesh.View().Suspect(v.Peer)
}
