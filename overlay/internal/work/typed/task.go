package typed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/codec"
)

// Task is a function that tasks run. It has either Func, or Work and Join, which overlay.Divide describes.
type Task[In, Out any] struct {
	Name string
	Func func(context.Context, In) (Out, error)
	Work func(context.Context, In) (Out, []In, error)
	Join func(context.Context, Out, []Out) (Out, error)
}

// Check returns an error if a function is nil, or a type cannot travel.
func (f *Task[In, Out]) Check() error {
	if f.Func == nil && (f.Work == nil || f.Join == nil) {
		return fmt.Errorf("%q has no Go function: it is nil", f.Name)
	}
	if err := cmp.Or(formOf[In]().refusal, formOf[Out]().refusal); err != nil {
		return fmt.Errorf("%q: %w", f.Name, err)
	}
	return nil
}

// Register makes the function known to the workers of a peer.
func (f *Task[In, Out]) Register(r *worker.Registry) error {
	if f.Work != nil {
		return r.RegisterDivided(f.Name, worker.Divided{Work: f.runWork, Join: f.runJoin})
	}
	return r.Register(f.Name, f.run)
}

func (f *Task[In, Out]) run(ctx context.Context, input []byte) ([]byte, error) {
	in, err := f.input(input)
	if err != nil {
		return nil, err
	}
	out, err := f.Func(ctx, in)
	if err != nil {
		return nil, err
	}
	return f.output(out)
}

func (f *Task[In, Out]) runWork(ctx context.Context, input []byte) ([]byte, [][]byte, error) {
	in, err := f.input(input)
	if err != nil {
		return nil, nil, err
	}
	out, rest, err := f.Work(ctx, in)
	if err != nil {
		return nil, nil, err
	}
	b, err := f.output(out)
	if err != nil {
		return nil, nil, err
	}
	parts := make([][]byte, len(rest))
	for i, part := range rest {
		if parts[i], err = EncodeInput(part); err != nil {
			return nil, nil, fmt.Errorf("write part %d of %s: %w", i, f.Name, err)
		}
	}
	return b, parts, nil
}

func (f *Task[In, Out]) runJoin(ctx context.Context, output []byte, parts [][]byte) ([]byte, error) {
	var own Out
	if err := DecodeOutput(output, &own); err != nil {
		return nil, fmt.Errorf("read what %s gave: %w", f.Name, err)
	}
	outs := make([]Out, len(parts))
	for i, p := range parts {
		if err := DecodeOutput(p, &outs[i]); err != nil {
			return nil, fmt.Errorf("read output of part %d of %s: %w", i, f.Name, err)
		}
	}
	joined, err := f.Join(ctx, own, outs)
	if err != nil {
		return nil, err
	}
	return f.output(joined)
}

func (f *Task[In, Out]) input(b []byte) (in In, err error) {
	switch err := decodeInput(b, &in); {
	case errors.Is(err, codec.ErrValue), errors.Is(err, codec.ErrBytes):
		return in, fmt.Errorf("read input of %s: %w", f.Name, err)
	case err != nil:
		return in, fmt.Errorf("read input of %s: want %s as JSON, where text is in quotes, as in \"text\": %w", f.Name, reflect.TypeFor[In](), err)
	}
	return in, nil
}

func (f *Task[In, Out]) output(out Out) ([]byte, error) {
	b, err := encodeOutput(out)
	if err != nil {
		return nil, fmt.Errorf("write output of %s: %w", f.Name, err)
	}
	return b, nil
}
