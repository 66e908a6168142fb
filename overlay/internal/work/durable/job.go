package durable

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// gatherFor is how long an owner waits for more results before it commits the first.
	gatherFor = 20 * time.Millisecond
	// stuckAfter is how long an owner that cannot commit results goes on to tell keepers that it works
	// at the job. After that one of them may take over: it may reach a quorum.
	stuckAfter = 10 * time.Second
)

// Job is a durable job that this peer owns. One goroutine works at it.
type Job struct {
	ID     compute.ID
	jobs   *Jobs
	spec   wire.DurableSpec
	inputs [][]byte         // of all tasks
	core   *compute.Durable // decides what the register is to say; the goroutine owns it
	wake   chan struct{}    // holds a token when the goroutine has something to look at
	deaths deaths

	// The run is the scheduler's job for the tasks that had no result when it started. Only the
	// goroutine changes it, under the lock.
	mu      sync.Mutex
	run     compute.ID
	indexes []uint32 // by the index of a task in the run: its index in this job

	// Other goroutines look at these. Times are in nanoseconds of Unix time; 0 is never.
	version atomic.Uint64 // of the register, as core knows it
	newest  atomic.Uint64 // version of the register that others have told of
	askedAt atomic.Int64  // when a keeper asked for this job last
	unsaved atomic.Int64  // since when there are results that could not be committed
}

// newJob returns a job that this peer may come to own. Its register has yet to be read or set.
func newJob(js *Jobs, id compute.ID, spec wire.DurableSpec, inputs [][]byte) *Job {
	return &Job{
		ID: id, jobs: js, spec: spec, inputs: inputs, core: compute.NewDurable(js.mesh.Self.Peer), wake: make(chan struct{}, 1),
		deaths: deaths{epoch: 1, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)},
	}
}

// Claim makes this peer the owner of a job whose owner is gone. It writes the register under a new epoch,
// by compare-and-swap, so that of several peers that try one succeeds. It returns nil if there is nothing
// to work at: the job has ended, or another peer was faster.
func (js *Jobs) Claim(ctx context.Context, id compute.ID) (*Job, error) {
	version, value, err := js.ReadRegister(ctx, id)
	if err != nil {
		return nil, err
	}
	spec, inputs, err := js.SpecAndInputs(ctx, id)
	if errors.Is(err, client.ErrNotFound) {
		return nil, js.Cancel(ctx, id) // its inputs are not kept any more, so nobody can finish it
	}
	if err != nil {
		return nil, err
	}
	j := newJob(js, id, spec, inputs)
	step, err := j.core.Claim(version, value)
	if err == nil && !j.isWhole() {
		return nil, js.Cancel(ctx, id)
	}
	if err == nil {
		j.deaths.before = j.core.Ledger().Owner
		step, err = j.Settle(ctx, step)
	}
	if err != nil || step.Kind != compute.DurableIdle {
		return nil, err
	}
	j.deaths.epoch = j.core.Epoch()
	return j, nil
}

// isWhole reports whether there is an input for each task in the ledger. Any member can set a
// register, and so make a ledger that does not fit.
func (j *Job) isWhole() bool { return int(j.core.Ledger().Tasks) == len(j.inputs) }

// isStuck reports whether this peer has had results for longer than stuckAfter that it cannot commit.
func (j *Job) isStuck() bool {
	since := j.unsaved.Load()
	return since != 0 && time.Since(time.Unix(0, since)) > stuckAfter
}

// isAsked reports whether keepers still ask this peer for the job. If not, another peer may own it, or
// it may have ended.
func (j *Job) isAsked() bool { return time.Since(time.Unix(0, j.askedAt.Load())) <= followEvery }

// nudge has the goroutine look at the job again.
func (j *Job) nudge() { mesh.Signal(j.wake) }

// Heard takes in that somebody knows a version of the register. If it is news to the owner, the owner
// reads the register: another peer may have claimed or cancelled the job.
func (j *Job) Heard(version uint64) {
	if version > j.newest.Load() {
		j.newest.Store(version)
		j.nudge()
	}
}

// Run returns the scheduler's job that runs the tasks, and the index in this job of each task there.
func (j *Job) Run() (run compute.ID, indexes []uint32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.run, j.indexes
}

