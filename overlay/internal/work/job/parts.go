package job

import (
	"context"
	"errors"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// resultsPage is how many tasks are read from the scheduler at once.
const resultsPage = 256

// WaitPart returns a job, with the results that are asked for, once it has ended.
func (d *Driver) WaitPart(ctx context.Context, q client.JobQuery) (client.JobPart, error) {
	job, err := ParseJob(q.ID)
	if err != nil {
		return client.JobPart{}, err
	}
	if r := d.runs.own(job); r != nil {
		if err := r.wait(ctx); err != nil {
			return client.JobPart{}, err
		}
		return d.JobPart(ctx, q)
	}
	switch err := d.Scheduler.Wait(ctx, job); {
	case errors.Is(err, client.ErrNotFound):
		return d.waitDurable(ctx, job, q)
	case err != nil:
		return client.JobPart{}, err
	}
	return d.JobPart(ctx, q)
}

// JobPart returns the state of a job with some of its results: those of a large job do not fit in one
// message. They begin with task q.From and take about q.Bytes.
func (d *Driver) JobPart(ctx context.Context, q client.JobQuery) (client.JobPart, error) {
	var none client.JobPart
	want, err := ParseJob(q.ID)
	if err != nil {
		return none, err
	}
	if q.From < 0 {
		return none, mesh.Usage("job %s: results from task %d on", q.ID, q.From)
	}
	if r := d.runs.own(want); r != nil {
		return r.show(ctx, q)
	}
	// One look reads all that belongs together, so that the state and the results agree.
	var (
		st    compute.JobStatus
		known bool
		list  []compute.TaskStatus
		more  bool // tasks follow those in list
		parts []compute.PartRun
		runs  int
	)
	err = d.Scheduler.Look(ctx, func(core *compute.Scheduler) {
		if st, known = core.Job(want); known {
			list, more = tasksFrom(core, want, q)
			if q.Parts && q.From == 0 {
				parts, runs = core.PartRuns(want)
			}
		}
		if st.State == compute.JobWaiting {
			st.Why += aheadOf(core.Ahead(want))
		}
	})
	if err != nil {
		return none, err
	}
	// The scheduler does not have the job. It may be a durable one.
	if !known {
		j, err := d.ShowDurable(ctx, want, q)
		return cutJob(j, q), err
	}
	j := d.jobOf(st)
	for i := range list {
		j.Results = append(j.Results, d.resultOf(&list[i]))
	}
	j.Parts, j.PartRuns = d.partsOf(parts), runs
	p := cutJob(j, q)
	// The results fit, but tasksFrom stopped early: the next part begins behind them.
	if more && p.Next == 0 {
		p.Next = q.From + len(list)
	}
	return p, nil
}

// tasksFrom returns the tasks from q.From on, until they take about as much as is wanted, and whether
// there are more. The scheduler looks at no others: a large job is fetched in many parts.
func tasksFrom(core *compute.Scheduler, id compute.ID, q client.JobQuery) (list []compute.TaskStatus, more bool) {
	for size := 0; ; {
		page := core.Tasks(id, q.From+len(list), resultsPage)
		list = append(list, page...)
		if len(page) < resultsPage {
			return list, false
		}
		// The size is an estimate, to stop reading early. cutJob makes the exact cut.
		for i := range page {
			size += sizeOfStatus(&page[i], q.Bare)
		}
		if q.Bytes > 0 && size >= q.Bytes {
			return list, len(core.Tasks(id, q.From+len(list), 1)) > 0
		}
	}
}

// sizeOfStatus returns about what sizeOfTask will say of a task.
func sizeOfStatus(t *compute.TaskStatus, bare bool) int {
	size := 256 * (1 + len(t.Attempts)) // 256: the names of the fields in JSON
	for i := range t.Attempts {
		size += 6 * len(t.Attempts[i].Log)
	}
	if t.Result != nil {
		size += 6 * (len(t.Result.Log) + len(t.Result.Err))
		if !bare {
			size += len(t.Result.Output) * 4 / 3
		}
	}
	return size
}

// cutJob keeps the first results of a job, up to q.Bytes. They begin with task q.From.
func cutJob(j client.Job, q client.JobQuery) client.JobPart {
	size := 0
	for i := range j.Results {
		if q.Bytes > 0 && size >= q.Bytes {
			j.Results = j.Results[:i]
			return client.JobPart{Job: j, Next: q.From + i}
		}
		if q.Bare {
			j.Results[i].Output, j.Results[i].Exact = nil, nil
		}
		size += sizeOfTask(&j.Results[i], q.Bare)
	}
	return client.JobPart{Job: j}
}

// sizeOfTask returns about how many bytes the result of a task takes in a message, rather more than
// less: JSON writes some characters in six bytes, and outputs in base64.
func sizeOfTask(r *client.TaskResult, bare bool) int {
	size := 256 + 6*(len(r.Log)+len(r.Error))
	if !bare {
		size += (len(r.Output) + len(r.Exact)) * 4 / 3
	}
	for i := range r.History {
		size += 256 + 6*(len(r.History[i].Error)+len(r.History[i].Log))
	}
	for i := range r.Votes {
		size += 128 + 6*len(r.Votes[i].Answer)
	}
	return size
}
