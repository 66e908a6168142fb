package dataset

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/chorus-net/chorus/compute"
)

// Family is a set of named functions that a peer registers as one.
type Family struct {
	name string

	mu        sync.RWMutex
	functions map[string]*Function
	err       error
}

// NewFamily returns a family without functions.
func NewFamily(name string) *Family {
	_, err := compute.FuncName(name)
	return &Family{name: name, functions: make(map[string]*Function), err: err}
}

// Err returns what is wrong with the family or its functions.
func (f *Family) Err() error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.err
}

// Refuse notes why a function cannot be used, and returns one that fails each plan with that reason.
func (f *Family) Refuse(name string, reason error) *Function {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = errors.Join(f.err, fmt.Errorf("function %q of %s: %w", name, f.name, reason))
	return &Function{family: f, name: name}
}

// maxName is the length of the longest name of a function, in bytes.
const maxName = 64

func (f *Family) add(function *Function) *Function {
	name := function.name
	if name == "" || len(name) > maxName {
		return f.Refuse(name, fmt.Errorf("a name has 1 to %d bytes", maxName))
	}
	function.family = f
	f.mu.Lock()
	_, taken := f.functions[name]
	if !taken {
		f.functions[name] = function
	}
	f.mu.Unlock()
	if taken {
		return f.Refuse(name, errors.New("the family has two functions of this name"))
	}
	return function
}

func (f *Family) lookup(name string) *Function {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.functions[name]
}

// Function is a function of a family, without its types.
type Function struct {
	family    *Family
	name      string
	types     uint64
	keepsKeys bool
	whole     bool // it is called once for a part, and not for each row
	shares    bool // a value that it emits may be emitted again, or be a part of its parameter
	open      func(*Task, *expr) views
	take      func(*Task, *expr) any // gets its parameter; nil for a reducer
}

func shapeOf(kind string, shapes ...uint64) uint64 {
	return xxhash.Sum64String(fmt.Sprint(kind, shapes))
}

// Types has the coders of a function's parameter, of the rows that it takes, and of those that it gives.
type Types[P, K, V, K2, V2 any] struct {
	Param    *Coder[P]
	Key      *Coder[K]
	Value    *Coder[V]
	OutKey   *Coder[K2]
	OutValue *Coder[V2]
}

func (c *Types[P, K, V, K2, V2]) shape(kind string) uint64 {
	return shapeOf(kind, c.Param.shape, c.Key.shape, c.Value.shape, c.OutKey.shape, c.OutValue.shape)
}

// Kind says what a function over single rows emits.
type Kind string

// The kinds.
const (
	Many    Kind = "many"     // any number of rows
	One     Kind = "one"      // at most one row, and none if it fails
	SameKey Kind = "same key" // as One, with the key that it was given
)

// RowFunc is called with each row.
type RowFunc[K, V, K2, V2 any] func(ctx context.Context, key K, value V, emit func(K2, V2)) error

// NewRowFunc adds a function over single rows to a family. Each task calls bind once, with the parameter.
func NewRowFunc[P, K, V, K2, V2 any](family *Family, name string, kind Kind, c Types[P, K, V, K2, V2], bind func(P) RowFunc[K, V, K2, V2]) *Function {
	f := &Function{name: name, types: c.shape(string(kind)), take: taker(c.Param), keepsKeys: kind == SameKey, shares: kind == Many || !c.Param.flat}
	f.open = func(t *Task, e *expr) views {
		fn, in := repeatable(t, name, &c, bind(parameter[P](t, e))), changeable(t, e.In[0], c.Key, c.Value)
		if e.Try == Bad {
			return views{encoded: apply(t, name, in, failures(t, fn, c.Key, c.Value), false)}
		}
		if e.Try == Good && kind == Many {
			fn = allOrNothing(t, fn, c.OutKey, c.OutValue)
		}
		return viewsOf(t, apply(t, name, in, fn, e.Try == Good), c.OutKey, c.OutValue)
	}
	return family.add(f)
}

// changeable returns the rows of an expression with values that a function may change. They are copies if the function before still needs them.
func changeable[K, V any](t *Task, e *expr, keys *Coder[K], values *Coder[V]) Stream[K, V] {
	in := open(t, e, keys, values)
	if values.flat || e.Op != opApply || !t.function(e).shares {
		return in
	}
	return func(emit func(K, V)) { in(func(key K, value V) { emit(key, values.clone(t, value)) }) }
}