// startRun gives the tasks that have no result yet to this peer's scheduler, as an ordinary job. That job
// is called the run.
func (j *Job) startRun(ctx context.Context) error {
	if !j.isWhole() {
		return fmt.Errorf("%d inputs for %d tasks", len(j.inputs), j.core.Ledger().Tasks)
	}
	left := j.core.Ledger().Left()
	spec := compute.Spec{
		Code: j.spec.Code, Limits: j.spec.Limits, Inputs: make([][]byte, len(left)),
		Priority: j.spec.Priority, Verify: j.spec.Verify, MaxErrors: 1 + j.spec.Retries, Deadline: j.spec.Deadline,
	}
	keys := make([]uint64, len(left))
	for i, index := range left {
		spec.Inputs[i], keys[i] = j.inputs[index], uint64(index)
	}
	if j.spec.Keys {
		spec.Near = j.jobs.keys.HoldersOf(ctx, spec.Inputs)
	}
	run, err := j.submitWatched(ctx, &spec, keys, func() (compute.ID, error) { return j.jobs.tasks.Submit(ctx, spec) })
	if err != nil {
		return err
	}
	j.setRun(run, left)
	j.jobs.addRun(run, j)
	j.nudge()
	return nil
}

// setRun changes the run and its indexes.
func (j *Job) setRun(run compute.ID, indexes []uint32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.run, j.indexes = run, indexes
}

// DropRun takes the tasks back from the scheduler.
func (j *Job) DropRun() {
	err := j.jobs.tasks.Drop(j.jobs.mesh.Ctx, j.run)
	if err != nil && !errors.Is(err, compute.ErrNoJob) && j.jobs.mesh.Ctx.Err() == nil {
		j.jobs.mesh.Log.Error("take back the tasks of a durable job", "job", j.ID.String(), "err", err)
	}
	j.jobs.removeRun(j.run)
}

// work commits results until the job has ended or another peer owns it. After an error it tries again,
// since the quorum may come back.
func (j *Job) work(ctx context.Context) {
	defer j.jobs.disown(j)
	owning, stop := context.WithCancel(ctx)
	defer stop()
	j.jobs.mesh.Group.Start(func() { j.keepDeaths(owning) })
	if by := j.leader(); by != nil {
		j.lead(ctx, by)
		return
	}
	var step compute.DurableStep
	for step.Kind == compute.DurableIdle {
		var err error
		if step, err = j.round(ctx); err == nil {
			continue
		}
		if ctx.Err() == nil {
			j.jobs.mesh.Log.Warn("work at durable job", "job", j.ID.String(), "err", err)
		}
		if !mesh.Sleep(ctx, askEvery) {
			return
		}
		step = compute.DurableStep{}
		j.nudge() // what the round was for is still to be done
	}
	if ctx.Err() != nil {
		return
	}
	// The step is not idle, so the core has nothing left to do here: the job is final, or lost to another
	// owner.
	j.DropRun()
	if step.Kind == compute.DurableLost {
		j.jobs.mesh.Log.Info("another peer has taken over a durable job", "job", j.ID.String(), "owner", j.jobs.mesh.FormatID(j.core.Ledger().Owner))
	}
}

// round waits until something has happened to the job. It then commits the results that are new.
func (j *Job) round(ctx context.Context) (compute.DurableStep, error) {
	var idle compute.DurableStep
	if j.run == (compute.ID{}) {
		if err := j.startRun(ctx); err != nil {
			return idle, err
		}
	}
	select {
	case <-j.wake:
	case <-ctx.Done():
		return idle, ctx.Err()
	}
	// Somebody knows a newer register than this owner does, so another peer may have changed it.
	if j.newest.Load() > j.version.Load() {
		if step, err := j.readRegister(ctx); err != nil || step.Kind != compute.DurableIdle {
			return step, err
		}
	}
	// Results often end together. A short pause lets one batch take them all.
	if !mesh.Sleep(ctx, gatherFor) {
		return idle, ctx.Err()
	}
	results, known, err := j.newResults(ctx)
	if err != nil {
		return idle, err
	}
	if !known {
		// The scheduler forgets ended jobs when it needs room. What was not committed runs again.
		j.jobs.removeRun(j.run)
		j.setRun(compute.ID{}, nil)
		j.nudge()
		return idle, nil
	}
	return j.commitAll(ctx, results)
}

// readRegister reads the job's register, to see whether another peer has claimed or cancelled the job.
func (j *Job) readRegister(ctx context.Context) (compute.DurableStep, error) {
	version, value, err := j.jobs.ReadRegister(ctx, j.ID)
	if err != nil {
		return compute.DurableStep{}, err
	}
	step, err := j.core.Read(version, value)
	j.version.Store(version)
	return step, err
}

// Settle carries out the steps that the core asks for, until it asks for nothing more. It then notes what
// the register says.
func (j *Job) Settle(ctx context.Context, step compute.DurableStep) (compute.DurableStep, error) {
	step, err := j.jobs.Settle(ctx, j.ID, j.core, step)
	j.version.Store(j.core.Version())
	j.jobs.learn(j.ID, j.core.Version(), *j.core.Ledger())
	return step, err
}
