package job

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
)

// Waiter gives up the worker of a task while that waits for a job. A call that finds its answer at once keeps the worker. The zero
// value is ready.
type Waiter struct{ resume func() }

// Begin says that the caller is about to block. It does nothing outside a task, and nothing the second time.
func (w *Waiter) Begin(ctx context.Context) (err error) {
	if w.resume != nil {
		return nil
	}
	if w.resume, err = worker.Wait(ctx); err != nil {
		return &client.Error{
			Code: client.CodeOverloaded, Message: "wait for a job: " + err.Error(), Err: err,
			Fix: "submit the inner tasks from the program and not from tasks, or divide tasks with overlay.Divide",
		}
	}
	return nil
}

// End returns once the task has a worker again.
func (w *Waiter) End() {
	if w.resume != nil {
		w.resume()
	}
}

// waits tells the core whether a run waits for other tasks. It asks on the loop, so calls that overtake each other do no harm.
func (s *Scheduler) waits(ref compute.Ref) {
	// It fails only when the peer stops.
	_ = s.act(s.mesh.Ctx, func(core *compute.Scheduler, now time.Time) compute.Output {
		return core.Waits(now, ref, s.workers.Idle(ref))
	})
}
