package job

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/resource"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// Package durable keeps durable jobs. This file tells people how they stand.

// readDurable returns the state of a durable job as the job's register in the ring has it, without results.
// The ledger is the content of that register: it says who owns the job, and which batches hold the results
// of which tasks.
func (d *Driver) readDurable(ctx context.Context, id compute.ID) (client.Job, *compute.Ledger, error) {
	s, err := d.Durable.Read(ctx, id)
	switch {
	case errors.Is(err, compute.ErrNoJob):
		return client.Job{}, nil, ErrNoJob(id)
	case err != nil:
		return client.Job{}, nil, fmt.Errorf("job %s: %w", id, err)
	}
	return d.durableOf(&s), &s.Ledger, nil
}

// durableOf returns a durable job as people see it, without results.
func (d *Driver) durableOf(s *durable.Summary) client.Job {
	l := &s.Ledger
	j := client.Job{
		ID: s.ID.String(), Code: l.Code, Durable: true, Owner: d.mesh.FormatID(l.Owner), Epoch: l.Epoch, State: "running",
		Tasks: int(l.Tasks), Done: l.Done() - int(l.Failed), Failed: int(l.Failed), ByPeer: make(map[string]int),
	}
	d.addOrigin(&j, s.Origin)
	if l.State != compute.LedgerRunning {
		j.Finished = s.Ended
	}
	switch {
	case l.State == compute.LedgerCancelled:
		j.State = "cancelled"
	case l.State == compute.LedgerDone && l.Failed > 0:
		j.State = "failed"
	case l.State == compute.LedgerDone:
		j.State = "done"
	}
	return j
}

// addOrigin adds when a job was submitted, and by whom, if that is known.
func (d *Driver) addOrigin(j *client.Job, o durable.Origin) {
	if j.Submitted = o.Submitted; o.By != "" {
		j.By = d.mesh.FormatID(o.By)
	}
}

// ShowDurable returns a durable job with the results from task q.From on, at least as many as the
// query wants.
func (d *Driver) ShowDurable(ctx context.Context, id compute.ID, q client.JobQuery) (client.Job, error) {
	j, ledger, err := d.readDurable(ctx, id)
	if err != nil {
		return j, err
	}
	// The spec has what the register does not: code, limits and inputs. It is stored once, and expires
	// after a week.
	spec, err := d.Durable.Spec(ctx, id)
	switch {
	case errors.Is(err, client.ErrNotFound) && q.From == 0: // later on, the results would seem to end here
		j.Why = "its inputs and results were kept for a week, and are gone"
		return j, nil
	case err != nil:
		return j, err
	}
	j.Verify, j.Priority, j.Deadline = spec.Verify, int(spec.Priority), spec.Deadline
	j.Needs, j.Where = resource.Format(spec.Code.Needs)
	d.addOrigin(&j, durable.OriginOf(&spec))
	err = d.addResults(ctx, &j, id, ledger, q)
	if err == nil && q.From == 0 {
		d.addSteps(ctx, &j, id, ledger)
		d.addPlan(ctx, &j, id)
	}
	// Results were placed by their index, so those before the first that is wanted are empty here.
	j.Results = j.Results[min(q.From, len(j.Results)):]
	return j, err
}

// addResults adds the results that a ledger lists, and the states of the other tasks as the owner has
// them. A query that begins with the first task gets all, since what is told of the whole job follows
// from them.
func (d *Driver) addResults(ctx context.Context, j *client.Job, id compute.ID, l *compute.Ledger, q client.JobQuery) error {
	// This is the state of a task of which nothing else is known. Only the owner's scheduler knows where a
	// task runs.
	state := "queued"
	switch {
	case l.State == compute.LedgerCancelled:
		state = "cancelled"
	case l.Owner != d.mesh.Self.Peer:
		state = "open"
	}
	j.Results = make([]client.TaskResult, l.Tasks)
	for i := range j.Results {
		j.Results[i] = client.TaskResult{Task: taskID(id, i), Index: i, State: state}
	}
	// What the owner says comes first. Committed results then replace it, because they are final.
	switch {
	case l.State != compute.LedgerRunning:
	case l.Owner != d.mesh.Self.Peer:
		d.AskState(ctx, j, id, l.Owner)
	default:
		if err := d.addOwnState(ctx, j, id); err != nil {
			return err
		}
	}
	// Each batch is read once, with the first wanted task whose result it has.
	batches := batchesOf(l)
	size := 0
	for i := q.From; i < len(batches) && (q.From == 0 || q.Bytes == 0 || size < q.Bytes); i++ {
		if b := batches[i]; b != nil {
			bare := q.Bare || q.Bytes > 0 && size >= q.Bytes // cutJob would drop the outputs
			if err := d.addBatch(ctx, j, id, b, bare); err != nil {
				return err
			}
			for _, t := range b.Tasks {
				batches[t] = nil // it is read
			}
		}
		size += sizeOfTask(&j.Results[i], q.Bare)
	}
	return nil
}

// taskID returns the ID by which people know a task of a durable job.
func taskID(job compute.ID, index int) string {
	return compute.TaskID(job, compute.ID{}, uint32(index)).String()
}

// batchesOf returns for each task the batch that has its result; nil if it has none yet.
func batchesOf(l *compute.Ledger) []*compute.Batch {
	batches := make([]*compute.Batch, l.Tasks)
	for i := range l.Batches {
		for _, t := range l.Batches[i].Tasks {
			batches[t] = &l.Batches[i]
		}
	}
	return batches
}

