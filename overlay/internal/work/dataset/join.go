package dataset

import (
	"bytes"
	"iter"
)

// Joiner runs a join whose values have a known type. [JoinOf] makes one.
type Joiner func(t *Task, e *expr) views

// JoinOf returns the joiner for values of types V and W. pair makes the value of a row; a side that has no row gives a zero value.
func JoinOf[V, W, J any](left *Coder[V], right *Coder[W], both *Coder[J], pair func(v V, w W, hasLeft, hasRight bool) J) Joiner {
	return func(t *Task, e *expr) views {
		return viewsOf(t, func(emit func(Raw, J)) {
			join(t, e, left, right, func(key Raw, v V, w W, hasLeft, hasRight bool) { emit(key, pair(v, w, hasLeft, hasRight)) })
		}, rawCoder, both)
	}
}

// joinEncoded joins without decoding. It writes the four fields of data.Joined one after another, as package codec does.
func joinEncoded(t *Task, e *expr) Stream[Raw, Raw] {
	return func(emit func(Raw, Raw)) {
		var b []byte
		join(t, e, rawCoder, rawCoder, func(key, v, w Raw, hasLeft, hasRight bool) {
			flags := [2]byte{1, 1}
			if !hasLeft {
				v, flags[0] = e.Zero[0], 0
			}
			if !hasRight {
				w, flags[1] = e.Zero[1], 0
			}
			b = append(append(append(b[:0], v...), w...), flags[:]...)
			emit(key, b)
		})
	}
}

// join merges two inputs that are sorted by key. For each left row it emits the right rows of the same key, in their order.
//
// It holds rows only for a key that has several on both sides: then the right ones go to a spool. A value that is in several pairs is
// copied for each, so that a function which changes one pair leaves the others as they are.
func join[V, W any](t *Task, e *expr, lefts *Coder[V], rights *Coder[W], emit func(key Raw, v V, w W, hasLeft, hasRight bool)) {
	left, right := newCursor(t, e.In[0], lefts), newCursor(t, e.In[1], rights)
	defer left.stop()
	defer right.stop()
	left.fill()
	right.fill()
	held := newSpool(t)
	var key, b Raw
	for left.ok() || right.ok() {
		switch order := compareCursors(left, right); {
		case order < 0:
			if e.Outer[0] {
				emit(left.key(), left.values[left.at], *new(W), true, false)
			}
			left.take()
			continue
		case order > 0:
			if e.Outer[1] {
				emit(right.key(), *new(V), right.values[right.at], false, true)
			}
			right.take()
			continue
		}
		key = append(key[:0], left.key()...)
		v, w := left.take(), right.take()
		switch {
		case !right.has(key):
			for ; left.has(key); v = left.take() {
				emit(key, v, rights.clone(t, w), true, true)
			}
			emit(key, v, w, true, true)
		case !left.has(key):
			for ; right.has(key); w = right.take() {
				emit(key, lefts.clone(t, v), w, true, true)
			}
			emit(key, v, w, true, true)
		default:
			for held.clear(); ; w = right.take() {
				b = rights.encode(t, b[:0], w)
				if held.add(nil, b); !right.has(key) {
					break
				}
			}
			for ; ; v = left.take() {
				held.each(func(_, w Raw) {
					t.poll()
					emit(key, lefts.clone(t, v), rights.decode(t, w), true, true)
				})
				if !left.has(key) {
					break
				}
			}
		}
	}
}

// compareCursors compares the next keys of two cursors. One that is at its end comes last.
func compareCursors[V, W any](left *cursor[V], right *cursor[W]) int {
	switch {
	case !left.ok():
		return 1
	case !right.ok():
		return -1
	}
	return bytes.Compare(left.key(), right.key())
}

// A cursor takes so many rows or bytes from its stream at a time, since each switch between the two costs as much as several rows.
const (
	batchRows  = 512
	batchBytes = 128 << 10
)

// cursor lets a join take the rows of a stream one by one.
type cursor[V any] struct {
	t      *Task
	keys   []byte
	ends   []int // where each key ends in keys, after a leading 0
	values []V
	at     int
	pull   func() (struct{}, bool)
	stop   func()
}

// newCursor returns a cursor that has no rows before its first fill. The caller must stop it.
func newCursor[V any](t *Task, e *expr, values *Coder[V]) *cursor[V] {
	c, in := &cursor[V]{t: t}, open(t, e, rawCoder, values)
	borrowed := values.raw || !values.flat && e.Op != opRead // the stream may use the value's memory again
	c.pull, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer t.catch()
		size := 0
		in(func(key Raw, v V) {
			if borrowed {
				v = values.clone(t, v)
			}
			c.keys = append(c.keys, key...)
			c.ends, c.values = append(c.ends, len(c.keys)), append(c.values, v)
			if !values.fixed {
				size += values.size(v)
			}
			if len(c.values) == batchRows || size+len(c.keys) > batchBytes {
				if size = 0; !yield(struct{}{}) {
					panic(abort{})
				}
			}
		})
	})
	return c
}

// fill replaces the rows with the next batch, which is empty at the end of the stream.
func (c *cursor[V]) fill() {
	c.keys, c.ends, c.values, c.at = c.keys[:0], append(c.ends[:0], 0), c.values[:0], 0
	c.pull()
	c.t.must(c.t.err)
}

func (c *cursor[V]) ok() bool { return c.at < len(c.values) }

// key returns the key of the next row. It is valid until take is called.
func (c *cursor[V]) key() Raw { return c.keys[c.ends[c.at]:c.ends[c.at+1]] }

func (c *cursor[V]) has(key Raw) bool { return c.ok() && bytes.Equal(c.key(), key) }

// take returns the value of the next row, and moves on.
func (c *cursor[V]) take() V {
	v := c.values[c.at]
	if c.at++; c.at == len(c.values) {
		c.fill()
	}
	return v
}
