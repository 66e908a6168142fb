package steps

import (
	"cmp"
	"context"
	"slices"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// maxAbreast bounds the steps of a run that are computed beside the one of its caller.
	maxAbreast = 8
	// wideStep is the number of tasks from which a step keeps a ring busy alone. A plan with such a step runs its steps one after another,
	// so that their tasks fit into the scheduler.
	wideStep = 4096
)

// turns lets several goroutines compute the stages of one run. Only the one whose turn it is touches the run, so a Run needs no further
// lock. It gives up the turn only while it waits for results, or for another of these goroutines.
type turns struct {
	free    chan struct{}            // has a token while it is nobody's turn
	spare   int                      // how many more goroutines may be started
	working map[*stage]chan struct{} // stages that a goroutine is computing; closed when it is done
}

func newTurns(stages []*stage) turns {
	t := turns{free: make(chan struct{}, 1), working: make(map[*stage]chan struct{})}
	if !slices.ContainsFunc(stages, func(s *stage) bool { return s.width >= wideStep }) {
		t.spare = maxAbreast
	}
	return t
}

// away calls a function that waits, and lets other goroutines have their turn meanwhile.
func (t *turns) away(wait func()) {
	t.free <- struct{}{}
	defer func() { <-t.free }()
	wait()
}

// claim waits until no other goroutine computes a stage. They then wait until done is called. A goroutine waits only for stages that its
// own stage reads, so they cannot wait in a circle.
func (t *turns) claim(ctx context.Context, s *stage) (done func(), err error) {
	for other := t.working[s]; other != nil; other = t.working[s] {
		t.away(func() {
			select {
			case <-other:
			case <-ctx.Done():
			}
		})
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	t.working[s] = make(chan struct{})
	return func() {
		close(t.working[s])
		delete(t.working, s)
	}, nil
}

// results waits for the next results of a job, and lets other goroutines have their turn meanwhile.
func (r *Run) results(ctx context.Context, q client.ResultsQuery) (part client.ResultsPart, err error) {
	r.turns.away(func() { part, err = r.steps.job.ResultsPart(ctx, q) })
	return part, err
}

// all calls some functions, at the same time as far as goroutines are spare, and returns the first error. That cancels the others. A
// panic, which may be that of the user's Progress, goes on in the caller's goroutine.
func (t *turns) all(ctx context.Context, calls []func(context.Context) error) (first error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var panicked any
	var started []chan struct{}
	call := func(f func(context.Context) error) {
		returned := false
		defer func() {
			if v := recover(); !returned && first == nil {
				first, panicked = context.Canceled, v
			}
			if first != nil {
				cancel()
			}
		}()
		if first == nil {
			err := f(ctx) // others have their turn meanwhile, so first is read afterwards
			first = cmp.Or(first, err)
		}
		returned = true
	}
	defer func() {
		for _, done := range started {
			t.away(func() { <-done })
		}
		if panicked != nil {
			panic(panicked)
		}
	}()
	for i, f := range calls {
		if t.spare == 0 || i == len(calls)-1 {
			call(f)
			continue
		}
		done := make(chan struct{})
		t.spare, started = t.spare-1, append(started, done)
		go func() {
			<-t.free
			defer func() {
				t.spare++
				close(done)
				t.free <- struct{}{}
			}()
			call(f)
		}()
	}
	return first
}
