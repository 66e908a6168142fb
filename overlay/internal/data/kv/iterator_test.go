package kv

import (
	"context"
	"fmt"
	"testing"
)

// An iterator holds at most one page of each shard, however many keys there are.
func TestIteratorIsBounded(t *testing.T) {
	kv := openStore(t)
	ctx := t.Context()
	const keys, page = 2000, 5
	if err := kv.mesh.Each(ctx, keys, func(ctx context.Context, i int) error {
		_, err := kv.Put(ctx, fmt.Sprintf("b/%04d", i), nil)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	m := kv.NewKeyIterator("b/", "", page)
	for i := range keys {
		e, ok, err := m.Next(ctx)
		if err != nil || !ok || e.Key != fmt.Sprintf("b/%04d", i) {
			t.Fatalf("key %d is %q, %t, %v", i, e.Key, ok, err)
		}
		if held := len(m.held.keys); held > page*kv.mesh.Ring.Shards {
			t.Fatalf("%d entries held of %d shards with pages of %d", held, kv.mesh.Ring.Shards, page)
		}
	}
	if _, ok, err := m.Next(ctx); ok || err != nil {
		t.Errorf("more than there is: %v", err)
	}
}
