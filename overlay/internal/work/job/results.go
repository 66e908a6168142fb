package job

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// resultsGather is how long a reader of results waits for more to come with the first.
const resultsGather = 2 * time.Millisecond

// ResultsPart waits for the next results of a job: those behind the first q.From, in the order in which
// tasks end or, if q.InOrder is set, in that of the inputs.
func (d *Driver) ResultsPart(ctx context.Context, q client.ResultsQuery) (client.ResultsPart, error) {
	var none client.ResultsPart
	id, err := ParseJob(q.ID)
	if err != nil {
		return none, err
	}
	if q.From < 0 {
		return none, mesh.Usage("job %s: results from %d on", q.ID, q.From)
	}
	if r := d.runs.own(id); r != nil {
		return r.results(ctx, q)
	}
	var wait Waiter
	defer wait.End()
	for {
		changed := d.Scheduler.changed.next(id) // before the look, so that no change is missed
		p, known, err := d.endedTasks(ctx, id, q)
		if err != nil || !known || p.Last {
			d.Scheduler.changed.fire(id) // others look again, and no channel is left
		}
		switch {
		case err != nil:
			return none, err
		case !known:
			return d.waitDurableResults(ctx, id, q)
		case len(p.Results) > 0 || p.Last:
			return p, nil
		}
		if err := wait.Begin(ctx); err != nil {
			return none, err
		}
		select {
		case <-changed:
			d.gather(ctx, id)
		case <-ctx.Done():
			return none, d.Scheduler.whyWaiting(id, ctx.Err())
		case <-d.mesh.Ctx.Done():
			return none, client.ErrClosed
		}
	}
}

// gather waits for more results of a job to come, but not beyond its end: the next step of a run waits for that.
func (d *Driver) gather(ctx context.Context, id compute.ID) {
	ended := d.Scheduler.ended.next(id) // before the look, so that the end is not missed
	var over bool
	err := d.Scheduler.Look(ctx, func(core *compute.Scheduler) {
		st, known := core.Job(id)
		over = !known || !st.Finished.IsZero()
	})
	if err != nil || over {
		d.Scheduler.ended.fire(id) // no channel is left
		return
	}
	timer := time.NewTimer(resultsGather)
	defer timer.Stop()
	select {
	case <-ended:
	case <-timer.C:
	}
}

// endedTasks returns the next results of a job of the scheduler's, if there are any.
func (d *Driver) endedTasks(ctx context.Context, id compute.ID, q client.ResultsQuery) (p client.ResultsPart, known bool, err error) {
	for size := 0; ; {
		var list []compute.TaskStatus
		var st compute.JobStatus
		from := q.From + len(p.Results)
		err := d.Scheduler.Look(ctx, func(core *compute.Scheduler) {
			if st, known = core.Job(id); !known {
				return
			}
			if !q.InOrder {
				list = core.Ended(id, from, resultsPage)
				return
			}
			list = core.Tasks(id, from, resultsPage)
			// In the order of the inputs, results can be told only up to the first task that has not ended.
			for i := range list {
				if !list[i].State.Final() {
					list = list[:i]
					break
				}
			}
		})
		if err != nil || !known {
			return p, known, err
		}
		for i := range list {
			r := d.resultOf(&list[i])
			p.Results = append(p.Results, r)
			if size += sizeOfTask(&r, false); q.Bytes > 0 && size >= q.Bytes {
				return p, true, nil
			}
		}
		// A page that is not full was the last one, so these are all tasks that have ended. If the job has
		// ended too, no more will come.
		if len(list) < resultsPage {
			p.Last = !st.Finished.IsZero()
			return p, true, nil
		}
	}
}

// waitDurableResults waits for the next results of a durable job. Its owner commits them in batches.
func (d *Driver) waitDurableResults(ctx context.Context, id compute.ID, q client.ResultsQuery) (p client.ResultsPart, err error) {
	err = d.pollDurable(ctx, id, func() (bool, error) {
		p, err = d.durableResults(ctx, id, q)
		return len(p.Results) > 0 || p.Last, err
	})
	return p, err
}

// durableResults returns the next results of a durable job, if there are any.
func (d *Driver) durableResults(ctx context.Context, id compute.ID, q client.ResultsQuery) (p client.ResultsPart, err error) {
	j, ledger, err := d.readDurable(ctx, id)
	if err != nil {
		return p, err
	}
	ended, batches := j.Ended(), batchesOf(ledger)
	// The order decides which results are "behind the first q.From". It must be the same at every call, so
	// it follows from the ledger, which only grows.
	order := endedAsCommitted(ledger, batches, ended)
	if q.InOrder {
		order = endedInOrder(ledger, batches, ended)
	}
	j.Results = make([]client.TaskResult, ledger.Tasks)
	read, size := make(map[*compute.Batch]bool), 0
	for i := q.From; i < len(order); i++ {
		t := order[i]
		r := &j.Results[t]
		// Only a job that has ended has tasks in order without a result. They were cancelled.
		if b := batches[t]; b == nil {
			r.State = "cancelled"
		} else if !read[b] {
			if err := d.addBatch(ctx, &j, id, b, false); err != nil {
				return p, err
			}
			read[b] = true
		}
		r.Task, r.Index = taskID(id, t), t
		p.Results = append(p.Results, *r)
		if size += sizeOfTask(r, false); q.Bytes > 0 && size >= q.Bytes {
			return p, nil
		}
	}
	p.Last = ended
	return p, nil
}

// endedInOrder lists the tasks that have ended up to the first that has not, by their inputs. Of a job
// that has ended those are all: tasks without a result were cancelled.
func endedInOrder(l *compute.Ledger, batches []*compute.Batch, ended bool) (order []int) {
	for t := range int(l.Tasks) {
		if batches[t] == nil && !ended {
			break
		}
		order = append(order, t)
	}
	return order
}

// endedAsCommitted lists the tasks that have ended in the order in which their results were committed.
// Those that were cancelled come last.
func endedAsCommitted(l *compute.Ledger, batches []*compute.Batch, ended bool) (order []int) {
	for i := range l.Batches {
		for _, t := range l.Batches[i].Tasks {
			order = append(order, int(t))
		}
	}
	for t := range int(l.Tasks) {
		if batches[t] == nil && ended {
			order = append(order, t)
		}
	}
	return order
}
