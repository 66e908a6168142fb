package job

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// maxEndedRuns is how many runs that have ended a peer remembers. The scheduler lists as many jobs.
const maxEndedRuns = 1024

// Run is a plan of steps that this peer owns (see package steps), as people see it: one job. Each step runs as one or more jobs of the
// scheduler. Lists leave these out, but their IDs work.
type Run struct {
	ID compute.ID

	driver *Driver
	by     chord.PeerID
	led    bool // a durable job stands for it

	mu        sync.Mutex
	job       client.Job // all but what follows from its steps
	parts     []stepJob
	cancelled bool
	news      chan struct{} // closed and replaced when a step is submitted, and when the run ends
}

// stepJob is a job of the scheduler that a step of a run ran as.
type stepJob struct {
	id      compute.ID
	step    string
	tasks   int
	numbers []int // of its tasks in the step; nil: the same as in the job
	plain   bool  // its outputs mean something to people
}

// runs has the runs of a peer.
type runs struct {
	mu    sync.Mutex
	all   map[compute.ID]*Run
	ended []*Run // oldest first
}

// BeginRun lists a run as a job, until End and for some time after. code names it, and options are those of its steps.
func (d *Driver) BeginRun(id compute.ID, code string, options *client.JobSpec, by chord.PeerID) *Run {
	r := &Run{ID: id, driver: d, by: by, news: make(chan struct{})}
	r.job = client.Job{
		ID: id.String(), Run: id.String(), Code: code, State: "running", Submitted: time.Now(), By: d.mesh.FormatID(cmp.Or(by, d.mesh.Self.Peer)),
		Priority: options.Priority, Verify: options.Verify, Needs: options.Needs, Where: options.Where,
	}
	if options.Deadline > 0 {
		r.job.Deadline = r.job.Submitted.Add(options.Deadline)
	}
	d.runs.add(r)
	return r
}

// LeadRun is BeginRun for the run of a durable job, which is listed in its place.
func (d *Driver) LeadRun(id compute.ID, by chord.PeerID) *Run {
	r := &Run{ID: id, driver: d, by: by, led: true, news: make(chan struct{})}
	if earlier := d.runs.get(id); earlier != nil { // this peer has owned the job before
		_, r.parts, _ = earlier.state()
	}
	d.runs.add(r)
	return r
}

func (rs *runs) add(r *Run) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.all == nil {
		rs.all = make(map[compute.ID]*Run)
	}
	rs.all[r.ID] = r
}

// get returns a run, or nil.
func (rs *runs) get(id compute.ID) *Run {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.all[id]
}

// own returns a run that is a job by itself, or nil.
func (rs *runs) own(id compute.ID) *Run {
	if r := rs.get(id); r != nil && !r.led {
		return r
	}
	return nil
}

// RunBy returns the guest for which this peer has a run, or has had it lately. It is "" for any other job.
func (d *Driver) RunBy(id compute.ID) chord.PeerID {
	if r := d.runs.own(id); r != nil {
		return r.by
	}
	return ""
}

// Submit starts a job for some tasks of a step, whose numbers in the step are given. near, if not nil, has the peers that should run each.
func (r *Run) Submit(ctx context.Context, spec client.JobSpec, numbers []int, near [][]chord.PeerID, plain bool) (compute.ID, error) {
	r.mu.Lock()
	cancelled := r.cancelled
	r.mu.Unlock()
	if cancelled {
		return compute.ID{}, &client.Error{Code: client.CodeJobCancelled, Message: "job " + r.ID.String() + " was cancelled", Err: context.Canceled}
	}
	spec.Run = r.ID.String()
	id, err := r.driver.submitNear(durable.WithNumbers(ctx, numbers), spec, nil, near, r.by)
	if err != nil {
		return id, err
	}
	part := stepJob{id: id, step: spec.Step, tasks: len(numbers), plain: plain}
	if numbers[len(numbers)-1] != len(numbers)-1 || !slices.IsSorted(numbers) {
		part.numbers = numbers
	}
	r.mu.Lock()
	r.parts, cancelled = append(r.parts, part), r.cancelled
	r.announce()
	r.mu.Unlock()
	if cancelled {
		err = r.driver.CancelJob(ctx, id.String())
	}
	return id, err
}

// announce wakes those who wait for news. The caller holds the lock.
func (r *Run) announce() {
	close(r.news)
	r.news = make(chan struct{})
}

// Report sets what the steps have done so far. Nobody may change the slice afterwards.
func (r *Run) Report(steps []client.StepStats) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.job.Steps = steps
}

// End ends the job of a run, with the error that has ended the run or nil. Calls after the first do nothing.
func (r *Run) End(err error) {
	r.mu.Lock()
	j := &r.job
	if !j.Finished.IsZero() {
		r.mu.Unlock()
		return
	}
	j.Finished = time.Now()
	failed := err != nil || slices.ContainsFunc(j.Steps, func(s client.StepStats) bool { return s.Failed > 0 })
	switch {
	case !failed:
		j.State = "done"
	case !j.Deadline.IsZero() && !j.Finished.Before(j.Deadline):
		j.State, j.Why = "expired", "its deadline passed"
	case r.cancelled || errors.Is(err, context.Canceled):
		j.State = "cancelled"
	case err != nil:
		j.State, j.Why = "failed", err.Error()
	default:
		j.State = "failed"
	}
	r.announce()
	r.mu.Unlock()

	rs := &r.driver.runs
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.ended = append(rs.ended, r); len(rs.ended) > maxEndedRuns {
		if old := rs.ended[0]; rs.all[old.ID] == old {
			delete(rs.all, old.ID)
		}
		rs.ended = slices.Delete(rs.ended, 0, 1)
	}
}

// state returns what is known of a run, and a channel that is closed when it has a new step or has ended.
func (r *Run) state() (client.Job, []stepJob, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.job, slices.Clip(r.parts), r.news
}

// cancel cancels the jobs of a run's steps, and lets it start no more.
func (r *Run) cancel(ctx context.Context) error {
	r.mu.Lock()
	parts := slices.Clip(r.parts)
	if ended := !r.job.Finished.IsZero(); ended {
		r.mu.Unlock()
		return nil
	}
	r.cancelled = true
	r.mu.Unlock()
	err := r.driver.Scheduler.cancelAll(ctx, parts)
	r.End(context.Canceled)
	return err
}

// cancelAll cancels some jobs, as far as they are known.
func (s *Scheduler) cancelAll(ctx context.Context, parts []stepJob) error {
	for _, part := range slices.Backward(parts) {
		err := s.act(ctx, func(core *compute.Scheduler, now time.Time) compute.Output {
			out, _ := core.Cancel(now, part.id) // the scheduler may have forgotten it
			return out
		})
		if err != nil {
			return err
		}
	}
	return nil
}
