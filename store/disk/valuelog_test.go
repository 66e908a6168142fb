package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// largeValue is a value that the value log takes, another one for each key and clock.
func largeValue(full string, clock int) string {
	word := fmt.Sprintf("%s@%d ", full, clock)
	return strings.Repeat(word, minLargeRecord/len(word)+1)
}

func (h *home) putLarge(s *Store, full string, clock int) {
	h.t.Helper()
	shard, b := record(full, clock, largeValue(full, clock))
	h.apply(s, shard, b)
}

// valueLogHome has segments of about four values.
func valueLogHome(t *testing.T, engine Engine) *home {
	return &home{t: t, dir: t.TempDir(), o: Options{Engine: engine, Shards: testShards, Segment: 4 * minLargeRecord}}
}

func diskEngines(t *testing.T, test func(t *testing.T, h *home)) {
	for _, engine := range []Engine{Badger4, Badger} {
		t.Run(string(engine), func(t *testing.T) { test(t, valueLogHome(t, engine)) })
	}
}

func (h *home) segments() []string {
	h.t.Helper()
	names, err := filepath.Glob(filepath.Join(h.dir, valueLogDir, "*.seg"))
	if err != nil {
		h.t.Fatal(err)
	}
	return names
}

// Golden bytes: what the next version must still read.
func TestValueLogGolden(t *testing.T) {
	p := pointer{segment: 1, offset: 0x20304, length: 0x8001, sum: 0xa0b0c0d0}
	want := []byte{0xa5, 0, 0, 0, 1, 0, 2, 3, 4, 0, 0, 0x80, 1, 0xa0, 0xb0, 0xc0, 0xd0, 0xaa, 0xe2, 0x69, 0xc1}
	if b := p.encode(); !bytes.Equal(b, want) {
		t.Errorf("pointer % x, want % x", b, want)
	}
	a, err := openValueLog(t.TempDir(), Options{}.withDefaults())
	if err != nil {
		t.Fatal(err)
	}
	defer a.close()
	if _, err := a.append(0, "/r/k", []byte("abc"), 0); errors.Join(err, a.writeOut()) != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(a.path(1))
	if want := "anx1\x00\x00\x00\x04\x00\x00\x00\x03\x0e(\xb5\x9b/r/kabc"; err != nil || string(b) != want {
		t.Errorf("entry %q, %v; want %q", b, err, want)
	}
}

func FuzzDecodePointer(f *testing.F) {
	f.Add(pointer{1, 2, 3, 4, false}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, ok := decodePointer(b); ok && !bytes.Equal(p.encode(), b) {
			t.Fatalf("%+v is not % x", p, b)
		}
	})
}

// Large records lie in the value log and not in the engine, small ones and other values in the engine.
func TestValueLogTakesLarge(t *testing.T) {
	diskEngines(t, func(t *testing.T, h *home) {
		s := h.open()
		h.putLarge(s, "k", 1)
		shard, b := record("small", 1, "v")
		h.apply(s, shard, b)
		if err := s.PutMeta(t.Context(), "m", make([]byte, 2*minLargeRecord)); err != nil {
			t.Fatal(err)
		}
		e := s.engine.(*splitEngine)
		for key, want := range map[string]bool{
			recordKey(shardFor("k"), "", "k"): true, recordKey(shard, "", "small"): false, metaKey("m"): false,
		} {
			if _, far, err := e.lookup(key); err != nil || far != want {
				t.Errorf("%s: in the value log %v, %v; want %v", key, far, err, want)
			}
		}
		for range 2 {
			h.want(s, "k", largeValue("k", 1))
			s.Close()
			s = h.open()
		}
	})
}

func shardFor(full string) store.ShardID {
	ns, key := store.SplitKey(full)
	return store.Shard(store.Route(ns, key), testShards)
}

