package overlay

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
	"github.com/chorus-net/chorus/overlay/internal/work/typed"
)

// Line is a record of an input: a line of text or, where Inputs.Whole is set, all of it.
type Line struct {
	Input  string // path of the file, or key
	Offset int64  // where it begins in the input, in bytes
	Data   []byte // without the end of the line; valid until the function returns
}

// Text returns the data as a string.
func (l Line) Text() string { return string(l.Data) }

// Inputs says what a MapReduce reads. It takes the files first, then the values.
type Inputs struct {
	// Files are paths of this process, or patterns such as "books/*.txt". Files that are compressed by gzip are
	// unpacked. This process reads them, and the peers get the parts that they work on.
	Files []string
	// Prefix, if not "", takes the values of all keys that begin with it.
	Prefix string
	// Keys takes the values of these keys.
	Keys []string
	// Whole makes each file or value one record, instead of each of its lines.
	Whole bool
	// Maps is about how many map tasks share the inputs, up to 1,024. Set it where few records take long. 0: it follows from their size.
	Maps int
	// SkipBad goes on after a record at which the map function returns an error or panics. Each such record comes among the rows, as an
	// error of the type *[BadRecord] that does not end them.
	SkipBad bool
	// Time limits each attempt at a task; 0 is the default of the peer that runs it. Priority, Retries and Verify are as in [JobSpec].
	Time                      time.Duration
	Priority, Retries, Verify int
	// Durable keeps the run in the ring: if this node is lost, another one goes on, and Result gives the rows for a week.
	// MapReduceStats.Job has the name of the run, as Progress is told of it.
	Durable bool
	// Progress, if not nil, is called when something was done.
	Progress func(MapReduceStats)
}

// MapReduceStats says what a MapReduce has done so far.
type MapReduceStats = client.MapReduceStats

// BadRecord is a record that a MapReduce has set aside: see Inputs.SkipBad.
type BadRecord = client.BadRecord

// Pair is a row of what a MapReduce gives.
type Pair[K, V any] struct {
	Key   K
	Value V
}

// MapReducer is a MapReduce of Go functions. [MapReduce] makes one.
type MapReducer[K, V, Out any] struct {
	name      string
	functions typed.MapReduce[K, V, Out]
}

// MapReduce names two functions, so that peers which have them in Config.Funcs run them together: mapper is called
// with each record of the inputs, and emits any number of values under keys. reduce is called once for each
// key with all its values, and emits what becomes of them. The name carries a version, as that of [Func] does.
//
//	var words = overlay.MapReduce("words/v1",
//		func(_ context.Context, line overlay.Line, emit func(string, int)) error {
//			for word := range strings.FieldsSeq(line.Text()) {
//				emit(word, 1)
//			}
//			return nil
//		},
//		func(_ context.Context, word string, counts iter.Seq[int], emit func(int)) error {
//			sum := 0
//			for n := range counts {
//				sum += n
//			}
//			emit(sum)
//			return nil
//		})
//
//	for row, err := range words.Run(ctx, node, overlay.Inputs{Files: []string{"books/*.txt"}}) {
//		...
//		fmt.Println(row.Key, row.Value)
//	}
//
// Both functions may run at any peer, and again where one was lost, so they should depend on their arguments alone.
// A key may have more values than fit in memory; they come in the order of the inputs. Keys and values arrive as they
// were emitted, by the rules of [Func].
func MapReduce[K, V, Out any](name string, mapper func(ctx context.Context, line Line, emit func(K, V)) error,
	reduce func(ctx context.Context, key K, values iter.Seq[V], emit func(Out)) error,
) *MapReducer[K, V, Out] {
	m := &MapReducer[K, V, Out]{name: name, functions: typed.MapReduce[K, V, Out]{Reduce: reduce}}
	if mapper != nil {
		m.functions.Map = func(ctx context.Context, input string, r shuffle.Record, emit func(K, V)) error {
			return mapper(ctx, Line{Input: input, Offset: r.Offset, Data: r.Data}, emit)
		}
	}
	return m
}

