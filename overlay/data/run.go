package data

import (
	"cmp"
	"context"
	"encoding/binary"
	"iter"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// ErrNotRepeatable says that a part was lost, and that computing it again gave other rows than those that were kept or returned. Some
// function depends on more than its arguments: on chance, the time, or the order of a Go map.
var ErrNotRepeatable = steps.ErrNotRepeatable

// Stats says what a run has done so far. Its Steps have the tasks, rows, time and bytes of each step.
type Stats = overlay.MapReduceStats

// Option is a setting of one run.
type Option struct{ set func(*dataset.Request) }

// WithProgress has a function called when a run has done something. The last call has the figures of the whole run.
func WithProgress(progress func(Stats)) Option {
	return Option{func(r *dataset.Request) { r.Progress = progress }}
}

// WithJob gives a run the settings of a job, such as Priority, Retries, Deadline, and Time for each task. Code and Inputs are not used.
// With Durable the run goes on if this node is lost: see [Set.Start].
func WithJob(spec overlay.JobSpec) Option {
	return Option{func(r *dataset.Request) { r.Job = spec }}
}

// run is a request for rows of known types.
type run[K, V any] struct {
	dataset.Request
	peer   *dataset.Peer
	keys   *dataset.Coder[K]
	values *dataset.Coder[V]
}

func newRun[K, V any](n *overlay.Node, root *dataset.Node, options []Option) (r *run[K, V], err error) {
	r = &run[K, V]{Request: dataset.Request{Root: root}}
	if r.peer, err = dataset.PeerOf(n); err != nil {
		return nil, err
	}
	if r.keys, r.values, err = codersOf[K, V](); err != nil {
		return nil, err
	}
	r.Key, r.Value = r.keys.Shape(), r.values.Shape()
	for _, o := range options {
		if o.set != nil {
			o.set(&r.Request)
		}
	}
	return r, nil
}

// rows decodes the rows that read emits.
func rows[K, V any](n *overlay.Node, root *dataset.Node, options []Option, read func(*run[K, V], dataset.Emit) error) iter.Seq2[overlay.Pair[K, V], error] {
	return func(yield func(overlay.Pair[K, V], error) bool) {
		r, err := newRun[K, V](n, root, options)
		more := true
		if err == nil {
			var keyErr, valueErr error
			err = read(r, func(key, value []byte) bool {
				var row overlay.Pair[K, V]
				row.Key, keyErr = r.keys.Decode(key)
				if row.Value, valueErr = r.values.Decode(value); keyErr != nil || valueErr != nil {
					return false
				}
				more = yield(row, nil)
				return more
			})
			err = cmp.Or(err, keyErr, valueErr)
		}
		if err != nil && more {
			yield(overlay.Pair[K, V]{}, err)
		}
	}
}

// Rows runs the plan wherever peers are idle, and returns its rows. The rows and their order do not depend on the number of peers, or on
// which of them are lost meanwhile. An error comes with a zero Pair, and ends the rows. Each range over them runs the plan anew.
func (s Set[K, V]) Rows(ctx context.Context, n *overlay.Node, options ...Option) iter.Seq2[overlay.Pair[K, V], error] {
	return rows(n, s.node, options, func(r *run[K, V], emit dataset.Emit) error { return r.peer.Rows(ctx, &r.Request, emit) })
}

// Collect is like Rows, and returns all rows at once.
func (s Set[K, V]) Collect(ctx context.Context, n *overlay.Node, options ...Option) ([]overlay.Pair[K, V], error) {
	var all []overlay.Pair[K, V]
	for row, err := range s.Rows(ctx, n, options...) {
		if err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, nil
}

// Count runs the plan, and returns the number of its rows.
func (s Set[K, V]) Count(ctx context.Context, n *overlay.Node, options ...Option) (int64, error) {
	total := int64(0)
	r, err := newRun[none, uint64](n, s.node.Count(), options)
	if err != nil {
		return 0, err
	}
	err = r.peer.Rows(ctx, &r.Request, func(_, value []byte) bool {
		count, _ := binary.Uvarint(value)
		total += int64(count)
		return true
	})
	if err != nil {
		return 0, err
	}
	return total, nil
}

// Reduce runs the plan, and returns what a reducer makes of all values. If there are no rows, that is the zero value. Each task reduces its
// part, and this goroutine reduces their results.
func (s Set[K, V]) Reduce(ctx context.Context, n *overlay.Node, r *Reducer[V], options ...Option) (V, error) {
	var sum V
	first := true
	for row, err := range (Set[none, V]{s.node.Fold(r.function)}).Rows(ctx, n, options...) {
		if err == nil && !first {
			row.Value, err = r.call(sum, row.Value)
		}
		if err != nil {
			return *new(V), err
		}
		sum, first = row.Value, false
	}
	return sum, nil
}

// Start begins a durable run, and returns its job. The ring then has the plan and copies of its files. If this node is lost, another one
// goes on. [Result] returns the rows, and Node.CancelJob ends the run.
func (s Set[K, V]) Start(ctx context.Context, n *overlay.Node, options ...Option) (job string, err error) {
	r, err := newRun[K, V](n, s.node, options)
	if err != nil {
		return "", err
	}
	return r.peer.Start(ctx, &r.Request)
}

// Result waits for a durable run, and returns its rows as [Set.Rows] does. Any node of the ring can ask for them, for a week. K and V must
// be those of the set that was started. Of the options only [WithProgress] applies.
func Result[K, V any](ctx context.Context, n *overlay.Node, job string, options ...Option) iter.Seq2[overlay.Pair[K, V], error] {
	return rows(n, nil, options, func(r *run[K, V], emit dataset.Emit) error { return r.peer.Result(ctx, job, &r.Request, emit) })
}

// Explain returns the steps that a run would have now, one on each line, and runs nothing. The text is for people, and may change.
func (s Set[K, V]) Explain(ctx context.Context, n *overlay.Node) (string, error) {
	peer, err := dataset.PeerOf(n)
	if err != nil {
		return "", err
	}
	return peer.Explain(ctx, s.node)
}
