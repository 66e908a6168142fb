package disk

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// noise returns n bytes that depend on a seed.
func noise(seed, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return b
}

// part returns a write of some bytes of another value, which names their place.
func part(key string, of Write, from, n int) Write {
	return Write{Key: []byte(key), Value: of.Value[from : from+n], Within: &Place{Key: of.Key, Offset: from}}
}

// note applies writes to a model.
func note(want map[string][]byte, writes ...Write) []Write {
	for _, w := range writes {
		if want[string(w.Key)] = w.Value; w.Value == nil {
			delete(want, string(w.Key))
		}
	}
	return writes
}

// A part of another value takes no space, and outlives that one. A wrong place changes nothing that can be read.
func TestSharedValues(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{
		"journal": {Engine: Badger4}, "no journal": {Engine: Badger4, noJournal: true},
		"badger": {Engine: Badger}, "memory": {Engine: Memory, Memory: NewMemoryDisk()},
	} {
		t.Run(name, func(t *testing.T) {
			h, want := &home{t: t, dir: t.TempDir(), o: o}, make(map[string][]byte)
			s := h.open()
			long, short := Write{Key: []byte("l1"), Value: noise(1, 200<<10)}, Write{Key: []byte("l2"), Value: noise(2, 3000)}
			h.writePlain(s, note(want, long)...)
			h.writePlain(s, note(want, short)...)
			h.writePlain(s, note(want, part("a", long, 0, 100<<10), part("b", long, 100<<10, 100<<10), part("c", short, 7, 2000))...)
			if o.Engine == Badger4 && h.plainBytes() > 204<<10 {
				t.Errorf("%d bytes in segments", h.plainBytes())
			}
			other := noise(3, 2000)
			late := bytes.Clone(long.Value)
			late[len(late)-1]++
			h.writePlain(s, note(want,
				Write{Key: []byte("differs"), Value: other, Within: &Place{Key: long.Key}},
				Write{Key: []byte("differs late"), Value: late, Within: &Place{Key: long.Key}},
				Write{Key: []byte("no key"), Value: other, Within: &Place{Key: []byte("l3")}},
				Write{Key: []byte("before"), Value: other, Within: &Place{Key: long.Key, Offset: -1}},
				Write{Key: []byte("beyond"), Value: other, Within: &Place{Key: short.Key, Offset: 1 << 30}},
				part("tiny", long, 5, 10), part("twice", long, 5, 2000), Write{Key: []byte("twice"), Value: other},
				Write{Key: long.Key}, part("with its end", long, 9, 2000), part("of a part", Write{Key: []byte("a"), Value: want["a"]}, 1, 2000),
			)...)
			h.writePlain(s, note(want, part("after its end", long, 9, 2000), part(string(short.Key), short, 1, 2000))...)
			h.wantPlain(s, want)
			end(s)
			s = h.open()
			h.writePlain(s, note(want, part("later", Write{Key: []byte("b"), Value: want["b"]}, 0, 2000))...)
			h.wantPlain(s, want)
		})
	}
}

