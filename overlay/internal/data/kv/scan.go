package kv

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// keyPage has keys that replicas hold, tombstones and expired ones included.
type keyPage struct {
	keys []wire.Change
	upto string // the page says nothing about keys after this one; "": it covers the whole range
}

// join adds the keys of other shards or replicas. The result covers what both cover, and wants merge.
func (p *keyPage) join(q keyPage) {
	p.keys = append(p.keys, q.keys...)
	if q.upto != "" && (p.upto == "" || q.upto < p.upto) {
		p.upto = q.upto
	}
}

// merge sorts the keys. It keeps the newest version of each key of a shard, and no key after upto.
func (p *keyPage) merge() {
	if p.upto != "" {
		p.keys = slices.DeleteFunc(p.keys, func(k wire.Change) bool { return k.Entry.Key > p.upto })
	}
	slices.SortFunc(p.keys, func(a, b wire.Change) int {
		return cmp.Or(strings.Compare(a.Entry.Key, b.Entry.Key), cmp.Compare(a.Shard, b.Shard), b.Entry.Version.Compare(a.Entry.Version))
	})
	p.keys = slices.CompactFunc(p.keys, func(a, b wire.Change) bool { return a.Entry.Key == b.Entry.Key && a.Shard == b.Shard })
}

// scan returns the first keys of a range in some shards, merged. Each shard is read at the level. It asks each peer once
// for all shards, and then scans those one by one for which too few answers count.
func (kv *Store) scan(ctx context.Context, ids []store.ShardID, level store.Level, in wire.KeyRange) (keyPage, error) {
	page, rest := kv.scanPeers(ctx, ids, level, in)
	pages := make([]keyPage, len(rest))
	one := func(ctx context.Context, i int) (err error) {
		pages[i], err = kv.scanVisible(ctx, rest[i], level, in)
		return err
	}
	// The first goes alone, so that the error names the missing replicas also if the context ends.
	if len(rest) > 0 {
		err := one(ctx, 0)
		if err == nil && len(rest) > 1 {
			err = kv.mesh.Each(ctx, len(rest)-1, func(ctx context.Context, i int) error { return one(ctx, i+1) })
		}
		if err != nil {
			return keyPage{}, err
		}
	}
	for _, p := range pages {
		page.join(p)
	}
	page.merge()
	return page, nil
}

// scanVisible returns the first page of one shard that has keys which are not hidden.
func (kv *Store) scanVisible(ctx context.Context, id store.ShardID, level store.Level, in wire.KeyRange) (p keyPage, err error) {
	after, more := in.After, true
	for more && len(p.keys) == 0 {
		var entries []store.Entry
		if entries, more, err = kv.ScanShard(ctx, id, level, store.ScanRequest{Prefix: in.Prefix, After: after, Limit: in.Page}); err != nil {
			return keyPage{}, kv.BlameBank(err, id, in.Prefix, "or take the prefix of another namespace, as in peer ls logs/")
		}
		for _, e := range entries {
			after = max(after, e.Key)
			if ns, hidden := in.Hidden(e.Key); hidden {
				after = max(after, replica.PastNamespace(ns))
			} else {
				p.keys = append(p.keys, wire.Change{Shard: id, Entry: e})
			}
		}
	}
	if more {
		p.upto = after
	}
	return p, nil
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
		restoring := s.Damaged() != 0 && !errors.Is(why, replica.ErrLost) && mesh.Sleep(ctx, repair.SettleFor)
		if why == nil && s.Damaged() != 0 {
			why = replica.ErrDamaged
		}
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
