package disk

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

// spy has fn called before each time that the store's engine is asked for a key.
func spy(s *Store, fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.engine = &lateEngine{s.engine, fn}
}

func cacheHome(t *testing.T, bytes int64) *home {
	return &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, NoSync: true, Cache: bytes}}
}

// The engine is asked once for a busy key, however often it is replaced and however many other keys are read once.
func TestCacheKeepsBusyKeys(t *testing.T) {
	t.Parallel()
	h := cacheHome(t, setBytes)
	s, asked := h.open(), 0
	const others = 200
	put := func(full string, clock int) {
		shard, b := record(full, clock, fmt.Sprint("value ", clock))
		h.apply(s, shard, b)
	}
	put("k/busy", 1)
	for i := range others {
		put(fmt.Sprint("k/", i), 1)
	}
	spy(s, func() { asked++ })
	for clock := 1; clock <= 2; clock++ {
		put("k/busy", clock)
		for i := range others / 2 {
			if i%(others/4) == 0 {
				h.want(s, "k/busy", fmt.Sprint("value ", clock))
				h.want(s, "k/busy", fmt.Sprint("value ", clock))
			}
			h.want(s, fmt.Sprint("k/", (clock-1)*others/2+i), "value 1")
		}
	}
	if asked != others+1 {
		t.Errorf("the engine was asked %d times, want %d", asked, others+1)
	}
	size := 0
	for _, e := range s.cache.sets[0].entries {
		size += len(e.key) + len(e.record)
	}
	if size > setBytes {
		t.Errorf("the cache has %d bytes, want at most %d", size, setBytes)
	}
}

// What a reader has from before a change, or from its middle, is not kept.
func TestCacheRefusesOldReads(t *testing.T) {
	_, old := record("k/a", 1, "old")
	c := newRecordCache(Options{Engine: Badger4, Cache: setBytes})
	add := func(when string, seen uint64, want bool) {
		t.Helper()
		c.add("a", old, seen)
		if _, _, kept := c.get("a"); kept != want {
			t.Fatalf("%s: kept %v", when, kept)
		}
	}
	_, before, _ := c.get("a")
	c.begin("a")
	_, during, _ := c.get("a")
	add("during the change", during, false)
	c.end("a", nil)
	add("read before it", before, false)
	add("read during it", during, false)
	_, after, _ := c.get("a")
	add("read after it", after, true)
}

// Readers never get an older record than was acknowledged, or than they got before, while keys push each other out.
func TestCacheConcurrent(t *testing.T) {
	t.Parallel()
	h := cacheHome(t, setBytes)
	s := h.open()
	const keys, clocks = 6, 100
	var newest [keys]atomic.Uint64
	var writers sync.WaitGroup
	for i := range keys {
		writers.Go(func() {
			for clock := 1; clock <= clocks; clock++ {
				shard, b := record(fmt.Sprint("k/", i), clock, strings.Repeat("v", 800))
				if _, err := s.Apply(t.Context(), shard, b); err != nil {
					t.Error(err)
				}
				newest[i].Store(uint64(clock))
				for j := range keys {
					least := newest[j].Load()
					if r, _, err := s.Get(shardFor(fmt.Sprint("k/", j)), "k", fmt.Sprint(j)); err != nil || r.Version.Clock < least {
						t.Errorf("k/%d has clock %d after %d: %v", j, r.Version.Clock, least, err)
					}
				}
			}
		})
	}
	writers.Wait()
	checkTotals(t, s)
}

// A record that is good in the cache and damaged on disk gives way to a good copy, once a scan has found the damage.
func TestCacheHidesNoDamage(t *testing.T) {
	t.Parallel()
	h := cacheHome(t, 0)
	s := h.open()
	shard, good := record("k/a", 1, "value")
	h.apply(s, shard, good)
	h.want(s, "k/a", "value")
	if err := s.engine.commit([]op{{key: recordKey(shard, "k", "a"), value: []byte("rubbish")}}); err != nil {
		t.Fatal(err)
	}
	if p, err := s.Scan(shard, Query{}); err != nil || len(p.Corrupt) != 1 {
		t.Fatalf("scan: %+v, %v", p, err)
	}
	if o := h.apply(s, shard, good); !o.Stored {
		t.Fatalf("good copy: %+v", o)
	}
	checkTotals(t, s)
}

// A commit that has failed may be there when the engine is opened again. Reads then agree with scans.
func TestCacheAfterFailedCommit(t *testing.T) {
	t.Parallel()
	h := cacheHome(t, 0)
	var fail atomic.Bool
	h.o.step = func(step string) error {
		if step == "flush" && fail.Swap(false) {
			return syscall.EIO
		}
		return nil
	}
	s := h.open()
	shard, b := record("k/a", 1, "old")
	h.apply(s, shard, b)
	h.want(s, "k/a", "old")
	fail.Store(true)
	_, b = record("k/a", 2, strings.Repeat("new", 100<<10))
	if _, err := s.Apply(t.Context(), shard, b); !errors.Is(err, syscall.EIO) {
		t.Fatalf("put: %v", err)
	}
	h.want(s, "k/a", "old")
	if err := s.PutMeta(t.Context(), "m", nil); err != nil {
		t.Fatal(err)
	}
	p, err := s.Scan(shard, Query{})
	if err != nil || len(p.Entries) != 1 {
		t.Fatalf("scan: %+v, %v", p, err)
	}
	if r, _, err := s.Get(shard, "k", "a"); err != nil || r.Version != p.Entries[0].Version {
		t.Errorf("get has %v, %v; the scan has %v", r.Version, err, p.Entries[0].Version)
	}
}
