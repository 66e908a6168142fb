package watch

import (
	"context"
	"slices"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// Register adds the calls of other peers that this part serves.
func (ws *Watches) Register(add rpc.Add) {
	add(wire.MethodWatch, rpc.Spec{Name: "store.watch"}, replica.Parked(ws.ServeWatch))
}

// ServeWatch answers a peer that follows this one.
func (ws *Watches) ServeWatch(ctx context.Context, req *rpc.Request) ([]byte, error) {
	in, err := wire.ParseWatchRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	out := ws.poll(ctx, in)
	return wire.AppendWatchReply(nil, &out), nil
}

// poll waits for changes of shards of which this peer is a voter, and returns them. It names those of
// which it is none.
func (ws *Watches) poll(ctx context.Context, in wire.WatchRequest) wire.WatchReply {
	// The request is for the disk that this peer had before. What it has now is another replica.
	if in.Incarnation != ws.mesh.Self.Incarnation {
		return wire.WatchReply{Run: ws.replica.Changes.Run, Gap: true, Lost: in.Shards}
	}
	lost := func() (s wire.ShardSet) {
		for id := range in.Shards.All() {
			if !ws.replica.Shards.Valid(id) || !ws.replica.Shards.Config(id).IsVoter(ws.mesh.Self) {
				s.Add(id)
			}
		}
		return s
	}
	// The caller has to find other voters for these, so it gets its answer at once.
	if gone := lost(); len(gone) > 0 {
		in.Wait = 0
	}
	// The safe time and the checksums come before the changes. They must not tell of any that the reply
	// does not have.
	shards := slices.Collect(in.Shards.All())
	lag := ws.repair.SafeTimeLag(shards)
	var sums []uint64
	if in.Sums {
		sums = ws.sumsOf(shards)
	}
	out := ws.replica.Changes.Poll(ctx, in)
	if len(out.Changes) < in.Limit {
		out.Sums = sums
	}
	out.Lost, out.Abreast = lost(), lag // once more, as a shard may have moved during the wait
	out.Changes = slices.DeleteFunc(out.Changes, func(c wire.Change) bool { return out.Lost.Has(c.Shard) })
	return out
}

// sumsOf returns the checksums of shards as this peer holds them; 0 for those that the ring does not have.
func (ws *Watches) sumsOf(shards []store.ShardID) []uint64 {
	list := make([]uint64, len(shards))
	for i, id := range shards {
		if ws.replica.Shards.Valid(id) {
			list[i] = ChecksumOf(ws.replica.Disk.Fingerprint(id))
		}
	}
	return list
}
