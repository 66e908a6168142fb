package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"time"

	"github.com/chorus-net/chorus/internal/load"
)

// system is something that keeps values.
type system interface {
	put(ctx context.Context, key string, value []byte) error
	// get fails with errors.ErrUnsupported where nothing can be read.
	get(ctx context.Context, key string) error
	// calls is how many calls there were between peers, 0 if nobody counts.
	calls(ctx context.Context) (uint64, error)
	close() error
}

// figure is what one operation took, by so many callers at once.
type figure struct {
	System   string
	Op       string
	Callers  int
	P50, P99 float64 // us
	Most     float64 // us
	Rate     float64 // a second
	CPU      float64 // us of processor time an operation, of all peers and callers
	Calls    float64 // between peers, an operation
	MiB      float64 // on the disks of all peers
	Failed   uint64
	Parts    map[string]float64 // what each part of the work has of CPU; nil: nobody wanted to know

	// Only workloads have the rest.
	Heap, Mapped float64 // the most MiB of a peer: its own memory, and the files that it maps
	Written      float64 // bytes for a write, to the disks of all peers
	Compactions  uint64  // of the history
	Unsupported  bool    // the system cannot do it
}

// figureOf returns the figure of a run that took the processor time busy.
func figureOf(r load.Result, busy time.Duration) figure {
	us := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 }
	return figure{P50: us(r.P50), P99: us(r.P99), Most: us(r.Most), Rate: r.PerSecond(), CPU: us(busy) / float64(r.Ops+r.Failed), Failed: r.Failed}
}

// measure puts and gets. Gets read what the puts before them wrote.
func measure(ctx context.Context, name string, s system, size int, callers []int, duration time.Duration) ([]figure, error) {
	var figures []figure
	value := make([]byte, size)
	for _, n := range callers {
		key := func(i uint64) string { return fmt.Sprintf("bench-%d-%d", n, i) }
		put, written, err := one(ctx, s, fmt.Sprintf("%s-put-%d", name, n), n, duration, func(ctx context.Context, i uint64) error {
			return s.put(ctx, key(i), value)
		})
		if err != nil {
			return nil, fmt.Errorf("put by %d callers: %w", n, err)
		}
		put.System, put.Op = name, "put"
		figures = append(figures, put)
		if errors.Is(s.get(ctx, key(0)), errors.ErrUnsupported) {
			continue
		}
		const prime = 2654435761
		get, _, err := one(ctx, s, fmt.Sprintf("%s-get-%d", name, n), n, duration, func(ctx context.Context, i uint64) error {
			return s.get(ctx, key(i*prime%written))
		})
		if err != nil {
			return nil, fmt.Errorf("get by %d callers: %w", n, err)
		}
		get.System, get.Op = name, "get"
		figures = append(figures, get)
	}
	return figures, nil
}

// one measures an operation, after a tenth of the time to get warm.
func one(ctx context.Context, s system, name string, callers int, duration time.Duration, op func(context.Context, uint64) error) (figure, uint64, error) {
	var (
		before uint64
		busy   time.Duration
		stop   func(cpu float64) (map[string]float64, error) // nil: the profile has not begun
	)
	r, err := load.RunWarm(ctx, load.Settings{Callers: callers, Duration: duration}, func() (err error) {
		if before, err = s.calls(ctx); err == nil {
			stop, err = startProfile(name)
		}
		busy = cpuTime()
		return err
	}, op)
	f := figureOf(r, cpuTime()-busy)
	f.Callers = callers
	if stop != nil {
		var bad error
		f.Parts, bad = stop(f.CPU)
		err = errors.Join(err, bad)
	}
	if err != nil {
		return figure{}, 0, err
	}
	after, err := s.calls(ctx)
	f.Calls = float64(after-before) / float64(r.Ops+r.Failed)
	return f, r.Next, err
}

// profiles is the folder of CPU profiles; "": none are made.
var profiles string

// startProfile begins a CPU profile of that name, if any is wanted. stop ends it, and returns what each part of the work
// has of the processor time cpu, nil if nobody wants to know.
func startProfile(name string) (stop func(cpu float64) (map[string]float64, error), err error) {
	if profiles == "" && !byParts {
		return func(float64) (map[string]float64, error) { return nil, nil }, nil
	}
	var b bytes.Buffer
	if err := pprof.StartCPUProfile(&b); err != nil {
		return nil, err
	}
	return func(cpu float64) (parts map[string]float64, err error) {
		pprof.StopCPUProfile()
		if profiles != "" {
			err = os.WriteFile(filepath.Join(profiles, name+".pprof"), b.Bytes(), 0o600)
			var allocs bytes.Buffer // since the process began
			err = errors.Join(err, pprof.Lookup("allocs").WriteTo(&allocs, 0), os.WriteFile(filepath.Join(profiles, name+".allocs"), allocs.Bytes(), 0o600))
		}
		if err == nil && byParts {
			parts, err = splitCPU(b.Bytes(), cpu)
		}
		return parts, err
	}, nil
}
