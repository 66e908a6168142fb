package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// written is how many MiB measureRoom writes. Fewer than 2048 say little about room, since 256 of past revisions stay.
var written int

const (
	roomValue  = 4 << 10
	roomShare  = 40 // one in so many of the bytes written is live, as with 100 MiB of 4 GiB
	roomCaller = 16
	// roomHistory is how many bytes of past revisions may stay, as ordered namespaces keep them.
	roomHistory = 256 << 20
)

// tidier has to be told to give room back.
type tidier interface {
	compactor
	defragment(ctx context.Context) error
}

// measureRoom writes the same keys again and again, and looks at the room on disk after a quarter and at the end.
func measureRoom(ctx context.Context, r *run) error {
	total := uint64(written) << 20 / roomValue
	live := max(total/roomShare, 1)
	w := &rewriter{run: r, live: live}
	for _, part := range []uint64{4, 1} {
		if err := w.upTo(ctx, total/part); err != nil {
			return err
		}
		if t, ok := r.system.(tidier); ok {
			// Whoever puts goes on meanwhile, as in a cluster that is in use.
			if err := w.during(ctx, func() error { return errors.Join(t.compact(ctx, 0), t.defragment(ctx)) }); err != nil {
				return err
			}
		}
		room, err := settled(ctx, r.dir)
		if err != nil {
			return err
		}
		r.add(fmt.Sprintf("room-1/%d", part), figure{
			Callers: roomCaller, Most: float64(w.longest.Load()) / 1e3, Rate: float64(w.next.Load()) / w.busy.Seconds(), MiB: float64(room) / (1 << 20),
		})
	}
	return nil
}

// rewriter puts the live keys in turn.
type rewriter struct {
	run     *run
	live    uint64
	next    atomic.Uint64
	longest atomic.Int64 // put, in nanoseconds
	busy    time.Duration
}

func (w *rewriter) put(ctx context.Context) error {
	i := w.next.Add(1) - 1
	value := make([]byte, 0, roomValue)
	for random := rand.NewPCG(i, 0); len(value) < roomValue; { // what does not compress
		value = binary.LittleEndian.AppendUint64(value, random.Uint64())
	}
	begun := time.Now()
	err := w.run.system.put(ctx, fmt.Sprintf("room-%d", i%w.live), value)
	took := int64(time.Since(begun))
	for old := w.longest.Load(); took > old && !w.longest.CompareAndSwap(old, took); old = w.longest.Load() {
	}
	return err
}

// upTo puts until so many puts were made.
func (w *rewriter) upTo(ctx context.Context, total uint64) error {
	begun := time.Now()
	defer func() { w.busy += time.Since(begun) }()
	const step = roomHistory / roomValue
	t, tidies := w.run.system.(tidier)
	for w.next.Load() < total {
		to := total
		if tidies {
			to = min(total, w.next.Load()+step)
		}
		all, writing := errgroup.WithContext(ctx)
		for range roomCaller {
			all.Go(func() error {
				for w.next.Load() < to {
					if err := w.put(writing); err != nil {
						return err
					}
				}
				return nil
			})
		}
		if err := all.Wait(); err != nil {
			return err
		}
		if tidies {
			if err := t.compact(ctx, step); err != nil {
				return err
			}
		}
	}
	return nil
}

// during puts, one at a time, until fn has returned.
func (w *rewriter) during(ctx context.Context, fn func() error) error {
	done := make(chan error, 1)
	go func() { done <- fn() }()
	for {
		select {
		case err := <-done:
			return err
		default:
			if err := w.put(ctx); err != nil {
				return errors.Join(err, <-done)
			}
		}
	}
}

// settled returns the room that the files of a folder take when it has not shrunk for half a minute.
func settled(ctx context.Context, dir string) (least int64, err error) {
	const calm = 30 * time.Second
	for since := time.Now(); time.Since(since) < calm; {
		room, err := roomOf(dir)
		if err != nil {
			return 0, err
		}
		if least == 0 || room < least-least/100 {
			least, since = room, time.Now()
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	return least, nil
}

func roomOf(dir string) (sum int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // deleted meanwhile
		}
		if err != nil {
			return err
		}
		sum += info.Sys().(*syscall.Stat_t).Blocks * 512
		return nil
	})
	return sum, err
}

func (c *etcdClients) compact(ctx context.Context, keep int64) error {
	now, err := c.client().Get(ctx, "room-0")
	if err != nil || now.Header.Revision <= keep {
		return err
	}
	_, err = c.client().Compact(ctx, now.Header.Revision-keep, clientv3.WithCompactPhysical())
	if errors.Is(err, rpctypes.ErrCompacted) {
		return nil
	}
	return err
}

func (c *etcdCluster) defragment(ctx context.Context) error {
	for _, m := range c.members {
		if _, err := c.client().Defragment(ctx, m.Config().AdvertiseClientUrls[0].Host); err != nil {
			return err
		}
	}
	return nil
}
