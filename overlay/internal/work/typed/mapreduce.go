package typed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime/debug"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/codec"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// MapReduce has the functions of a MapReduce, as overlay.MapReduce describes them.
type MapReduce[K, V, Out any] struct {
	// Map is called with each record of an input, whose name it gets, too.
	Map     func(ctx context.Context, input string, record shuffle.Record, emit func(K, V)) error
	Combine func(K, iter.Seq[V]) V // may be nil
	Reduce  func(context.Context, K, iter.Seq[V], func(Out)) error
}

// Check returns an error if a type cannot travel.
func (m *MapReduce[K, V, Out]) Check() error {
	return cmp.Or(formOf[K]().refusal, formOf[V]().refusal, formOf[Out]().refusal)
}

// Register makes the functions known to the workers of a peer, under their name and as its variant. task is Steps.Task of that peer.
func (m *MapReduce[K, V, Out]) Register(r *worker.Registry, name string, task func(context.Context, []byte, steps.Open) ([]byte, error)) error {
	in := func(f *format[K, V, Out]) worker.Func {
		return func(ctx context.Context, input []byte) ([]byte, error) {
			return task(ctx, input, func(ctx context.Context, params []byte) (steps.Functions, error) {
				return m.with(ctx, f, steps.SkipsBad(params)), nil
			})
		}
	}
	if err := r.Register(name, in(textFormat[K, V, Out]())); err != nil {
		return err
	}
	exact := exactFormat[K, V, Out]()
	return r.Register(job.VariantName(name, exact.types()), in(exact))
}

// Request sets the function and the types of a request to run the functions, which have a name.
func (m *MapReduce[K, V, Out]) Request(spec *client.MapReduceSpec, name string) {
	spec.Func, spec.Types = name, exactFormat[K, V, Out]().types()
	if cmp.Or(formOf[K]().hidden, formOf[V]().hidden, formOf[Out]().hidden) != "" { // older peers would drop that field, and not say so
		spec.Func = job.VariantName(name, spec.Types)
	}
}

// With returns the functions as a task with ctx runs them, but over keys and values that people can read. One goroutine may call them.
func (m *MapReduce[K, V, Out]) With(ctx context.Context) steps.Functions {
	f := exactFormat[K, V, Out]()
	f.values, f.labelled = readable(textValues[V]()), false
	return m.with(ctx, f, false)
}

func (m *MapReduce[K, V, Out]) with(ctx context.Context, in *format[K, V, Out], skipBad bool) steps.Functions {
	e := &emitter[K, V]{keys: in.keys, values: in.values}
	f := steps.Functions{Map: m.runMapper(ctx, e), Reduce: m.runReduce(ctx, in), KeyText: func(encoded []byte) []byte {
		if key, err := in.keys.parse(encoded); err == nil {
			return keyText(key)
		}
		return encoded
	}}
	if m.Combine != nil {
		if e.recent = newRecent(m.Combine, in.keys.parse); e.recent != nil {
			f.FlushMap = e.flush
		}
		parse, values := in.keys.parse, newValues(in.values.parse)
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
			if v, err = in.values.append(v[:0], sum); err != nil {
				return err
			}
			return emit(key, v)
		}
	}
	if skipBad {
		e.recent, f.FlushMap, f.Map = nil, nil, m.mapSettingAside(ctx, e)
		f.PassBad()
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
			if errors.Is(e.failed, codec.ErrValue) {
				return fmt.Errorf("%s, at byte %d: %w", input, offset, e.failed)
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
	keys   coding[K]
	values coding[V]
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
	k, err := e.keys.append(e.key[:0], key)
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
	v, err := e.values.append(e.value[:0], value)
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

func (m *MapReduce[K, V, Out]) runReduce(ctx context.Context, in *format[K, V, Out]) shuffle.Reducer {
	parse, values := in.keys.parse, newValues(in.values.parse)
	// For the present key, so that none costs a closure.
	var key, out []byte
	var emit shuffle.Emit
	var failed error // the first error of emit
	give := func(value Out) {
		if failed != nil {
			return
		}
		if out, failed = in.outs.append(out[:0], value); failed == nil {
			failed = emit(key, out)
		}
	}
	return func(encoded []byte, all iter.Seq[[]byte], to shuffle.Emit) error {
		k, err := parse(encoded)
		if err != nil {
			return err
		}
		key, emit, failed = in.appendRowKey(key[:0], encoded, k), to, nil
		values.encoded, values.err = all, nil
		err = m.Reduce(ctx, k, values.all, give)
		return cmp.Or(err, values.err, failed)
	}
}

// Rows calls yield with each row of a result, until it returns false. An error comes beside zero values. It is the last thing
// that yield gets, unless it is a *client.BadRecord.
func Rows[K, Out any](rows iter.Seq2[client.MapReduceRow, error], yield func(K, Out, error) bool) {
	f := exactFormat[K, struct{}, Out]()
	parseKey, parse := f.rowKeyParser(), f.outs.parse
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
		if bad := row.Bad(); bad != nil {
			if !yield(*new(K), *new(Out), bad) {
				return
			}
			continue
		}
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
