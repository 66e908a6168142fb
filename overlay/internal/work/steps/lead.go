package steps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// Leader leads the durable runs whose jobs this peer owns.
type Leader struct {
	steps *Steps
	room  chan struct{} // holds a token for each run that this peer leads

	mu   sync.Mutex
	runs map[compute.ID]*ledRun
}

// ledRun is a durable run that this peer owns.
type ledRun struct {
	*Run
	ready bool               // the run has begun, or was taken over from an earlier owner
	stop  context.CancelFunc // stops the saving of its journal; set once it is ready
}

var _ durable.Leader = (*Leader)(nil)

// LeadRuns has this peer lead the durable runs whose jobs it owns. Call it before the scheduler is opened.
func (s *Steps) LeadRuns() {
	l := &Leader{steps: s, room: make(chan struct{}, maxLed), runs: make(map[compute.ID]*ledRun)}
	s.durable.LeadBy(DurableFunc, l)
	s.durable.LeadBy(PlanFunc, l)
	s.job.SavedSteps = s.savedSteps
}

// Lead implements durable.Leader.
func (l *Leader) Lead(ctx context.Context, j durable.Led) ([]byte, error) {
	select {
	case l.room <- struct{}{}:
		defer func() { <-l.room }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	l.mu.Lock()
	r := l.runs[j.ID]
	l.mu.Unlock()
	if r == nil {
		run, err := l.steps.readRun(ctx, j)
		if err != nil {
			return nil, err
		}
		r = &ledRun{Run: run}
		l.mu.Lock()
		l.runs[j.ID] = r
		l.mu.Unlock()
	}
	// After a temporary failure of the ring, this peer continues from its state in memory.
	if err := l.prepare(ctx, r); err != nil {
		return nil, err
	}
	if err := r.work(ctx); err != nil {
		return nil, err
	}
	r.locked(func() { // what an earlier attempt has handed out does not count
		r.last.fixed = false
		for i := range r.last.tasks {
			r.last.tasks[i].shown = false
		}
	})
	out := durableOutput{Epoch: j.Epoch}
	var rows io.ReadCloser
	if r.last.Sorted {
		rows = newRowReader(r.Rows(ctx), &out)
	} else {
		rows = r.outputReader(ctx, &out)
	}
	defer rows.Close()
	var err error
	if out.Bytes, err = l.steps.durable.WriteFile(ctx, j.ID, rowsName(j.Epoch), rows, j.Expires); err != nil {
		return nil, err
	}
	out.Stats = r.stats
	out.Stats.Job = j.ID.String()
	return json.Marshal(&out)
}

// readRun loads a durable run from its spec in the ring.
func (s *Steps) readRun(ctx context.Context, j durable.Led) (*Run, error) {
	var in durableInput
	if err := json.Unmarshal(j.Input, &in); err != nil || in.Size < 1 || in.Size > maxSpec {
		return nil, mesh.Usage("this function does the work of durable runs, and cannot be submitted alone: peer mapreduce --durable")
	}
	b := make([]byte, in.Size)
	if err := s.durable.ReadFile(ctx, j.ID, specName, b, 0); err != nil {
		return nil, err
	}
	var spec durableSpec
	err := json.Unmarshal(b, &spec)
	if err != nil || spec.Spec == nil && spec.Plan == nil || spec.Sizes.Part < 1 {
		return nil, fmt.Errorf("read a durable run: %w", errors.Join(err, errTask))
	}
	for i, input := range spec.inputs() {
		if input.Copied {
			input.Source = &copied{s.durable, j.ID, copyName(i)}
		}
	}
	if err := spec.readOlder(); err != nil {
		return nil, fmt.Errorf("read a durable run: %w", err)
	}
	r, err := s.runOfPlan(spec.Plan, spec.Sizes, j.By)
	if err != nil {
		return nil, err
	}
	r.deadline = spec.Deadline
	r.journal = &journal{steps: s, job: j}
	return r, nil
}

// prepare makes this peer the owner of a durable run's blocks, once. It can be called again after an error.
func (l *Leader) prepare(ctx context.Context, r *ledRun) error {
	if r.ready {
		return nil
	}
	log := r.journal
	if r.id == (wire.RunID{}) {
		head, err := l.steps.readHead(ctx, log.job.ID, log.job.Epoch)
		if err != nil {
			return err
		}
		log.head = head
		if len(head.Run) == len(r.id) {
			r.begin(wire.RunID(head.Run))
		} else {
			r.begin(newRunID())
		}
	}
	if err := r.resume(ctx, &log.head); err != nil {
		return err
	}
	log.head.Run, log.dirty = r.id[:], true
	// Save the run's ID before any block exists, so that the next owner can take all blocks over.
	if err := log.save(ctx); err != nil {
		return err
	}
	ctx, r.stop = context.WithCancel(l.steps.mesh.Ctx)
	l.steps.mesh.Group.Start(func() { log.keep(ctx) })
	r.ready = true
	return nil
}

// Ended implements durable.Leader.
func (l *Leader) Ended(ctx context.Context, j durable.Led, done bool) {
	rows := ""
	if done {
		rows = rowsName(j.Epoch)
	}
	if r := l.take(j.ID); r != nil {
		r.Close()
	}
	l.steps.clean(ctx, j.ID, rows)
	// A write in flight may land after that cleanup, so clean again later.
	l.steps.mesh.Group.Start(func() {
		if mesh.Sleep(l.steps.mesh.Ctx, mesh.OpTimeout+time.Second) {
			l.steps.clean(l.steps.mesh.Ctx, j.ID, rows)
		}
	})
}

// Replaced implements durable.Leader.
func (l *Leader) Replaced(j durable.Led, next chord.PeerID) {
	if r := l.take(j.ID); r != nil {
		r.locked(func() {
			for _, s := range r.stages {
				l.steps.blocks.Release(s.space.id, next)
				s.space.peers = nil // the next owner removes the blocks
			}
		})
		r.Close()
	}
}

// take removes a run that this peer no longer leads, and returns it.
func (l *Leader) take(id compute.ID) *ledRun {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.runs[id]
	if delete(l.runs, id); r != nil && r.stop != nil {
		r.stop()
	}
	return r
}
