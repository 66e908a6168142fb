package load

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/times"
)

// Settings say how to load an operation.
type Settings struct {
	Callers  int           // operations under way at a time, at least 1
	Duration time.Duration // for how long operations are started
	First    uint64        // the number of the first operation; the others count up
}

// Result is what was measured.
type Result struct {
	Ops      uint64 // operations that succeeded
	Failed   uint64
	Next     uint64 // the number that the next operation would have had
	Elapsed  time.Duration
	P50, P99 time.Duration // of those that succeeded
	Most     time.Duration // the longest of them
}

// PerSecond returns the rate of operations that succeeded.
func (r Result) PerSecond() float64 {
	if r.Elapsed <= 0 {
		return 0
	}
	return float64(r.Ops) / r.Elapsed.Seconds()
}

// Run calls op from all callers until the duration is over, and waits for the
// last operations. Each operation has a number of its own. An operation that
// fails is counted; the first error is returned if all failed, or if ctx ended.
func Run(ctx context.Context, s Settings, op func(ctx context.Context, i uint64) error) (Result, error) {
	next := new(atomic.Uint64)
	next.Store(s.First)
	tallies := make([]tally, s.Callers)
	start := time.Now()
	end := start.Add(s.Duration)
	var wg sync.WaitGroup
	for i := range tallies {
		tallies[i].times.Fine = true
		wg.Go(func() { tallies[i].run(ctx, end, next, op) })
	}
	wg.Wait()

	all := tally{times: times.Summary{Fine: true}}
	for i := range tallies {
		all.add(&tallies[i])
	}
	r := Result{
		Ops:     all.times.Count,
		Failed:  all.failed,
		Next:    next.Load(),
		Elapsed: time.Since(start),
		P50:     all.times.Quantile(0.50),
		P99:     all.times.Quantile(0.99),
		Most:    all.times.Most,
	}
	if err := ctx.Err(); err != nil {
		return r, err
	}
	if r.Ops == 0 {
		return r, all.err
	}
	return r, nil
}

// RunWarm is Run after a tenth of the duration in which the operation gets warm, and which does not
// count. begin is called between the two.
func RunWarm(ctx context.Context, s Settings, begin func() error, op func(ctx context.Context, i uint64) error) (Result, error) {
	warm := s
	warm.Duration /= 10
	r, err := Run(ctx, warm, op)
	if err != nil {
		return r, err
	}
	if err := begin(); err != nil {
		return r, err
	}
	s.First = r.Next
	return Run(ctx, s, op)
}

// tally is what one caller saw.
type tally struct {
	times  times.Summary
	failed uint64
	err    error // the first
}

func (t *tally) run(ctx context.Context, end time.Time, next *atomic.Uint64, op func(context.Context, uint64) error) {
	for now := time.Now(); now.Before(end) && ctx.Err() == nil; {
		err := op(ctx, next.Add(1)-1)
		done := time.Now()
		if err == nil {
			t.times.Add(done.Sub(now))
		} else {
			t.failed++
			if t.err == nil {
				t.err = err
			}
		}
		now = done
	}
}

func (t *tally) add(other *tally) {
	t.times.Merge(&other.times)
	t.failed += other.failed
	if t.err == nil {
		t.err = other.err
	}
}
