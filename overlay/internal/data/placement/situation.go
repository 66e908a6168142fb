package placement

import (
	"maps"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// proposalTimeout is how long an accepted proposal may stay undecided. After that any voter finishes
// it, not only the leader: its proposer must have failed.
const proposalTimeout = 3 * time.Second

// situation gathers what this peer knows of a shard. Package store plans by it.
func (n *Placement) situation(view *chord.View, id store.ShardID, state store.State) *store.Situation {
	copies := n.kv.Replicas(id)
	stays := n.replica.Stays.Known()
	s := &store.Situation{
		Self: n.mesh.Self, State: state, N: copies, Stuck: n.proposalTimedOut(id, state),
		// A peer that lost its disk comes back with another incarnation, and is not that voter any more.
		Live: func(v store.Voter) bool {
			p, ok := view.Peer(v.Peer)
			return ok && p.Incarnation == v.Incarnation && !view.Suspect(v.Peer) && (state.Config.IsMember(v) || !n.isUnreachable(v))
		},
		Told: func(v store.Voter) bool { _, ok := n.confirmedBy(id, v, state.Config.Epoch); return ok },
		Synced: func(v store.Voter) []store.Voter {
			synced, _ := n.confirmedBy(id, v, state.Config.Epoch)
			return synced
		},
		Stays:     stays,
		Gone:      func(v store.Voter) bool { return n.gone(v, stays) },
		Forgotten: n.Forgotten.has,
		Forced:    n.Forgotten.forced,
		Leaving: func(v store.Voter) bool {
			// A newcomer without room for its copies is treated like a peer that leaves: it loses them.
			p, ok := view.Peer(v.Peer)
			return ok && p.Weight == 0 || !state.Config.IsVoter(v) && n.replica.Full.Has(v)
		},
	}
	s.Unmarked = !state.Config.Stable() && !n.IsMarked(id, state.Config)
	// The proposal names more peers than get a seat, so that some of them can be passed over.
	s.Proposal = replica.Candidates(view, store.ShardStart(id, n.mesh.Ring.Shards), copies, 2*copies+len(state.Config.Voters), stays)
	return s
}

// proposalTimedOut reports whether an accepted proposal has been undecided for longer than
// proposalTimeout. It remembers when this peer first saw the proposal.
func (n *Placement) proposalTimedOut(id store.ShardID, state store.State) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !state.Pending() {
		delete(n.pendingSince, id)
		return false
	}
	since, ok := n.pendingSince[id]
	if !ok {
		n.pendingSince[id] = time.Now()
		return false
	}
	return time.Since(since) > proposalTimeout
}

// noteAbsent keeps track of the members of shards that are not in the ring's view, and since when.
func (n *Placement) noteAbsent(view *chord.View) {
	n.mu.Lock()
	defer n.mu.Unlock()
	missing := make(map[chord.PeerID]bool)
	for id := range n.replica.Shards.All() {
		for _, v := range n.replica.Shards.Config(id).Members() {
			if _, ok := view.Peer(v.Peer); !ok {
				missing[v.Peer] = true
			}
		}
	}
	maps.DeleteFunc(n.absentSince, func(p chord.PeerID, _ time.Time) bool { return !missing[p] })
	for p := range missing {
		if _, ok := n.absentSince[p]; !ok {
			n.absentSince[p] = time.Now()
		}
	}
}

// gone reports whether another peer may take the seat of an absent voter. A newcomer loses it at once;
// one that has stayed for long may only be restarting, and keeps it for Config.ReplaceAfter.
func (n *Placement) gone(v store.Voter, stays store.Stays) bool {
	n.mu.Lock()
	since, ok := n.absentSince[v.Peer]
	n.mu.Unlock()
	return ok && (time.Since(since) > n.replica.Policy.ReplaceAfter || !stays.Proven(v))
}

// untilNextGone returns how long it is until Config.ReplaceAfter is over for the next absent voter,
// and at most sweepIdle.
func (n *Placement) untilNextGone() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	next := sweepIdle
	for _, since := range n.absentSince {
		if left := n.replica.Policy.ReplaceAfter - time.Since(since); left >= 0 {
			next = min(next, left+time.Millisecond)
		}
	}
	return next
}
