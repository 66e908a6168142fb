package job

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Wait does the work of Node.Wait, where it is documented.
func (d *Driver) Wait(ctx context.Context, id string) (client.Job, error) {
	p, err := d.WaitPart(ctx, client.JobQuery{ID: id, Parts: true})
	return p.Job, err
}

// Job does the work of Node.Job, where it is documented.
func (d *Driver) Job(ctx context.Context, id string) (client.Job, error) {
	p, err := d.JobPart(ctx, client.JobQuery{ID: id, Parts: true})
	return p.Job, err
}

// Jobs does the work of Node.Jobs, where it is documented.
func (d *Driver) Jobs(ctx context.Context) ([]client.Job, error) {
	var all []compute.JobStatus
	if err := d.Scheduler.Look(ctx, func(core *compute.Scheduler) { all = core.Jobs() }); err != nil {
		return nil, err
	}
	// A job is sorted by when it was submitted, or else by when this peer heard of it.
	type dated struct {
		at  time.Time
		job client.Job
	}
	var list []dated
	runs, all := d.listRuns(all)
	for _, j := range runs {
		list = append(list, dated{j.Submitted, j})
	}
	for _, s := range d.Durable.List(ctx) {
		at := s.Submitted
		if at.IsZero() {
			at = s.First // when this peer heard of it
		}
		j := d.durableOf(&s)
		d.addUnable(&j, s.ID, all)
		list = append(list, dated{at, j})
	}
	// The owner of a durable job runs its tasks as a job of the scheduler's. The list has the durable job
	// itself already, so that one is left out.
	for _, st := range slices.Backward(all) {
		if !d.Durable.IsRun(st.ID) {
			list = append(list, dated{st.Submitted, d.jobOf(st)})
		}
	}
	slices.SortStableFunc(list, func(a, b dated) int { return b.at.Compare(a.at) })
	jobs := make([]client.Job, len(list))
	for i := range list {
		jobs[i] = list[i].job
	}
	d.listPlans(ctx, jobs)
	return jobs, nil
}

// CancelJob does the work of Node.CancelJob, where it is documented.
func (d *Driver) CancelJob(ctx context.Context, id string) error {
	want, err := ParseJob(id)
	if err != nil {
		return err
	}
	if r := d.runs.own(want); r != nil {
		return r.cancel(ctx)
	}
	// Any other job is either in the scheduler or durable. Most are in the scheduler, which answers without asking
	// other peers.
	var refused error
	err = d.Scheduler.act(ctx, func(core *compute.Scheduler, now time.Time) (out compute.Output) {
		out, refused = core.Cancel(now, want)
		return out
	})
	if err != nil {
		return err // the scheduler may cancel the job yet
	}
	if errors.Is(refused, compute.ErrNoJob) {
		refused = d.Durable.Cancel(ctx, want)
	}
	if errors.Is(refused, compute.ErrNoJob) {
		return ErrNoJob(want)
	}
	return refused
}

// ParseJob reads the ID of a job.
func ParseJob(id string) (compute.ID, error) {
	job, err := compute.ParseID(id)
	if err != nil {
		return compute.ID{}, mesh.Usage("job %.80q: %w", id, err)
	}
	return job, nil
}

// ErrNoJob returns the error for a job that is not known.
func ErrNoJob(id compute.ID) error {
	return &client.Error{
		Code: client.CodeNotFound, Message: "job " + id.String() + ": no such job at this peer",
		Fix: "peer job ls",
	}
}

// ErrNoGuestJob is ErrNoJob for a guest. It does not tell whether somebody else has the job.
func ErrNoGuestJob(id compute.ID) error {
	return &client.Error{
		Code: client.CodeNotFound, Message: ErrNoJob(id).Error() + "; a guest sees only the jobs that it has submitted",
		Fix: "peer job ls (lists those), or run the command at a member",
	}
}
