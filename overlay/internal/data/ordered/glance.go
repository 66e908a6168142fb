package ordered

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Glance is what this peer knows about one log without asking others.
type Glance struct {
	Shard   store.ShardID
	Leader  chord.PeerID // "": this peer knows of none
	Used    bool         // the log has a namespace
	Copying bool         // this replica is copying a snapshot
	Paused  bool         // this replica's disk has failed
	Damaged bool         // this replica has damaged data that it could not replace yet
	// Copies and LeaderChanges count since the peer started.
	Copies, LeaderChanges uint64
	Fetched               uint64 // bytes of snapshots and repairs since then
	// Comparisons counts the comparisons of this replica with the others since then, and Differences those in which it differed from the
	// majority.
	Comparisons, Differences uint64
	Replaced                 time.Time // when it last differed, if it has another state now; otherwise zero
}

// Glance describes the logs that run at this peer, sorted by shard. It starts none, and does not block.
func (lg *Logs) Glance() []Glance {
	groups := lg.running()
	all := make([]Glance, len(groups))
	for i, g := range groups {
		state := wire.ReplicaState(g.health.state.Load())
		all[i] = Glance{
			Shard: g.id, Copying: state == wire.ReplicaCopying, Paused: state == wire.ReplicaPaused, Damaged: state == wire.ReplicaDamaged || g.differs(),
			Used: g.health.used.Load(), Copies: g.health.copies.Load(), LeaderChanges: g.health.leaderChanges.Load(),
			Fetched: g.health.borrowed.Load(),
		}
		all[i].Comparisons, all[i].Differences = g.health.comparisons.Load(), g.health.differences.Load()
		if at := g.health.differed.Load(); at != nil && !g.differs() {
			all[i].Replaced = *at
		}
		if l := g.leader.Load(); l != nil {
			all[i].Leader = l.Peer
		}
	}
	return all
}

// running returns the started groups, sorted by shard.
func (lg *Logs) running() []*group {
	lg.mu.Lock()
	groups := slices.Collect(maps.Values(lg.groups))
	lg.mu.Unlock()
	slices.SortFunc(groups, func(a, b *group) int { return cmp.Compare(a.id, b.id) })
	return groups
}

// Local is this peer's replica of an ordered namespace. It may be stale.
type Local struct {
	Name   string
	Shard  store.ShardID
	Status mvcc.Status
	group  *group
}

// Locals returns the namespaces of the logs that run at this peer.
func (lg *Logs) Locals() (all []Local) {
	for _, g := range lg.running() {
		g.state.RLock()
		if g.machine != nil && !g.differs() {
			for _, name := range g.machine.Namespaces() {
				s, _ := g.machine.Status(name)
				all = append(all, Local{name, g.id, s, g})
			}
		}
		g.state.RUnlock()
	}
	return all
}

// Range reads keys of the namespace from this peer's replica.
func (l Local) Range(r mvcc.Range) (mvcc.RangeResult, error) {
	l.group.state.RLock()
	defer l.group.state.RUnlock()
	return l.group.machine.Range(l.Name, r)
}
