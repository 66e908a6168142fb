package ordered

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Confirm returns nil when a leader of a shard's log has answered, and a majority has confirmed it. It asks for the size of the
// namespace without a name, which every release answers, and which no long command holds up.
func (lg *Logs) Confirm(ctx context.Context, id store.ShardID) error {
	_, _, err := lg.ask(ctx, "confirm", "the leader", id, wire.LogStatus, appendName(nil, ""))
	return err
}

// Progress says how far a log has come.
type Progress struct {
	Leader        chord.PeerID // "": Term and Index are those of this peer's replica, or 0
	Term, Index   uint64       // of the last entry
	Applied       uint64       // by this peer's replica; Index if there is none
	LeaderChanges uint64       // that this peer's replica has seen
}

// Progress asks the leader that answered this peer last for the end of its log. It goes by this peer's replica if that leader
// is silent, or if led is false. It starts no election.
func (lg *Logs) Progress(ctx context.Context, id store.ShardID, led bool) (p Progress) {
	lg.mu.Lock()
	leader, known := lg.leaders[id]
	lg.mu.Unlock()
	if led = led && known; led {
		p.Term, p.Index, led = lg.lastEntry(ctx, id, leader)
	}
	g := lg.ownGroup(id)
	if led {
		p.Leader = leader.Peer
	} else if g != nil {
		p.Term, p.Index, _ = lg.lastEntry(ctx, id, lg.mesh.Self)
	}
	if p.Applied = p.Index; g != nil && g.isOpen() {
		p.Applied, p.LeaderChanges = min(g.applied(), p.Index), g.health.leaderChanges.Load()
	}
	return p
}

// lastEntry asks a member for the term and index of its last entry. ok is false if the member does not answer in time.
func (lg *Logs) lastEntry(ctx context.Context, id store.ShardID, member store.Voter) (term, index uint64, ok bool) {
	r, err := lg.askOne(ctx, mesh.OpTimeout, member, id, lg.replica.Shards.Config(id), &wire.LogRequest{Op: wire.LogEnd})
	if err != nil || r.Status != wire.LogOK {
		return 0, 0, false
	}
	var t, i int64
	_, err = cutNumbers(r.Body, &t, &i)
	return uint64(t), uint64(i), err == nil
}

// LastIndex asks a member for the index of its last entry. ok is false if the member does not answer in time.
func (lg *Logs) LastIndex(ctx context.Context, id store.ShardID, member store.Voter) (index uint64, ok bool) {
	_, index, ok = lg.lastEntry(ctx, id, member)
	return index, ok
}

// OwnStatus returns the size of a namespace in this peer's replica of a shard. ok is false if the peer has none.
func (lg *Logs) OwnStatus(id store.ShardID, ns string) (s mvcc.Status, ok bool) {
	g := lg.ownGroup(id)
	if g == nil {
		return s, false
	}
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine == nil {
		return s, false
	}
	s, _ = g.machine.Status(ns)
	return s, true
}

// ownGroup is group, but returns nil for a shard that has moved away.
func (lg *Logs) ownGroup(id store.ShardID) *group {
	if !lg.replica.Shards.Config(id).IsMember(lg.mesh.Self) {
		return nil
	}
	return lg.group(id)
}
