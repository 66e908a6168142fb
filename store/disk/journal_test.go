package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk/internal/sst"
)

// What older versions wrote is read.
func TestJournalGolden(t *testing.T) {
	dir := t.TempDir()
	j, _, _, err := openJournal(dir, 4096)
	if err != nil {
		t.Fatal(err)
	}
	j.salt = 0x0102030405060708
	b := newFrame([]op{{key: "/k", value: []byte("v")}, {key: "/gone"}, {key: "/e", value: []byte{}}})
	if err := errors.Join(j.append(b, 5, 7, nil), j.close()); err != nil {
		t.Fatal(err)
	}
	const want = "0102030405060708b9e8c08a00000010000000000000000100000000000000050000000000000007022f6b0276052f676f6e6500022f6501"
	if got := fmt.Sprintf("%x", b); got != want {
		t.Errorf("frame\n%s, want\n%s", got, want)
	}
	f, ok := readFrame(b)
	if ops, err := f.ops(); !ok || err != nil || len(ops) != 3 || ops[1].value != nil || ops[2].value == nil {
		t.Errorf("read back: %v, %v", ops, err)
	}
}

// Whenever the power goes, of the frame at hand any sectors on disk and others not, the journal has all
// frames that the engine may lack, and that one whole or not at all.
func TestJournalTorn(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("loses the power hundreds of times")
	}
	const size, sector = 4096, 64
	rng := rand.New(rand.NewPCG(1, 0))
	dir := t.TempDir()
	j, missing, last, err := openJournal(dir, size)
	if err != nil || len(missing) > 0 || last.number != 0 {
		t.Fatal(missing, last, err)
	}
	defer func() { j.close() }()
	written := make(map[uint64][]op)
	kept, turns, torn, whole := uint64(0), 0, 0, 0
	rounds := tier.Size(200, 1000)
	for round := range rounds {
		var ops []op
		for i := range rng.IntN(4) {
			o := op{key: fmt.Sprint("/", i)}
			if rng.IntN(4) > 0 {
				o.value = bytes.Repeat([]byte{byte(round)}, rng.IntN(200))
			}
			ops = append(ops, o)
		}
		b := newFrame(ops)
		if kept = max(kept, j.needsDurable(b)); rng.IntN(40) == 0 {
			kept += uint64(rng.Int64N(int64(j.last - kept + 1)))
		}
		before, turn, durable := readJournal(t, dir), j.current, j.last
		if err := j.append(b, kept, kept, nil); err != nil {
			t.Fatal(err)
		}
		if written[j.last] = ops; j.current != turn {
			turns++
		}
		after := readJournal(t, dir)
		if j.last == durable+2 { // a frame that notes what is kept was on disk before
			durable++
			name := fmt.Sprintf("%016x-%d", j.salt, turn)
			before[name] = after[name]
		}

		// What was there before, with some sectors of what is there now.
		cut := t.TempDir()
		for name, old := range before {
			now := after[name]
			for at := 0; at < len(now); at += sector {
				if end := min(at+sector, len(now)); rng.IntN(3) > 0 {
					old = append(old, make([]byte, max(0, end-len(old)))...)
					copy(old[at:end], now[at:end])
				}
			}
			if err := os.WriteFile(filepath.Join(cut, name), old, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		back, missing, last, err := openJournal(cut, size)
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		back.close()
		if last.number < durable {
			t.Fatalf("round %d: ends with frame %d of %d", round, last.number, durable)
		}
		if last.number == j.last {
			whole++
		} else {
			torn++
		}
		if last.durable > kept || last.number-last.durable != uint64(len(missing)) {
			t.Fatalf("round %d: frames %d to %d, %d missing", round, last.durable, last.number, len(missing))
		}
		for i, f := range missing {
			got, err := f.ops()
			if want := written[f.number]; err != nil || f.number != last.durable+uint64(i)+1 || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("round %d: frame %d: %v, %v; want %v", round, f.number, got, err, want)
			}
		}
		if rng.IntN(20) == 0 { // the process begins anew
			if err := j.close(); err != nil {
				t.Fatal(err)
			}
			if j, _, last, err = openJournal(dir, size); err != nil || last.durable != kept || !bytes.Equal(last.changes, b[frameHead:]) {
				t.Fatalf("round %d: last frame %v, %v", round, last, err)
			}
		}
	}
	if t.Logf("%d turns, %d torn frames, %d whole", turns, torn, whole); turns < 3*rounds/100 || torn < rounds/10 || whole < rounds/10 {
		t.Error("that is few")
	}
}

