package main

import (
	"context"
	"errors"
	"iter"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/chorus-net/chorus/overlay"
)

// figures are what one run of a system took, and what it answered.
type figures struct {
	Clock, Processor time.Duration
	Digest           uint64
}

// stopwatch holds what the timed part of a run took.
type stopwatch struct{ clock, processor time.Duration }

// time times a function. The processor time is that of this process, and of the children that ended meanwhile.
func (w *stopwatch) time(run func() error) error {
	runtime.GC()
	began, used := time.Now(), processorTime()
	err := run()
	w.clock, w.processor = time.Since(began), processorTime()-used
	return err
}

func processorTime() (sum time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var u syscall.Rusage
		if err := syscall.Getrusage(who, &u); err != nil {
			panic(err) // only a wrong argument fails
		}
		sum += time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	return sum
}

// digestOf returns the digest of a key with its number. The digest of an answer is the sum over its keys, so their order
// does not matter.
func digestOf(key string, n int) uint64 { return xxhash.Sum64String(key) * uint64(2*n+1) }

// inParallel calls a function with each number below n, all at the same time.
func inParallel(n int, do func(i int) error) error {
	var all errgroup.Group
	for i := range n {
		all.Go(func() error { return do(i) })
	}
	return all.Wait()
}

// withPeer calls a function with a ring of one peer, which has a home on disk and a worker for each core.
func withPeer(ctx context.Context, s setup, f overlay.AnyFunc, use func(*overlay.Node) error) (err error) {
	home, err := os.MkdirTemp(s.dir, "home-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(home)) }()
	node, err := overlay.Join(ctx, overlay.Config{
		Home: home, Create: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Workers: s.cores, Funcs: []overlay.AnyFunc{f},
	})
	if err != nil {
		return err
	}
	return errors.Join(use(node), node.Close())
}

// summing returns a MapReduce that adds up the numbers which a function emits under each key.
func summing[K any](name string, mapper func(line overlay.Line, emit func(K, int))) *overlay.MapReducer[K, int, int] {
	sum := func(_ K, numbers iter.Seq[int]) (sum int) {
		for n := range numbers {
			sum += n
		}
		return sum
	}
	return overlay.MapReduce(name, func(_ context.Context, line overlay.Line, emit func(K, int)) error {
		mapper(line, emit)
		return nil
	}, func(_ context.Context, key K, numbers iter.Seq[int], emit func(int)) error {
		emit(sum(key, numbers))
		return nil
	}).Combine(sum)
}
