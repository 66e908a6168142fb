package overlay

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/codec"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/overlay/internal/work/typed"
)

// AnyFunc is a registered Go function of any type; Func makes one. Peers advertise the names of their functions, and a
// task goes only to a peer that has its function.
type AnyFunc interface {
	// Name is the function's name and version, "resize/v1".
	Name() string
	register(r *worker.Registry) error
}

type nodeKey struct{}

// workerConfig returns what runs the tasks of this peer.
func (n *Node) workerConfig() job.WorkerConfig {
	c := job.WorkerConfig{Slots: n.cfg.Workers, Lent: lent.Load(), Base: n.steps.With(context.WithValue(context.Background(), nodeKey{}, n))}
	c.Has, _ = n.cfg.resources() // validate has checked them
	c.WithSandbox = n.steps.RegisterModules
	c.Funcs = append(c.Funcs, n.datasets.Register)
	for _, f := range n.cfg.Funcs {
		c.Funcs = append(c.Funcs, f.register)
	}
	c.Funcs = append(c.Funcs, func(r *worker.Registry) error { return n.lists.Register(n.programs, r) })
	if n.cfg.SQL != "" && n.cfg.Workers > 0 {
		c.Funcs = append(c.Funcs, func(r *worker.Registry) error { return n.steps.RegisterSQL(n.cfg.SQL, r) })
	}
	return c
}

// ErrValue means that a value would not arrive at another peer as it was sent. The error names the field, and says what to do.
var ErrValue = codec.ErrValue

// errNil refuses a function that is a nil pointer or interface.
var errNil = errors.New("it is nil")

// FromContext returns the node that runs a task, from the context that the task's function is called with: for
// functions that read or write keys. Tasks run once Join has made the node ready. It returns nil for any other context.
//
//	size := overlay.Func("size/v1", func(ctx context.Context, key string) (int, error) {
//		photo, err := overlay.FromContext(ctx).Get(ctx, key)
//		return len(photo.Value), err
//	})
func FromContext(ctx context.Context) *Node {
	n, _ := ctx.Value(nodeKey{}).(*Node)
	return n
}

// Log returns the log of the task that was called with ctx, which `peer job logs` and [Node.Logs] show, also while the task runs.
// Its last line is the task's progress in `peer job show`. Of each attempt the first 16 KiB and the last 48 KiB are kept. Any
// goroutine may write to it, and a write never fails or waits. Outside a task it is [io.Discard].
//
//	fmt.Fprintf(overlay.Log(ctx), "frame %d of %d\n", i, n)
func Log(ctx context.Context) io.Writer { return worker.Log(ctx) }

// Function is a Go function that tasks may run, typed for the caller.
type Function[In, Out any] struct {
	task  typed.Task[In, Out]
	needs string
}

// Func names fn so that peers which register it under the same name may run its tasks. The name carries a version,
// "resize/v1": two peers that register one name must mean the same function.
//
// Inputs and outputs arrive as they were sent. They travel as JSON, so that peer submit and HTTP can call the function, and []byte
// travels as it is. A value that JSON would change travels in a binary form: one with private fields, bytes that are not UTF-8, or
// infinity. A type's tags and its own MarshalJSON count, so `json:"-"` leaves a field out. What an `any` holds arrives as
// encoding/json reads it, numbers as float64; if that would lose a part of it, the error is [ErrValue]. Join refuses a type that
// holds a function or a channel.
//
// An input and an output have up to 512 KiB each as they travel; more of either is ErrTooLarge. What is larger belongs
// under a key, which the function reads by way of [FromContext].
//
// A task whose function returns an error has failed, unless the job has retries. One whose function panics is tried at
// another peer, and has failed if it panics there in the same way. The function should return soon after its context
// ends.
func Func[In, Out any](name string, fn func(context.Context, In) (Out, error)) *Function[In, Out] {
	return &Function[In, Out]{task: typed.Task[In, Out]{Name: name, Func: fn}}
}

// Divide names a function whose tasks may be divided, for work that splits into parts of unknown size: searches, sorts,
// trees. A task is handed to work, which does some of it and returns what that gave and, if work is left, the inputs of
// the parts into which that is divided: at most 1,024, the one to go on with first, the largest last. The parts are
// tasks like any other: they wait at the peer that made them until it gets to them or an idle peer steals them, and may
// be divided again. Once all parts are done, join makes one output of what work gave and of theirs, in their order.
// Work and join may run anywhere, and again where a peer was lost, so they should depend on their inputs alone. The
// outputs that meet in one join have 1 MiB.
//
//	sum := overlay.Divide("sum/v1", func(_ context.Context, r Range) (int, []Range, error) {
//		if r.Len() <= 1000 {
//			return r.Sum(), nil, nil
//		}
//		low, high := r.Halve()
//		return 0, []Range{low, high}, nil
//	}, func(_ context.Context, sum int, parts []int) (int, error) {
//		for _, n := range parts {
//			sum += n
//		}
//		return sum, nil
//	})
func Divide[In, Out any](name string, work func(context.Context, In) (Out, []In, error),
	join func(context.Context, Out, []Out) (Out, error),
) *Function[In, Out] {
	return &Function[In, Out]{task: typed.Task[In, Out]{Name: name, Work: work, Join: join}}
}

var _ AnyFunc = (*Function[[]byte, []byte])(nil)

// Name returns the name that the function was registered under.
func (f *Function[In, Out]) Name() string { return f.task.Name }

func (f *Function[In, Out]) check() error {
	if f == nil {
		return errNil
	}
	return f.task.Check()
}

func (f *Function[In, Out]) register(r *worker.Registry) error {
	if err := f.task.Register(r); err != nil {
		return err
	}
	return declareNeeds(r, f.task.Name, f.needs)
}

// Submit starts one task for each input, at least one, and returns at once with a handle on the job. The tasks run
// wherever a peer is idle. A job whose function no peer has waits until one joins that does: [Function.SubmitWith] can
// refuse that.
func (f *Function[In, Out]) Submit(ctx context.Context, n *Node, in ...In) (*Handle[Out], error) {
	return f.SubmitWith(ctx, n, JobSpec{}, in...)
}

// SubmitWith is Submit for a job with retries, a deadline, durable state or whatever else spec says. Its Code and
// Inputs are not used.
//
//	job, err := resize.SubmitWith(ctx, node, overlay.JobSpec{Retries: 3, Deadline: time.Hour, Durable: true}, photos...)
func (f *Function[In, Out]) SubmitWith(ctx context.Context, n *Node, spec JobSpec, in ...In) (*Handle[Out], error) {
	spec.Code, spec.Inputs = Code{Func: f.task.Name}, make([][]byte, len(in))
	for i, v := range in {
		b, err := typed.EncodeInput(v)
		if err != nil {
			return nil, fmt.Errorf("write input %d of %s: %w", i, f.task.Name, err)
		}
		spec.Inputs[i] = b
	}
	id, err := n.Submit(ctx, spec)
	if err != nil {
		return nil, err
	}
	return &Handle[Out]{node: n, id: id}, nil
}
