package data

import (
	"context"
	"iter"

	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
)

// ParamFunc is a function of a family that takes a parameter of type P. The parameter is what a closure would capture: Go cannot send a
// closure to another peer.
type ParamFunc[P, K, V, K2, V2 any] struct {
	function *dataset.Function
	coder    *dataset.Coder[P] // nil if the function was refused
}

// With returns the function with a copy of a parameter. A small one travels with each task. A larger one is broadcast: a peer fetches and
// decodes it once, and its tasks share it. If it holds a map, each running task has a copy of its own, as far as they fit. From the second
// run with the same result of With, peers keep it for further runs, until none has used it for a minute.
//
// The function must not change its parameter; the run fails if it does. It also fails, with [overlay.ErrTooLarge], if the parameter does
// not fit into the memory that a peer has for datasets.
func (f *ParamFunc[P, K, V, K2, V2]) With(param P) *Func[K, V, K2, V2] {
	p := new(dataset.Param)
	if f.coder != nil {
		p.Bytes, p.Err = f.coder.Append(nil, param)
	}
	return &Func[K, V, K2, V2]{f.function, p}
}

func (f *ParamFunc[P, K, V, K2, V2]) plain() *Func[K, V, K2, V2] {
	return &Func[K, V, K2, V2]{function: f.function}
}

// MapWith is [Map] for a function with a parameter.
func MapWith[P, K, V, K2, V2 any](f *Family, name string, fn func(ctx context.Context, param P, key K, value V) (K2, V2, error)) *ParamFunc[P, K, V, K2, V2] {
	return rowFunc(f, name, dataset.One, fn == nil, func(p P) dataset.RowFunc[K, V, K2, V2] {
		return func(ctx context.Context, key K, value V, emit func(K2, V2)) error {
			k, v, err := fn(ctx, p, key, value)
			if err == nil {
				emit(k, v)
			}
			return err
		}
	})
}

// MapValuesWith is [MapValues] for a function with a parameter.
func MapValuesWith[P, K, V, V2 any](f *Family, name string, fn func(ctx context.Context, param P, key K, value V) (V2, error)) *ParamFunc[P, K, V, K, V2] {
	return rowFunc(f, name, dataset.SameKey, fn == nil, func(p P) dataset.RowFunc[K, V, K, V2] {
		return func(ctx context.Context, key K, value V, emit func(K, V2)) error {
			v, err := fn(ctx, p, key, value)
			if err == nil {
				emit(key, v)
			}
			return err
		}
	})
}

// FlatMapWith is [FlatMap] for a function with a parameter.
func FlatMapWith[P, K, V, K2, V2 any](f *Family, name string, fn func(ctx context.Context, param P, key K, value V, emit func(K2, V2)) error) *ParamFunc[P, K, V, K2, V2] {
	return rowFunc(f, name, dataset.Many, fn == nil, func(p P) dataset.RowFunc[K, V, K2, V2] {
		return func(ctx context.Context, key K, value V, emit func(K2, V2)) error {
			return fn(ctx, p, key, value, emit)
		}
	})
}

// FilterWith is [Filter] for a function with a parameter.
func FilterWith[P, K, V any](f *Family, name string, keep func(param P, key K, value V) bool) *ParamFunc[P, K, V, K, V] {
	return rowFunc(f, name, dataset.SameKey, keep == nil, func(p P) dataset.RowFunc[K, V, K, V] {
		return func(_ context.Context, key K, value V, emit func(K, V)) error {
			if keep(p, key, value) {
				emit(key, value)
			}
			return nil
		}
	})
}

// MapPartsWith is [MapParts] for a function with a parameter.
func MapPartsWith[P, K, V, K2, V2 any](f *Family, name string, fn func(ctx context.Context, param P, rows iter.Seq2[K, V], emit func(K2, V2)) error) *ParamFunc[P, K, V, K2, V2] {
	return partFunc(f, name, fn == nil, fn)
}
