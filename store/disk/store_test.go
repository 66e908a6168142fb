package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	ds "github.com/ipfs/go-datastore"
	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

const testShards = 16

// eachEngine runs a test for all engines: they are one suite's.
func eachEngine(t *testing.T, test func(t *testing.T, d *home)) {
	for _, e := range []Engine{Badger4, Badger, Memory} {
		t.Run(string(e), func(t *testing.T) {
			test(t, &home{t: t, dir: t.TempDir(), o: Options{Engine: e, Shards: testShards, Memory: NewMemoryDisk()}})
		})
	}
}

// home is where a test's store lives, and how it is opened.
type home struct {
	t   testing.TB
	dir string
	o   Options
}

func (h *home) open() *Store {
	h.t.Helper()
	h.o.closeWithin = orDefault(h.o.closeWithin, wait.Patience) // other tests keep the disk busy
	s, err := Open(h.t.Context(), h.dir, h.o)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { end(s) })
	return s
}

// end closes a store, or waits for one that crashed to let go of its files: Badger would try for ever to write to a
// folder that is removed meanwhile.
func end(s *Store) {
	s.Close()
	<-s.Gone()
}

func version(clock int) store.Version { return store.Version{Clock: uint64(clock), Writer: 7} }

// record makes a record of a key at its place.
func record(full string, clock int, value string) (store.ShardID, []byte) {
	ns, key := store.SplitKey(full)
	r := store.Record{
		Namespace: ns, Key: key, Position: store.Route(ns, key),
		Version: version(clock), Dot: store.Dot{Actor: 7, Counter: uint64(clock)}, Value: []byte(value),
	}
	return store.Shard(r.Position, testShards), r.AppendTo(nil)
}

func tombstone(full string, clock int) (store.ShardID, []byte) {
	ns, key := store.SplitKey(full)
	r := store.Record{Namespace: ns, Key: key, Position: store.Route(ns, key), Version: version(clock), Tombstone: true}
	return store.Shard(r.Position, testShards), r.AppendTo(nil)
}

func (h *home) apply(s *Store, shard store.ShardID, b []byte) Outcome {
	h.t.Helper()
	o, err := s.Apply(h.t.Context(), shard, b)
	if err != nil {
		h.t.Fatal(err)
	}
	return o
}

func (h *home) want(s *Store, full, value string) {
	h.t.Helper()
	ns, key := store.SplitKey(full)
	r, found, err := s.Get(store.Shard(store.Route(ns, key), testShards), ns, key)
	if err != nil || !found || string(r.Value) != value {
		h.t.Fatalf("get %s: %.60q, %v, %v; want %.60q", full, r.Value, found, err, value)
	}
}

func soak(t *testing.T) {
	if os.Getenv("CHORUS_SOAK") == "" {
		t.Skip("takes minutes: set CHORUS_SOAK")
	}
}

// An engine holds what a map would, and walks over it in order from any key on.
func TestEngine(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		h.o.NoSync = true // thousands of single writes, of which none is to be kept
		dir := filepath.Join(h.dir, string(h.o.Engine))
		if err := makeFolder(dir); err != nil {
			t.Fatal(err)
		}
		e, err := openEngine(dir, h.o.withDefaults(), true)
		if err != nil {
			t.Fatal(err)
		}
		names := []string{"/a", "/a/b", "/ab", "/b", "/b\x00", "/日本", recordSpace + "a", recordSpace + "b"}
		keys := rapid.SampledFrom(names)
		rapid.Check(seeded.Rapid(t), func(r *rapid.T) {
			want := make(map[string]string)
			var ops []op
			for _, key := range names {
				ops = append(ops, op{key: key, replacesLarge: true}) // of the case before
			}
			for range rapid.IntRange(1, 5).Draw(r, "commits") {
				// A commit has each key once.
				for _, key := range rapid.SliceOfNDistinct(keys, 1, 4, rapid.ID).Draw(r, "keys") {
					o := op{key: key, replacesLarge: true}
					if delete(want, key); rapid.Bool().Draw(r, "put") {
						size := rapid.SampledFrom([]int{0, 1, 100, minLargeRecord}).Draw(r, "size")
						o.value = bytes.Repeat([]byte{rapid.Byte().Draw(r, "byte")}, size)
						want[key] = string(o.value)
					}
					ops = slices.DeleteFunc(ops, func(old op) bool { return old.key == key })
					ops = append(ops, o)
				}
				if err := e.commit(ops); err != nil {
					r.Fatal(err)
				}
				ops = nil
				checkEngine(r, e, want, keys.Draw(r, "from"))
			}
		})
		if err := errors.Join(e.Sync(t.Context(), ds.NewKey("/")), e.Close()); err != nil {
			t.Fatal(err)
		}
	})
}

