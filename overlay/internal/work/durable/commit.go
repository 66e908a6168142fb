package durable

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/tasklog"
	"github.com/chorus-net/chorus/internal/wire"
)

// newResults returns the results that the scheduler has and the register does not list yet. known is false
// if the scheduler has forgotten the run.
func (j *Job) newResults(ctx context.Context) (results []wire.DurableResult, known bool, err error) {
	left := j.core.Ledger().Left()
	err = j.jobs.tasks.Look(ctx, func(core *compute.Scheduler) {
		_, known = core.Job(j.run)
		for i, st := range core.Tasks(j.run, 0, len(j.indexes)) {
			if _, open := slices.BinarySearch(left, j.indexes[i]); open && st.State.Final() {
				results = append(results, j.resultOf(j.indexes[i], &st))
			}
		}
	})
	return results, known, err
}

// resultOf returns the result of a task that is final, as it is stored.
func (j *Job) resultOf(index uint32, st *compute.TaskStatus) wire.DurableResult {
	r := wire.DurableResult{Index: index, Peer: st.Peer, Attempts: st.Tries, Votes: st.Votes}
	if st.Result != nil {
		r.Output, r.Err, r.Code, r.Log, r.Elapsed = st.Result.Output, st.Result.Err, st.Result.Code, st.Result.Log, st.Result.Elapsed
		r.Started, r.Worker = st.Result.Started, st.Result.Worker
	}
	if st.State == compute.TaskCancelled && r.Err == "" {
		r.Err = "cancelled"
	}
	failed := r.Err != ""
	for _, a := range st.Attempts {
		failed = failed || a.Err != ""
		if a.Peer == st.Peer {
			r.Left = a.Left // the latest attempt there is the one that ended the task
		}
		// Without verification, a second copy of a task is a backup: it was started because the first was
		// slow. With it, copies are votes.
		if a.Copy > 0 && j.spec.Verify == 0 {
			r.Backup, r.Overtook = true, r.Overtook || a.Outcome == compute.OutcomeOK || a.Outcome == compute.OutcomeForked
		}
	}
	if failed {
		r.History = slices.Clone(st.Attempts)
	}
	// A result has to fit in one record. The logs get shorter first. Then the history goes, and then the
	// output; the task fails then, since it cannot be kept.
	for limit := tasklog.Limit / 2; limit > 0 && sizeOfResult(&r) > MaxBlob; limit /= 4 {
		r.Log = tasklog.Shorten(r.Log, limit)
		for i := range r.History {
			r.History[i].Log = string(tasklog.Shorten([]byte(r.History[i].Log), limit))
		}
	}
	if sizeOfResult(&r) > MaxBlob {
		r.History = nil
	}
	if sizeOfResult(&r) > MaxBlob {
		r.Err = fmt.Sprintf("output of %d bytes and log of %d are more than the %d that a durable job keeps of a task", len(r.Output), len(r.Log), MaxBlob)
		r.Output, r.Log = nil, nil
	}
	return r
}

// sizeOfResult returns about how many bytes a result takes in a record.
func sizeOfResult(r *wire.DurableResult) int {
	size := 128 + len(r.Output) + len(r.Err) + len(r.Log)
	for i := range r.History {
		size += 128 + len(r.History[i].Err) + len(r.History[i].Log)
	}
	return size
}

// commitAll commits results, in batches that fit into a record.
func (j *Job) commitAll(ctx context.Context, results []wire.DurableResult) (step compute.DurableStep, err error) {
	for len(results) > 0 && err == nil && step.Kind == compute.DurableIdle {
		n := fitting(results, sizeOfResult)
		step, err = j.commit(ctx, results[:n])
		results = results[n:]
	}
	return step, err
}

// commit stores a batch of results as a record, and then has the register list the batch. In this order,
// the register never lists a batch that is not there.
func (j *Job) commit(ctx context.Context, results []wire.DurableResult) (compute.DurableStep, error) {
	// This keeps the time of the first failure, until a commit succeeds.
	j.unsaved.CompareAndSwap(0, time.Now().UnixNano())
	indexes, failed := make([]uint32, len(results)), 0
	for i := range results {
		if indexes[i] = results[i].Index; results[i].Err != "" {
			failed++
		}
	}
	// The name has the epoch of this owner, so an earlier owner that still writes cannot replace the batch.
	if err := j.put(ctx, BatchName(j.core.Epoch(), j.core.Next()), wire.AppendDurableResults(nil, results)); err != nil {
		return compute.DurableStep{}, err
	}
	step, err := j.core.Commit(indexes, failed)
	if err != nil {
		return step, err
	}
	if step, err = j.Settle(ctx, step); err == nil {
		j.unsaved.Store(0)
	}
	return step, err
}
