package overlay

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/typed"
)

// Handle follows a job of typed tasks.
type Handle[Out any] struct {
	node *Node
	id   string
}

// ID returns the job's ID, as `peer job show` takes it.
func (h *Handle[Out]) ID() string { return h.id }

// Result is what one task of a job put out.
type Result[Out any] struct {
	Index  int // of the task's input; -1: of no task
	Output Out
	Peer   string // who ran it
}

// Results returns the results of the job as its tasks end, beginning with those that have ended. A task that failed has
// a *TaskError beside its Result, and the next result follows. An error that ends them comes with a Result whose Index
// is -1: the context has ended, or the node was closed.
//
//	for r, err := range job.Results(ctx) {
//		switch {
//		case r.Index < 0:
//			return err
//		case err != nil:
//			log.Printf("photo %d: %v", r.Index, err)
//		default:
//			show(r.Output)
//		}
//	}
func (h *Handle[Out]) Results(ctx context.Context) iter.Seq2[Result[Out], error] {
	return h.typed(h.node.Results(ctx, h.id))
}

// ResultsInOrder is Results in the order of the inputs: each result waits for those before it.
func (h *Handle[Out]) ResultsInOrder(ctx context.Context) iter.Seq2[Result[Out], error] {
	return h.typed(h.node.ResultsInOrder(ctx, h.id))
}

func (h *Handle[Out]) typed(results iter.Seq2[client.TaskResult, error]) iter.Seq2[Result[Out], error] {
	return func(yield func(Result[Out], error) bool) {
		for r, err := range results {
			if r.Index < 0 {
				yield(Result[Out]{Index: -1}, err)
				return
			}
			if !yield(h.result(&r)) {
				return
			}
		}
	}
}

// result reads what a task that ended put out. The error is a *TaskError.
func (h *Handle[Out]) result(r *client.TaskResult) (Result[Out], error) {
	out := Result[Out]{Index: r.Index, Peer: r.Peer}
	err := r.Err()
	if err == nil {
		if err = typed.DecodeOutput(append(slices.Clip(r.Output), r.Exact...), &out.Output); err == nil {
			return out, nil
		}
		err = fmt.Errorf("read its output: %w", err)
	}
	return out, &TaskError{Job: h.id, Index: r.Index, Peer: r.Peer, Reason: err.Error(), Err: err}
}

// Wait returns the output of the job's first task once the job has ended.
func (h *Handle[Out]) Wait(ctx context.Context) (Out, error) {
	outs, err := h.WaitAll(ctx)
	if err != nil {
		var zero Out
		return zero, err
	}
	return outs[0], nil
}

// WaitAll returns the outputs of all tasks, in the order of their inputs, once the job has ended. If tasks failed, the
// error is that of the first of them, a *TaskError; of a job that was cancelled it is a *client.Error with
// client.CodeJobCancelled. The outputs are then returned as well, with the zero value in the place of each that is
// missing; Results tells which those are.
func (h *Handle[Out]) WaitAll(ctx context.Context) ([]Out, error) {
	job, err := h.node.Wait(ctx, h.id)
	if err != nil {
		return nil, err
	}
	if len(job.Results) == 0 && job.State != "cancelled" {
		return nil, &TaskError{Job: h.id, Reason: "the job ended without a result: " + job.State}
	}
	outs := make([]Out, len(job.Results))
	if job.State == "cancelled" {
		err = &client.Error{Code: client.CodeJobCancelled, Message: fmt.Sprintf("job %s was cancelled", h.id), Err: context.Canceled}
	}
	for i := range job.Results {
		r, failed := h.result(&job.Results[i])
		if outs[i] = r.Output; err == nil && failed != nil {
			err = failed
		}
	}
	return outs, err
}
