package shuffle

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// heap returns how much memory is in use.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// watched counts what is written, and looks at the memory now and then.
type watched struct {
	look  func()
	calls int
}

func (w *watched) Write(b []byte) (int, error) {
	if w.calls++; w.calls%64 == 0 {
		w.look()
	}
	return len(b), nil
}

// Whatever is added, the sorter takes no more memory than it may, also while it spills, merges and writes.
func TestMemory(t *testing.T) {
	const memory = 4 << 20
	r := seeded.Rand(t)
	text := make([]byte, memory/16)
	for i := range text {
		text[i] = byte(r.IntN(256))
	}
	for _, test := range []struct {
		name         string
		records      int
		keys, values func(i int) int // sizes
	}{
		{"words", 500_000, func(int) int { return 8 }, func(int) int { return 1 }},
		{"rows", 80_000, func(int) int { return 10 }, func(int) int { return 90 }},
		{"small, then large, then small", 300_000, func(int) int { return 8 }, func(i int) int {
			if i > 150_000 && i < 150_040 {
				return memory/16 - 10
			}
			return 1
		}},
		{"large, then small", 200_000, func(int) int { return 8 }, func(i int) int { return max(1, (memory/16-10)*min(1, 40/(i+1))) }},
		{"large records", 50, func(int) int { return 10 }, func(int) int { return memory/16 - 10 }},
		{"all sizes", 3_000, func(i int) int { return 4 + i%100 }, func(i int) int { return 1 << (i % 17) }},
	} {
		if test.records > tier.Size(100_000, math.MaxInt) {
			continue
		}
		for _, combine := range []Reducer{nil, each, first} {
			before := heap()
			most := int64(0)
			look := func() { most = max(most, heap()-before) }
			calls := 0
			o := Options{Parts: 3, Memory: memory, Dir: t.TempDir()}
			if combine != nil {
				o.Combine = func(key []byte, values iter.Seq[[]byte], emit Emit) error {
					if calls++; calls%10_000 == 0 {
						look()
					}
					return combine(key, values, emit)
				}
			}
			s, err := NewSorter(o)
			if err != nil {
				t.Fatal(err)
			}
			for i := range test.records {
				at := r.IntN(1000)
				if err := s.Add(fmt.Appendf(nil, "%0*d", test.keys(i), r.IntN(test.records)), text[at:][:min(test.values(i), len(text)-at)]); err != nil {
					t.Fatal(err)
				}
				if i%(test.records/20) == 0 {
					look()
				}
			}
			if _, err := s.Finish(&watched{look: look}); err != nil {
				t.Fatal(err)
			}
			t.Logf("%s: %.1f MiB of %d, %.1f MiB spilled", test.name, float64(most)/(1<<20), memory>>20, float64(s.Spilled())/(1<<20))
			if most > memory {
				t.Errorf("%s: %d bytes in use, %d allowed", test.name, most, memory)
			}
			if s.Spilled() == 0 && combine == nil {
				t.Errorf("%s: nothing was spilled, so this shows little", test.name)
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}

// first keeps one value of each key.
func first(key []byte, values iter.Seq[[]byte], emit Emit) error {
	for v := range values {
		return emit(key, v)
	}
	return nil
}

func mustAdd(t *testing.T, s *Sorter, key, value string) {
	t.Helper()
	if err := s.Add([]byte(key), []byte(value)); err != nil {
		t.Fatal(err)
	}
}

// An error says which function failed at which key, and keeps what it was about.
func TestFunctionErrors(t *testing.T) {
	broken := errors.New("broken")
	for _, test := range []struct {
		name string
		fn   Reducer
		want string
	}{
		{"fails", func([]byte, iter.Seq[[]byte], Emit) error { return broken }, `key "k": broken`},
		{"panics", func([]byte, iter.Seq[[]byte], Emit) error { panic(broken) }, `key "k": panic: broken`},
		{"other key", func(_ []byte, _ iter.Seq[[]byte], emit Emit) error { return emit([]byte("z"), nil) }, `given "k", it emitted "z"`},
	} {
		s, err := NewSorter(Options{Combine: test.fn})
		if err != nil {
			t.Fatal(err)
		}
		mustAdd(t, s, "k", "1")
		mustAdd(t, s, "k", "2")
		_, err = s.Finish(io.Discard)
		var failed *FuncError
		if !errors.As(err, &failed) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("combining %s: %v, want %s", test.name, err, test.want)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if test.name == "other key" {
			continue // a reduce function may do that
		}
		b, index := goldenFile(t)
		err = Merge([]Source{sourceOf(b, index[0])}, func(key []byte, values iter.Seq[[]byte], emit Emit) error {
			return test.fn(key, values, emit)
		}, func(_, _ []byte) error { return nil })
		if !errors.As(err, &failed) || !errors.Is(err, broken) || (failed.Stack != nil) != (test.name == "panics") {
			t.Errorf("reducing %s: %v", test.name, err)
		}
	}
	// What emit returns is not the function's fault.
	b, index := goldenFile(t)
	full := errors.New("disk full")
	err := Merge([]Source{sourceOf(b, index[0])}, each, func(_, _ []byte) error { return full })
	if err != full {
		t.Errorf("%v, want %v alone", err, full)
	}
}

func TestLimits(t *testing.T) {
	if _, err := NewSorter(Options{Parts: MaxParts + 1}); err == nil {
		t.Error("more parts than there may be")
	}
	s, err := NewSorter(Options{Memory: 4 << 20, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Add([]byte("big"), make([]byte, 1<<20)); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), `"big"`) {
		t.Errorf("a value larger than allowed: %v", err)
	}
	mustAdd(t, s, "small", "")
	if index, err := s.Finish(io.Discard); err != nil || index[0].Records != 1 {
		t.Errorf("%+v, %v: want the small value", index, err)
	}
	if err := s.Add(nil, nil); err == nil {
		t.Error("it takes values after it has finished")
	}
}

// A large record finds room after any number of small ones, whose tables are large.
func TestLargeAfterSmall(t *testing.T) {
	for _, combine := range []Reducer{nil, each} {
		s, err := NewSorter(Options{Memory: minMemory, Dir: t.TempDir(), Combine: combine})
		if err != nil {
			t.Fatal(err)
		}
		for i := range 200_000 {
			key := "" // takes least
			if combine != nil {
				key = fmt.Sprint(i)
			}
			mustAdd(t, s, key, "")
		}
		for i := range 3 {
			mustAdd(t, s, fmt.Sprint("large", i), strings.Repeat("x", minMemory/16-10))
		}
		if index, err := s.Finish(io.Discard); err != nil || index[0].Records != 200_003 {
			t.Errorf("%v, %v", index, err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// A folder that is gone, or a full disk, is an error that can be told from others, and no file stays.
func TestSpillFails(t *testing.T) {
	dir := t.TempDir()
	s := small(t, seeded.Rand(t), Options{})
	s.runs.dir = filepath.Join(dir, "gone")
	var err error
	for i := 0; err == nil && i < 1e6; i++ {
		err = s.Add(fmt.Append(nil, i), bytes.Repeat([]byte("x"), 100))
	}
	if !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("%v, want one of a folder that does not exist", err)
	}
	if _, again := s.Finish(io.Discard); !errors.Is(again, os.ErrNotExist) {
		t.Errorf("Finish: %v", again)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// A run that the disk has damaged is not taken for one of the sources from which values come.
func TestDamagedRun(t *testing.T) {
	s := small(t, seeded.Rand(t), Options{})
	defer s.Close()
	for i := 0; len(s.runs.all) == 0; i++ {
		mustAdd(t, s, fmt.Sprint(i), "value")
	}
	if _, err := s.runs.all[0].file.WriteAt([]byte("damage"), 100); err != nil {
		t.Fatal(err)
	}
	_, err := s.Finish(io.Discard)
	var source *SourceError
	if !errors.Is(err, ErrDamaged) || errors.As(err, &source) {
		t.Errorf("%v, want one of a damaged run, and of no source", err)
	}
}

func TestCloseRemovesRuns(t *testing.T) {
	s := small(t, seeded.Rand(t), Options{})
	for i := range 100_000 {
		mustAdd(t, s, fmt.Sprint(i), "value")
	}
	if s.Spilled() == 0 {
		t.Fatal("nothing was spilled")
	}
	for range 2 {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
	if left, err := os.ReadDir(s.runs.dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
