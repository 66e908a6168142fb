package data

import (
	"context"
	"fmt"
	"iter"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
)

// Func is a function of a family that makes rows of types K2 and V2 from rows of types K and V.
type Func[K, V, K2, V2 any] struct {
	function *dataset.Function
	param    *dataset.Param
}

// Of returns what the function makes of the rows of a set. If it returns an error for a row, the run fails and names the row.
func (f *Func[K, V, K2, V2]) Of(s Set[K, V]) Set[K2, V2] {
	return Set[K2, V2]{s.node.Apply(f.function, f.param, "")}
}

// Bad is a row that was set aside.
type Bad[V any] struct {
	Value  V
	Reason string // the text of the function's error
}

// Try is like Of, but sets the rows aside for which the function returns an error. good has nothing of what it emitted for those. A run
// that needs both sets calls the function twice for each row. A panic still fails the run. Functions over whole parts cannot be tried.
func (f *Func[K, V, K2, V2]) Try(s Set[K, V]) (good Set[K2, V2], bad Set[K, Bad[V]]) {
	return Set[K2, V2]{s.node.Apply(f.function, f.param, dataset.Good)}, Set[K, Bad[V]]{s.node.Apply(f.function, f.param, dataset.Bad)}
}

// none is the parameter of a function that has none.
type none = struct{}

// Map adds a function to a family that makes one row of each row.
func Map[K, V, K2, V2 any](f *Family, name string, fn func(ctx context.Context, key K, value V) (K2, V2, error)) *Func[K, V, K2, V2] {
	return rowFunc(f, name, dataset.One, fn == nil, func(none) dataset.RowFunc[K, V, K2, V2] {
		return func(ctx context.Context, key K, value V, emit func(K2, V2)) error {
			k, v, err := fn(ctx, key, value)
			if err == nil {
				emit(k, v)
			}
			return err
		}
	}).plain()
}

// MapValues adds a function to a family that gives each row a new value. The rows stay in their parts, so a later join or reduce may not
// have to move them.
func MapValues[K, V, V2 any](f *Family, name string, fn func(ctx context.Context, key K, value V) (V2, error)) *Func[K, V, K, V2] {
	return rowFunc(f, name, dataset.SameKey, fn == nil, func(none) dataset.RowFunc[K, V, K, V2] {
		return func(ctx context.Context, key K, value V, emit func(K, V2)) error {
			v, err := fn(ctx, key, value)
			if err == nil {
				emit(key, v)
			}
			return err
		}
	}).plain()
}

// FlatMap adds a function to a family that emits any number of rows for each row. It must call emit on its own goroutine, and before it
// returns. If the task fails or is cancelled, emit ends the function by a panic, which the task recovers.
func FlatMap[K, V, K2, V2 any](f *Family, name string, fn func(ctx context.Context, key K, value V, emit func(K2, V2)) error) *Func[K, V, K2, V2] {
	return rowFunc(f, name, dataset.Many, fn == nil, func(none) dataset.RowFunc[K, V, K2, V2] { return fn }).plain()
}

// Filter adds a function to a family that keeps the rows for which it returns true. They stay in their parts.
func Filter[K, V any](f *Family, name string, keep func(key K, value V) bool) *Func[K, V, K, V] {
	return rowFunc(f, name, dataset.SameKey, keep == nil, func(none) dataset.RowFunc[K, V, K, V] {
		return func(_ context.Context, key K, value V, emit func(K, V)) error {
			if keep(key, value) {
				emit(key, value)
			}
			return nil
		}
	}).plain()
}

// MapParts adds a function to a family that is called once for each part, also an empty one. It suits work that has a costly start, or
// that adds rows up in an array. The function may range over the rows once. emit is as in [FlatMap].
func MapParts[K, V, K2, V2 any](f *Family, name string, fn func(ctx context.Context, rows iter.Seq2[K, V], emit func(K2, V2)) error) *Func[K, V, K2, V2] {
	return partFunc(f, name, fn == nil, func(ctx context.Context, _ none, rows iter.Seq2[K, V], emit func(K2, V2)) error {
		return fn(ctx, rows, emit)
	}).plain()
}

// Reducer is a function of a family that makes one value of two.
type Reducer[V any] struct {
	function *dataset.Function
	name     string
	add      func(a, b V) V
}

// call calls the function outside of a task, and returns its panic as a task would.
func (r *Reducer[V]) call(a, b V) (sum V, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &client.Error{Code: client.CodeTaskFailed, Message: fmt.Sprintf("panic: %v, in function %q", v, r.name)}
		}
	}()
	return r.add(a, b), nil
}

// Reduce adds a function to a family that makes one value of two, for [Set.ReduceByKey] and [Set.Reduce]. It should be associative: it is
// called with values in the order of their rows, but also with its own results. It may change its arguments, and return one of them.
func Reduce[V any](f *Family, name string, add func(a, b V) V) *Reducer[V] {
	values, err := valuesOf[V]()
	if add == nil {
		err = errNil
	}
	if err != nil {
		return &Reducer[V]{function: f.functions.Refuse(name, err)}
	}
	return &Reducer[V]{dataset.NewReducer(f.functions, name, values, add), name, add}
}
