package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chorus-net/chorus/internal/load"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// namespaces is how many ordered namespaces are idle.
var namespaces int

// measureIdle looks at a ring that does nothing, first without ordered namespaces and then with many of them. An operation
// is a second there. Then it puts the first key into some of them.
func measureIdle(ctx context.Context, r *run) error {
	c := r.system.(*chorus)
	if err := r.idle(ctx, "idle-0"); err != nil {
		return err
	}
	name := func(i int) string { return fmt.Sprintf("idle%d", i) }
	stop, err := startProfile(r.name + "-make")
	if err != nil {
		return err
	}
	begun, busy := time.Now(), cpuTime()
	err = each(ctx, 0, namespaces, func(ctx context.Context, i int) error {
		_, err := c.node.ChangeNamespace(ctx, overlay.Namespace{Name: name(i), Class: client.ClassOrdered}, "class")
		return err
	})
	if _, bad := stop(0); errors.Join(err, bad) != nil {
		return errors.Join(err, bad)
	}
	fmt.Fprintf(os.Stderr, "%d ordered namespaces made in %.1f s, with %.1f s of processor time\n", namespaces, time.Since(begun).Seconds(), (cpuTime() - busy).Seconds())
	// Three quarters of them get a key.
	err = each(ctx, namespaces/4, namespaces, func(ctx context.Context, i int) error { return c.put(ctx, name(i)+"/key", nil) })
	if err != nil {
		return err
	}
	if err := r.idle(ctx, fmt.Sprintf("idle-%d", namespaces)); err != nil {
		return err
	}
	var took []float64
	for i := range min(namespaces/4, 500) {
		begun := time.Now()
		if err := c.put(ctx, name(i)+"/key", nil); err != nil {
			return err
		}
		took = append(took, float64(time.Since(begun).Microseconds()))
	}
	if len(took) == 0 {
		return errors.New("too few namespaces to put first keys into")
	}
	r.add("first-put", figure{Callers: 1, P50: load.Quantile(took, 0.5), P99: load.Quantile(took, 0.99), Most: load.Quantile(took, 1)})
	return nil
}

// each calls fn for many numbers, 16 at a time. Where a peer has too much to do at once, it tries again.
func each(ctx context.Context, from, to int, fn func(ctx context.Context, i int) error) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(16)
	for i := from; i < to; i++ {
		all.Go(func() (err error) {
			for try := range time.Duration(8) {
				if err = fn(ctx, i); err == nil || ctx.Err() != nil {
					break
				}
				time.Sleep(100 * time.Millisecond << try)
			}
			return err
		})
	}
	return all.Wait()
}

// idle waits until the ring has come to rest, and looks at it for a while.
func (r *run) idle(ctx context.Context, op string) error {
	for _, d := range []time.Duration{20 * time.Second, 15 * time.Second} {
		before, err := r.system.calls(ctx)
		if err != nil {
			return err
		}
		stop, err := startProfile(r.name + "-" + op)
		if err != nil {
			return err
		}
		begun, busy := time.Now(), cpuTime()
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		busy = cpuTime() - busy
		s := time.Since(begun).Seconds()
		cpu := float64(busy.Microseconds()) / s
		parts, err := stop(cpu)
		if err := errors.Join(ctx.Err(), err); err != nil {
			return err
		}
		after, err := r.system.calls(ctx)
		if err != nil {
			return err
		}
		if d < 20*time.Second {
			r.add(op, figure{CPU: cpu, Parts: parts, Calls: float64(after-before) / s})
		}
	}
	return nil
}