func readJournal(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := make(map[string][]byte)
	paths, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(paths) != 2 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files[filepath.Base(path)] = b
	}
	return files
}

// An engine that takes too long to close may yet write to its journal: nobody else does meanwhile.
func TestJournalHeld(t *testing.T) {
	dir := t.TempDir()
	j, _, _, err := openJournal(dir, 4096)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := openJournal(dir, 4096); !errors.Is(err, errHeld) {
		t.Errorf("opened twice: %v", err)
	}
	if err := j.close(); err != nil {
		t.Fatal(err)
	}
	if j, _, _, err = openJournal(dir, 4096); err != nil {
		t.Fatal(err)
	}
	j.close()
}

// What Badger's logs lack after a loss of power is made good from the journal, and is not missed when they are verified
// once more: the process may die before they have become tables.
func TestHoleInLogs(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, versions ...uint64) {
		b := make([]byte, badger4LogHead)
		for _, v := range versions {
			at := len(b)
			b = append(b, finBit, 0, 2+8, 1, 0)
			b = binary.BigEndian.AppendUint64(append(b, "/k"...), math.MaxUint64-v)
			b = append(b, 'v')
			b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b[at:], castagnoli))
		}
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("00001.mem", 1, 2, 3, 4, 5) // 6 to 8 are lost
	write("00002.mem", 9, 10)
	loses := func(last frame) (lost bool) {
		tables := &sst.Folder{Dir: dir, Note: func(h sst.Harm) error { lost = len(h.Lost) > 0; return nil }}
		if _, err := verifyBadger4(tables, last, newKeyFilter(Badger4)); err != nil {
			t.Fatal(err)
		}
		return lost
	}
	if loses(frame{number: 3, version: 4}) {
		t.Fatal("the journal has what is lost")
	}
	logs, err := filepath.Glob(filepath.Join(dir, "*.mem"))
	if err != nil {
		t.Fatal(err)
	}
	next := uint64(0) // of Badger's transactions
	for _, path := range logs {
		_, last, err := logVersions(path, badger4LogHead, badger4Head)
		if err != nil {
			t.Fatal(err)
		}
		next = max(next, last+1)
	}
	write("00003.mem", next, next+1)
	if loses(frame{number: 9, version: next + 1}) {
		t.Error("the logs have all transactions")
	}
	if !loses(frame{number: 9, version: next + 2}) {
		t.Error("the last transaction is not there")
	}
}

// unsyncable is an engine whose disk takes everything and syncs nothing.
type unsyncable struct{ version uint64 }

func (e *unsyncable) apply([]op) (uint64, error) { e.version++; return e.version, nil }
func (e *unsyncable) tabled() (uint64, error)    { return 0, nil }
func (e *unsyncable) sync() error                { return syscall.EIO }

// failing is an engine that takes no commit. It says so when its channel is closed.
type failing struct {
	applied
	after chan struct{}
}

func (e failing) apply([]op) (uint64, error) { <-e.after; return 0, syscall.EIO }

// What cannot be synced is not taken for kept when the engine closes.
func TestFailedSync(t *testing.T) {
	dir := t.TempDir()
	j, missing, last, err := openJournal(dir, journalSize)
	if err != nil {
		t.Fatal(err)
	}
	b, err := newApplier(j, missing, last, new(unsyncable))
	if err != nil {
		t.Fatal(err)
	}
	for range 2 * journalSize >> 19 {
		if err := b.commit([]op{{key: "/k", value: make([]byte, 512<<10)}}, nil); err != nil {
			break
		}
	}
	if err := b.close(); !errors.Is(err, syscall.EIO) {
		t.Errorf("closed, with %v", err)
	}
	j.close()
}

