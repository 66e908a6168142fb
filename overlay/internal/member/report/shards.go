package report

import (
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// shardHere returns what this peer has of a shard, without looking at other copies. Tombstones and fences do not count as
// keys.
func (rp *Reporter) shardHere(id store.ShardID, c store.Config, fences int) wire.ShardReport {
	s := wire.ShardReport{Shard: id, Config: c}
	if id.HasLog(rp.mesh.Ring.Shards) {
		s.Keys, s.Ordered = rp.logs.Held(id, wire.MaxReportedNames)
	} else {
		s.Keys = max(int(rp.replica.Disk.Counts(id).Live)-fences, 0)
	}
	return s
}

// shardHealth returns the state of a shard that this peer is a voter of, as far as this peer can tell.
func (rp *Reporter) shardHealth(id store.ShardID, c store.Config, fences int) wire.ShardReport {
	s := rp.shardHere(id, c, fences)
	s.Moving = !rp.placement.AtRest(id)
	// Whether a log is behind is in its LogReport.
	s.Behind = !id.HasLog(rp.mesh.Ring.Shards) && c.Stable() && c.IsVoter(rp.mesh.Self) && rp.repair.IsBehind(id, c)
	s.Lacking = rp.lacking(id, c, s.Keys)
	return s
}

// lacking returns how many of the keys that this peer stores of a shard lack a copy, here or at another
// voter, or have one that is behind.
func (rp *Reporter) lacking(id store.ShardID, c store.Config, held int) int {
	live := 0
	for _, v := range replica.Keepers(c) {
		if rp.mesh.Present(v) {
			live++
		}
	}
	copies := rp.kv.Replicas(id)
	keys, all := rp.repair.Lacking(id, c)
	// The other voters cannot tell which keys are missing, or there are too few of them. Then all keys
	// count.
	if restoring, _ := rp.repair.Restoring(id); !all || restoring || live < max(min(copies, rp.mesh.View().Len()), min(len(c.Voters), copies)) {
		return held
	}
	return min(keys, held)
}

// shardsHere returns the state of all shards that this peer is a voter of, without looking at their copies.
func (rp *Reporter) shardsHere() map[store.ShardID]wire.ShardReport {
	fences, list := rp.replica.Fences.Count(), make(map[store.ShardID]wire.ShardReport)
	for id := range rp.replica.Shards.All() {
		if c := rp.replica.Shards.Config(id); c.IsMember(rp.mesh.Self) {
			list[id] = rp.shardHere(id, c, fences[id])
		}
	}
	return list
}