// A disk that is full at any step: the write is refused and nothing is lost, and writes go on when
// there is space.
func TestValueLogFullDisk(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"begin", "append", "flush", "commit"} {
		t.Run(step, func(t *testing.T) {
			diskEngines(t, func(t *testing.T, h *home) {
				var full atomic.Bool
				h.o.step = func(at string) error {
					if at == step && full.Load() {
						return syscall.ENOSPC
					}
					return nil
				}
				s := h.open()
				for i := range 6 {
					h.putLarge(s, fmt.Sprint("k/", i), 1)
				}
				totals := s.Totals()
				full.Store(true)
				var refused error
				for i := 0; i < 8 && refused == nil; i++ { // or no segment begins
					shard, b := record("k/0", 2+i, largeValue("k/0", 2+i))
					if _, refused = s.Apply(t.Context(), shard, b); refused == nil {
						totals = s.Totals()
					}
				}
				if !errors.Is(refused, ErrFull) {
					t.Fatalf("put: %v", refused)
				}
				for i := 1; i < 6; i++ {
					h.want(s, fmt.Sprint("k/", i), largeValue(fmt.Sprint("k/", i), 1))
				}
				if s.Totals() != totals {
					t.Errorf("totals %+v, want %+v", s.Totals(), totals)
				}
				full.Store(false)
				for range 2 {
					h.putLarge(s, "k/0", 20)
					h.want(s, "k/0", largeValue("k/0", 20))
					h.want(s, "k/5", largeValue("k/5", 1))
					checkTotals(t, s)
					if err := s.Close(); err != nil {
						t.Fatal(err)
					}
					s = h.open()
				}
			})
		})
	}
}

// What is overwritten and deleted gives its space back, and
// what is left can be read.
func TestValueLogSpace(t *testing.T) {
	t.Parallel()
	diskEngines(t, func(t *testing.T, h *home) {
		s := h.open()
		const keys = 24
		for clock := range 5 {
			for i := range keys {
				if i%6 > 0 || clock == 0 {
					h.putLarge(s, fmt.Sprint("k/", i), 1+clock)
				}
			}
		}
		bound := func(live int) int { return (2*live+1)/4 + 2 } // segments, half full, and the one at hand
		wait.For(t, "the files of the value log shrink", func() bool { return len(h.segments()) <= bound(keys) })
		check := func() {
			for i := range keys {
				full, clock := fmt.Sprint("k/", i), 5
				if i%6 == 0 {
					clock = 1
				}
				h.want(s, full, largeValue(full, clock))
			}
			checkTotals(t, s)
			e := s.engine.(*splitEngine)
			s.Crash()
			end(s) // it collects no more
			live := int64(0)
			for _, g := range e.valueLog.segments {
				live += g.live
			}
			kept := s.Totals().Bytes
			for i := range keys {
				kept += int64(entryHead + len(recordKey(0, "k", fmt.Sprint(i))))
			}
			if live != kept {
				t.Errorf("%d bytes are live in the value log, %d are kept", live, kept)
			}
			s = h.open()
		}
		check()
		check()
		for i := range keys {
			if i%8 > 0 {
				shard, b := tombstone(fmt.Sprint("k/", i), 9)
				h.apply(s, shard, b)
			}
		}
		wait.For(t, "the files of the value log shrink", func() bool { return len(h.segments()) <= bound(keys/8) })
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = h.open()
		for i := 0; i < keys; i += 8 {
			clock := 5
			if i%6 == 0 {
				clock = 1
			}
			h.want(s, fmt.Sprint("k/", i), largeValue(fmt.Sprint("k/", i), clock))
		}
	})
}

