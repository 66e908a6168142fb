package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// A datastore takes blocks of several MiB, and tells their sizes without fetching them, at a member and at a guest.
func TestDatastoreOfBlocks(t *testing.T) { virtual(t, testDatastoreOfBlocks) }

func testDatastoreOfBlocks(t *testing.T) {
	// The only replica of each key is at one of two peers, so the other one has to fetch it.
	nodes := closedRing(t, 2, func(cfg *Config) { cfg.Replicas, cfg.Shards = 1, 4 })
	wait.Until(t, "the shards have settled", func() error { return alike(nodes, 1) })
	ctx, d := t.Context(), nodes[0].Datastore("blocks")
	blocks := make(map[string][]byte)
	batch, err := d.Batch(ctx)
	wait.NoError(t, err)
	for i, size := range []int{0, 1, store.MaxValue, store.MaxValue + 1, 1 << 20, 2 << 20} {
		key, value := datastore.NewKey(fmt.Sprint(size)), bytes.Repeat([]byte("abcdefg"), size/7+1)[:size]
		blocks[key.String()] = value
		wait.NoError(t, []datastore.Write{d, batch}[i%2].Put(ctx, key, value))
	}
	wait.NoError(t, batch.Commit(ctx))
	gone := datastore.NewKey("gone")
	wait.NoError(t, errors.Join(d.Put(ctx, gone, []byte("v")), d.Delete(ctx, gone)))

	for _, n := range append(nodes, asGuest(t, nodes[0], "read", nil)) {
		d, before := n.Datastore("blocks"), n.mesh.Host.CallTraffic().In
		for key, value := range blocks {
			has, err := d.Has(ctx, datastore.NewKey(key))
			size, err2 := d.GetSize(ctx, datastore.NewKey(key))
			if !has || size != len(value) || err != nil || err2 != nil {
				t.Errorf("%s: there %t, %v; size %d, %v", key, has, err, size, err2)
			}
		}
		has, err := d.Has(ctx, gone)
		if size, err2 := d.GetSize(ctx, gone); has || err != nil || size != -1 || !errors.Is(err2, datastore.ErrNotFound) {
			t.Errorf("a deleted key: there %t, %v; size %d, %v", has, err, size, err2)
		}
		check := func(q query.Query) {
			count := 0
			for e, err := range datastore.QueryIter(ctx, d, q) {
				if count++; err != nil || e.Size != len(blocks[e.Key]) || !q.KeysOnly && !bytes.Equal(e.Value, blocks[e.Key]) {
					t.Errorf("query %v: %s has size %d and %d bytes, %v", q, e.Key, e.Size, len(e.Value), err)
				}
			}
			if count != len(blocks) {
				t.Errorf("query %v: %d entries", q, count)
			}
		}
		check(query.Query{KeysOnly: true, ReturnsSizes: true})
		if got := n.mesh.Host.CallTraffic().In - before; got >= store.MaxValue/2 {
			t.Errorf("%d bytes came for the sizes", got)
		}
		check(query.Query{})
		if got, err := d.Get(ctx, datastore.NewKey(fmt.Sprint(2<<20))); err != nil || !bytes.Equal(got, blocks[fmt.Sprint("/", 2<<20)]) {
			t.Errorf("get: %d bytes, %v", len(got), err)
		}
	}
}
