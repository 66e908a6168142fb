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

// These times are for disks and busy machines. The round trips that each step needs come on top.
const (
	// aliveTime is how long a leader may take to confirm that it is alive. The timeout doubles, up to maxAliveTime, each time
	// that this member campaigns again within calmTime. Repeated elections suggest overload, and add to it.
	aliveTime    = 200 * time.Millisecond
	maxAliveTime = time.Second
	calmTime     = 5 * time.Second
	// stalled is how long a write may take before the disk counts as stalled, and another member takes over.
	stalled = 500 * time.Millisecond
	// electionStagger is how long a member waits for each member that may campaign before it.
	electionStagger = 40 * time.Millisecond
	// electionTime is how long a member waits for the outcome of an election. It grows in step with aliveTime.
	electionTime = 500 * time.Millisecond
)

// trip returns the longest round trip to another member.
func (g *group) trip() time.Duration {
	return g.logs.mesh.Trip(g.logs.replica.Shards.SavedConfig(g.id).Members()...)
}

// elect starts runElection unless that is running, and returns a channel that is closed when it ends. All callers wait for the
// same election. Until it ends, this member could only send them back to the suspect.
func (g *group) elect(suspect uint64) <-chan struct{} {
	g.mu.Lock()
	done, running := g.election, g.election != nil
	if !running {
		done = make(chan struct{})
		g.election = done
	}
	g.mu.Unlock()
	end := func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.election = nil
		close(done)
	}
	if !running && !g.logs.mesh.Group.Start(func() { defer end(); g.runElection(suspect) }) {
		end()
	}
	return done
}

// runElection tries to get the log a leader. suspect is the incarnation of a leader that a caller could not reach, or 0. It
// returns when another leader is known, or after a timeout.
//
//  1. If this member takes the suspect for the leader, it asks whether that is alive. The caller may be the one cut off.
//  2. It waits for its turn, so that members do not split the vote. A log's first election needs no wait, since only one caller
//     asks for it.
//  3. It campaigns, and waits for the outcome.
func (g *group) runElection(suspect uint64) {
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
	if now := time.Now(); g.campaignedLately() {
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
	// A new campaign would spoil the election under way. So a member that campaigns repeatedly waits longer for the votes, each
	// of which takes a disk sync. Pre-votes and votes take a round trip each, and the word of another winner a third.
	for end := time.Now().Add(electionTime*(g.patience/aliveTime) + 3*g.trip()); time.Now().Before(end); {
		if l := g.leader.Load(); l != nil && l.Incarnation != suspect {
			return
		}
		if !mesh.Sleep(ctx, 2*time.Millisecond) {
			return
		}
	}
}

// campaignedLately reports whether this member has campaigned within calmTime, not counting the round trips of that attempt.
func (g *group) campaignedLately() bool { return time.Since(g.campaigned) < calmTime+5*g.trip() }

// isNew reports whether this member has applied no entry and has never campaigned. It waits briefly for a group that is still
// reading its disk.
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

// electionDelay returns how long this member waits before it campaigns: electionStagger for each reachable member before it in
// the configuration, plus jitter. Between far members that is too short to keep them apart, but package raftlog breaks the tie.
// If an election has failed all the same, as beside a member of an earlier release, each turn also lasts for two round trips.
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
	turn := electionStagger
	if g.campaignedLately() {
		turn += 2 * g.trip()
	}
	return time.Duration(before)*turn + rand.N(turn/2)
}

// isAlive asks a leader whether it is making progress. A leader whose disk is stalled says no. If this member campaigned
// recently, it waits longer, and keeps asking until the timeout.
func (g *group) isAlive(ctx context.Context, leader store.Voter) bool {
	patience := aliveTime
	if g.campaignedLately() {
		patience = g.patience
	}
	ctx, cancel := context.WithTimeout(ctx, patience+g.logs.mesh.Trip(leader))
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

// askAlive asks a member whether it leads and makes progress. If so it answers LogOK, and sends heartbeats.
func (g *group) askAlive(ctx context.Context, member store.Voter) (wire.LogReply, error) {
	req := wire.LogRequest{Op: wire.LogAlive, Member: member.Incarnation}
	h := rpc.Header{Method: wire.MethodLog, Shard: uint32(g.id), Epoch: g.logs.replica.Shards.Config(g.id).Epoch}
	return mesh.Call(ctx, g.logs.mesh, member.Peer, h, wire.AppendLogRequest(nil, &req), wire.ParseLogReply)
}

// isLed asks all other members whether they lead. A restarted member does not know the leader, because an idle leader sends no
// heartbeats.
func (g *group) isLed(c store.Config) bool {
	ctx, cancel := context.WithTimeout(g.logs.mesh.Ctx, maxAliveTime+2*g.trip()) // there may be no connection yet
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

// isStalled reports whether a write of this log has been in flight for longer than stalled, and than its size explains.
func (g *group) isStalled() bool {
	p := g.unfinished()
	return p != nil && time.Since(p.began) > stalled+p.extra
}
