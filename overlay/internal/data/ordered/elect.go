package ordered

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// aliveTime is how long a leader may take to say that it gets on with its work. Each time that a member stands for
	// election again within calmTime, leaders get twice as long from it, up to maxAliveTime: they are not dead then, but
	// all machines have too much to do, and each election adds to that.
	aliveTime    = 200 * time.Millisecond
	maxAliveTime = time.Second
	calmTime     = 5 * time.Second
	// stalled is how long a write may take before the member counts as one whose disk stalls. Then others take over.
	stalled = 500 * time.Millisecond
	// electionStagger is how long a member waits for each one that may stand for election before it.
	electionStagger = 40 * time.Millisecond
	// electionTime is how long a member waits for the outcome of an election. It grows with patience, see aliveTime.
	electionTime = 500 * time.Millisecond
)

// elect sees to it that the log has a leader. suspect is the incarnation of one that somebody could not reach, or 0. It
// returns when another leader is known, or after some time: whoever needs a leader calls it again. If another goroutine is in
// it already, it returns at once.
//
//  1. If the suspect still leads, as far as this member knows, it is asked whether it gets on. A caller that is cut off says
//     that of any leader.
//  2. The members take turns, so that not all stand at the same time and split the votes. The first election of a log is asked
//     for by one caller, who need not wait.
//  3. This member stands for election, and waits for the outcome.
func (g *group) elect(suspect uint64) {
	if !g.electing.CompareAndSwap(false, true) {
		return
	}
	defer g.electing.Store(false)
	ctx := g.logs.mesh.Ctx
	if l := g.leader.Load(); l != nil {
		if l.Incarnation != suspect || g.isAlive(ctx, *l) {
			return
		}
	}
	if !g.isNew(ctx) && !mesh.Sleep(ctx, g.electionDelay(suspect)) {
		return
	}
	if l := g.leader.Load(); l != nil && l.Incarnation != suspect {
		return
	}
	if g.isStalled() {
		return // this member's own disk stalls too, as when several peers share one
	}
	if now := time.Now(); now.Sub(g.campaigned) < calmTime {
		g.campaigned, g.patience = now, min(2*g.patience, maxAliveTime)
	} else {
		g.campaigned, g.patience = now, aliveTime
	}
	g.do(func() {
		if g.log != nil {
			g.candidate = true
			if err := g.log.Campaign(); err != nil {
				g.fail(err)
			}
		}
	})
	// To stand again spoils an election that is under way. So a member that has to do it again and again waits longer for the
	// votes, which take a sync of each voter's disk.
	for end := time.Now().Add(electionTime * (g.patience / aliveTime)); time.Now().Before(end); {
		if l := g.leader.Load(); l != nil && l.Incarnation != suspect {
			return
		}
		if !mesh.Sleep(ctx, 2*time.Millisecond) {
			return
		}
	}
}

// isNew reports whether the log never had a leader, as far as this member knows, and it has not stood for election yet. It waits
// a moment for a group that has just begun to read its disk.
func (g *group) isNew(ctx context.Context) bool {
	for end := time.Now().Add(electionStagger); ; {
		g.state.RLock()
		open, empty := g.machine != nil, g.machine != nil && g.machine.Applied() == 0
		g.state.RUnlock()
		if open || time.Now().After(end) || !mesh.Sleep(ctx, time.Millisecond) {
			return empty && g.campaigned.IsZero()
		}
	}
}

// electionDelay returns how long this member waits before it stands for election: the constant turn for each member that comes before
// it in the configuration and seems to be well, and a bit more by chance.
func (g *group) electionDelay(suspect uint64) time.Duration {
	before := 0
	for _, v := range g.logs.replica.Shards.SavedConfig(g.id).Members() {
		if v == g.logs.mesh.Self {
			break
		}
		if v.Incarnation != suspect && g.isReachable(v) {
			before++
		}
	}
	if before == 0 {
		return 0
	}
	return time.Duration(before)*electionStagger + rand.N(electionStagger/2)
}

// isAlive asks a leader whether it gets on with its work. One whose disk stalls says no. If this member stood for election a
// short time ago, it is more patient, and asks again until the time is over.
func (g *group) isAlive(ctx context.Context, leader store.Voter) bool {
	patience := aliveTime
	if time.Since(g.campaigned) < calmTime {
		patience = g.patience
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if leader == g.logs.mesh.Self {
			if !g.isStalled() {
				return true
			}
		} else if r, err := g.askAlive(ctx, leader); err != nil || r.Status == wire.LogOK {
			return err == nil
		}
		if patience == aliveTime || !mesh.Sleep(ctx, 50*time.Millisecond) {
			return false
		}
	}
}

// askAlive asks another member whether it leads and gets on with its work: then the answer is LogOK, and the leader's heartbeats
// tell this member of it.
func (g *group) askAlive(ctx context.Context, member store.Voter) (wire.LogReply, error) {
	req := wire.LogRequest{Op: wire.LogAlive, Member: member.Incarnation}
	h := rpc.Header{Method: wire.MethodLog, Shard: uint32(g.id), Epoch: g.logs.replica.Shards.Config(g.id).Epoch}
	return mesh.Call(ctx, g.logs.mesh, member.Peer, h, wire.AppendLogRequest(nil, &req), wire.ParseLogReply)
}

// isLed asks all other members whether they lead. After a restart a member does not know of a leader, who sends nothing as long
// as all members have all entries.
func (g *group) isLed(c store.Config) bool {
	ctx, cancel := context.WithTimeout(g.logs.mesh.Ctx, maxAliveTime) // there may be no connection yet
	defer cancel()
	var led atomic.Bool
	members := c.Members()
	_ = g.logs.mesh.Each(ctx, len(members), func(ctx context.Context, i int) error {
		if members[i] == g.logs.mesh.Self {
			return nil
		}
		if r, err := g.askAlive(ctx, members[i]); err == nil && r.Status == wire.LogOK {
			led.Store(true)
			cancel()
		}
		return nil
	})
	return led.Load()
}

// isStalled reports whether a write of this log has taken too long by now.
func (g *group) isStalled() bool {
	since := g.saving.Load()
	return since != 0 && time.Since(time.Unix(0, since)) > stalled
}
