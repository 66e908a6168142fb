package typed

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"runtime/debug"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// MapReduce has the functions of a MapReduce, as overlay.MapReduce describes them.
type MapReduce[K, V, Out any] struct {
	// Map is called with each record of an input, whose name it gets, too.
	Map     func(ctx context.Context, input string, record shuffle.Record, emit func(K, V)) error
	Combine func(K, iter.Seq[V]) V // may be nil
	Reduce  func(context.Context, K, iter.Seq[V], func(Out)) error
}

// With returns the functions of a task that runs with ctx, over encoded keys and values. One goroutine may call them.
func (m *MapReduce[K, V, Out]) With(ctx context.Context) steps.Functions {
	e := new(emitter[K, V])
	f := steps.Functions{Map: m.runMapper(ctx, e), Reduce: m.runReduce(ctx)}
	if m.Combine != nil {
		if e.recent = newRecent(m.Combine); e.recent != nil {
			f.FlushMap = e.flush
		}
		parse, values := KeyParserOf[K](), newValues[V]()
		var v []byte
		f.Combine = func(key []byte, encoded iter.Seq[[]byte], emit shuffle.Emit) error {
			k, err := parse(key)
			if err != nil {
				return err
			}
			values.encoded, values.err = encoded, nil
			sum := m.Combine(k, values.all)
			if values.err != nil {
				return values.err
			}
			if v, err = AppendValue(v[:0], sum); err != nil {
				return err
			}
			return emit(key, v)
		}
	}
	return f
}

func (m *MapReduce[K, V, Out]) runMapper(ctx context.Context, e *emitter[K, V]) func(string, iter.Seq2[shuffle.Record, error], shuffle.Emit) error {
	return func(input string, records iter.Seq2[shuffle.Record, error], emit shuffle.Emit) (err error) {
		e.emit, e.failed = emit, nil
		give := e.give
		offset := int64(0) // of the record that is being mapped
		defer func() {
			if v := recover(); v != nil {
				err = &worker.Panic{Text: fmt.Sprintf("%v, at byte %d of %s", v, offset, input), Stack: debug.Stack()}
			}
		}()
		for record, err := range records {
			if err != nil {
				return err
			}
			offset = record.Offset
			if err := m.Map(ctx, input, record, give); err != nil {
				return fmt.Errorf("%s, at byte %d: %w", input, offset, err)
			}
			if e.failed != nil {
				return e.failed
			}
			if err := ctx.Err(); err != nil {
				return err
			}
		}
		return nil
	}
}

// emitter encodes what a map function emits.
type emitter[K, V any] struct {
	emit   shuffle.Emit
	recent *recent[K, V] // nil: values are combined by the sorter alone
	key    []byte        // the last one
	value  []byte
	failed error // the first error; nothing is emitted after it
}

func (e *emitter[K, V]) give(key K, value V) {
	if e.failed != nil {
		return
	}
	k, err := AppendKey(e.key[:0], key)
	if err != nil {
		e.failed = err
		return
	}
	if cap(k) > cap(e.key) {
		e.key = k
	}
	if e.recent != nil {
		taken := false
		if taken, err = e.recent.take(k, value, e.send); taken {
			return
		}
	}
	if err == nil {
		err = e.send(k, value)
	}
	if err != nil {
		e.failed = err
	}
}

// send emits a value of an encoded key.
func (e *emitter[K, V]) send(key []byte, value V) error {
	v, err := AppendValue(e.value[:0], value)
	if err != nil {
		return err
	}
	if cap(v) > cap(e.value) {
		e.value = v
	}
	return e.emit(key, v)
}

// flush emits what is held of a task.
func (e *emitter[K, V]) flush(emit shuffle.Emit) error {
	e.emit = emit
	return e.recent.flush(e.send)
}

func (m *MapReduce[K, V, Out]) runReduce(ctx context.Context) shuffle.Reducer {
	parse, values := KeyParserOf[K](), newValues[V]()
	// For the present key, so that none costs a closure.
	var key, out []byte
	var emit shuffle.Emit
	var failed error // the first error of emit
	give := func(value Out) {
		if failed != nil {
			return
		}
		if out, failed = AppendValue(out[:0], value); failed == nil {
			failed = emit(key, out)
		}
	}
	return func(encoded []byte, all iter.Seq[[]byte], to shuffle.Emit) error {
		k, err := parse(encoded)
		if err != nil {
			return err
		}
		key, emit, failed = encoded, to, nil
		values.encoded, values.err = all, nil
		err = m.Reduce(ctx, k, values.all, give)
		return cmp.Or(err, values.err, failed)
	}
}

// values hands the values of one key after another to a function. It is made once, so that a key costs no closures.
type values[V any] struct {
	encoded iter.Seq[[]byte] // of the present key
	all     iter.Seq[V]      // the same, decoded
	err     error            // of the first value that could not be decoded; nothing follows it

	parse func([]byte) (V, error)
	yield func(V) bool // of the iteration that uses next; nil: none does
	next  func([]byte) bool
}

func newValues[V any]() *values[V] {
	v := &values[V]{parse: ParserOf[V]()}
	v.next = func(b []byte) bool { return v.give(b, v.yield) }
	v.all = func(yield func(V) bool) {
		if v.yield != nil {
			// Another iteration is under way, and with iter.Pull the two may take turns.
			v.encoded(func(b []byte) bool { return v.give(b, yield) })
			return
		}
		v.yield = yield
		v.encoded(v.next)
		v.yield = nil
	}
	return v
}

// give decodes a value for an iteration, and reports whether that wants another one.
func (v *values[V]) give(b []byte, yield func(V) bool) bool {
	value, err := v.parse(b)
	if err != nil {
		v.err = err
		return false
	}
	return yield(value)
}

// Rows calls yield with each row of a result, until it returns false. An error is the last thing that it gets, beside zero values.
func Rows[K, Out any](rows iter.Seq2[client.MapReduceRow, error], yield func(K, Out, error) bool) {
	parseKey, parse := KeyParserOf[K](), ParserOf[Out]()
	read := func(row client.MapReduceRow, err error) (key K, value Out, _ error) {
		if err == nil {
			key, err = parseKey(row.Key)
		}
		if err == nil {
			value, err = parse(row.Value)
		}
		return key, value, err
	}
	for row, err := range rows {
		key, value, err := read(row, err)
		if err != nil {
			yield(*new(K), *new(Out), err)
			return
		}
		if !yield(key, value, nil) {
			return
		}
	}
}
