package job

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
)

// view returns a run as one job, without results. status tells of the jobs of its steps.
func (r *Run) view(status func(compute.ID) (compute.JobStatus, bool)) client.Job {
	j, parts, _ := r.state()
	j.ByPeer = make(map[string]int)
	for _, step := range j.Steps {
		j.Tasks += max(step.Planned, step.Tasks+step.Failed)
	}
	for _, part := range parts {
		j.Jobs = append(j.Jobs, part.id.String())
		st, known := status(part.id)
		if !known {
			continue
		}
		step := r.driver.jobOf(st)
		j.Near, j.Backups, j.Overtook, j.Failed = j.Near+step.Near, j.Backups+step.Backups, j.Overtook+step.Overtook, j.Failed+step.Failed
		for peer, tasks := range step.ByPeer {
			j.ByPeer[peer] += tasks
		}
		if j.State == "failed" { // its owner has stopped counting at the first failure
			j.Steps = withDone(j.Steps, step.ID, step.Done)
		}
		if !j.Ended() && !step.Ended() {
			j.State, j.Why, j.Able, j.Trouble = step.State, step.Why, step.Able, step.Trouble
		}
	}
	for _, step := range j.Steps {
		j.Done += step.Tasks
	}
	return j
}

// withDone returns steps in which the one that ran as a job has at least so many tasks done, up to those that are planned.
func withDone(steps []client.StepStats, job string, done int) []client.StepStats {
	if i := slices.IndexFunc(steps, func(s client.StepStats) bool { return s.Job == job }); i >= 0 && steps[i].Tasks < min(done, steps[i].Planned) {
		steps = slices.Clone(steps)
		steps[i].Tasks = min(done, steps[i].Planned)
	}
	return steps
}

// listRuns returns the runs that are jobs by themselves, and the jobs of the scheduler that are no steps of runs.
func (d *Driver) listRuns(all []compute.JobStatus) (runs []client.Job, others []compute.JobStatus) {
	d.runs.mu.Lock()
	list := slices.Collect(maps.Values(d.runs.all))
	d.runs.mu.Unlock()
	steps := make(map[compute.ID]compute.JobStatus)
	for i := range all {
		if id, err := compute.ParseID(all[i].Run); err == nil && d.runs.get(id) != nil {
			steps[all[i].ID] = all[i]
		} else {
			others = append(others, all[i])
		}
	}
	for _, r := range list {
		if !r.led {
			j := r.view(func(id compute.ID) (compute.JobStatus, bool) { st, ok := steps[id]; return st, ok })
			j.Steps, j.Jobs = nil, nil // like results, they would make the list too long
			runs = append(runs, j)
		}
	}
	return runs, others
}

// show returns a run as one job, with some of its results: the tasks of the jobs of its steps, one job after another.
func (r *Run) show(ctx context.Context, q client.JobQuery) (p client.JobPart, err error) {
	var j client.Job // the loop may still write it after an error
	if err := r.driver.Scheduler.Look(ctx, func(core *compute.Scheduler) { j = r.view(core.Job) }); err != nil {
		return p, err
	}
	p.Job = j
	_, parts, _ := r.state()
	first, size := 0, 0 // the place of a job's first task among all, and the bytes so far
	for i := range parts {
		part, from := &parts[i], max(q.From-first, 0)
		if first += part.tasks; from >= part.tasks {
			continue
		}
		if q.Bytes > 0 && size >= q.Bytes {
			p.Next = first - part.tasks
			return p, nil
		}
		step, err := r.driver.stepPart(ctx, client.JobQuery{ID: part.id.String(), From: from, Bytes: max(q.Bytes-size, 0), Bare: q.Bare || !part.plain})
		if errors.Is(err, client.ErrNotFound) {
			if p.Why == "" {
				p.Why = "this peer has forgotten the tasks of some steps"
			}
			continue
		}
		if err != nil {
			return p, err
		}
		for k := range step.Results {
			size += sizeOfTask(part.place(&step.Results[k]), false)
		}
		if p.Results = append(p.Results, step.Results...); step.Next > 0 {
			p.Next = first - part.tasks + step.Next
			return p, nil
		}
	}
	return p, nil
}