// Whenever the process dies while shared values are written and moved, what was answered is there. In the end only the live values
// take space.
func TestSharedValuesMove(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("opens a dozen folders")
	}
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, Segment: 4 * 128 << 10}}
	type state struct {
		dir, step string
		kept      map[string][]byte
	}
	var states []state
	var mu sync.Mutex // of the maps: steps of the collection come at any time
	seen, kept := make(map[string]int), make(map[string][]byte)
	h.o.step = func(step string) error {
		mu.Lock()
		defer mu.Unlock()
		if seen[step]++; step != "sync copied" && (seen[step] == 2 || seen[step] == 7 || seen[step] == 60) {
			states = append(states, state{t.TempDir(), step, maps.Clone(kept)})
			copyFolder(t, h.dir, states[len(states)-1].dir)
		}
		return nil
	}
	s := h.open()
	const runs, size = 40, 2000
	for i := range runs {
		run := Write{Key: fmt.Append(nil, "l", i), Value: noise(i, []int{3, 25}[i%2]*size)}
		h.writePlain(s, run)
		stays := part(fmt.Sprint("s", i), run, size, size)
		h.writePlain(s, stays, part("busy", run, 0, size), Write{Key: fmt.Append(nil, "l", i-2)})
		mu.Lock()
		note(kept, stays)
		mu.Unlock()
	}
	h.writePlain(s, Write{Key: []byte("busy")}, Write{Key: fmt.Append(nil, "l", runs-1)}, Write{Key: fmt.Append(nil, "l", runs-2)})
	wait.For(t, "the garbage is collected", func() bool { return h.plainBytes() < 2*runs*size+2*128<<10 })
	h.wantPlain(s, kept)
	end(s)
	h.o.step = nil
	h.wantPlain(h.open(), kept)
	for _, was := range states {
		s := (&home{t: t, dir: was.dir, o: h.o}).open()
		for key, value := range was.kept {
			if got, _, err := s.Value(plainShard, []byte(key)); err != nil || !bytes.Equal(got, value) {
				t.Fatalf("before %q: %s has %d bytes, %v", was.step, key, len(got), err)
			}
		}
		end(s)
	}
}

// Damage to a segment costs the values that have these bytes, and the error names the file.
func TestSharedValueDamaged(t *testing.T) {
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4}}
	s, run := h.open(), Write{Key: []byte("l"), Value: noise(1, 6000)}
	h.writePlain(s, run)
	h.writePlain(s, part("a", run, 0, 3000), part("b", run, 3000, 3000))
	end(s)
	unwritten(t, segmentPath(filepath.Join(h.dir, plainDir), 1), 5000, 100)
	s = h.open()
	for _, key := range []string{"l", "b"} {
		if _, _, err := s.Value(plainShard, []byte(key)); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "00000001.seg") {
			t.Errorf("%s: %v", key, err)
		}
	}
	h.writePlain(s, Write{Key: run.Key}, part("b", run, 3000, 3000))
	h.wantPlain(s, map[string][]byte{"a": run.Value[:3000], "b": run.Value[3000:]})
}

// A batch may have several MiB of large values, where these stay out of the engine's transaction.
func TestBatchOfLargeValues(t *testing.T) {
	t.Parallel()
	writes := make([]Write, 9)
	for i := range writes {
		writes[i] = Write{Key: []byte{byte(i)}, Value: bytes.Repeat([]byte{byte(i)}, MaxBatch-1<<10)}
	}
	for _, engine := range []Engine{Badger4, Badger, Memory} {
		h := &home{t: t, dir: t.TempDir(), o: Options{Engine: engine}}
		s, most, want := h.open(), 8, make(map[string][]byte)
		if engine == Badger {
			most = 1
		}
		if _, err := s.QueueBatch(plainShard, writes[:most+1], true); !errors.Is(err, ErrTooLarge) || s.Fits(writes[:most+1]) {
			t.Errorf("%s: one value too many: %v", engine, err)
		}
		h.writePlain(s, note(want, writes[:most]...)...)
		h.wantPlain(s, want)
	}
}

// killed returns a copy of a home, as a killed process leaves it.
func (h *home) killed(t *testing.T) *home {
	next := &home{t: t, dir: t.TempDir(), o: h.o}
	next.o.step = nil
	copyFolder(t, h.dir, next.dir)
	return next
}

// cutSegments empties all segments of plain values, as if nothing of them had reached the disk.
func (h *home) cutSegments() {
	names, err := filesIn(filepath.Join(h.dir, plainDir), ".seg")
	for _, name := range names {
		err = errors.Join(err, os.Truncate(name, 0))
	}
	if err != nil || len(names) == 0 {
		h.t.Fatal(names, err)
	}
}