// What Badger cannot take is in the journal, and found by all who read, until the engine is opened anew.
func TestFailedApply(t *testing.T) {
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	s := h.open()
	const shard = 3
	keys := make([]string, 0, 4)
	for i := 0; len(keys) < cap(keys); i++ {
		if key := fmt.Sprint("k/", i); shardFor(key) == shard {
			keys = append(keys, key)
		}
	}
	put := func(key string, clock int) error {
		_, b := record(key, clock, fmt.Sprint(clock))
		_, err := s.Apply(t.Context(), shard, b)
		return err
	}
	list := func() (all []string) {
		t.Helper()
		page, err := s.Scan(shard, Query{})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Entries {
			all = append(all, fmt.Sprint(e.Key, "@", e.Version.Clock))
		}
		return all
	}
	if err := errors.Join(put(keys[1], 1), put(keys[2], 1), put(keys[3], 1)); err != nil {
		t.Fatal(err)
	}
	b := badger4Of(s.engine).applier
	if err := b.drain(); err != nil {
		t.Fatal(err)
	}
	fail := make(chan struct{})
	b.to = failing{b.to, fail}
	if err := errors.Join(put(keys[0], 2), put(keys[2], 2)); err != nil {
		t.Fatal(err)
	}
	ns, key := store.SplitKey(keys[1])
	if _, err := s.Remove(t.Context(), shard, ns, key, version(1)); err != nil {
		t.Fatal(err)
	}
	close(fail)
	<-b.ended
	want := []string{keys[0] + "@2", keys[2] + "@2", keys[3] + "@1"}
	if got := list(); !slices.Equal(got, want) {
		t.Errorf("Badger failed: %v, want %v", got, want)
	}
	h.want(s, keys[2], "2")
	if err := put(keys[3], 2); !errors.Is(err, syscall.EIO) {
		t.Errorf("the next write: %v", err)
	}
	if err := put(keys[3], 3); err != nil { // opens the engine anew
		t.Fatal(err)
	}
	want[2] = keys[3] + "@3"
	if got := list(); !slices.Equal(got, want) {
		t.Errorf("opened anew: %v, want %v", got, want)
	}
	checkTotals(t, s)
}

// A store that is opened without syncing neither lacks what an earlier process left in the journal, nor has it come back.
func TestNoSyncGoesOn(t *testing.T) {
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	killed := func() {
		t.Helper()
		dir := t.TempDir()
		copyFolder(t, h.dir, dir)
		h.dir = dir
	}
	shard, one := record("k", 1, "one")
	s := h.open()
	h.apply(s, shard, one)
	if err := badger4Of(s.engine).applier.drain(); err != nil {
		t.Fatal(err)
	}
	killed()
	h.o.NoSync = true
	s = h.open()
	_, two := record("k", 2, "two")
	h.apply(s, shard, two)
	killed()
	h.o.NoSync = false
	h.want(h.open(), "k", "two")
}

// A commit that is too large for one transaction of Badger 4, but is in the journal, does not keep the store from opening.
func TestJournalHasMoreThanTransaction(t *testing.T) {
	t.Parallel()
	if !journaled {
		t.Skip("there is no journal")
	}
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	s := h.open()
	var ops []op
	for i := range 1000 {
		ops = append(ops, op{key: metaKey(fmt.Sprint("m", i)), value: seal(make([]byte, 2000))})
	}
	if err := s.engine.commit(ops); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir() // as a killed process leaves it
	copyFolder(t, h.dir, dir)
	if err := s.Flush(t.Context()); err != nil {
		t.Error(err)
	}
	for _, s := range []*Store{s, (&home{t: t, dir: dir, o: h.o}).open()} {
		if names, err := s.ListMeta("m"); err != nil || len(names) != len(ops) {
			t.Errorf("%d of %d values, %v", len(names), len(ops), err)
		}
	}
}