// stepPart is JobPart for a job that only the scheduler can have, so that the ring is not asked for one that is forgotten.
func (d *Driver) stepPart(ctx context.Context, q client.JobQuery) (client.JobPart, error) {
	id, err := ParseJob(q.ID)
	if err == nil {
		err = d.knows(ctx, id)
	}
	if err != nil {
		return client.JobPart{}, err
	}
	return d.JobPart(ctx, q)
}

// knows returns an error unless the scheduler has a job.
func (d *Driver) knows(ctx context.Context, id compute.ID) error {
	var known bool
	if err := d.Scheduler.Look(ctx, func(core *compute.Scheduler) { _, known = core.Job(id) }); err != nil || known {
		return err
	}
	return ErrNoJob(id)
}

// place makes the result of a task of a step's job one of the run, and returns it.
func (p *stepJob) place(r *client.TaskResult) *client.TaskResult {
	if r.Step = p.step; p.numbers != nil {
		r.Index = p.numbers[r.Index]
	}
	if !p.plain {
		r.Output = nil
	}
	return r
}

// results waits for the next results of a run: those of the jobs of its steps, one job after another.
func (r *Run) results(ctx context.Context, q client.ResultsQuery) (client.ResultsPart, error) {
	for {
		j, parts, news := r.state()
		from := q.From
		for i := range parts {
			part := &parts[i]
			if from >= part.tasks {
				from -= part.tasks
				continue
			}
			if err := r.driver.knows(ctx, part.id); err != nil {
				return client.ResultsPart{}, err
			}
			p, err := r.driver.ResultsPart(ctx, client.ResultsQuery{ID: part.id.String(), From: from, InOrder: q.InOrder, Bytes: q.Bytes})
			for k := range p.Results {
				part.place(&p.Results[k])
			}
			p.Last = p.Last && j.Ended() && i == len(parts)-1
			return p, err
		}
		if j.Ended() {
			return client.ResultsPart{Last: true}, nil
		}
		if err := r.await(ctx, news); err != nil {
			return client.ResultsPart{}, err
		}
	}
}

// wait returns when a run has ended.
func (r *Run) wait(ctx context.Context) error {
	for {
		j, _, news := r.state()
		if j.Ended() {
			return nil
		}
		if err := r.await(ctx, news); err != nil {
			return err
		}
	}
}

// await waits for news of a run. A task that does so gives up its worker meanwhile.
func (r *Run) await(ctx context.Context, news <-chan struct{}) error {
	resume, err := worker.Wait(ctx)
	if err != nil {
		return err
	}
	defer resume()
	select {
	case <-news:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-r.driver.mesh.Ctx.Done():
		return client.ErrClosed
	}
}

// addSteps adds the steps of its run to a durable job that has one. Its owner knows them best; other peers read what that one has saved.
func (d *Driver) addSteps(ctx context.Context, j *client.Job, id compute.ID, ledger *compute.Ledger) {
	if r := d.runs.get(id); r != nil {
		if own, parts, _ := r.state(); own.Finished.IsZero() || j.Ended() && j.Owner == d.mesh.FormatID(d.mesh.Self.Peer) {
			j.Run, j.Steps = j.ID, own.Steps
			for _, part := range parts {
				j.Jobs = append(j.Jobs, part.id.String())
			}
			return
		}
	}
	output := func() []byte {
		whole := client.Job{ByPeer: make(map[string]int)}
		if d.addResults(ctx, &whole, id, ledger, client.JobQuery{}) != nil || len(whole.Results) != 1 {
			return nil
		}
		return whole.Results[0].Output
	}
	if d.SavedSteps != nil {
		if j.Steps = d.SavedSteps(ctx, j, output); j.Steps != nil {
			j.Run = j.ID
		}
	}
}
