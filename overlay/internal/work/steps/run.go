package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

// maxRounds bounds how often the tasks of a step are done again because blocks were lost.
const maxRounds = 16

// Run is a run that this peer owns. It is used by one goroutine.
type Run struct {
	steps    *Steps
	name     string
	options  client.JobSpec // see Plan.Job
	meta     []byte
	report   func(client.MapReduceStats)
	by       chord.PeerID // the guest that asked for it; "": the peer's owner
	deadline time.Time    // zero: none

	id     wire.RunID
	job    *job.Run // what people see of it
	stages []*stage // of its plan
	last   *stage
	held   []*stage // that it refers to: the last one, and those to keep; nil once it is closed

	stats   client.MapReduceStats
	rows    map[*stage]int       // places in stats.Steps
	notes   map[int][][]byte     // by step and task
	medians []int64              // of reduce tasks, sorted
	given   int64                // rows that the present reader has
	ended   func(task int) error // is called when a task of the last step has a result; may be nil
	journal *journal             // of a durable run; else nil
	turns   turns
}

// newRun adds stages to the graph, and returns their run. It has no ID yet.
func (s *Steps) newRun(plan *Plan, by chord.PeerID, stages []*stage) *Run {
	r := &Run{
		steps: s, name: plan.Name, options: plan.Job, meta: plan.Meta, report: plan.Progress, by: by, stages: stages, last: stages[len(stages)-1],
		rows: make(map[*stage]int), notes: make(map[int][][]byte), turns: newTurns(stages),
	}
	if plan.Job.Deadline > 0 {
		r.deadline = time.Now().Add(plan.Job.Deadline)
	}
	for _, x := range stages {
		x.space = new(space)
		if x.Keep || x == r.last {
			r.held = append(r.held, x)
		}
		r.rowOf(x)
		r.stats.Inputs += len(x.Inputs)
		for i := range x.Inputs {
			r.stats.Bytes += x.Inputs[i].Size
		}
	}
	if r.stats.Maps = stages[0].width; len(stages) > 1 {
		r.stats.Reduces = r.last.width
	}
	r.locked(func() {
		for _, x := range stages {
			x.link()
			x.refs++
		}
		for _, x := range r.held {
			x.refs++
		}
	})
	s.release(stages...) // a step that leads to no result goes at once
	return r
}

// begin sets the ID under which peers keep the run's blocks, and lists the run as a job.
func (r *Run) begin(id wire.RunID) {
	r.id = id
	if r.journal == nil {
		r.job = r.steps.job.BeginRun(compute.ID(id), r.name, &r.options, r.by)
	} else {
		r.job = r.steps.job.LeadRun(r.journal.job.ID, r.by)
	}
	for _, s := range r.stages {
		s.space.id = spaceID(id, s.number)
		given := make([]written, len(s.Given))
		for i, data := range s.Given {
			given[i] = inlineBlock(i, data)
		}
		r.locked(func() {
			if s.Given == nil || s.refs == 0 {
				return
			}
			r.steps.use(s)
			s.tasks, s.saved = given, true
			for i := range given {
				r.steps.serve(s, &given[i])
			}
		})
	}
	r.shareSpace()
	r.job.Report(r.stats.Steps)
}

// locked calls a function while it holds the lock of the graph.
func (r *Run) locked(f func()) {
	r.steps.graph.Lock()
	defer r.steps.graph.Unlock()
	f()
}

// owns reports whether a stage is one of the run's own plan.
func (r *Run) owns(s *stage) bool { return s.number < len(r.stages) && r.stages[s.number] == s }

// ID returns the ID of the run's job.
func (r *Run) ID() string { return r.job.ID.String() }

// Stats returns what the run did so far.
func (r *Run) Stats() client.MapReduceStats { return r.stats }

// Notes returns the Task.Note of each task of a step, or nil if none has one.
func (r *Run) Notes(step int) [][]byte { return r.notes[step] }

// Close removes the blocks of the run, but for those that a Kept may need. Calls after the first do nothing.
func (r *Run) Close() {
	if r.job != nil {
		r.job.End(context.Canceled) // unless it has ended
	}
	held := r.held
	r.held = nil
	r.steps.release(held...)
}

