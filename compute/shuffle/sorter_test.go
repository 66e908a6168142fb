package shuffle

import (
	"bytes"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

type pair struct{ key, value string }

// twin is the sorter's slow, obvious twin: a sorted slice for each part.
func twin(pairs []pair, parts int) [][]pair {
	sorted := make([][]pair, parts)
	for _, p := range pairs {
		i := PartOf([]byte(p.key), parts)
		sorted[i] = append(sorted[i], p)
	}
	for _, part := range sorted {
		slices.SortStableFunc(part, func(a, b pair) int { return bytes.Compare([]byte(a.key), []byte(b.key)) })
	}
	return sorted
}

// each emits all values as they are.
func each(key []byte, values iter.Seq[[]byte], emit Emit) error {
	for v := range values {
		if err := emit(key, v); err != nil {
			return err
		}
	}
	return nil
}

// joined makes one value of several, which shows their order.
func joined(key []byte, values iter.Seq[[]byte], emit Emit) error {
	return emit(key, slices.Concat(slices.Collect(cloned(values))...))
}

func cloned(values iter.Seq[[]byte]) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for v := range values {
			if !yield(bytes.Clone(v)) {
				return
			}
		}
	}
}

// late is joined for many keys at a time.
type late struct{ held []pair }

func (l *late) combine(key []byte, values iter.Seq[[]byte], emit Emit) error {
	value := slices.Concat(slices.Collect(cloned(values))...)
	if l.held = append(l.held, pair{string(key), string(value)}); len(l.held) > 20 {
		return l.flush(emit)
	}
	return nil
}

func (l *late) flush(emit Emit) error {
	for _, p := range l.held {
		if err := emit([]byte(p.key), []byte(p.value)); err != nil {
			return err
		}
	}
	l.held = nil
	return nil
}

// randomPairs returns keyed values with all that is hard about them: keys that begin alike, empty ones, zero bytes, one heavy
// key, long values.
func randomPairs(r *rand.Rand, n int) []pair {
	text := func(size int, letters string) string {
		b := make([]byte, size)
		for i := range b {
			b[i] = letters[r.IntN(len(letters))]
		}
		return string(b)
	}
	common, keys := text(r.IntN(20), "ab"), 1+r.IntN(n+1)
	pairs := make([]pair, n)
	for i := range pairs {
		key := ""
		switch r.IntN(4) {
		case 0:
			key = "heavy"
		case 1:
			key = common + text(r.IntN(12), "\x00a\xff")
		default:
			key = fmt.Sprint(common, r.IntN(keys))
		}
		size := r.IntN(12)
		if r.IntN(200) == 0 {
			size = r.IntN(5000)
		}
		pairs[i] = pair{key, text(size, "0123456789abcdef")}
	}
	return pairs
}

// small makes a sorter that spills after some KiB.
func small(t testing.TB, r *rand.Rand, o Options) *Sorter {
	t.Helper()
	o.Dir = t.TempDir()
	s, err := NewSorter(o)
	if err != nil {
		t.Fatal(err)
	}
	s.arena.slabSize = 1 << (12 + r.IntN(3))
	s.room = 200<<10 + int64(r.IntN(1<<20))
	s.runs.memory = int64(2+r.IntN(5)) * cost([]*run{{}})
	return s
}

// file finishes a sorter.
func file(t testing.TB, s *Sorter) ([]byte, Index) {
	t.Helper()
	var b bytes.Buffer
	index, err := s.Finish(&b)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	encoded := index.AppendTo(nil)
	if decoded, err := DecodeIndex(encoded); err != nil || !bytes.Equal(decoded.AppendTo(nil), encoded) {
		t.Fatalf("decoded %v, %v", decoded, err)
	}
	return b.Bytes(), index
}

func sourceOf(file []byte, p Part) Source {
	return Source{Reader: bytes.NewReader(file[p.Offset:][:p.Length]), Sum: p.Sum}
}

