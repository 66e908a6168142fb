package httpapi

import (
	"context"
	"fmt"
	"sync"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
)

// submitted counts the jobs of one caller that have not ended, and their tasks. Jobs that come over HTTP are the peer's own, so
// without a bound one caller could fill the queue of tasks that the peer's owner needs. The bounds are those of a guest.
type submitted struct {
	mu    sync.Mutex
	jobs  int            // how many there are: those in tasks, and those that are being submitted
	left  int            // tasks of all these jobs without a result, as of the last update
	tasks map[string]int // the same by the ID of the job
}

// submit submits a job if the caller may have that many tasks.
func (s *submitted) submit(ctx context.Context, calls control.Calls, spec client.JobSpec) (string, error) {
	if spec.Each != "" && len(spec.Inputs) == 0 { // the keys are listed here, as the bound needs their number
		keys, err := keysOf(ctx, calls, spec.Each)
		if err != nil {
			return "", err
		}
		spec.Inputs, spec.Keys, spec.Each = keys, true, ""
	}
	return s.count(ctx, calls, len(spec.Inputs), func(ctx context.Context) (string, error) { return calls.Submit(ctx, spec) })
}

// count starts a job of n tasks if the caller may have that many.
func (s *submitted) count(ctx context.Context, calls control.Calls, n int, start func(context.Context) (string, error)) (string, error) {
	if !s.reserve(n) {
		if err := s.update(ctx, calls); err != nil {
			return "", err
		}
		if !s.reserve(n) {
			return "", tooManyTasks()
		}
	}
	id, err := start(context.WithoutCancel(ctx)) // a job whose caller has gone counts, too
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.jobs--
		s.left -= n
		return "", err
	}
	s.tasks[id] = n
	return id, nil
}

// reserve counts a job that is about to be submitted. It reports false if there would be too many.
func (s *submitted) reserve(tasks int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.jobs >= control.MaxGuestJobsEach || s.left+tasks > control.MaxGuestTasks {
		return false
	}
	s.jobs++
	s.left += tasks
	return true
}

// update looks which jobs have ended, and how many tasks the others have left.
func (s *submitted) update(ctx context.Context, calls control.Calls) error {
	s.mu.Lock()
	known := make([]string, 0, len(s.tasks)) // those that are submitted meanwhile may not be in the list
	for id := range s.tasks {
		known = append(known, id)
	}
	s.mu.Unlock()
	list, err := calls.Jobs(ctx)
	if err != nil {
		return err
	}
	open := make(map[string]int)
	for i := range list {
		if j := &list[i]; !j.Ended() {
			open[j.ID] = max(j.Tasks-j.Done-j.Failed, 0)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range known {
		before, ok := s.tasks[id]
		if !ok {
			continue // another call has seen its end
		}
		left, goesOn := open[id]
		s.left += left - before
		if s.tasks[id] = left; !goesOn {
			s.jobs--
			delete(s.tasks, id)
		}
	}
	return nil
}

// keysOf returns the keys that begin with a prefix, for a job with a task for each.
func keysOf(ctx context.Context, calls control.Calls, prefix string) (inputs [][]byte, err error) {
	for after := ""; ; {
		keys, err := calls.List(ctx, prefix, after, maxKeys)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			inputs = append(inputs, []byte(key))
		}
		switch {
		case len(inputs) > control.MaxGuestTasks:
			return nil, tooManyTasks()
		case len(inputs) == 0:
			return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("submit: no key begins with %q", prefix), Fix: "GET /v1/keys lists the keys"}
		case len(keys) < maxKeys:
			return inputs, nil
		}
		after = keys[len(keys)-1]
	}
}

func tooManyTasks() error {
	return &client.Error{
		Code: client.CodeOverloaded, Message: fmt.Sprintf("submit: a token of the role %q has at most %d jobs and %d tasks under way", roleSubmit, control.MaxGuestJobsEach, control.MaxGuestTasks),
		Fix: "wait for a job to end, or submit fewer tasks at a time",
	}
}
