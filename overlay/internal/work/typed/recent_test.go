package typed

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// run runs a map function over one record, and calls take with what it emits.
func run(t testing.TB, f steps.Functions, take func(key, value []byte)) error {
	t.Helper()
	emit := func(key, value []byte) error {
		take(key, value)
		return nil
	}
	one := func(yield func(shuffle.Record, error) bool) { yield(shuffle.Record{}, nil) }
	if err := f.Map("", one, emit); err != nil {
		return err
	}
	return f.FlushMap(emit)
}

// What is held back is emitted once, and the values of each key stay in order: a combine function may take the last one.
func TestRecentValues(t *testing.T) {
	const seed = 7
	random := rand.New(rand.NewPCG(seed, 0))
	want, emits := make(map[string]int), 0
	last := MapReduce[string, int, int]{
		Map: func(_ context.Context, _ string, _ shuffle.Record, emit func(string, int)) error {
			for i := range 200_000 {
				key := fmt.Sprint(int(random.ExpFloat64() * 2000))
				if i%100 == 0 {
					key = strings.Repeat(key, 20) // too long to be held
				}
				want[key] = i
				emit(key, i)
			}
			return nil
		},
		Combine: func(_ string, values iter.Seq[int]) (last int) {
			for v := range values {
				last = v
			}
			return last
		},
	}
	got, parse := make(map[string]int), ParserOf[int]()
	err := run(t, last.With(t.Context()), func(key, value []byte) {
		n, err := parse(value)
		if err != nil {
			t.Error(err)
		}
		got[string(key)] = n
		emits++
	})
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("%d keys, want %d; %v", len(got), len(want), err)
	}
	if emits > 150_000 {
		t.Errorf("%d of 200,000 values were sorted, so little was combined before", emits)
	}
}

// A combine function that panics is named with its key.
func TestRecentPanics(t *testing.T) {
	bad := MapReduce[string, int, int]{
		Map: func(_ context.Context, _ string, _ shuffle.Record, emit func(string, int)) error {
			emit("word", 1)
			emit("word", 1)
			return nil
		},
		Combine: func(string, iter.Seq[int]) int { panic("boom") },
	}
	err := run(t, bad.With(t.Context()), func(_, _ []byte) {})
	if err == nil || err.Error() != `key "word": panic: boom` {
		t.Errorf("%v", err)
	}
}

func BenchmarkEmit(b *testing.B) {
	rng := seeded.Rand(b)
	words := make([]string, 1<<16)
	for i := range words {
		words[i] = fmt.Sprint("word", int(rng.ExpFloat64()*rng.ExpFloat64()*300))
	}
	sums := MapReduce[string, int, int]{
		Map: func(_ context.Context, _ string, _ shuffle.Record, emit func(string, int)) error {
			for i := range b.N {
				emit(words[i%len(words)], 1)
			}
			return nil
		},
		Combine: func(_ string, values iter.Seq[int]) (sum int) {
			for v := range values {
				sum += v
			}
			return sum
		},
	}
	b.ReportAllocs()
	n := 0
	if err := run(b, sums.With(b.Context()), func(_, _ []byte) { n++ }); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(n)/float64(b.N), "sorted/op")
}
