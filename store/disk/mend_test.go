package disk

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4/table"
	ds "github.com/ipfs/go-datastore"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk/disktest"
	"github.com/chorus-net/chorus/store/disk/internal/sst"
)

// history is a store that was written in several lives, with what it must have. An empty value stands for a removed key.
type history struct {
	*home
	records, values, meta map[string]string
	states                map[store.ShardID]string
	incarnation           uint64
	clock                 int
}

func newHistory(t *testing.T, rng *rand.Rand, lives int) (*history, *Store) {
	h := &history{
		home:    &home{t: t, dir: t.TempDir(), o: Options{Shards: testShards, Cache: -1, Logger: slog.New(slog.DiscardHandler)}},
		records: map[string]string{}, values: map[string]string{}, meta: map[string]string{}, states: map[store.ShardID]string{},
	}
	for life := 1; ; life++ {
		s := h.open()
		h.incarnation = s.Incarnation()
		for range 3 {
			h.change(rng, s)
		}
		if life == lives {
			return h, s
		}
		end(s)
	}
}

// change overwrites and removes some of each kind of data.
func (h *history) change(rng *rand.Rand, s *Store) {
	ctx := h.t.Context()
	value := func() string {
		return fmt.Sprint(rng.Uint64(), strings.Repeat("+", []int{0, 50, 200, 2000}[rng.IntN(4)]))
	}
	var writes []Write
	var err error
	for range 40 {
		h.clock++
		full, key := fmt.Sprint("k/", rng.IntN(300)), fmt.Sprint("s", rng.IntN(300))
		h.records[full], h.values[key] = value(), value()
		_, bad := s.Queue(record(full, h.clock, h.records[full]))
		err, writes = errors.Join(err, bad), append(writes, Write{Key: []byte(key), Value: []byte(h.values[key])})
		if rng.IntN(4) == 0 {
			h.values[key], writes[len(writes)-1].Value = "", nil
		}
	}
	_, bad := s.QueueBatch(plainShard, writes, true)
	shard, name := store.ShardID(rng.IntN(testShards)), fmt.Sprint("name", rng.IntN(4))
	h.states[shard], h.meta[name] = value(), value()
	if err = errors.Join(err, bad, s.SaveState(ctx, shard, []byte(h.states[shard])), s.PutMeta(ctx, name, []byte(h.meta[name]))); err != nil {
		h.t.Fatal(err)
	}
}

// settled returns the result of a read. If that has met a damaged table, it reads again after the mending.
func settled(t testing.TB, s *Store, read func() error) error {
	err := read()
	if errors.Is(err, ErrChecking) {
		if err := s.waitCommitted(t.Context()); err != nil {
			t.Fatalf("mend: %v", err)
		}
		err = read()
	}
	return err
}

// check reads everything in all ways. Each answer must be right, or an ErrCorrupt, or marked as in doubt. It returns how many were not right.
func (h *history) check(t *testing.T, rng *rand.Rand, s *Store) (unsure int) {
	judge := func(what string, read func() (right, doubted bool, err error)) {
		var right, doubted bool
		err := settled(t, s, func() (err error) { right, doubted, err = read(); return err })
		if err != nil && !errors.Is(err, ErrCorrupt) || err == nil && !right && !doubted {
			t.Fatalf("%s is wrong: %v", what, err)
		}
		if err != nil || !right {
			unsure++
		}
	}
	reads := []func(){
		func() {
			for full, want := range h.records {
				judge(full, func() (bool, bool, error) {
					ns, key := store.SplitKey(full)
					r, _, err := s.Get(shardFor(full), ns, key)
					return string(r.Value) == want, s.InDoubt(shardFor(full), Records, full), err
				})
			}
		},
		func() {
			for key, want := range h.values {
				judge(key, func() (bool, bool, error) {
					b, _, err := s.Value(plainShard, []byte(key))
					return string(b) == want, false, err
				})
			}
		},
		func() {
			for shard := range store.ShardID(testShards) {
				judge(fmt.Sprint("the list of shard ", shard), func() (bool, bool, error) {
					p, err := s.Scan(shard, Query{})
					got := p.Corrupt
					for _, e := range p.Entries {
						got = append(got, e.Key)
					}
					slices.Sort(got)
					want := slices.DeleteFunc(slices.Sorted(maps.Keys(h.records)), func(full string) bool { return shardFor(full) != shard })
					return slices.Equal(got, want), p.InDoubt, err
				})
			}
		},
		func() {
			for digit := range 10 {
				prefix := fmt.Sprint("s", digit)
				judge("the walk of "+prefix, func() (bool, bool, error) {
					got, want := map[string]string{}, maps.Clone(h.values)
					maps.DeleteFunc(want, func(k, v string) bool { return v == "" || !strings.HasPrefix(k, prefix) })
					err := s.WalkValues(plainShard, []byte(prefix), nil, func(k, v []byte) bool {
						if got[string(k)] = string(v); want[string(k)] != string(v) {
							t.Errorf("the walk passes %q with %.30q", k, v)
						}
						return true
					})
					return maps.Equal(got, want), false, err
				})
			}
		},
	}
	for _, i := range rng.Perm(len(reads)) {
		reads[i]()
	}
	var states []ShardState
	if err := settled(t, s, func() (err error) { states, err = s.LoadStates(); return err }); err != nil || len(states) != len(h.states) {
		t.Fatalf("%d states of %d: %v", len(states), len(h.states), err)
	}
	for _, st := range states {
		if string(st.State) != h.states[st.Shard] {
			t.Errorf("the state of shard %d is old", st.Shard)
		}
	}
	for name, want := range h.meta {
		var b []byte
		if err := settled(t, s, func() (err error) { b, _, err = s.GetMeta(name); return err }); err != nil || string(b) != want {
			t.Errorf("%s is %.30q: %v", name, b, err)
		}
	}
	if s.Incarnation() != h.incarnation {
		t.Error("the store has another incarnation")
	}
	return unsure
}