// checkEngine compares all values of an engine, and a walk that begins at from.
func checkEngine(r *rapid.T, e engine, want map[string]string, from string) {
	for key, value := range want {
		found, err := e.view(key, func(b []byte) error {
			if string(b) != value {
				r.Errorf("%q has %.20q (%d bytes), want %.20q (%d bytes)", key, b, len(b), value, len(value))
			}
			return nil
		})
		if err != nil || !found {
			r.Errorf("view %q: %v, %v", key, found, err)
		}
	}
	var walked, after []string
	err := e.walk("/", from, func(key []byte, value func() ([]byte, error)) bool {
		b, err := value()
		if err != nil || string(b) != want[string(key)] {
			r.Errorf("walk to %q: %.20q, %v", key, b, err)
		}
		walked = append(walked, string(key))
		return true
	})
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if key >= from {
			after = append(after, key)
		}
	}
	if err != nil || !slices.Equal(walked, after) {
		r.Errorf("walk from %q: %q, %v; want %q", from, walked, err, after)
	}
}

func TestLastWriterWins(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		shard, two := record("a/k", 2, "two")
		if o := h.apply(s, shard, two); !o.Stored || o.Held != version(2) {
			t.Fatalf("first write: %+v", o)
		}
		if o := h.apply(s, shard, two); o.Stored || o.Held != version(2) || o.Superseded(version(2)) {
			t.Fatalf("same write again: %+v", o)
		}
		_, one := record("a/k", 1, "one")
		if o := h.apply(s, shard, one); o.Stored || o.Held != version(2) || !o.Superseded(version(1)) {
			t.Fatalf("older write: %+v", o)
		}
		h.want(s, "a/k", "two")
		_, three := record("a/k", 3, "three")
		if o := h.apply(s, shard, three); !o.Stored || o.Held != version(3) {
			t.Fatalf("newer write: %+v", o)
		}
		h.want(s, "a/k", "three")
		_, gone := tombstone("a/k", 4)
		h.apply(s, shard, gone)
		if r, found, err := s.Get(shard, "a", "k"); err != nil || !found || !r.Tombstone {
			t.Fatalf("get of a deleted key: %+v, %v, %v", r, found, err)
		}
	})
}

// Records of one group are compared with each other: a queue that is filled
// while the disk is busy is one group.
func TestOneGroup(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		clocks := []int{5, 3, 9, 1, 9, 7}
		var tickets []Ticket
		for _, c := range clocks {
			shard, b := record("k", c, fmt.Sprint(c))
			ticket, err := s.Queue(shard, b)
			if err != nil {
				t.Fatal(err)
			}
			tickets = append(tickets, ticket)
		}
		newest := 0
		for i, c := range clocks {
			o, err := tickets[i].Wait(t.Context())
			if err != nil || o.Stored != (c > newest) || o.Held != version(max(c, newest)) {
				t.Fatalf("write %d after %d: %+v, %v", c, newest, o, err)
			}
			newest = max(c, newest)
		}
		h.want(s, "k", "9")
		if c := s.Totals(); c.Live != 1 {
			t.Fatalf("totals %+v", c)
		}
	})
}

func TestManyCallers(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		var wg sync.WaitGroup
		for caller := range 16 {
			wg.Go(func() {
				for i := range 20 {
					shard, b := record(fmt.Sprintf("c/%d/%d", caller, i), 1, "v")
					if _, err := s.Apply(t.Context(), shard, b); err != nil {
						t.Error(err)
					}
					if _, found, err := s.Get(shard, "c", fmt.Sprintf("%d/%d", caller, i)); err != nil || !found {
						t.Errorf("own write not read: %v, %v", found, err)
					}
				}
			})
		}
		wg.Wait()
		if c := s.Totals(); c.Live != 320 {
			t.Fatalf("totals %+v", c)
		}
	})
}