// Combine adds a function that makes one value of several, so that less is sent between peers. It is called for any
// values of a key, also with those that it returned before. Call it before the node joins.
func (m *MapReducer[K, V, Out]) Combine(combine func(key K, values iter.Seq[V]) V) *MapReducer[K, V, Out] {
	m.functions.Combine = combine
	return m
}

var _ AnyFunc = (*MapReducer[string, int, int])(nil)

// Name returns the name that the functions are registered under.
func (m *MapReducer[K, V, Out]) Name() string { return m.name }

// check returns what is missing of it.
func (m *MapReducer[K, V, Out]) check() error {
	switch {
	case m == nil:
		return errNil
	case m.functions.Map == nil || m.functions.Reduce == nil:
		return fmt.Errorf("%q has no Go function: it is nil", m.name)
	}
	if err := m.functions.Check(); err != nil {
		return fmt.Errorf("%q: %w", m.name, err)
	}
	return nil
}

func (m *MapReducer[K, V, Out]) register(r *worker.Registry) error {
	return m.functions.Register(r, m.name, func(ctx context.Context, input []byte, open steps.Open) ([]byte, error) {
		return FromContext(ctx).steps.Task(ctx, input, open)
	})
}

// Run runs the functions over all inputs, wherever peers are idle, and returns the rows in the order of their keys:
// text by its bytes, numbers and times by their value, and structs, arrays and slices by their first part that differs. Keys with maps,
// pointers or interfaces sort by their JSON. The rows and their order do not depend on how many peers there are, nor on which of
// them are lost meanwhile. An error comes with a zero Pair and ends the rows, except that of Inputs.SkipBad. Each range over them runs anew.
func (m *MapReducer[K, V, Out]) Run(ctx context.Context, n *Node, in Inputs) iter.Seq2[Pair[K, Out], error] {
	return m.rows(ctx, n, func() (client.MapReduceSpec, error) { return m.spec(in) })
}

// Result waits for a durable run of the functions, and returns its rows, as Run does. Any node of the ring can ask for them, for a
// week. job is what MapReduceStats.Job or Start told.
func (m *MapReducer[K, V, Out]) Result(ctx context.Context, n *Node, job string) iter.Seq2[Pair[K, Out], error] {
	return m.rows(ctx, n, func() (client.MapReduceSpec, error) { return client.MapReduceSpec{Job: job}, nil })
}

// Start begins a durable run, and returns the name by which Result finds it, and Node.CancelJob and others as well. From then on the
// run needs neither this node nor the files.
func (m *MapReducer[K, V, Out]) Start(ctx context.Context, n *Node, in Inputs) (job string, err error) {
	spec, err := m.spec(in)
	if err != nil {
		return "", err
	}
	return client.StartDurable(ctx, spec, func(ctx context.Context, spec client.MapReduceSpec) (client.PartsRun, error) {
		return n.calls.MapReduce(ctx, spec)
	})
}

// spec finds the files of some inputs.
func (m *MapReducer[K, V, Out]) spec(in Inputs) (client.MapReduceSpec, error) {
	files, err := client.OpenInputs(in.Files...)
	spec := client.MapReduceSpec{
		Files: files, Prefix: in.Prefix, Keys: in.Keys, Whole: in.Whole, Maps: in.Maps, SkipBad: in.SkipBad,
		Time: in.Time, Priority: in.Priority, Retries: in.Retries, Verify: in.Verify, Durable: in.Durable, Progress: in.Progress,
	}
	m.functions.Request(&spec, m.name)
	return spec, err
}

// rows runs what a spec describes, and decodes the rows.
func (m *MapReducer[K, V, Out]) rows(ctx context.Context, n *Node, describe func() (client.MapReduceSpec, error)) iter.Seq2[Pair[K, Out], error] {
	return func(yield func(Pair[K, Out], error) bool) {
		spec, err := describe()
		if err != nil {
			yield(Pair[K, Out]{}, err)
			return
		}
		run, err := n.calls.MapReduce(ctx, spec)
		if err != nil {
			yield(Pair[K, Out]{}, err)
			return
		}
		defer run.Close()
		typed.Rows(run.Rows(ctx), func(key K, value Out, err error) bool { return yield(Pair[K, Out]{key, value}, err) })
	}
}
