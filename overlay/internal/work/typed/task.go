package typed

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/chorus-net/chorus/compute/worker"
)

// Task is a function that tasks run. It has either Func, or Work and Join, which overlay.Divide describes.
type Task[In, Out any] struct {
	Name string
	Func func(context.Context, In) (Out, error)
	Work func(context.Context, In) (Out, []In, error)
	Join func(context.Context, Out, []Out) (Out, error)
}

// Check returns an error if a function is nil.
func (f *Task[In, Out]) Check() error {
	if f.Func == nil && (f.Work == nil || f.Join == nil) {
		return fmt.Errorf("%q has no Go function: it is nil", f.Name)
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
		if parts[i], err = Encode(part); err != nil {
			return nil, nil, fmt.Errorf("write part %d of %s: %w", i, f.Name, err)
		}
	}
	return b, parts, nil
}

func (f *Task[In, Out]) runJoin(ctx context.Context, output []byte, parts [][]byte) ([]byte, error) {
	var own Out
	if err := Decode(output, &own); err != nil {
		return nil, fmt.Errorf("read what %s gave: %w", f.Name, err)
	}
	outs := make([]Out, len(parts))
	for i, p := range parts {
		if err := Decode(p, &outs[i]); err != nil {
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
	if err := Decode(b, &in); err != nil {
		return in, fmt.Errorf("read input of %s: want %s as JSON, where text is in quotes, as in \"text\": %w", f.Name, reflect.TypeFor[In](), err)
	}
	return in, nil
}

func (f *Task[In, Out]) output(out Out) ([]byte, error) {
	b, err := Encode(out)
	if err != nil {
		return nil, fmt.Errorf("write output of %s: %w", f.Name, err)
	}
	return b, nil
}

var bytesType = reflect.TypeFor[[]byte]()

// Encode returns a value as it travels: as JSON, but []byte as it is.
func Encode[T any](v T) ([]byte, error) {
	if reflect.TypeFor[T]() == bytesType {
		return any(v).([]byte), nil
	}
	return json.Marshal(v)
}

// Decode reads what Encode returned.
func Decode[T any](b []byte, v *T) error {
	if p, ok := any(v).(*[]byte); ok {
		*p = b
		return nil
	}
	return json.Unmarshal(b, v)
}