// addBatch reads a batch of results from the ring and adds them to the job. If bare is set, it leaves the
// outputs out.
func (d *Driver) addBatch(ctx context.Context, j *client.Job, id compute.ID, b *compute.Batch, bare bool) error {
	results, err := d.Durable.Results(ctx, id, b, bare)
	if err != nil {
		return fmt.Errorf("results of job %s: %w", id, err)
	}
	for i := range results {
		// The batch comes from the ring, so its indexes are checked.
		if int(results[i].Index) < len(j.Results) {
			d.addResult(j, &results[i])
		}
	}
	return nil
}

// addResult adds the result of a task, and what follows from it for the whole job.
func (d *Driver) addResult(j *client.Job, r *wire.DurableResult) {
	t := &j.Results[r.Index]
	t.State, t.Peer, t.Attempts = "done", d.mesh.FormatID(r.Peer), r.Attempts
	t.Votes = d.votesOf(r.Votes)
	t.Output, t.Exact = splitOutput(r.Output)
	t.Error, t.Log, t.MS = r.Err, string(r.Log), inMS(r.Elapsed)
	t.Code = codeOfResult(r.Code, r.Err)
	outcome := compute.OutcomeOK
	if r.Err != "" {
		t.State, outcome = "failed", compute.OutcomeError
	} else {
		j.ByPeer[t.Peer]++
	}
	// The ledger only counts failures. A result that failed at its deadline tells that the whole job
	// expired.
	if j.State == "failed" && compute.Late(r.Err) {
		j.State, j.Why = "expired", r.Err
	}
	last := client.Attempt{
		Peer: t.Peer, Outcome: string(outcome), Error: r.Err, MS: t.MS, Started: r.Started, Left: r.Left, Worker: int(r.Worker),
	}
	if r.Backup {
		j.Backups++
	}
	if r.Overtook {
		j.Overtook++
		last.Copy = 1
	}
	// The full history is stored only of a task that failed at least once. Of others the single attempt
	// follows from the result.
	if t.History = d.historyOf(r.History); len(t.History) == 0 {
		t.History = []client.Attempt{last}
	}
}

// addOwnState adds the state of the tasks that are running or queued in this peer's scheduler. This peer
// must own the job.
func (d *Driver) addOwnState(ctx context.Context, job *client.Job, id compute.ID) error {
	j := d.Durable.Owned(id)
	if j == nil {
		return nil
	}
	if j.IsLed() {
		job.Results[0].State, job.Results[0].Peer, job.Results[0].Attempts = "running", job.Owner, 1
		return nil
	}
	run, indexes := j.Run()
	return d.Scheduler.Look(ctx, func(core *compute.Scheduler) {
		if st, ok := core.Job(run); ok && st.State == compute.JobWaiting {
			job.State, job.Why, job.Able = string(st.State), st.Why, st.Able
		}
		for i, st := range core.Tasks(run, 0, len(indexes)) {
			if int(indexes[i]) >= len(job.Results) {
				break // the register was changed by hand, and speaks of fewer tasks
			}
			r := d.resultOf(&st)
			r.Task, r.Index, r.Output, r.Exact = job.Results[indexes[i]].Task, int(indexes[i]), nil, nil
			if st.State.Final() {
				r.State = "running" // its result is not committed yet
			}
			job.Results[indexes[i]] = r
		}
	})
}

// AskState adds the state of the open tasks of a job that another peer owns, by asking that peer. If it
// does not answer, the job says so, and its tasks keep the states that they have.
func (d *Driver) AskState(ctx context.Context, job *client.Job, id compute.ID, owner chord.PeerID) {
	state, err := d.Durable.AskState(ctx, id, owner)
	if err != nil {
		d.mesh.Log.Debug("ask for the state of a durable job", "peer", d.mesh.FormatID(owner), "err", err)
		job.Why = "its owner does not answer, which alone knows how the open tasks stand"
		return
	}
	if state.Waits != "" {
		job.State, job.Why, job.Able = string(compute.JobWaiting), state.Waits, state.Able
	}
	for _, t := range state.Tasks {
		// The answer comes from another peer, so its indexes are checked.
		if int(t.Index) >= len(job.Results) {
			continue
		}
		r := &job.Results[t.Index]
		if r.State, r.Attempts = t.State, t.Attempts; t.Peer != "" {
			r.Peer = d.mesh.FormatID(t.Peer)
		}
	}
}

// waitDurable returns a durable job, with the results that are asked for, when it has ended.
func (d *Driver) waitDurable(ctx context.Context, id compute.ID, q client.JobQuery) (p client.JobPart, err error) {
	err = d.pollDurable(ctx, id, func() (bool, error) {
		j, _, err := d.readDurable(ctx, id)
		if err != nil || !j.Ended() {
			return false, err
		}
		j, err = d.ShowDurable(ctx, id, q)
		p = cutJob(j, q)
		return true, err
	})
	if err != nil {
		return client.JobPart{}, err
	}
	return p, nil
}

// pollDurable calls look until it is done or fails for good, with pauses that grow to a second. A
// durable job goes on while its records cannot be read, so that does not end the wait for it.
func (d *Driver) pollDurable(ctx context.Context, id compute.ID, look func() (done bool, err error)) error {
	var wait Waiter
	defer wait.End()
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		done, err := look()
		switch {
		case err == nil && done:
			return nil
		case d.mesh.Ctx.Err() != nil:
			return client.ErrClosed
		case err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrQuorum) && !errors.Is(err, context.DeadlineExceeded):
			return err
		}
		if err := wait.Begin(ctx); err != nil {
			return err
		}
		if !mesh.Sleep(ctx, pause) {
			return fmt.Errorf("wait for durable job %s, which goes on: %w", id, ctx.Err())
		}
	}
}
