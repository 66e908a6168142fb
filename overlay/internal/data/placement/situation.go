package placement

import (
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// proposalTimeout is how long an accepted proposal may stay undecided. After that any voter finishes
// it, not only the leader: its proposer must have failed.
const proposalTimeout = 3 * time.Second

// situation gathers what this peer knows of a shard. Package store plans by it.
func (pl *Placement) situation(view *chord.View, id store.ShardID, state store.State) *store.Situation {
	copies := pl.kv.Replicas(id)
	tenure := pl.replica.Tenure.Known()
	s := &store.Situation{
		Self: pl.mesh.Self, State: state, N: copies, Stuck: pl.proposalTimedOut(id, state),
		// A peer that lost its disk comes back with another incarnation, and is not that voter any more.
		Live: func(v store.Voter) bool {
			p, ok := view.Peer(v.Peer)
			return ok && p.Incarnation == v.Incarnation && !view.Suspect(v.Peer) && (state.Config.IsMember(v) || !pl.isUnreachable(v))
		},
		Told: func(v store.Voter) bool { _, ok := pl.confirmedBy(id, v, state.Config.Epoch); return ok },
		Synced: func(v store.Voter) []store.Voter {
			synced, _ := pl.confirmedBy(id, v, state.Config.Epoch)
			return synced
		},
		Stays:     tenure,
		Gone:      func(v store.Voter) bool { return pl.gone(v, state.Config, tenure) },
		Forgotten: pl.Forgotten.has,
		Forced:    pl.Forgotten.forced,
		Leaving: func(v store.Voter) bool {
			// A newcomer without room for its copies is treated like a peer that leaves: it loses them.
			p, ok := view.Peer(v.Peer)
			return ok && p.Weight == 0 || !state.Config.IsVoter(v) && pl.replica.Full.Has(v)
		},
	}
	s.Unmarked = !state.Config.Stable() && !pl.logs.IsMarked(id, state.Config)
	// The proposal names more peers than get a seat, so that some of them can be passed over.
	pl.replica.Propose(s, view, id, 2*copies+len(state.Config.Voters))
	pl.heedRoom(s, id)
	return s
}

// proposalTimedOut reports whether an accepted proposal has been undecided for longer than
// proposalTimeout. It remembers when this peer first saw the proposal.
func (pl *Placement) proposalTimedOut(id store.ShardID, state store.State) bool {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if !state.Pending() {
		delete(pl.pendingSince, id)
		return false
	}
	since, ok := pl.pendingSince[id]
	if !ok {
		pl.pendingSince[id] = time.Now()
		return false
	}
	return time.Since(since) > proposalTimeout
}
