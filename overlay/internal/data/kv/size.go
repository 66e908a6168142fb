package kv

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

const (
	// countedKeys is up to how many keys a namespace is counted. A sample of a larger one has about as many, or one whole shard.
	countedKeys = 1000
	// weighedKeys is how many values are asked for their size.
	weighedKeys = 64
	// sampleScans bounds the scans of one sample.
	sampleScans = 4
)

// Size does the work of Client.NamespaceSize for plain keys. No replica keeps totals by namespace. But keys are spread evenly
// over the shards, so a few shards stand for all.
func (kv *Store) Size(ctx context.Context, ns string) (size client.NamespaceSize, err error) {
	prefix := ns + "/"
	keys, err := kv.List(ctx, prefix, "", countedKeys+1)
	if err != nil {
		return size, err
	}
	size.Keys, size.KeysExact, size.BytesExact = int64(len(keys)), len(keys) <= countedKeys, len(keys) <= weighedKeys
	if !size.KeysExact {
		sample, estimate, whole, err := kv.estimateKeys(ctx, ns)
		if err != nil {
			return size, err
		}
		size.Keys, size.AtLeast = max(size.Keys, estimate), !whole
		if len(sample) >= weighedKeys {
			keys = sample
		}
	}
	n := min(len(keys), weighedKeys)
	if n == 0 {
		return size, nil
	}
	var sum atomic.Int64
	err = kv.mesh.Each(ctx, n, func(ctx context.Context, i int) error {
		key := keys[i*len(keys)/n]
		rec, err := kv.Get(ctx, key, client.WithoutValue())
		if errors.Is(err, client.ErrNotFound) {
			return nil // it was deleted meanwhile
		}
		sum.Add(int64(len(key)-len(prefix)) + rec.Size)
		return err
	})
	if size.Bytes = sum.Load(); !size.BytesExact {
		size.Bytes = int64(float64(size.Bytes) / float64(n) * float64(size.Keys))
	}
	return size, err
}

// estimateKeys returns the keys of a namespace in its first shards, and how many all shards have at that rate. whole is false if
// even one shard has too many, so that the estimate is too low.
func (kv *Store) estimateKeys(ctx context.Context, ns string) (sample []string, estimate int64, whole bool, err error) {
	banks, err := kv.BankMapOf(ctx, ns+"/")
	if err != nil {
		return nil, 0, false, err
	}
	ids, n := kv.ShardsOfBank(banks.Bank(ns)), 1
	sample, whole, err = kv.liveKeys(ctx, ids[:n], ns+"/")
	if err == nil && whole && len(sample) < countedKeys {
		n = min(len(ids), 2*countedKeys/(len(sample)+1))
		sample, whole, err = kv.liveKeys(ctx, ids[:n], ns+"/")
	}
	return sample, int64(len(sample)) * int64(len(ids)) / int64(n), whole, err
}

// liveKeys returns the keys with a prefix in some shards, as far as sampleScans reach.
func (kv *Store) liveKeys(ctx context.Context, ids []store.ShardID, prefix string) (keys []string, whole bool, err error) {
	in, now := wire.KeyRange{Prefix: prefix, Page: store.MaxPage}, time.Now().UnixMilli()
	for range sampleScans {
		page, err := kv.scan(ctx, ids, store.LevelQuorum, in)
		if err != nil {
			return nil, false, err
		}
		for _, k := range page.keys {
			if e := k.Entry; !e.Deleted && (e.Expires == 0 || e.Expires > now) {
				keys = append(keys, e.Key)
			}
		}
		if in.After = page.upto; page.upto == "" {
			return keys, true, nil
		}
	}
	return keys, false, nil
}
