package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"
)

// A scenario measures more than puts and gets. It is left out unless --only names it.
type scenario struct {
	name    string
	start   func(ctx context.Context, dir string) (system, error)
	measure func(ctx context.Context, r *run) error
}

// run is what a scenario works with, and the figures that it adds.
type run struct {
	system   system
	name     string
	dir      string // of the system's disks
	duration time.Duration
	figures  []figure
}

var scenarios = []scenario{
	{"etcd-locks", startEtcd, measureLocks},
	{"chorus-locks", startOrdered, measureLocks},
	{"chorus-locks-etcd", startServing, measureLocks},
	{"etcd-watches", startEtcd, measureWatches},
	{"chorus-watches", startOrdered, measureWatches},
	{"chorus-watches-etcd", startServing, measureWatches},
	{"chorus-idle", startChorus(3), measureIdle},
	{"etcd-room", startEtcd, measureRoom},
	{"chorus-room", startOrdered, measureRoom},
}

// load measures an operation by so many callers, and adds the figure under a name.
func (r *run) load(ctx context.Context, op string, callers int, fn func(ctx context.Context, i uint64) error) error {
	f, _, err := one(ctx, r.system, fmt.Sprintf("%s-%s-%d", r.name, op, callers), callers, r.duration, fn)
	if err != nil {
		return fmt.Errorf("%s by %d callers: %w", op, callers, err)
	}
	r.add(op, f)
	return nil
}

func (r *run) add(op string, f figure) {
	f.System, f.Op = r.name, op
	r.figures = append(r.figures, f)
}

func runScenario(ctx context.Context, s scenario, dir string, duration time.Duration) error {
	starting, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	system, err := s.start(starting, dir)
	if err != nil {
		return err
	}
	r := &run{system: system, name: s.name, dir: dir, duration: duration}
	if err := errors.Join(s.measure(ctx, r), system.close()); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r.figures)
}
