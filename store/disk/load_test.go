package disk

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/store"
)

// loadItem is a record on its way into a store.
type loadItem struct {
	shard  store.ShardID
	record []byte
}

// loadItems returns records in the order of a backup, some of which do not come in the order of their keys.
func loadItems(n int) (items []loadItem) {
	add := func(shard store.ShardID, record []byte) { items = append(items, loadItem{shard, record}) }
	add(record("z/first", 1, "out of order"))
	for i := range n {
		add(record(fmt.Sprintf("k/%05d", i), i+1, strings.Repeat("v", i%300)))
	}
	add(record("k/00003", 2, "older"))
	add(record("k/00005", n+1, "newer"))
	add(record("k/00007", n+2, strings.Repeat("large", minLargeRecord)))
	add(tombstone("k/00009", n+3))
	return items
}

func eachOf(items []loadItem) func(yield func(store.ShardID, []byte) error) error {
	return func(yield func(store.ShardID, []byte) error) error {
		for _, it := range items {
			if err := yield(it.shard, it.record); err != nil {
				return err
			}
		}
		return nil
	}
}

// contents returns all that a store holds, as text.
func contents(t *testing.T, s *Store) (all []string) {
	t.Helper()
	for shard := range store.ShardID(testShards) {
		all = append(all, fmt.Sprint(shard, s.Fingerprint(shard), s.Counts(shard)))
		err := s.Walk(shard, "", "", func(full string, v store.View, err error) bool {
			if err != nil {
				t.Error(full, err)
			}
			all = append(all, fmt.Sprintf("%s %v %x", full, v.Version(), v.Raw()))
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// TestLoad compares a store that Load makes with one that is written record by record, now and when it was opened again.
func TestLoad(t *testing.T) {
	t.Parallel()
	eachEngine(t, func(t *testing.T, h *home) {
		items := loadItems(2000)
		twin := &home{t: t, dir: t.TempDir(), o: Options{Engine: Memory, Shards: testShards}}
		slow := twin.open()
		for _, it := range items {
			twin.apply(slow, it.shard, it.record)
		}
		s, err := Load(t.Context(), h.dir, h.o, eachOf(items))
		if err != nil {
			t.Fatal(err)
		}
		defer end(s)
		if diff := cmp.Diff(contents(t, slow), contents(t, s)); diff != "" {
			t.Errorf("what was loaded differs (-applied +loaded):\n%s", diff)
		}
		shard, b := record("k/00011", 5000, "after")
		if o := h.apply(s, shard, b); !o.Stored {
			t.Errorf("a newer record was not stored: %+v", o)
		}
		twin.apply(slow, shard, b)
		end(s)
		if diff := cmp.Diff(contents(t, slow), contents(t, h.open())); diff != "" {
			t.Errorf("it differs when opened again (-applied +loaded):\n%s", diff)
		}
	})
}

// TestLoadRuns has more records than wait in memory, so that shards are spread over several tables.
func TestLoadRuns(t *testing.T) {
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Shards: testShards, NoSync: true}}
	var items []loadItem
	value := strings.Repeat("v", minLargeRecord-200)
	for i := range 3 * maxHeld / minLargeRecord {
		shard, b := record(fmt.Sprintf("k/%05d", i), i+1, value)
		items = append(items, loadItem{shard, b})
	}
	s, err := Load(t.Context(), h.dir, h.o, eachOf(items))
	if err != nil {
		t.Fatal(err)
	}
	defer end(s)
	if got := s.Totals().Live; got != int64(len(items)) {
		t.Errorf("%d of %d records", got, len(items))
	}
	for _, it := range items {
		v, err := store.OpenRecord(it.record)
		if err != nil {
			t.Fatal(err)
		}
		if r, _, err := s.Get(it.shard, string(v.Namespace()), string(v.Key())); err != nil || string(r.Value) != value {
			t.Fatalf("key %s: %d bytes, %v", v.Key(), len(r.Value), err)
		}
	}
}

// TestLoadRefuses has records that no store takes, a source that breaks off, and a folder that is in use.
func TestLoadRefuses(t *testing.T) {
	h := &home{t: t, o: Options{Shards: testShards}}
	items := loadItems(10)
	strange := slices.Clone(items)
	strange[5].shard ^= 1
	harmed := slices.Clone(items)
	harmed[5].record = slices.Clone(harmed[5].record)
	harmed[5].record[len(harmed[5].record)/2]++
	for name, bad := range map[string][]loadItem{"another shard": strange, "damage": harmed} {
		if _, err := Load(t.Context(), t.TempDir(), h.o, eachOf(bad)); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	broken := errors.New("broken off")
	_, err := Load(t.Context(), t.TempDir(), h.o, func(yield func(store.ShardID, []byte) error) error {
		return errors.Join(eachOf(items)(yield), broken)
	})
	if !errors.Is(err, broken) {
		t.Errorf("a source that breaks off: %v", err)
	}
	h.dir = t.TempDir()
	s := h.open()
	twin := contents(t, s)
	end(s)
	if _, err := Load(t.Context(), h.dir, h.o, eachOf(items)); err == nil {
		t.Error("a store was loaded over another one")
	}
	if diff := cmp.Diff(twin, contents(t, h.open())); diff != "" {
		t.Errorf("the store that was there has changed:\n%s", diff)
	}
}