// A store that is squeezed gives back the space of a fifth of its records.
func TestValueLogSqueeze(t *testing.T) {
	h := valueLogHome(t, Badger4)
	h.o.Segment, h.o.Shards = 512<<10, 1
	s := h.open()
	const keys = 240
	var puts, deletes [][]byte
	for i := range keys {
		full := fmt.Sprint("k/", i)
		_, b := record(full, 1, largeValue(full, 1))
		puts = append(puts, b)
		if i%5 == 0 {
			_, b := tombstone(full, 2)
			deletes = append(deletes, b)
		}
	}
	if _, err := s.ApplyMany(t.Context(), 0, puts); err != nil {
		t.Fatal(err)
	}
	before := len(h.segments())
	s.Squeeze(true)
	if _, err := s.ApplyMany(t.Context(), 0, deletes); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the files of the value log shrink", func() bool { return len(h.segments()) <= before-2 })
	for i := 1; i < keys; i += 5 {
		r, found, err := s.Get(0, "k", fmt.Sprint(i))
		if err != nil || !found || string(r.Value) != largeValue(fmt.Sprint("k/", i), 1) {
			t.Fatalf("k/%d: %v, %v", i, found, err)
		}
	}
	checkTotals(t, s)
}

// What many deletes in one commit leave to collect is collected when nothing comes any more.
func TestValueLogIdle(t *testing.T) {
	diskEngines(t, func(t *testing.T, h *home) {
		h.o.Segment, h.o.Shards = 1<<20, 1
		s := h.open()
		const keys = 160 // in five segments
		var puts, deletes [][]byte
		for i := range keys {
			full := fmt.Sprint("k/", i)
			_, b := record(full, 1, largeValue(full, 1))
			puts = append(puts, b)
			if i%5 > 1 {
				_, b := tombstone(full, 2)
				deletes = append(deletes, b)
			}
		}
		for _, records := range [][][]byte{puts, deletes} {
			if _, err := s.ApplyMany(t.Context(), 0, records); err != nil {
				t.Fatal(err)
			}
		}
		wait.For(t, "the files of the value log shrink", func() bool { return len(h.segments()) <= 3 })
		for i := 0; i < keys; i += 5 {
			full := fmt.Sprint("k/", i)
			r, found, err := s.Get(0, "k", fmt.Sprint(i))
			if err != nil || !found || string(r.Value) != largeValue(full, 1) {
				t.Fatalf("%s: %v, %v", full, found, err)
			}
		}
		checkTotals(t, s)
	})
}

// Segments that are damaged cost the values in them, which are reported, and healed by good copies.
func TestValueLogHarmed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	harms := map[string]func(t *testing.T, path string){
		"flipped": func(t *testing.T, path string) {
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for i := range 4 {
				b[len(b)*(2*i+1)/8] ^= 4
			}
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		},
		"cut": func(t *testing.T, path string) {
			if err := os.Truncate(path, 1000); err != nil {
				t.Fatal(err)
			}
		},
		"gone": func(t *testing.T, path string) {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		},
	}
	for what, harm := range harms {
		t.Run(what, func(t *testing.T) {
			diskEngines(t, func(t *testing.T, h *home) {
				s := h.open()
				const keys = 10
				for i := range keys {
					h.putLarge(s, fmt.Sprint("k/", i), 1)
				}
				s.Close()
				for _, path := range h.segments() {
					harm(t, path)
				}
				s = h.open()
				for i := range keys {
					full := fmt.Sprint("k/", i)
					var corrupt *CorruptError
					_, _, err := s.Get(shardFor(full), "k", fmt.Sprint(i))
					if what == "flipped" && err == nil { // between the flips
						h.want(s, full, largeValue(full, 1))
					} else if !errors.As(err, &corrupt) || corrupt.Key != full || !errors.Is(err, ErrCorrupt) {
						t.Fatalf("get %s: %v", full, err)
					}
					met := s.Damage()
					p, scanned := s.Scan(shardFor(full), Query{})
					if scanned != nil || err != nil && (s.Damage() == met || !strings.Contains(strings.Join(p.Corrupt, " ")+" ", full+" ")) {
						t.Fatalf("scan of %s: %+v, %v", full, p, scanned)
					}
					shard, b := record(full, 1, largeValue(full, 1))
					if o := h.apply(s, shard, b); o.Stored != (err != nil) {
						t.Fatalf("good copy of %s: %+v", full, o)
					}
					h.want(s, full, largeValue(full, 1))
				}
				if s.Damage() < 4 {
					t.Errorf("met %d damaged", s.Damage())
				}
				checkTotals(t, s)
				// Nothing of what is healed points to the damaged files, so they go.
				for clock := 2; clock < 4; clock++ {
					for i := range keys {
						h.putLarge(s, fmt.Sprint("k/", i), clock)
					}
				}
				wait.For(t, "the files of the value log shrink", func() bool { return len(h.segments()) <= 2*keys/4+2 })
			})
		})
	}
}

