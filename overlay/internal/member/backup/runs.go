package backup

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/store"
)

const (
	// maxRuns bounds the backups and restores that a peer serves at a time.
	maxRuns = 16
	// cleanTime bounds the work after a run.
	cleanTime = 10 * time.Second
)

// runs are the backups and restores that clients of this peer are making, by their numbers.
type runs struct {
	mu   sync.Mutex
	list map[uint64]*run
}

// run is a backup or a restore. It lapses unless its client renews it.
type run struct {
	id      uint64
	restore bool
	began   time.Time
	renewed chan struct{} // holds a token after a renewal
	ended   chan struct{} // closed when the client has ended the run

	// The lock of runs guards these.
	shards []store.ShardID  // whose members keep the hold of a backup
	staged map[string]int64 // namespaces whose keys are still hidden, with the revisions at which they were vacant
}

func (r *run) what() string {
	if r.restore {
		return "restore"
	}
	return "backup"
}

// Run begins, renews or ends a backup or a restore. A backup holds what it has yet to read for as long as it is renewed. The
// error has the code client.CodeLapsed if the run was not renewed in time.
func (bk *Backups) Run(ctx context.Context, in wire.ControlRun) (out wire.ControlRun, err error) {
	var r *run
	if in.ID == 0 {
		r, err = bk.beginRun(in.Restore)
	} else {
		r, err = bk.runs.get(in.ID)
	}
	if err != nil {
		return out, err
	}
	if in.End {
		bk.endRun(ctx, r, in)
		return out, nil
	}
	select {
	case r.renewed <- struct{}{}:
	default:
	}
	if !r.restore {
		bk.hold(ctx, r, in.Revisions)
	}
	return wire.ControlRun{ID: r.id}, nil
}

func (bk *Backups) beginRun(restore bool) (*run, error) {
	r := &run{
		id: 1 + rand.Uint64N(1<<53), restore: restore, began: time.Now(),
		renewed: make(chan struct{}, 1), ended: make(chan struct{}), staged: make(map[string]int64),
	}
	bk.runs.mu.Lock()
	defer bk.runs.mu.Unlock()
	if len(bk.runs.list) == maxRuns {
		return nil, &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("the peer serves %d backups and restores already", maxRuns),
			Fix: "the same command, when one of them has ended",
		}
	}
	if !bk.mesh.Group.Start(func() { bk.watchRun(bk.mesh.Ctx, r) }) {
		return nil, client.ErrClosed
	}
	bk.runs.list[r.id] = r
	bk.mesh.Log.Info(r.what()+" began", "run", r.id)
	return r, nil
}

// get returns a run that has not ended.
func (s *runs) get(id uint64) (*run, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.list[id]; r != nil {
		return r, nil
	}
	return nil, &client.Error{
		Code:    client.CodeLapsed,
		Message: fmt.Sprintf("the peer has heard nothing of this command for %v, and has given it up", ordered.HoldTime),
		Fix:     "the same command again",
	}
}

// take removes a run, and reports whether it was still there.
func (s *runs) take(r *run) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, there := s.list[r.id]
	delete(s.list, r.id)
	return there
}

// hold renews the hold of a backup. If the shards cannot be listed now, those of the last time will do.
func (bk *Backups) hold(ctx context.Context, r *run, revisions map[string]int64) {
	shards, err := bk.ShardsOfBanks(ctx, store.OrderedBank, store.MaxBank)
	bk.runs.mu.Lock()
	if err == nil {
		r.shards = shards
	}
	shards = r.shards
	bk.runs.mu.Unlock()
	bk.logs.Hold(ctx, r.id, shards, revisions)
}

// watchRun ends a run whose client has died or stands still.
func (bk *Backups) watchRun(ctx context.Context, r *run) {
	for {
		select {
		case <-r.renewed:
		case <-r.ended:
			return
		case <-ctx.Done():
			return
		case <-time.After(ordered.HoldTime):
			if bk.runs.take(r) {
				bk.mesh.Log.Warn(r.what()+" lapsed: its command has died or stands still", "run", r.id, "took", time.Since(r.began).Round(time.Second))
				bk.ended(r.what(), false)
				bk.cleanUp(ctx, r)
			}
			return
		}
	}
}

func (bk *Backups) endRun(ctx context.Context, r *run, in wire.ControlRun) {
	if !bk.runs.take(r) {
		return
	}
	close(r.ended)
	bk.ended(r.what(), in.Failure == "")
	took := time.Since(r.began).Round(time.Millisecond)
	if in.Failure == "" {
		bk.mesh.Log.Info(r.what()+" ended", "run", r.id, "took", took, "keys", in.Keys)
	} else {
		bk.mesh.Log.Warn(r.what()+" failed", "run", r.id, "took", took, "err", in.Failure)
	}
	bk.cleanUp(ctx, r)
}

// cleanUp ends the hold of a backup, and drops what a restore has not published. If that fails, the hold lapses, and the next restore
// of a namespace drops what this one has left.
func (bk *Backups) cleanUp(ctx context.Context, r *run) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTime)
	defer cancel()
	defer context.AfterFunc(bk.mesh.Ctx, cancel)()
	bk.runs.mu.Lock()
	shards, staged := r.shards, slices.Sorted(maps.Keys(r.staged))
	bk.runs.mu.Unlock()
	bk.logs.Release(ctx, r.id, shards)
	_ = bk.mesh.Each(ctx, len(staged), func(ctx context.Context, i int) error {
		if err := bk.logs.Abandon(ctx, staged[i], r.id); err != nil {
			bk.mesh.Log.Debug("drop the keys of a restore that has ended", "namespace", staged[i], "err", err)
		}
		return nil
	})
}
