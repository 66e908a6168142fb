package dataset

import (
	"bytes"
	"encoding/binary"

	"github.com/chorus-net/chorus/internal/codec"
)

// Stream calls emit with each row of a task's part. It does not return errors: see [Task.must].
type Stream[K, V any] func(emit func(K, V))

// views are the rows of an operator in three forms. The next operator takes the one that needs the least encoding.
type views struct {
	typed   any // Stream[K, V]
	keyed   any // Stream[Raw, V]
	encoded Stream[Raw, Raw]
}

func viewsOf[K, V any](t *Task, rows Stream[K, V], keys *Coder[K], values *Coder[V]) views {
	keyed, ok := any(rows).(Stream[Raw, V])
	if !ok {
		keyed = func(emit func(Raw, V)) {
			var b []byte
			rows(func(k K, v V) {
				b = keys.encode(t, b[:0], k)
				emit(b, v)
			})
		}
	}
	return views{typed: rows, keyed: keyed, encoded: func(emit func(Raw, Raw)) {
		var b []byte
		keyed(func(key Raw, v V) {
			b = values.encode(t, b[:0], v)
			emit(key, b)
		})
	}}
}

// open returns the rows of an expression, with the keys and values that the coders give.
func open[K, V any](t *Task, e *expr, keys *Coder[K], values *Coder[V]) Stream[K, V] {
	var v views
	switch {
	case e.Op == opRead:
		return read(t, e, keys, values)
	case e.Op == opJoin && values.Join != nil:
		v = values.Join(t, e)
	case e.Op == opLines:
		v = lines(t)
	case e.Op == opFiles:
		v = files(t)
	case e.Func != "":
		v = t.function(e).open(t, e)
	default:
		v.encoded = builtin(t, e)
	}
	if rows, ok := v.typed.(Stream[K, V]); ok {
		return rows
	}
	if rows, ok := v.keyed.(Stream[Raw, V]); ok {
		return func(emit func(K, V)) { rows(func(key Raw, v V) { emit(keys.decode(t, key), v) }) }
	}
	return decoded(t, v.encoded, keys, values)
}

func openEncoded(t *Task, e *expr) Stream[Raw, Raw] { return open(t, e, rawCoder, rawCoder) }

func decoded[K, V any](t *Task, in Stream[Raw, Raw], keys *Coder[K], values *Coder[V]) Stream[K, V] {
	if rows, ok := any(in).(Stream[K, V]); ok {
		return rows
	}
	return func(emit func(K, V)) { in(func(key, value Raw) { emit(keys.decode(t, key), values.decode(t, value)) }) }
}

// builtin returns the rows of an operator that needs no types. A peer has generic code only for the types of its functions, so these
// operators work on encoded rows.
func builtin(t *Task, e *expr) Stream[Raw, Raw] {
	switch e.Op {
	case opJoin:
		return joinEncoded(t, e)
	case opSort:
		return sorted(t, e.In, false)
	case opDistinct:
		return distinct(sorted(t, e.In, true))
	case opGroup:
		return group(t, e)
	case opTable:
		return readTable(t, e)
	case opSave:
		return savePart(t, e)
	case opPublish:
		return publish(t, e)
	case opCount:
		return count(t, e.In[0])
	default:
		return sample(t, e)
	}
}

// sorted returns the rows of all inputs, sorted by key.
func sorted(t *Task, inputs []*expr, byValue bool) Stream[Raw, Raw] {
	return func(emit func(Raw, Raw)) {
		s := newSorter(t, byValue)
		for _, in := range inputs {
			openEncoded(t, in)(s.add)
		}
		s.each(emit)
	}
}

// distinct leaves out each row that equals the one before it.
func distinct(in Stream[Raw, Raw]) Stream[Raw, Raw] {
	return func(emit func(Raw, Raw)) {
		var lastKey, lastValue Raw
		begun := false
		in(func(key, value Raw) {
			if !begun || !bytes.Equal(key, lastKey) || !bytes.Equal(value, lastValue) {
				lastKey, lastValue, begun = append(lastKey[:0], key...), append(lastValue[:0], value...), true
				emit(key, value)
			}
		})
	}
}

// group makes one row of neighbouring rows with the same key. Its value is the encoding of a slice of their values.
func group(t *Task, e *expr) Stream[Raw, Raw] {
	in := openEncoded(t, e.In[0])
	return func(emit func(Raw, Raw)) {
		var last, values, b Raw
		n := 0
		flush := func() {
			if n > 0 {
				b = append(codec.AppendLen(b[:0], n, len(values)), values...)
				emit(last, b)
			}
		}
		in(func(key, value Raw) {
			if n == 0 || !bytes.Equal(key, last) {
				flush()
				last, values, n = append(last[:0], key...), values[:0], 0
			}
			if values, n = append(values, value...), n+1; len(values) > maxRow {
				t.must(tooLarge("group, %s: the values have more than %d MiB; use ReduceByKey, which does not hold them", t.atEncoded(e, key), maxRow>>20))
			}
		})
		flush()
	}
}

// count returns one row, whose value is the number of rows as a uvarint.
func count(t *Task, e *expr) Stream[Raw, Raw] {
	return func(emit func(Raw, Raw)) {
		n := int64(0)
		if e.Op == opRead && e.Kept != 0 {
			n = rowsOf(t.step.Reads[e.Read])
		} else {
			openEncoded(t, e)(func(_, _ Raw) { n++ })
		}
		emit(nil, binary.AppendUvarint(nil, uint64(n)))
	}
}