// copy returns the history with a copy of its folder.
func (h *history) copy(t *testing.T) *history {
	c := *h
	c.home = &home{t: t, dir: t.TempDir(), o: h.o}
	copyFolder(t, h.dir, c.dir)
	return &c
}

// Any file is harmed in any way, after a stop, after a kill, or under the open store. The store opens as the same voter, gives no wrong
// answer, and knows its doubts after a restart. One flipped bit in a table costs nothing.
func TestMend(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("opens dozens of harmed folders")
	}
	live, s := newHistory(t, rand.New(rand.NewPCG(1, 0)), 4)
	if err := s.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	killed := live.copy(t)
	commits := s.Commits()
	end(s)
	for i := range 3 * *harms {
		seed := seeded.First(1) + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			when, kind := []string{"stopped", "killed", "running"}[seed%3], disktest.Kinds[rng.IntN(len(disktest.Kinds))]
			h := map[string]*history{"stopped": live, "killed": killed, "running": live}[when].copy(t)
			var s *Store
			if when == "running" {
				s = h.open()
			}
			tables := rng.IntN(2) == 0
			files := slices.DeleteFunc(disktest.Files(t, h.dir), func(path string) bool {
				mapped := strings.HasSuffix(path, ".mem") || strings.HasSuffix(path, ".vlog") || strings.HasSuffix(path, "DISCARD")
				return tables && !strings.HasSuffix(path, ".sst") || s != nil && mapped && kind == disktest.Cut // Badger ends the process
			})
			path := files[rng.IntN(len(files))]
			t.Log(when, disktest.HarmFile(t, rng, path, kind))
			if s == nil {
				s = h.open()
			}
			unsure := h.check(t, rng, s)
			if err := s.CheckFiles(); err != nil {
				t.Fatal(err)
			}
			doubts := s.Doubts()
			end(s)
			s = h.open()
			if unsure += h.check(t, rng, s); !slices.Equal(doubts, s.Doubts()) || s.Commits() < commits {
				t.Errorf("after a restart %d doubts of %d, and commit %d of %d", len(s.Doubts()), len(doubts), s.Commits(), commits)
			}
			table := strings.HasSuffix(path, ".sst")
			free := table && kind == disktest.Flip || !table && !strings.HasSuffix(path, ".seg") && when != "killed"
			if free && unsure+len(doubts) > 0 {
				t.Errorf("it has cost %d answers, with %d doubts", unsure, len(doubts))
			}
		})
	}
}

// Single bytes all over a table are changed under the open store. Reads stay right, and the damage is counted.
func TestEachByteOfTable(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("mends a table dozens of times")
	}
	rng := rand.New(rand.NewPCG(seeded.First(1), 0))
	first, s := newHistory(t, rng, 1)
	const changes = compactFrom - 2 // each mending adds a table, and a compaction would replace the first one
	var h *history
	for i := range 4 * *harms {
		if i%changes == 0 {
			end(s)
			h = first.copy(t)
			s = h.open()
		}
		path := table.NewFilename(1, s.engineDir())
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		at := []int{rng.IntN(len(b)), len(b) - 1 - rng.IntN(900)}[i%2] // the index and the filter are at the end
		overwrite(t, path, at, []byte{b[at] ^ byte(1+rng.IntN(255))})
		unsure := h.check(t, rng, s)
		err = s.CheckFiles()
		if err = errors.Join(err, settled(t, s, func() error { return s.read(walkAll) })); err != nil {
			t.Fatal(err)
		}
		if harm := s.Harm(); unsure > 0 || harm.Lost > 0 || harm.Corrected != int64(i%changes+1) {
			t.Fatalf("byte %d of %d: %d answers lost, %+v after %d changes", at, len(b), unsure, harm, i%changes+1)
		}
	}
}

func walkAll(e engine) error {
	return e.walk("/", "", func([]byte, func() ([]byte, error)) bool { return true })
}

