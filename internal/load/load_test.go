package load

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/times"
)

func TestRunMeasures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		seen := make(map[uint64]bool)
		r, err := Run(t.Context(), Settings{Callers: 4, Duration: time.Second, First: 7},
			func(_ context.Context, i uint64) error {
				mu.Lock()
				if seen[i] {
					t.Errorf("operation %d ran twice", i)
				}
				seen[i] = true
				mu.Unlock()
				time.Sleep(10 * time.Millisecond)
				if i%4 == 0 {
					return errors.New("every fourth fails")
				}
				return nil
			})
		if err != nil {
			t.Fatal(err)
		}
		if r.Ops != 300 || r.Failed != 100 || r.Elapsed != time.Second || r.Next != 7+400 {
			t.Errorf("got %+v, want 300 done, 100 failed in 1s, 407 next", r)
		}
		if r.PerSecond() != 300 {
			t.Errorf("%v a second, want 300", r.PerSecond())
		}
		for _, p := range []time.Duration{r.P50, r.P99} {
			if p < 10*time.Millisecond || p > 10*time.Millisecond*65/64 {
				t.Errorf("quantile %v, want 10ms", p)
			}
		}
		if len(seen) != 400 {
			t.Errorf("%d operations, want 400", len(seen))
		}
	})
}

func TestRunReturnsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // by the clock of a busy machine, the time may be over before a caller begins
		broken := errors.New("broken")
		if _, err := Run(t.Context(), Settings{Callers: 2, Duration: time.Second}, func(context.Context, uint64) error {
			time.Sleep(time.Millisecond)
			return broken
		}); !errors.Is(err, broken) {
			t.Errorf("all failed: %v", err)
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	var n atomic.Int32
	_, err := Run(ctx, Settings{Callers: 2, Duration: time.Hour}, func(context.Context, uint64) error {
		if n.Add(1) == 10 {
			cancel()
		}
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}

// TestRunWarm: what runs before begin does not count, and operations go on where that ended.
func TestRunWarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var warm, measured atomic.Uint64
		counts := &warm
		op := func(context.Context, uint64) error {
			counts.Add(1)
			time.Sleep(10 * time.Millisecond)
			return nil
		}
		r, err := RunWarm(t.Context(), Settings{Callers: 2, Duration: time.Second}, func() error { counts = &measured; return nil }, op)
		if err != nil || warm.Load() != 20 || measured.Load() != 200 || r.Ops != 200 || r.Next != 220 {
			t.Errorf("%d warm, %d measured: %+v, %v", warm.Load(), measured.Load(), r, err)
		}
		broken := errors.New("broken")
		if _, err := RunWarm(t.Context(), Settings{Callers: 1, Duration: time.Second}, func() error { return broken }, op); !errors.Is(err, broken) {
			t.Errorf("begin failed: %v", err)
		}
	})
}

// TestQuantiles compares the histogram with sorting.
func TestQuantiles(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	h := times.Summary{Fine: true}
	var all []time.Duration
	for range 10_000 {
		d := time.Duration(1) << rng.IntN(38)
		d += time.Duration(rng.Int64N(int64(d)))
		h.Add(d)
		all = append(all, d)
	}
	sorted := slices.Sorted(slices.Values(all))
	for _, q := range []float64{0.0001, 0.01, 0.5, 0.9, 0.99, 1} {
		exact, got := Quantile(all, q), h.Quantile(q)
		if exact != sorted[int(q*10_000)-1] {
			t.Errorf("quantile %v of the values: %v, want %v", q, exact, sorted[int(q*10_000)-1])
		}
		if got < exact || got > exact+exact/64+1 {
			t.Errorf("quantile %v: %v, want %v", q, got, exact)
		}
	}
}
