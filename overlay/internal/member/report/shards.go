package report

import (
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// shardHere returns what this peer has of a shard, without looking at other copies. Tombstones and fences do not count as
// keys.
func (n *Reporter) shardHere(id store.ShardID, c store.Config, fences int) wire.ShardReport {
	s := wire.ShardReport{Shard: id, Config: c}
	if id.HasLog(n.mesh.Ring.Shards) {
		s.Keys, s.Ordered = n.logs.Held(id, wire.MaxReportedNames)
	} else {
		s.Keys = max(int(n.replica.Disk.Counts(id).Live)-fences, 0)
	}
	return s
}

// shardHealth returns the state of a shard that this peer is a voter of, as far as this peer can tell.
func (n *Reporter) shardHealth(id store.ShardID, c store.Config, fences int) wire.ShardReport {
	s := n.shardHere(id, c, fences)
	s.Moving = !n.placement.AtRest(id)
	// Whether a log is behind is in its LogReport.
	s.Behind = !id.HasLog(n.mesh.Ring.Shards) && c.Stable() && c.IsVoter(n.mesh.Self) && n.repair.IsBehind(id, c)
	s.Lacking = n.lacking(id, c, s.Keys)
	return s
}

// lacking returns how many of the keys that this peer stores of a shard lack a copy, here or at another
// voter, or have one that is behind.
func (n *Reporter) lacking(id store.ShardID, c store.Config, held int) int {
	live := 0
	for _, v := range replica.Keepers(c) {
		if n.mesh.Present(v) {
			live++
		}
	}
	copies := n.kv.Replicas(id)
	keys, all := n.repair.Lacking(id, c)
	// The other voters cannot tell which keys are missing, or there are too few of them. Then all keys
	// count.
	if !all || n.repair.IsDamaged(id) || live < max(min(copies, n.mesh.View().Len()), min(len(c.Voters), copies)) {
		return held
	}
	return min(keys, held)
}

// shardsHere returns the state of all shards that this peer is a voter of, without looking at their copies.
func (n *Reporter) shardsHere() map[store.ShardID]wire.ShardReport {
	fences, list := n.replica.Fences.Count(), make(map[store.ShardID]wire.ShardReport)
	for id := range n.replica.Shards.All() {
		if c := n.replica.Shards.Config(id); c.IsMember(n.mesh.Self) {
			list[id] = n.shardHere(id, c, fences[id])
		}
	}
	return list
}
