package kv

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Get does the work of Node.Get, where it is documented.
func (kv *Store) Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error) {
	ns, name := store.SplitKey(key)
	if err := mesh.CheckKey(ns, name); err != nil {
		return client.Record{}, err
	}
	o := client.NewGetOptions(opts...)
	level, err := kv.ReadLevel(ctx, ns, o)
	if err != nil {
		return client.Record{}, fmt.Errorf("get %q: %w", key, err)
	}
	if o.NoValue {
		return kv.readHead(ctx, ns, name, level)
	}
	rec, err := kv.Read(ctx, ns, name, level)
	if err == nil && rec.Large {
		return client.Record{}, mesh.NeedsStream(key)
	}
	return rec, err
}

// Read reads a key at a level, and counts as a get in the metrics.
func (kv *Store) Read(ctx context.Context, ns, name string, level store.Level) (_ client.Record, err error) {
	defer kv.ended("get", times.Get, time.Now(), &err)
	kv.mesh.Times.Touched(func() string { return store.JoinKey(ns, name) })
	return kv.LookUp(ctx, ns, name, level)
}

// readHead is Read without the value, whatever its size. In an owned namespace the value travels all the same, since the
// signature covers it.
func (kv *Store) readHead(ctx context.Context, ns, name string, level store.Level) (_ client.Record, err error) {
	defer kv.ended("get", times.Get, time.Now(), &err)
	rec, err := kv.lookUp(ctx, ns, name, level, !store.IsOwned(ns))
	if err == nil && rec.Large {
		if rec.Size, err = chunk.SizeOf(rec.Value); err != nil {
			return client.Record{}, &client.Error{Code: client.CodeValueDamaged, Message: fmt.Sprintf("get %q: %v", rec.Key, err), Fix: "store the value again"}
		}
	}
	rec.Value, rec.Large = nil, rec.Size > store.MaxValue
	return rec, err
}

// LookUp reads a key at a level, for the peer's own use: it does not count in the metrics. It returns
// large values as their manifests. The error is client.ErrNotFound for a key that is not there, was
// deleted or has expired.
func (kv *Store) LookUp(ctx context.Context, ns, name string, level store.Level) (client.Record, error) {
	return kv.lookUp(ctx, ns, name, level, false)
}

// lookUp is LookUp. With head, replicas may answer with the header of a manifest in place of the value. No replica is
// repaired then.
func (kv *Store) lookUp(ctx context.Context, ns, name string, level store.Level, head bool) (client.Record, error) {
	ctx, cancel := mesh.Bounded(ctx)
	defer cancel()
	key := store.JoinKey(ns, name)
	p, err := kv.Locate(ctx, "get", replica.PlacementNamespace(ns, name), key, store.Route(ns, name))
	if err != nil {
		return client.Record{}, err
	}
	r := new(store.Read)
	r.Believe(replica.MaxClock())
	for {
		shard := p.Shard
		send := func(to store.Voter, by replica.CallOptions, s replySlot[store.ReadReply]) error {
			by.Head = head
			return kv.reads.send(keyRead{to: to, shard: shard, by: by, ns: ns, key: name, answer: s})
		}
		st := r.Start(p.Config, level, ns, name, kv.mesh.RankByRTT)
		end, why := runQuorum(ctx, kv, r, st, send, kv.mesh.HedgeAfter(p.Config), r.Hedge)
		kv.LearnConfig(shard, p.Config, r.Config())
		if end == store.Done {
			rec, found, err := kv.foundRecord(key, r)
			if !head {
				kv.repairStale(shard, r)
			}
			if err == nil && !found {
				err = mesh.NotFound(key)
			}
			return rec, err
		}
		if err := kv.retry(ctx, p, &r.Quorum, why); err != nil {
			return client.Record{}, err
		}
	}
}

// foundRecord returns the newest record among the answers to a read. found is false if it is a tombstone,
// has expired, or there is none.
func (kv *Store) foundRecord(key string, r *store.Read) (rec client.Record, found bool, err error) {
	encoded, version := r.Result()
	if version.IsZero() {
		return client.Record{}, false, nil
	}
	v, err := store.OpenRecord(encoded)
	if err != nil {
		return client.Record{}, false, fmt.Errorf("get %q: %w", key, err)
	}
	if !v.Live(time.Now()) {
		return client.Record{}, false, nil
	}
	rec = client.Record{
		Key: key, Value: v.Value(), Size: int64(len(v.Value())), Large: v.Large(),
		Version: version.String(), Replies: r.Acks().Len(),
	}
	if at := v.Expires(); at != 0 {
		rec.Expires = time.UnixMilli(at)
	}
	rec.Holders = make([]string, 0, len(r.Config().Voters))
	for _, voter := range r.Config().Voters {
		rec.Holders = append(rec.Holders, kv.mesh.FormatID(voter.Peer))
	}
	return rec, true, nil
}

// repairStale sends the newest record to the replicas that answered with an older one (read repair). It
// does not wait for them.
func (kv *Store) repairStale(shard store.ShardID, r *store.Read) {
	stale := r.Stale()
	newest, _ := r.Result()
	if stale == 0 || len(newest) == 0 {
		return
	}
	encoded := bytes.Clone(newest) // the user has the value already, and may change it
	by := replica.CallOptions{Config: r.Config()}
	for i := range stale.All() {
		to := r.Member(i)
		kv.mesh.Group.Start(func() {
			ctx, cancel := rpc.WithPatience(kv.mesh.Ctx, mesh.OpTimeout)
			defer cancel()
			// If this fails, the next comparison of the shard's replicas finds the difference.
			if _, err := kv.replica.AskWrite(ctx, to, shard, by, encoded, true); err != nil {
				kv.mesh.Log.Debug("read repair", "peer", kv.mesh.FormatID(to.Peer), "err", err)
			}
		})
	}
}