// Wait runs tasks until the last step, and each that is to be kept, has all its blocks.
func (r *Run) Wait(ctx context.Context) error {
	err := r.work(ctx)
	r.end(err)
	return err
}

// end ends the job of a run that is not durable.
func (r *Run) end(err error) {
	if errors.Is(err, errEnough) {
		err = context.Canceled
	}
	if r.journal == nil {
		r.job.End(err)
	}
}

// work is Wait without the end of the job.
func (r *Run) work(ctx context.Context) error {
	if r.held == nil {
		return client.ErrClosed
	}
	for range maxRounds {
		for _, s := range r.held {
			if err := r.have(ctx, s, nil); err != nil {
				return err
			}
		}
		// The work for a later step may have spoiled an earlier one.
		whole := true
		r.locked(func() {
			for _, s := range r.held {
				whole = whole && !slices.ContainsFunc(s.tasks, func(w written) bool { return w.stale || w.index == nil && !w.settled })
			}
		})
		if whole {
			return nil
		}
	}
	return errLostOften()
}

// have runs tasks until those with some numbers (nil: all) of a stage have their blocks. It is the one rule of the engine: to have a
// block, have those that it reads. The caller holds a reference to the stage.
func (r *Run) have(ctx context.Context, s *stage, numbers []int) error {
	if s != r.last { // only the caller's goroutine computes the last stage, but it may do so again while it hands out a block
		done, err := r.turns.claim(ctx, s)
		if err != nil {
			return err
		}
		defer done()
	}
	for range maxRounds {
		var tasks []int
		gone := r.steps.gone()
		r.locked(func() { tasks = s.missing(numbers, gone) })
		if len(tasks) == 0 {
			if lost, err := r.checkpoint(ctx, s); !lost {
				return err
			}
			continue
		}
		if err := r.compute(ctx, s, numbers, tasks); err != nil {
			return err
		}
	}
	return errLostOften()
}

// compute makes one try at the tasks that are missing among those with some numbers. If a block that they read is lost meanwhile, some
// are still missing afterwards.
func (r *Run) compute(ctx context.Context, s *stage, numbers, tasks []int) error {
	var sources []*stage
	var missing, whole []func(context.Context) error
	gone := r.steps.gone()
	r.locked(func() {
		for _, e := range s.reads {
			e.from.refs++ // another run may save s meanwhile, which lets go of them
			needs := s.needs(e, tasks)
			have := func(ctx context.Context) error { return r.have(ctx, e.from, needs) }
			if sources = append(sources, e.from); len(e.from.missing(needs, gone)) > 0 {
				missing = append(missing, have)
			} else {
				whole = append(whole, have) // it may be worth a checkpoint
			}
		}
	})
	defer r.steps.release(sources...)
	if err := r.turns.all(ctx, missing); err != nil {
		return err
	}
	for _, have := range whole {
		if err := have(ctx); err != nil {
			return err
		}
	}
	if b := r.newBatch(s, numbers); b != nil {
		return r.runBatch(ctx, b)
	}
	return nil
}

func errLostOften() error {
	return &client.Error{
		Code: client.CodeNoAnswer, Message: fmt.Sprintf("blocks were lost %d times: peers leave faster than their work can be done again", maxRounds),
		Fix: "peer ring (to see who is missing), and start the run again",
	}
}

// enter tells that a step begins, or is done again.
func (r *Run) enter(step string) {
	r.stats.Step, r.stats.Done = step, 0
	r.progress()
}

// progress tells of what was done.
func (r *Run) progress() {
	r.job.Report(r.stats.Steps)
	r.journal.progress(r.stats)
	if r.report != nil {
		r.report(r.stats)
	}
}

// keepNote keeps the note of a task of the run's own plan.
func (r *Run) keepNote(s *stage, task int, note []byte) {
	all := r.notes[s.number]
	if !r.owns(s) || len(note) == 0 && all == nil {
		return
	}
	all = append(all, make([][]byte, max(len(s.tasks)-len(all), 0))...)
	all[task], r.notes[s.number] = note, all
}