// Whatever is added to several sorters, and however often they spill, a merge gives it back in order.
func TestAgainstTwin(t *testing.T) {
	r := seeded.Rand(t)
	for range tier.Size(8, 30) {
		parts, sorters := 1+r.IntN(5), 1+r.IntN(4)
		var o Options
		switch r.IntN(4) {
		case 0:
			o.Combine = joined
		case 1:
			l := new(late)
			o.Combine, o.Flush = l.combine, l.flush
		}
		o.Parts = parts
		pairs := randomPairs(r, r.IntN(20000))
		if r.IntN(4) == 0 {
			pairs = slices.Concat(twin(pairs, 1)...) // sorted already
		}
		var files [][]byte
		var indexes []Index
		spilled := int64(0)
		for i := range sorters {
			s := small(t, r, o)
			for _, p := range pairs[i*len(pairs)/sorters : (i+1)*len(pairs)/sorters] {
				if err := s.Add([]byte(p.key), []byte(p.value)); err != nil {
					t.Fatal(err)
				}
			}
			b, index := file(t, s)
			files, indexes, spilled = append(files, b), append(indexes, index), spilled+s.Spilled()
		}
		t.Logf("%d values, %d parts of %d files, combined: %v, late: %v, spilled %d bytes", len(pairs), parts, sorters, o.Combine != nil, o.Flush != nil, spilled)
		for part, want := range twin(pairs, parts) {
			var sources []Source
			for i, file := range files {
				sources = append(sources, sourceOf(file, indexes[i][part]))
			}
			fn := each
			if o.Combine != nil {
				fn, want = joined, joinedTwin(want)
			}
			var got []pair
			if err := Merge(sources, fn, func(key, value []byte) error {
				got = append(got, pair{string(key), string(value)})
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("part %d of %d: %d rows, want %d\n%.200q\n%.200q", part, parts, len(got), len(want), got, want)
			}
		}
	}
}

// The sorted runs of a sorter have all that was added, in order, without a file that is made of them.
func TestSources(t *testing.T) {
	r := seeded.Rand(t)
	for _, n := range []int{0, 1, 20_000} {
		pairs := randomPairs(r, n)
		s := small(t, r, Options{Parts: 3})
		for _, p := range pairs {
			mustAdd(t, s, p.key, p.value)
		}
		for part, want := range twin(pairs, 3) {
			sources, err := s.Sources(part)
			if err != nil {
				t.Fatal(err)
			}
			var got []pair
			if err := Read(sources, func(key, value []byte) error {
				got = append(got, pair{string(key), string(value)})
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("part %d of %d values: %d rows of %d sources, want %d", part, n, len(got), len(sources), len(want))
			}
		}
		if err := s.Add(nil, nil); err == nil {
			t.Error("it takes values after its sources were read")
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if _, err := s.Sources(0); err == nil {
			t.Error("there are sources after it was closed")
		}
	}
}

// A task that runs again gives the same sums, however much it spills.
func TestSameSums(t *testing.T) {
	r := seeded.Rand(t)
	pairs := randomPairs(r, 20000)
	for _, combine := range []Reducer{nil, joined} {
		var first Index
		for i := range 4 {
			o := Options{Parts: 3, Combine: combine, Dir: t.TempDir()}
			s, err := NewSorter(o)
			if err != nil {
				t.Fatal(err)
			}
			if i > 0 {
				s = small(t, r, o)
			}
			for _, p := range pairs {
				mustAdd(t, s, p.key, p.value)
			}
			_, index := file(t, s)
			if i == 0 {
				first = index
			}
			for part := range index {
				if index[part].Sum != first[part].Sum || index[part].Bytes != first[part].Bytes {
					t.Errorf("part %d is another one, after %d bytes were spilled", part, s.Spilled())
				}
			}
		}
	}
}

// joinedTwin is what joined makes of a part.
func joinedTwin(pairs []pair) []pair {
	var all []pair
	var values strings.Builder
	for i, p := range pairs {
		values.WriteString(p.value)
		if i+1 == len(pairs) || pairs[i+1].key != p.key {
			all = append(all, pair{p.key, values.String()})
			values.Reset()
		}
	}
	return all
}