func TestReopen(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"close", "crash"} {
		t.Run(how, func(t *testing.T) {
			eachEngine(t, func(t *testing.T, h *home) {
				s := h.open()
				for i := range 100 {
					shard, b := record(fmt.Sprintf("k/%d", i), 1, fmt.Sprint(i))
					h.apply(s, shard, b)
				}
				shard, b := tombstone("k/5", 2)
				h.apply(s, shard, b)
				if err := s.SaveState(t.Context(), 3, []byte("three")); err != nil {
					t.Fatal(err)
				}
				if err := s.PutMeta(t.Context(), "identity", []byte("me")); err != nil {
					t.Fatal(err)
				}
				totals, print, life := s.Totals(), s.Fingerprint(shard), s.Incarnation()
				if how == "crash" {
					s.Crash()
					if _, err := s.Apply(t.Context(), shard, b); !errors.Is(err, ErrClosed) {
						t.Fatalf("apply after crash: %v", err)
					}
				} else if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				if _, _, err := s.Get(shard, "k", "5"); !errors.Is(err, ErrClosed) {
					t.Fatalf("get after %s: %v", how, err)
				}
				s = h.open()
				if s.Totals() != totals || s.Fingerprint(shard) != print || s.Incarnation() != life {
					t.Fatalf("was %+v %+v %x, is %+v %+v %x",
						totals, print, life, s.Totals(), s.Fingerprint(shard), s.Incarnation())
				}
				h.want(s, "k/99", "99")
				states, err := s.LoadStates()
				if err != nil || len(states) != 1 || states[0].Shard != 3 || string(states[0].State) != "three" {
					t.Fatalf("states %+v, %v", states, err)
				}
				if v, found, err := s.GetMeta("identity"); err != nil || !found || string(v) != "me" {
					t.Fatalf("meta %q, %v, %v", v, found, err)
				}
			})
		})
	}
}

// What is dropped includes what is still on its way to the disk: whoever waited for it may
// have gone.
func TestDropWhatIsQueued(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		shard, b := record("k/1", 1, "v")
		ticket, err := s.Queue(shard, b)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.DropShard(t.Context(), shard); err != nil {
			t.Fatal(err)
		}
		if _, err := ticket.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, found, err := s.Get(shard, "k", "1"); err != nil || found {
			t.Errorf("after the drop: found %t, %v", found, err)
		}
	})
}

// A value without a name is refused before it is in the journal, where it would stop every process that opens the store.
func TestMetaWithoutName(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		if s.PutMeta(t.Context(), "", nil) == nil || s.DropMeta(t.Context(), "") == nil {
			t.Error("a value has no name")
		}
	})
}

// slowToClose is an engine whose disk is slow to take its last writes.
type slowToClose struct {
	engine
	written chan struct{}
}

func (e slowToClose) Close() error {
	<-e.written
	return e.engine.Close()
}

// A store whose disk is slow gives up waiting, and keeps its folder locked until all is written.
func TestCloseGivesUp(t *testing.T) { bubble.Run(t, testCloseGivesUp) }

func testCloseGivesUp(t *testing.T) {
	h := valueLogHome(t, Badger4)
	h.o.closeWithin = 10 * time.Millisecond
	written := make(chan struct{})
	var s *Store
	var slow sync.Once
	h.o.step = func(step string) error {
		if step == "commit" && s != nil { // on the goroutine that writes
			slow.Do(func() {
				e := s.engine.(*splitEngine)
				e.engine = slowToClose{e.engine, written}
			})
		}
		return nil
	}
	s = h.open()
	h.putLarge(s, "k", 1)
	if err := s.Close(); !errors.Is(err, ErrTimeout) {
		t.Errorf("close: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := Open(ctx, h.dir, h.o); !errors.Is(err, ErrLocked) {
		t.Errorf("open while the disk writes: %v", err)
	}
	select {
	case <-s.Gone():
		t.Error("it is gone before the disk has written all")
	default:
	}
	close(written)
	<-s.Gone()
	h.o.closeWithin = 0
	h.want(h.open(), "k", largeValue("k", 1))
}

// What Badger 1.6 keeps of old values is collected though no process writes much.
func TestBadgerCollectsAcrossLives(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger, Shards: testShards, NoSync: true}}
	for life := range 7 {
		s := h.open()
		puts := make([]Put, 800)
		for i := range puts {
			puts[i].Shard, puts[i].Record = record(fmt.Sprint("k/", i), 1+life, strings.Repeat("v", 30<<10))
		}
		s.QueueMany(puts)
		for i := range puts {
			if _, err := puts[i].Ticket.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := h.open().DiskUsage(); err != nil || n > 200<<20 {
		t.Errorf("24 MiB of records take %d MiB, %v", n>>20, err)
	}
}

// A loop over the pages of a shard meets each key once, also those behind the keys that it removes.
func TestPages(t *testing.T) {
	h := &home{t: t, o: Options{Engine: Memory, Shards: 1}}
	s := h.open()
	for _, key := range []string{"a", "b", "c", "d", "e"} {
		_, b := record(key, 1, "v")
		if _, err := s.Apply(t.Context(), 0, b); err != nil {
			t.Fatal(err)
		}
	}
	var keys []string
	for page, err := range s.Pages(0, Query{After: "a", Limit: 2}) {
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Entries {
			keys = append(keys, e.Key)
		}
		if _, err := s.RemoveMany(t.Context(), 0, page.Entries); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"b", "c", "d", "e"}; !slices.Equal(keys, want) {
		t.Errorf("met %q, want %q", keys, want)
	}
}
