package kv

import (
	"context"
	"strings"

	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// DefaultPage is the number of keys that a list returns if the caller does not say.
	DefaultPage = 1000
	// SparePage is how many keys a shard is asked for beyond its even share of a page: shards differ, and
	// some keys turn out to be deleted.
	SparePage = 16
)

// List does the work of Node.List, where it is documented.
func (kv *Store) List(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	if limit <= 0 {
		limit = DefaultPage
	}
	limit = min(limit, store.MaxPage)
	iter := kv.NewKeyIterator(prefix, after, limit*3/2/kv.mesh.Ring.Shards+SparePage)
	keys := make([]string, 0, min(limit, DefaultPage))
	for len(keys) < limit {
		e, ok, err := iter.Next(ctx)
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		keys = append(keys, e.Key)
	}
	return keys, nil
}

// ScanShard reads one page of a shard's keys, tombstones included, at a level. more reports that there
// are further keys.
func (kv *Store) ScanShard(ctx context.Context, id store.ShardID, level store.Level, req store.ScanRequest) (page []store.Entry, more bool, err error) {
	ctx, cancel := mesh.Bounded(ctx)
	defer cancel()
	c, err := kv.ConfigOf(ctx, id)
	if err != nil {
		return nil, false, err
	}
	s := new(store.Scan)
	send := async(kv, func(ctx context.Context, to store.Voter, by replica.CallOptions) (store.ScanReply, error) {
		return kv.replica.AskScan(ctx, to, id, by, req)
	})
	for {
		st := s.Start(c, level, req, kv.mesh.RankByRTT)
		end, why := runQuorum(ctx, kv, s, st, send, kv.mesh.HedgeAfter(c), s.Hedge)
		kv.LearnConfig(id, c, s.Config())
		if end == store.Done {
			page, more = s.Result()
			return page, more, nil
		}
		newer, found := kv.NewerConfig(ctx, id, s.Config())
		restoring := s.Damaged() != 0 && mesh.Sleep(ctx, repair.SettleFor)
		switch {
		case ctx.Err() != nil || !found && !mesh.TimedOut(why) && !restoring:
			return nil, false, kv.quorumError(ctx, "list", strings.TrimPrefix(req.Prefix, replica.FenceNamespace+"/"), &s.Quorum, why) // users do not know of fences
		case found:
			c = newer
		default:
			c = s.Config()
		}
	}
}