func overwrite(t *testing.T, path string, at int, b []byte) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt(b, int64(at))
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// smear changes three bytes of the value of a record in a table.
func (h *history) smear(t *testing.T, id uint64) (full string) {
	path := table.NewFilename(id, filepath.Join(h.dir, string(Badger4)))
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, full := range slices.Sorted(maps.Keys(h.records)) {
		if at := bytes.Index(b, []byte(h.records[full])); at > 0 {
			overwrite(t, path, at, []byte("###"))
			return full
		}
	}
	t.Fatal("the table has no live record")
	return ""
}

// Damage that cannot be corrected costs the record that it hit. Its neighbours in the block are in doubt, but stay.
func TestOneRecordOfBlock(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 0))
	h, s := newHistory(t, rng, 1)
	end(s)
	hit := h.smear(t, 1)
	s = h.open()
	for full, want := range h.records {
		if full != hit {
			h.want(s, full, want)
		}
	}
	if _, _, err := s.Get(shardFor(hit), "k", hit[2:]); !errors.Is(err, ErrInDoubt) || s.Totals().Live != int64(len(h.records)-1) {
		t.Errorf("%v, with %d records of %d", err, s.Totals().Live, len(h.records))
	}
	old := s.Doubts()
	if err := errors.Join(s.Suspect(t.Context(), old[0]), s.Resolve(t.Context(), old...)); err != nil {
		t.Fatal(err)
	}
	end(s)
	if left := h.open().Doubts(); len(left) != 1 || compareDoubts(left[0], old[0]) != 0 {
		t.Errorf("doubts %v; want the one that was found again", left)
	}
}

// Records in the value log outlive the table that pointed to them.
func TestLostPointers(t *testing.T) {
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Shards: testShards, Logger: slog.New(slog.DiscardHandler)}}
	s := h.open()
	value := func(clock int) string { return strings.Repeat(fmt.Sprint(clock), minLargeRecord) }
	for clock := 1; clock <= 6; clock++ {
		shard, b := record(fmt.Sprint("k/", clock%3), clock, value(clock))
		h.apply(s, shard, b)
	}
	end(s)
	wait.NoError(t, os.Remove(table.NewFilename(1, s.engineDir())))
	for range 2 {
		s = h.open()
		for clock := 4; clock <= 6; clock++ {
			h.want(s, fmt.Sprint("k/", clock%3), value(clock))
		}
		end(s)
	}
}

// A compaction that reads a damaged table is taken back. It would give the damage a new checksum.
func TestDamageUnderCompaction(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("opens a store ten times")
	}
	rng := rand.New(rand.NewPCG(1, 0))
	h, s := newHistory(t, rng, compactFrom)
	end(s)
	hit := h.smear(t, 2)
	e, err := openBadger4(s.engineDir(), h.o.withDefaults(), false) // unchecked, as when a store wants its compactors
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the compaction has ended", func() bool { return e.(*badger4Engine).DB.Levels()[0].NumTables == 0 })
	if _, _, err := getSealed(e, incarnationKey); !errors.Is(err, sst.ErrDamaged) {
		t.Errorf("a read from what the compaction has written: %v", err)
	}
	h.values["s-later"] = "in a table that stays"
	err = errors.Join(e.commit([]op{{key: plainKey(plainShard, []byte("s-later")), value: seal([]byte(h.values["s-later"]))}}), e.Sync(t.Context(), ds.NewKey("/")))
	killed := h.copy(t)
	if err = errors.Join(err, e.Close()); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Store{h.open(), killed.open()} {
		if h.check(t, rng, s); s.Harm().Lost != 1 || !s.InDoubt(shardFor(hit), Records, hit) {
			t.Errorf("%+v, and doubts %v", s.Harm(), s.Doubts())
		}
	}
}

// Badger goes on behind a hole in a manifest that was cut. The tables that the hole has named still count.
func TestHoleInManifest(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 0))
	h, s := newHistory(t, rng, 3)
	wait.NoError(t, os.Truncate(filepath.Join(s.engineDir(), "MANIFEST"), 16)) // its head and its first set
	end(s)
	s = h.open()
	if unsure := h.check(t, rng, s); unsure > 0 || s.Harm().Corrected != 1 {
		t.Errorf("it has cost %d answers: %+v", unsure, s.Harm())
	}
}

// With both copies of the states gone, the store is not the voter that it was.
func TestBothCopiesGone(t *testing.T) {
	t.Parallel()
	h, s := newHistory(t, rand.New(rand.NewPCG(1, 0)), 2)
	end(s)
	if err := errors.Join(os.Remove(filepath.Join(h.dir, spareFile)), os.Remove(table.NewFilename(1, s.engineDir()))); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := Open(t.Context(), h.dir, h.o); !errors.Is(err, ErrCorrupt) {
			t.Fatal(err)
		}
	}
	if h.o.Salvage = true; h.open().Totals().Live == 0 {
		t.Error("nothing is left of the other table")
	}
}