// Reads and scans while values are overwritten, deleted, and moved by the collection: nothing
// is missing, damaged or older than what was acknowledged.
func TestValueLogConcurrent(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		h.o.Segment = 4 * minLargeRecord
		s := h.open()
		const keys, clocks = 8, 15
		var acknowledged [keys]atomic.Int64
		var writers, readers sync.WaitGroup
		var done atomic.Bool
		for i := range keys {
			full := fmt.Sprint("k/", i)
			writers.Go(func() {
				for clock := 1; clock <= clocks; clock++ {
					if i == 0 && clock > 1 {
						return // is moved, and nothing else
					}
					shard, b := record(full, clock, largeValue(full, clock))
					if _, err := s.Apply(t.Context(), shard, b); err != nil {
						t.Error(err)
					}
					acknowledged[i].Store(int64(clock))
				}
			})
			readers.Go(func() {
				for !done.Load() {
					from := acknowledged[i].Load()
					r, found, err := s.Get(shardFor(full), "k", fmt.Sprint(i))
					switch clock := int64(r.Version.Clock); {
					case err != nil || !found && from > 0:
						t.Errorf("get %s: %v, %v", full, found, err)
					case found && (clock < from || string(r.Value) != largeValue(full, int(clock))):
						t.Errorf("%s is of clock %d, after %d: %.20q", full, clock, from, r.Value)
					}
					if p, err := s.Scan(shardFor(full), Query{}); err != nil || len(p.Corrupt) > 0 {
						t.Errorf("scan: %+v, %v", p, err)
					}
					if t.Failed() {
						return
					}
					time.Sleep(time.Millisecond) // there are others who need the processor
				}
			})
		}
		writers.Wait()
		if h.o.Engine != Memory {
			wait.For(t, "the files of the value log shrink", func() bool { return len(h.segments()) <= 2*keys/4+2 })
		}
		done.Store(true)
		readers.Wait()
		if s.Damage() > 0 {
			t.Errorf("met %d damaged", s.Damage())
		}
		checkTotals(t, s)
	})
}

// A folder of format 1 opens, with the large records in its engine, and is one of format 3 then.
func TestFormatOne(t *testing.T) {
	diskEngines(t, func(t *testing.T, h *home) {
		s := h.open()
		full := "k/old"
		shard, b := record(full, 1, largeValue(full, 1))
		inner := s.engine.(*splitEngine).engine
		if err := inner.commit([]op{{key: recordKey(shard, "k", "old"), value: b}}); err != nil {
			t.Fatal(err)
		}
		s.Crash()
		<-s.Gone()
		text := fmt.Sprintf("format 1\nengine %s\nshards %d\n", h.o.Engine, testShards)
		h.write(formatFile, text+checkWord+checkOf(text))
		if err := os.RemoveAll(filepath.Join(h.dir, valueLogDir)); err != nil {
			t.Fatal(err)
		}
		s = h.open()
		now, err := os.ReadFile(filepath.Join(h.dir, formatFile))
		if err != nil || !strings.HasPrefix(string(now), "format 3\n") {
			t.Fatalf("%q, %v", now, err)
		}
		h.want(s, full, largeValue(full, 1))
		if _, err := os.Stat(filepath.Join(h.dir, valueLogDir, "00000001.seg")); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("something was moved: %v", err)
		}
		h.putLarge(s, full, 2)
		h.want(s, full, largeValue(full, 2))
		checkTotals(t, s)
		if n := len(h.segments()); n != 1 {
			t.Fatalf("%d segments", n)
		}
	})
}
