package dataset

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
)

// Rules has the tasks of a peer test each call of a function, and fail if it breaks a rule. Package overlaytest sets it.
type Rules struct {
	Ordered bool // a reducer may depend on the order of its values
}

// ErrRule is the error of a task whose function has broken a rule.
var ErrRule = errors.New("breaks a rule")

func (t *Task) broken(name, format string, args ...any) {
	t.fail(fmt.Errorf("function %q %w: %s", name, ErrRule, fmt.Sprintf(format, args...)))
}

// repeatable returns a function that first calls fn twice with copies of the row, and compares what it gives.
func repeatable[P, K, V, K2, V2 any](t *Task, name string, c *Types[P, K, V, K2, V2], fn RowFunc[K, V, K2, V2]) RowFunc[K, V, K2, V2] {
	if t.peer.Limits().Rules == nil {
		return fn
	}
	return func(ctx context.Context, key K, value V, emit func(K2, V2)) error {
		var encoded [2][]byte
		var shown [2]string
		for i := range encoded {
			err := fn(ctx, key, c.Value.clone(t, value), func(k K2, v V2) {
				encoded[i] = c.OutValue.encode(t, c.OutKey.encode(t, encoded[i], k), v)
				if len(shown[i]) < 200 {
					shown[i] += fmt.Sprintf("(%v, %v)", k, v)
				}
			})
			if err != nil {
				encoded[i], shown[i] = []byte("\x00error"), "an error"
			}
		}
		if !bytes.Equal(encoded[0], encoded[1]) {
			t.broken(name, "it depends on more than its arguments: %s it gave %.200s, and then %.200s", t.at(key), shown[0], shown[1])
		}
		return fn(ctx, key, value, emit)
	}
}

// unchanged returns an emit that fails the task at its end if the values of a kept set have changed by then.
func unchanged[K, V any](t *Task, e *expr, values *Coder[V], emit func(K, V)) func(K, V) {
	if t.peer.Limits().Rules == nil || e.Kept == 0 || values.flat {
		return emit
	}
	return func(key K, value V) {
		before := values.clone(t, value)
		t.atEnd(func() {
			if t.err == nil && !Alike(before, value) {
				t.err = fmt.Errorf("a function %w: it changes a value of a kept set, %s from %v to %v; change a copy of it", ErrRule, t.at(key), before, value)
			}
		})
		emit(key, value)
	}
}

// lawful returns a reducer that first tries add on copies of its arguments, in other orders and groups.
func lawful[V any](t *Task, name string, values *Coder[V], add func(a, b V) V) func(a, b V) V {
	rules := t.peer.Limits().Rules
	if rules == nil {
		return add
	}
	sum := func(a, b V) V { return add(values.clone(t, a), values.clone(t, b)) }
	return func(a, b V) V {
		ab := sum(a, b)
		if again := sum(a, b); !Alike(ab, again) {
			t.broken(name, "it depends on more than its arguments: of %v and %v it made %v, and then %v", a, b, ab, again)
		}
		if left, right := sum(ab, b), sum(a, sum(b, b)); !Alike(left, right) {
			t.broken(name, "it depends on how values are grouped: with a = %v and b = %v, (a+b)+b is %v and a+(b+b) is %v", a, b, left, right)
		}
		if ba := sum(b, a); !rules.Ordered && !Alike(ab, ba) {
			t.broken(name, "it depends on the order of values: with a = %v and b = %v, a+b is %v and b+a is %v", a, b, ab, ba)
		}
		return add(a, b)
	}
}

// Alike reports whether two values are equal, but for the last digits of floats.
func Alike[T any](a, b T) bool { return alike(reflect.ValueOf(&a).Elem(), reflect.ValueOf(&b).Elem()) }

func alike(a, b reflect.Value) bool {
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() {
		return a.IsValid() == b.IsValid() && !a.IsValid()
	}
	switch a.Kind() {
	case reflect.Float32, reflect.Float64:
		x, y, tolerance := a.Float(), b.Float(), 1e-9
		if a.Kind() == reflect.Float32 {
			tolerance = 1e-4
		}
		return x == y || math.IsNaN(x) && math.IsNaN(y) || math.Abs(x-y) <= tolerance*min(math.Abs(x), math.Abs(y))
	case reflect.Pointer, reflect.Interface:
		return alike(a.Elem(), b.Elem())
	case reflect.Slice, reflect.Array:
		return a.Len() == b.Len() && all(a.Len(), func(i int) bool { return alike(a.Index(i), b.Index(i)) })
	case reflect.Struct:
		return all(a.NumField(), func(i int) bool { return alike(a.Field(i), b.Field(i)) })
	case reflect.Map:
		return a.Len() == b.Len() && !slices.ContainsFunc(a.MapKeys(), func(key reflect.Value) bool { return !alike(a.MapIndex(key), b.MapIndex(key)) })
	case reflect.Func, reflect.Chan:
		return true // they do not travel
	default:
		return a.Equal(b)
	}
}

func all(n int, holds func(i int) bool) bool {
	for i := range n {
		if !holds(i) {
			return false
		}
	}
	return true
}
