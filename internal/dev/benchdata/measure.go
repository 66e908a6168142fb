package main

import (
	"context"
	"iter"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/chorus-net/chorus/overlay"
)

// figures are what one run of a system took, and what it answered.
type figures struct {
	Clock, Processor time.Duration
	Memory           int64
	Digest           uint64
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
