package disk

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// mediumValue is the value of a medium record, another one for each key and clock.
func mediumValue(full string, clock, size int) string {
	word := fmt.Sprintf("%s@%d ", full, clock)
	return strings.Repeat(word, size/len(word)+1)
}

// inValueLog reports whether the engine has a pointer for a key.
func inValueLog(t *testing.T, s *Store, full string) bool {
	t.Helper()
	ns, key, _ := strings.Cut(full, "/")
	_, far, err := s.engine.(*splitEngine).lookup(recordKey(shardFor(full), ns, key))
	if err != nil {
		t.Fatal(err)
	}
	return far
}

// A lone medium record goes to the value log without a second sync. Where that takes one, it stays in the engine.
func TestMediumRecordTakesOneSync(t *testing.T) {
	t.Parallel()
	for _, noJournal := range []bool{false, true} {
		h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, noJournal: noJournal}}
		var flushes atomic.Int32
		h.o.step = func(step string) error {
			if step == "flush" {
				flushes.Add(1)
			}
			return nil
		}
		s := h.open()
		for _, kib := range []int{1, 2, 4, 8, 16} {
			full := fmt.Sprint("k/", kib)
			shard, b := record(full, 1, mediumValue(full, 1, kib<<10))
			h.apply(s, shard, b)
			if far := inValueLog(t, s, full); far != (journaled && !noJournal) {
				t.Errorf("%s, journal %v: in the value log %v", full, !noJournal, far)
			}
			h.want(s, full, mediumValue(full, 1, kib<<10))
		}
		if n := flushes.Load(); n > 0 {
			t.Errorf("commits waited for %d syncs of the value log", n)
		}
	}
}

// A commit with one medium record that also moves some waits for one sync.
func TestMovedRecordsAreCopied(t *testing.T) {
	x := extent{segment: &segment{size: 96 << 10}, gathered: make([]byte, 96<<10)}
	if x.isShort(ofRecords) {
		t.Error("the journal gets a copy of 96 KiB of new records")
	}
	if x.moved = 80 << 10; !x.isShort(ofRecords) {
		t.Error("moved records take a second sync")
	}
}

// On a full disk a delete takes no room in the value log, however long its key is.
func TestMediumRecordOnFullDisk(t *testing.T) {
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, Reserve: 1 << 60}}
	s, full := h.open(), "k/"+strings.Repeat("k", 1000)
	shard, b := tombstone(full, 1)
	if o := h.apply(s, shard, b); !o.Stored || len(b) < minMediumRecord {
		t.Fatalf("%+v for %d bytes", o, len(b))
	}
	if len(h.segments()) > 0 {
		t.Error("it is in the value log")
	}
}

// Records of all sizes replace each other. The value log stays within twice what is live, and after each kind of end
// the store has the last ones and knows their keys.
func TestMediumRecordsOverwritten(t *testing.T) {
	t.Parallel()
	if !journaled {
		t.Skip("there is no journal")
	}
	const keys, group, rounds, segment = 200, 10, 6, 64 << 10
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, Segment: segment, NoSync: true}}
	s, rng, want, clock := h.open(), rand.New(rand.NewPCG(1, 0)), make(map[string]string), 0
	for round := range rounds {
		for range keys / group {
			puts := make([]Put, group)
			for i := range puts {
				clock++
				full := fmt.Sprint("k/", rng.IntN(keys))
				want[full] = mediumValue(full, clock, []int{100, 1 << 10, 1 << 10, 2 << 10, 8 << 10}[rng.IntN(5)])
				puts[i].Shard, puts[i].Record = record(full, clock, want[full])
			}
			s.QueueMany(puts)
			for i := range puts {
				if _, err := puts[i].Ticket.Wait(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		}
		wait.For(t, "the garbage is collected", func() bool {
			size := int64(0)
			for _, path := range h.segments() {
				if info, err := os.Stat(path); err == nil {
					size += info.Size()
				}
			}
			return size <= 2*s.Totals().Bytes+2*segment
		})
		if round%2 == 1 {
			s.Crash()
		}
		end(s)
		s = h.open()
		for full, value := range want {
			h.want(s, full, value)
			if key := recordKey(shardFor(full), "k", full[2:]); s.filter.lacks(key) {
				t.Errorf("the filter lacks %s", full)
			}
		}
		if s.filter.wanting() {
			t.Error("the filter has yet to learn the keys")
		}
		checkTotals(t, s)
	}
}

// A segment that is half garbage waits for the store to be idle, while the others have more that is live.
func TestCollectionWaits(t *testing.T) {
	h := valueLogHome(t, Memory)
	o := h.o.withDefaults()
	opened, err := openSplitEngine(o.Memory.open(), h.dir, o)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	e := opened.(*splitEngine)
	for _, i := range []int{0, 1, 2, 3, 4, 5, 6, 7, 1, 2, 3, 8} {
		if err := e.commit([]op{{key: recordKey(0, "k", fmt.Sprint(i)), value: make([]byte, minLargeRecord), replacesLarge: true}}); err != nil {
			t.Fatal(err)
		}
	}
	if e.valueLog.segments[1] == nil || !e.backlog() {
		t.Fatal("the first segment does not wait to be collected")
	}
	if err := e.tidy(nil); err != nil || e.valueLog.segments[1] != nil {
		t.Errorf("the first segment is left: %v", err)
	}
}

// The collection asks the engine for the records that may be live, and passes those that it saw replaced.
func TestCollectionPassesGarbage(t *testing.T) {
	h := valueLogHome(t, Memory)
	const keys = 40
	h.o.Segment = keys * minLargeRecord
	o, asked := h.o.withDefaults(), 0
	opened, err := openSplitEngine(&lateEngine{o.Memory.open(), func() { asked++ }}, h.dir, o)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	e := opened.(*splitEngine)
	var puts, removes []op
	for i := range keys + 1 { // the last one begins another segment
		key := recordKey(0, "k", fmt.Sprint(i))
		puts = append(puts, op{key: key, value: make([]byte, minLargeRecord)})
		if i%10 > 0 {
			removes = append(removes, op{key: key, replacesLarge: true})
		}
	}
	for _, ops := range [][]op{puts, removes} {
		if err := e.commit(ops); err != nil {
			t.Fatal(err)
		}
	}
	asked = 0
	if err := e.tidy(nil); err != nil {
		t.Fatal(err)
	}
	if left := len(e.valueLog.segments); asked != keys/10 || left != 1 {
		t.Errorf("the engine was asked %d times, want %d; %d segments are left, want 1", asked, keys/10, left)
	}
}
