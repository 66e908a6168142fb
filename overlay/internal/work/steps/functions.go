package steps

import (
	"context"
	"iter"

	"github.com/chorus-net/chorus/compute/shuffle"
)

// Functions are what a MapReduce does with records.
type Functions struct {
	// Map reads the records of a piece of the input called name, and emits keyed values.
	Map func(name string, records iter.Seq2[shuffle.Record, error], emit shuffle.Emit) error
	// Combine may be nil.
	Combine shuffle.Reducer
	Reduce  shuffle.Reducer
	// A function that buffers its output emits the rest through its Flush function. These may be nil.
	FlushMap, FlushCombine, FlushReduce func(emit shuffle.Emit) error
	// KeyText, if not nil, returns an encoded key as people read it.
	KeyText func(key []byte) []byte
}

// Open makes the functions of a task. The parameters are those of its step.
type Open func(ctx context.Context, params []byte) (Functions, error)

// Task runs a task of any peer's MapReduce. A registered function calls it with its input, and returns what it returns.
func (s *Steps) Task(ctx context.Context, input []byte, open Open) ([]byte, error) {
	return s.DoSorted(ctx, input, func(ctx context.Context, t *Task) error {
		f, err := open(ctx, t.Params)
		switch {
		case err != nil:
			return err
		case len(t.Reads) == 0:
			return f.mapInputs(ctx, t)
		}
		return f.reduceBlocks(ctx, t)
	})
}

func (f *Functions) mapInputs(ctx context.Context, t *Task) error {
	return t.Sort(Combiner{f.Combine, f.FlushCombine}, func(emit shuffle.Emit) error {
		err := t.steps.eachPiece(ctx, t.task, t.task.Step.Pieces, func(name string, records iter.Seq2[shuffle.Record, error]) error {
			return f.Map(name, func(yield func(shuffle.Record, error) bool) {
				records(func(record shuffle.Record, err error) bool {
					t.Yield()
					return yield(record, err)
				})
			}, emit)
		})
		if err != nil || f.FlushMap == nil {
			return err
		}
		return f.FlushMap(emit)
	})
}

// reduceBlocks sorts its rows again, since the function may emit other keys than it was called with.
func (f *Functions) reduceBlocks(ctx context.Context, t *Task) error {
	return t.Sort(Combiner{}, func(emit shuffle.Emit) error {
		keys := newTally()
		err := t.Merge(Combiner{f.Combine, f.FlushCombine}, func(key []byte, values iter.Seq[[]byte], emit shuffle.Emit) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			t.Yield()
			defer keys.end(key)
			return f.Reduce(key, keys.count(values), emit)
		}, emit)
		if err != nil {
			return err
		}
		if keys.report(&t.figures, f.KeyText); f.FlushReduce == nil {
			return nil
		}
		return f.FlushReduce(emit)
	})
}
