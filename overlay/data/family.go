package data

import (
	"context"
	"errors"
	"iter"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
)

type anyFunc = overlay.AnyFunc

// Family is a group of functions that a peer registers as one: it is an [overlay.AnyFunc] for Config.Funcs. A task goes only to a peer that
// has the family, and all functions of one plan belong to the same family.
type Family struct {
	anyFunc
	functions *dataset.Family
}

// NewFamily returns a family without functions. Its name carries a version, as in "rank/v1". Give it a new version when a function's answers
// change: peers can tell that a function has other types, but not that it has other code.
func NewFamily(name string) *Family {
	functions := dataset.NewFamily(name)
	return &Family{functions: functions, anyFunc: overlay.Func(name, func(ctx context.Context, input []byte) ([]byte, error) {
		peer, err := dataset.PeerOf(overlay.FromContext(ctx))
		if err != nil {
			return nil, err
		}
		return peer.Task(ctx, functions, input)
	})}
}

// Err returns what is wrong with the family: a name that is taken twice, a function that is nil, or a type that cannot travel between
// peers. [overlay.Join] returns the same error.
func (f *Family) Err() error {
	if f == nil || f.functions == nil {
		return errors.New("the family was not made by data.NewFamily")
	}
	return f.functions.Err()
}

var errNil = errors.New("it is nil")

// valuesOf returns the coder for values of a type.
func valuesOf[V any]() (*dataset.Coder[V], error) {
	c, err := dataset.Values[V]()
	if j, ok := any(new(V)).(interface{ joiner(both any) dataset.Joiner }); ok && err == nil {
		c.Join = j.joiner(c)
	}
	return c, err
}

// codersOf returns the coders for the rows of a set.
func codersOf[K, V any]() (*dataset.Coder[K], *dataset.Coder[V], error) {
	keys, keyErr := dataset.Keys[K]()
	values, valueErr := valuesOf[V]()
	return keys, values, errors.Join(keyErr, valueErr)
}

// typesOf returns the coders of a function.
func typesOf[P, K, V, K2, V2 any](isNil bool) (c dataset.Types[P, K, V, K2, V2], err error) {
	if isNil {
		return c, errNil
	}
	if c.Param, err = dataset.Values[P](); err != nil {
		return c, err
	}
	if c.Key, c.Value, err = codersOf[K, V](); err != nil {
		return c, err
	}
	c.OutKey, c.OutValue, err = codersOf[K2, V2]()
	return c, err
}

// rowFunc adds a function over single rows to a family.
func rowFunc[P, K, V, K2, V2 any](f *Family, name string, kind dataset.Kind, isNil bool, bind func(P) dataset.RowFunc[K, V, K2, V2]) *ParamFunc[P, K, V, K2, V2] {
	c, err := typesOf[P, K, V, K2, V2](isNil)
	if err != nil {
		return &ParamFunc[P, K, V, K2, V2]{function: f.functions.Refuse(name, err)}
	}
	return &ParamFunc[P, K, V, K2, V2]{dataset.NewRowFunc(f.functions, name, kind, c, bind), c.Param}
}

// partFunc adds a function over whole parts to a family.
func partFunc[P, K, V, K2, V2 any](f *Family, name string, isNil bool, fn func(context.Context, P, iter.Seq2[K, V], func(K2, V2)) error) *ParamFunc[P, K, V, K2, V2] {
	c, err := typesOf[P, K, V, K2, V2](isNil)
	if err != nil {
		return &ParamFunc[P, K, V, K2, V2]{function: f.functions.Refuse(name, err)}
	}
	return &ParamFunc[P, K, V, K2, V2]{dataset.NewPartFunc(f.functions, name, c, func(p P) dataset.PartFunc[K, V, K2, V2] {
		return func(ctx context.Context, rows iter.Seq2[K, V], emit func(K2, V2)) error {
			return fn(ctx, p, rows, emit)
		}
	}), c.Param}
}
