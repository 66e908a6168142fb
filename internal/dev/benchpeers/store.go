package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chorus-net/chorus/internal/load"
	"github.com/chorus-net/chorus/store/mvcc"
)

// store is a system that holds a dataset. It has a process of its own, which lives through all rounds.
type store struct {
	dataset
	system  system
	callers int
	ops     map[string]operation // of the workloads that have begun

	writes      atomic.Uint64 // those of the load too
	compactions atomic.Uint64
	compacting  sync.WaitGroup
	failure     atomic.Pointer[error] // the first of a turn
}

// loader writes many keys at once, in the fastest way that the system has.
type loader interface {
	load(ctx context.Context, keys []string, values [][]byte) error
}

// compactor keeps past revisions until it is told to drop those before the last so many.
type compactor interface {
	compact(ctx context.Context, keep int64) error
}

const (
	// loading stands in the place of a workload's name, for the figure of the load.
	loading = "load"
	// loaders write batches of at most batchBytes at a time.
	loaders, batchBytes = 4, 512 << 10
	// A history is compacted after as many writes as the store has keys, and keeps as many revisions. These bound the two.
	compactEvery, compactKeeps = 50_000, 10_000
)

// serveStore starts a system, and measures each workload whose name it reads from in. It writes a figure to out for each.
func serveStore(ctx context.Context, r rival, d dataset, dir string, callers int, duration time.Duration, in io.Reader, out io.Writer) error {
	_, _ = rand.NewChaCha8([32]byte{}).Read(randomBytes[:]) // it cannot fail
	starting, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	system, err := r.start(starting, dir)
	if err != nil {
		return err
	}
	s := &store{dataset: d, system: system, callers: callers, ops: make(map[string]operation)}
	for lines := bufio.NewScanner(in); lines.Scan(); {
		name := lines.Text()
		f, err := s.turn(ctx, r.name, name, duration)
		if errors.Is(err, errors.ErrUnsupported) {
			f, err = figure{Unsupported: true}, nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		f.System, f.Op, f.Callers = r.name, name, callers
		if err := json.NewEncoder(out).Encode(f); err != nil {
			return err
		}
	}
	return system.close()
}

// turn measures one round of a workload, or the load. A workload first runs for a quarter of a round to get warm.
func (s *store) turn(ctx context.Context, system, name string, duration time.Duration) (figure, error) {
	if name == loading {
		defer debug.FreeOSMemory() // the garbage of the load must not count as the memory of a workload
		return s.measure(ctx, system+"-load-"+s.name, func() (load.Result, error) { return s.fill(ctx) })
	}
	run := func(d time.Duration) (load.Result, error) {
		op := s.ops[name]
		// The table counts failures. They must not end a long run, even if they are all that a turn has.
		r, _ := load.Run(ctx, load.Settings{Callers: s.callers, Duration: d}, func(ctx context.Context, i uint64) error { return s.note(op(ctx, i)) })
		return r, ctx.Err()
	}
	for _, w := range s.workloads {
		if w.name != name || s.ops[name] != nil {
			continue
		}
		op, err := w.prepare(ctx, s)
		if err != nil {
			return figure{}, err
		}
		s.ops[name] = op
		if _, err := run(duration / 4); err != nil {
			return figure{}, err
		}
		s.rest(ctx)
	}
	return s.measure(ctx, system+"-"+name, func() (load.Result, error) { return run(duration) })
}

// measure returns the figure of run. Processor time and bytes include the work that the system has put off until afterwards.
func (s *store) measure(ctx context.Context, profile string, run func() (load.Result, error)) (figure, error) {
	stop, err := startProfile(profile)
	if err != nil {
		return figure{}, err
	}
	busy, bytes, writes, compactions, peak := cpuTime(), bytesWritten(), s.writes.Load(), s.compactions.Load(), watchMemory()
	r, err := run()
	s.rest(ctx)
	f := figureOf(r, cpuTime()-busy)
	f.Heap, f.Mapped = peak()
	f.Written = float64(bytesWritten()-bytes) / float64(max(s.writes.Load()-writes, 1))
	f.Compactions = s.compactions.Load() - compactions
	if failure := s.failure.Swap(nil); failure != nil {
		fmt.Fprintf(os.Stderr, "%s: the first failure: %v\n", profile, *failure)
	}
	var bad error
	f.Parts, bad = stop(f.CPU)
	return f, errors.Join(err, bad)
}

// note remembers the first failure of a turn.
func (s *store) note(err error) error {
	if err != nil {
		first := err // so that a success allocates nothing
		s.failure.CompareAndSwap(nil, &first)
	}
	return err
}

// rest returns when the system has ended its compactions, and uses less than a fifth of a core. It gives up after a minute.
func (s *store) rest(ctx context.Context) {
	s.compacting.Wait()
	const look = 150 * time.Millisecond
	for end := time.Now().Add(time.Minute); time.Now().Before(end) && ctx.Err() == nil; {
		before := cpuTime()
		if time.Sleep(look); cpuTime()-before < look/5 {
			return
		}
	}
}

// fill writes the dataset.
func (s *store) fill(ctx context.Context) (load.Result, error) {
	began, batch := time.Now(), uint64(min(max(batchBytes/s.most, 1), mvcc.MaxOps))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(loaders)
	for from := uint64(0); from < s.keys && ctx.Err() == nil; from += batch {
		all.Go(func() error {
			var keys []string
			var values [][]byte
			for i := from; i < min(from+batch, s.keys); i++ {
				keys, values = append(keys, s.key(i)), append(values, s.value())
			}
			return s.system.(loader).load(ctx, keys, values)
		})
	}
	err := all.Wait()
	s.writes.Add(s.keys)
	return load.Result{Ops: s.keys, Elapsed: time.Since(began)}, err
}

// put writes a new value of a key.
func (s *store) put(ctx context.Context, i uint64) error {
	err := s.system.put(ctx, s.key(i), s.value())
	if err == nil {
		s.wrote(ctx)
	}
	return err
}

// wrote counts a write, and starts a compaction if that is due. So all systems compact alike for each write, however fast they are.
func (s *store) wrote(ctx context.Context) {
	c, ok := s.system.(compactor)
	if n := s.writes.Add(1) - s.keys; !ok || n%min(s.keys, compactEvery) != 0 {
		return
	}
	s.compacting.Go(func() {
		if s.note(c.compact(ctx, int64(min(s.keys, compactKeeps)))) == nil {
			s.compactions.Add(1)
		}
	})
}
