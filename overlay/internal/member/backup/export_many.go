package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Groups returns some shards in groups that have the same nearest voter.
func (bk *Backups) Groups(shards []store.ShardID) (groups [][]int) {
	byPeer := make(map[chord.PeerID][]int)
	for _, id := range shards {
		peer := bk.nearest(id)
		byPeer[peer] = append(byPeer[peer], int(id))
	}
	for _, peer := range slices.Sorted(maps.Keys(byPeer)) {
		groups = append(groups, byPeer[peer])
	}
	return groups
}

// nearest returns the nearest voter of a shard, or "" if this peer knows of none.
func (bk *Backups) nearest(id store.ShardID) chord.PeerID {
	voters := bk.replica.Shards.Config(id).Voters
	if len(voters) == 0 {
		return ""
	}
	return slices.MinFunc(voters, func(a, b store.Voter) int { return bk.mesh.RankByRTT(a) - bk.mesh.RankByRTT(b) }).Peer
}

// commonVoter returns the nearest of the peers that vote in most of some shards, or "" if this peer knows of none. Round
// trips change, so the nearest voter of one shard may no longer be the one of its group.
func (bk *Backups) commonVoter(shards []store.ShardID) chord.PeerID {
	seats := make(map[store.Voter]int)
	for _, id := range shards {
		for _, v := range bk.replica.Shards.Config(id).Voters {
			if bk.mesh.Present(v) && !bk.mesh.View().Suspect(v.Peer) {
				seats[v]++
			}
		}
	}
	var best store.Voter
	for v, n := range seats {
		if n > seats[best] || n == seats[best] && bk.mesh.RankByRTT(v) < bk.mesh.RankByRTT(best) {
			best = v
		}
	}
	return best.Peer
}

// FirstPages returns the first pages of the first shards of a request, at least one, and the voter that they are from. A page
// without a configuration stands for a shard that has to be asked for alone. After a failure all are such.
func (bk *Backups) FirstPages(ctx context.Context, q wire.ExportsRequest) (pages []wire.ExportReply, from chord.PeerID) {
	from = bk.commonVoter(q.Shards)
	pages, err := bk.askExports(ctx, from, q)
	if err != nil {
		bk.mesh.Log.Debug("backup: read several shards", "peer", bk.mesh.FormatID(from), "err", err)
	}
	if err != nil || len(pages) == 0 {
		return make([]wire.ExportReply, len(q.Shards)), from
	}
	for i, r := range pages {
		if r.Status != store.StatusOK || r.Config.Epoch < bk.replica.Shards.Config(q.Shards[i]).Epoch {
			pages[i] = wire.ExportReply{}
		}
	}
	return pages, from
}

// askExports asks a voter for the first pages of some shards, and checks them. The voter may be this peer, or "" for none.
func (bk *Backups) askExports(ctx context.Context, to chord.PeerID, q wire.ExportsRequest) ([]wire.ExportReply, error) {
	switch to {
	case "":
		return nil, nil
	case bk.mesh.Self.Peer:
		return bk.exportMany(ctx, q)
	}
	ctx, cancel := context.WithTimeout(ctx, exportTime)
	defer cancel()
	ctx, stop := bk.mesh.UntilSilent(ctx, to)
	defer stop()
	pages, err := mesh.Call(ctx, bk.mesh, to, rpc.Header{Method: wire.MethodExports}, wire.AppendExportsRequest(nil, &q), wire.ParseExports)
	if len(pages) > len(q.Shards) {
		return nil, fmt.Errorf("%d pages of %d shards: %w", len(pages), len(q.Shards), store.ErrBadPeer)
	}
	for i := 0; i < len(pages) && err == nil; i++ {
		err = bk.checkExport(q.Shards[i], pages[i])
	}
	return pages, err
}

// serveExports answers a peer that makes a backup with the first pages of several shards.
func (bk *Backups) serveExports(ctx context.Context, req *rpc.Request) ([]byte, error) {
	q, err := wire.ParseExportsRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	pages, err := bk.exportMany(ctx, q)
	return wire.AppendExports(nil, &pages), err
}

// exportMany returns the first pages of some shards, until the answer is full. It has an empty page for a shard of which this
// peer is no voter, or of which no quorum has the same records.
func (bk *Backups) exportMany(ctx context.Context, q wire.ExportsRequest) (pages []wire.ExportReply, err error) {
	configs := make(map[store.ShardID]store.Config)
	for _, id := range q.Shards {
		if !bk.replica.Shards.Valid(id) {
			return nil, replica.ErrNoShard
		}
		status, c, err := bk.replica.Shards.AdmitSync(ctx, id, bk.mesh.Self.Incarnation, bk.replica.Shards.Config(id).Epoch)
		if err == nil && status == store.StatusOK && c.IsVoter(bk.mesh.Self) {
			configs[id] = c
		}
	}
	whole := bk.alikeAtQuorum(ctx, configs)
	defer bk.Exports.yield(ctx, bk.replica.Server.Throttle)()
	room := exportRoom{exportBytes, exportWalk}
	for _, id := range q.Shards {
		if room.full() {
			break
		}
		// The shard may have moved on while the others were asked.
		r := wire.ExportReply{Config: configs[id]}
		if !whole.Has(id) || bk.replica.Shards.Config(id).Epoch != r.Config.Epoch || bk.readPage(&r, id, q.Prefix, &room) != nil {
			pages = append(pages, wire.ExportReply{})
			continue
		}
		if !r.More {
			r.After = ""
		}
		pages = append(pages, r)
		room.bytes -= 2 * len(wire.EncodeMembers(r.Config)) // the client gets the configuration as text
	}
	return pages, ctx.Err()
}

// alikeAtQuorum returns those of some shards of which a quorum has the same fingerprint as this peer, a voter, under the
// given configurations. It makes one call to each other voter, and waits only for those that may complete a quorum of a shard
// in which nobody differs.
func (bk *Backups) alikeAtQuorum(ctx context.Context, configs map[store.ShardID]store.Config) (whole wire.ShardSet) {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	alike, open := make(map[store.ShardID]store.Set), make(map[store.ShardID]bool)
	count := func(id store.ShardID, v store.Voter) {
		alike[id] |= 1 << slices.Index(configs[id].Members(), v)
		if store.NewTally(configs[id], store.LevelQuorum).Reached(alike[id]) {
			whole.Add(id)
			delete(open, id)
		}
	}
	asks := make(map[store.Voter][]store.ShardInfo)
	for id, c := range configs {
		open[id] = true
		count(id, bk.mesh.Self)
		info := store.ShardInfo{Shard: id, Epoch: c.Epoch, Fingerprint: bk.replica.Disk.Fingerprint(id)}
		for _, v := range c.Voters {
			if v.Peer != bk.mesh.Self.Peer {
				asks[v] = append(asks[v], info)
			}
		}
	}
	type answer struct {
		from   store.Voter
		differ []store.ShardInfo
		err    error
	}
	answers, waiting := make(chan answer, len(asks)), 0
	for v, infos := range asks {
		if bk.mesh.Group.Start(func() {
			differ, err := bk.replica.AskFingerprints(ctx, v.Peer, infos)
			answers <- answer{v, differ, err}
		}) {
			waiting++
		}
	}
	for ; waiting > 0 && len(open) > 0; waiting-- {
		a := <-answers
		var differ wire.ShardSet
		for _, info := range a.differ {
			differ.Add(info.Shard)
		}
		for _, info := range asks[a.from] {
			if differ.Has(info.Shard) {
				delete(open, info.Shard)
			} else if a.err == nil {
				count(info.Shard, a.from)
			}
		}
	}
	return whole
}