// apply calls a function with each row. An error ends the task, unless such rows are skipped.
func apply[K, V, K2, V2 any](t *Task, name string, in Stream[K, V], fn RowFunc[K, V, K2, V2], skip bool) Stream[K2, V2] {
	return func(emit func(K2, V2)) {
		var last K
		call := call{name: name}
		defer t.blame(&call, func() string { return ", " + t.at(last) })
		in(func(key K, value V) {
			last, call.running = key, true
			err := fn(t.ctx, key, value, emit)
			call.running = false
			if err != nil {
				t.must(t.ctx.Err()) // a row at which the task was cancelled is not a bad one
				if !skip {
					t.fail(fmt.Errorf("function %q, %s: %w", name, t.at(key), err))
				}
			}
		})
	}
}

// allOrNothing holds back what a function emits for a row, and drops it if the function fails.
func allOrNothing[K, V, K2, V2 any](t *Task, fn RowFunc[K, V, K2, V2], keys *Coder[K2], values *Coder[V2]) RowFunc[K, V, K2, V2] {
	held := newSpool(t)
	var k, v []byte
	hold := func(key K2, value V2) {
		k, v = keys.encode(t, k[:0], key), values.encode(t, v[:0], value)
		held.add(k, v)
	}
	rows := decoded(t, held.each, keys, values)
	return func(ctx context.Context, key K, value V, emit func(K2, V2)) error {
		held.clear()
		err := fn(ctx, key, value, hold)
		if err == nil {
			rows(emit)
		}
		return err
	}
}

// failures emits the rows at which a function fails. Their values are the two fields of data.Bad, one after the other.
func failures[K, V, K2, V2 any](t *Task, fn RowFunc[K, V, K2, V2], keys *Coder[K], values *Coder[V]) RowFunc[K, V, Raw, Raw] {
	var k, v []byte
	return func(ctx context.Context, key K, value V, emit func(Raw, Raw)) error {
		k, v = keys.encode(t, k[:0], key), values.encode(t, v[:0], value) // before the function can change them
		if err := fn(ctx, key, value, func(K2, V2) {}); err != nil {
			t.must(ctx.Err())
			v = textValues.encode(t, v, err.Error())
			emit(k, v)
		}
		return nil
	}
}

// PartFunc is called with all rows of a part.
type PartFunc[K, V, K2, V2 any] func(ctx context.Context, rows iter.Seq2[K, V], emit func(K2, V2)) error

// NewPartFunc adds a function over whole parts to a family. Each task calls bind once, with the parameter.
func NewPartFunc[P, K, V, K2, V2 any](family *Family, name string, c Types[P, K, V, K2, V2], bind func(P) PartFunc[K, V, K2, V2]) *Function {
	f := &Function{name: name, types: c.shape("part"), take: taker(c.Param), whole: true, shares: true}
	f.open = func(t *Task, e *expr) views {
		fn, in := bind(parameter[P](t, e)), open(t, e.In[0], c.Key, c.Value)
		return viewsOf(t, func(emit func(K2, V2)) {
			call, begun := call{name: name, running: true}, false
			var last K
			atRow := false // the function has stopped at the row of last
			where := func() string {
				if !atRow {
					return ""
				}
				return ", " + t.at(last)
			}
			defer t.blame(&call, where)
			err := fn(t.ctx, func(yield func(K, V) bool) {
				if begun {
					t.fail(fmt.Errorf("function %q ranges over its rows twice; collect them in a slice for that", name))
				}
				begun, call.running = true, false
				more, line := true, t.line
				defer t.blame(&call, where)
				in(func(key K, value V) {
					if more {
						if e.In[0].Op == opApply { // this function may hold on to a row whose memory the one before uses again
							key, value = c.Key.clone(t, key), c.Value.clone(t, value)
						}
						last, atRow, call.running = key, true, true
						if more = yield(key, value); !more {
							line = t.line
						}
						call.running = false
					}
				})
				if atRow, call.running = !more, true; !more {
					t.line = line
				}
			}, emit)
			if call.running = false; err != nil {
				t.fail(fmt.Errorf("function %q%s: %w", name, where(), err))
			}
		}, c.OutKey, c.OutValue)
	}
	return family.add(f)
}
