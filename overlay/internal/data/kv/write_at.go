package kv

import (
	"context"
	"errors"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// ErrOvertaken is the error of a write at a fixed version that came too late: a replica holds a newer
// version, or its shard is settled beyond the record's.
var ErrOvertaken = errors.New("a newer version is there")

// sendRecord sends an encoded record to one voter of a shard and returns at once. The answer goes
// into the slot.
type sendRecord func(to store.Voter, id store.ShardID, by replica.CallOptions, record []byte, s replySlot[store.WriteReply]) error

// WriteAt writes an encoded record at its version v, and at no other, until a majority of the voters
// have it. A put gets a new version when a replica holds a newer one; a record that is handed on,
// restored or collected must not win over what was written after it. In that case the error is
// ErrOvertaken, and newest is the version that the record would have to exceed.
func (kv *Store) WriteAt(ctx context.Context, p *Location, record []byte, v store.Version) (newest store.Version, err error) {
	return kv.writeAt(ctx, p, record, v, kv.batches.send)
}

func (kv *Store) writeAt(ctx context.Context, p *Location, record []byte, v store.Version, send sendRecord) (newest store.Version, err error) {
	w := new(store.Write)
	w.Believe(replica.MaxClock())
	for {
		shard := p.Shard
		end, why := runQuorum(ctx, kv, w, w.Start(p.Config, store.LevelQuorum, v), func(to store.Voter, by replica.CallOptions, s replySlot[store.WriteReply]) error {
			return send(to, shard, by, record, s)
		}, 0, nil)
		kv.LearnConfig(shard, p.Config, w.Config())
		switch {
		case end == store.Done:
			return store.Version{}, nil
		case end == store.Stamp:
			return w.Newest(), ErrOvertaken
		case errors.Is(why, replica.ErrHasKeys): // the answer of a fence, which no retry changes
			return store.Version{}, why
		}
		if err := kv.retry(ctx, p, &w.Quorum, why); err != nil {
			return store.Version{}, err
		}
	}
}

// sendFence asks a replica to fence a namespace off. The fences of all shards, and those of namespaces that are set
// at the same time, share calls.
func (kv *Store) sendFence(to store.Voter, id store.ShardID, by replica.CallOptions, record []byte, s replySlot[store.WriteReply]) error {
	if !by.Push {
		return kv.fences.send(to, id, by, record, s)
	}
	return async(kv, func(ctx context.Context, to store.Voter, by replica.CallOptions) (store.WriteReply, error) {
		w := wire.Write{Shard: id, Epoch: by.Config.Epoch, Request: store.WriteRequest{Target: by.Target(to), Record: record}}
		return kv.fenceOne(ctx, to.Peer, &w)
	})(to, by, s)
}

// fenceOne asks a replica for one fence.
func (kv *Store) fenceOne(ctx context.Context, to chord.PeerID, w *wire.Write) (store.WriteReply, error) {
	if to == kv.mesh.Self.Peer {
		return kv.replica.Server.Fence(ctx, w.Shard, w.Epoch, w.Request)
	}
	h := rpc.Header{Method: wire.MethodFence, Shard: uint32(w.Shard), Epoch: w.Epoch, Deadline: time.Now().Add(mesh.OpTimeout)}
	return mesh.Call(ctx, kv.mesh, to, h, wire.AppendWriteRequest(nil, &w.Request), wire.ParseWriteReply)
}

// fenceApart asks a peer of an older release for several fences, which it takes one by one.
func (kv *Store) fenceApart(to chord.PeerID, writes []wire.Write) []wire.WriteResult {
	results := make([]wire.WriteResult, len(writes))
	err := kv.mesh.Each(kv.mesh.Ctx, len(writes), func(ctx context.Context, i int) error {
		results[i].Reply, results[i].Err = kv.fenceOne(ctx, to, &writes[i])
		return nil
	})
	if err != nil { // this peer stops, and some were not asked
		for i := range results {
			results[i].Err = err
		}
	}
	return results
}

// encode returns a record as it is sent and stored.
func encode(rec *store.Record) []byte { return rec.AppendTo(make([]byte, 0, rec.Size())) }
