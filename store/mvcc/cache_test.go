package mvcc

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// checkCache returns an error if the cache exceeds its limit, or differs from the layers and the storage.
func (m *Machine) checkCache() error {
	size := 0
	for _, item := range m.cache.items {
		size += item.usage().bytes
	}
	if size != m.cache.bytes || size > m.cache.limit {
		return fmt.Errorf("the cache has %d bytes, counts %d, and may have %d", size, m.cache.bytes, m.cache.limit)
	}
	for _, sp := range m.spaces {
		for i, c := range sp.counts {
			if c.cached == nil {
				continue
			}
			var want []cachedKey
			start, size := currentKey(sp, c.from), cacheOverhead
			err := m.walk(false, start[:spaceKey], start, func(key, value []byte) bool {
				if key = key[spaceKey:]; sp.block(key) != i {
					return false
				}
				want = append(want, newCachedKey(key, value))
				size += want[len(want)-1].size()
				return true
			})
			same := slices.EqualFunc(c.cached.keys, want, func(a, b cachedKey) bool { return a.n == b.n && bytes.Equal(a.b, b.b) })
			if err != nil || !same || size != c.cached.bytes || !slices.Contains(m.cache.items, cached(c.cached)) {
				return fmt.Errorf("%s: the count at %q caches %v in %d bytes, and has %v in %d: %v", sp.name, c.from, c.cached.keys, c.cached.bytes, want, size, err)
			}
		}
	}
	return nil
}

func newCacheBench(t testing.TB, limit int) *bench {
	b := newBlockBench(t)
	b.m.SetCacheLimit(limit)
	return b
}

// unread fails unless fn does without the storage.
func (b *bench) unread(what string, fn func()) {
	b.Helper()
	b.save()
	before := b.disk.gets + b.disk.walks
	if fn(); b.disk.gets+b.disk.walks > before {
		b.Errorf("%s reads the storage %d times", what, b.disk.gets+b.disk.walks-before)
	}
}

// Once keys are busy, their updates and reads, new keys between them, and a watch with previous values all do without the storage.
func TestBusyKeysNeedNoStorage(t *testing.T) {
	b := newCacheBench(t, 16<<20)
	value := func(round int) string { return strings.Repeat(fmt.Sprint(round), 2000) }
	update := func(round int) (first int64) {
		for i := range 500 {
			first = b.txn(put(entry(i, true), value(round))).Revision - int64(i)
			b.m.NoteRead("ns", nil)
		}
		return first
	}
	update(1)
	update(2)
	var from int64
	b.unread("an update", func() { from = update(3) })
	b.unread("a new key", func() { b.txn(put("q/new", "")) })
	b.unread("a list", func() {
		if got := b.get(queue); got.Count != 501 || string(got.KVs[0].Value) != value(3) {
			t.Errorf("%d keys", got.Count)
		}
	})
	b.unread("a watch", func() {
		events, _, err := b.m.History("ns", from, 100)
		if err != nil || len(events) != 100 || string(events[99].KV.Value) != value(3) || string(events[99].Prev.Value) != value(2) {
			t.Errorf("%d events, %v", len(events), err)
		}
	})
}

// A key that is only read gets into the cache too, with its long value. It stays while it is read, and no longer.
func TestReadKeyIsCached(t *testing.T) {
	b := newCacheBench(t, 1<<20)
	r := Range{Key: []byte("key")}
	b.txn(put("key", strings.Repeat("z", 2000)))
	for range cacheAfter / readWeight {
		b.m.NoteRead("ns", r.Key)
	}
	for range 3 {
		b.m.NoteRead("ns", r.Key)
		b.m.AgeCache()
		b.unread("a get", func() { b.get(r) })
	}
	if b.m.AgeCache(); b.m.CacheBytes() != 0 || b.reads(func() { b.get(r) }) == 0 {
		t.Errorf("an idle cache has %d bytes", b.m.CacheBytes())
	}
}

// The cache keeps its limit, and takes no room for what nobody will ask for.
func TestCacheIsBounded(t *testing.T) {
	const limit = 256 << 10
	for _, c := range []struct {
		name               string
		scattered, watched bool
		least, most        int
	}{{"ascending keys", false, false, 1, limit / 4}, {"scattered keys", true, false, limit / 2, limit}, {"watched", false, true, limit / 2, limit}} {
		b, most := newCacheBench(t, limit), 0
		for i := range 5000 {
			if b.txn(put(entry(i, c.scattered), strings.Repeat("z", 300))); c.watched {
				b.m.NoteRead("ns", nil)
			}
			most = max(most, b.m.CacheBytes())
		}
		if err := b.m.checkCache(); err != nil || most < c.least || most > c.most {
			t.Errorf("%s: the cache had %d bytes at most: %v", c.name, most, err)
		}
	}
}
