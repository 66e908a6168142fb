package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
)

const (
	// lookEvery is the longest time between two polls of the table's end. It bounds how far the watermark lags.
	lookEvery = time.Second
	// lookPause is the shortest time between two looks.
	lookPause = 10 * time.Millisecond
	// saveEvery is how often a runner saves its state although it has nothing to append, so that a successor has less to read again.
	saveEvery = 5 * time.Second
	// saveIdleEvery is how often it saves a state in which only the watermark has moved, so that an idle stream does not look stuck.
	saveIdleEvery = 30 * time.Second
	// maxStep bounds the events of a step.
	maxStep = 16384
	// readAhead is how many events wait to be taken.
	readAhead = 1024
	// samples is how many events tell which columns there are.
	samples = 1000
)

// runner runs one stream while it holds the stream's lock. It belongs to one goroutine.
type runner struct {
	ring    Ring
	tables  *table.Tables
	spec    client.StreamSpec
	version string // of the spec's key
	token   client.Token
	peer    string // name of this one
	clock   func() time.Time
	engine  Engine
	log     *slog.Logger
	room    int64 // see Driver.Room
	query   *live.Question

	progress
	windows *window.Stream
	columns *live.Columns
	batch   uint64
	next    int64 // position of the next event
	events  chan client.TableEvent
	failure error // why there are no more events; set before events is closed
	saved   time.Time
	noted   client.StreamNote // of the last state that was loaded or saved
	logged  time.Time         // when the log last told of late events or failed windows
	dirty   bool              // there is more to save
	due     time.Time         // of the windows for which the engine was prepared
}

// run runs the stream until its context ends, the stream is stopped, or something is wrong.
func (r *runner) run(ctx context.Context) error {
	st, err := r.load(ctx)
	if err != nil {
		return err
	}
	r.noted = st.note(r.peer)
	if err := r.study(ctx); err != nil {
		return err
	}
	if st.Batch == 0 {
		if st, err = r.begin(ctx); err != nil {
			return err
		}
	}
	return r.resume(ctx, st, r.follow)
}

// study reads the query of the stream.
func (r *runner) study(ctx context.Context) (err error) {
	if r.query, err = ParseQuery(r.spec); err != nil {
		return err
	}
	if e, ok := r.engine.(*DuckDB); ok { // no other engine knows SQL
		return e.study(ctx, r.query)
	}
	return nil
}

// resume goes on from a state: it reads the events of the open windows again, repeats the step that was under way, and calls then.
func (r *runner) resume(ctx context.Context, st state, then func(context.Context) error) (err error) {
	if r.windows, err = window.Resume(r.query.Spec, st.Windows); err != nil {
		return err
	}
	r.windows.Whole, r.windows.Room = st.Format != firstFormat, cmp.Or(r.room, r.windows.Room)
	r.columns, r.batch, r.next, r.progress = &st.Columns, st.Batch, st.Windows.From, st.progress
	r.events = make(chan client.TableEvent, readAhead)
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	defer func() {
		cancel()
		<-done
	}()
	go func() {
		defer close(done)
		r.read(ctx, st.Windows.From)
	}()
	if err := r.refill(ctx, st.Windows.Next); err != nil {
		return err
	}
	if st.Step != nil {
		if err := r.repeat(ctx, *st.Step); err != nil {
			return err
		}
	}
	r.windows.Whole = true        // only now, since a repeated step has to give the windows that it gave the first time
	if st.Format == firstFormat { // which did not count late events
		late, err := r.tables.Info(ctx, r.spec.LateTable())
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
		r.Late = max(late.Next-1, 0)
	}
	return then(ctx)
}

// ParseQuery reads the query of a stream.
func ParseQuery(s client.StreamSpec) (*live.Question, error) {
	q, err := live.Parse(s.Question)
	if err != nil {
		return nil, err
	}
	if q.Spec.Delay = s.Delay; slices.Contains(outputs(s), q.Table) {
		return nil, &live.Error{Problem: fmt.Sprintf("the query follows the table %s, which the stream writes", q.Table), Fix: "write the answers into another table"}
	}
	if err := q.Configure(s.TimeZone, tabular.Options{Text: s.Text, Types: s.Types, Null: s.Null, Dates: s.Dates, Decimal: s.Decimal}); err != nil {
		return nil, err
	}
	return q, q.Spec.Check()
}

// outputs returns the tables that a stream writes.
func outputs(s client.StreamSpec) []string { return []string{s.Into, s.LateTable(), s.FailedTable()} }

// named sets the table that a stream reads, if its query is right.
func named(s client.StreamSpec) client.StreamSpec {
	if q, err := live.Parse(s.Question); err == nil {
		s.Table = q.Table
	}
	return s
}

// repeat does the step again that was under way when the state was saved.
func (r *runner) repeat(ctx context.Context, s step) error {
	list, err := r.take(ctx, s.To)
	if err != nil {
		return err
	}
	return r.step(ctx, list, s, true)
}

// follow goes on with new events for ever.
func (r *runner) follow(ctx context.Context) error {
	r.dirty = true // the note may tell of a problem that is over, and the first save replaces it
	for {
		// Read the clock first: all events appended before now are below the end that Info returns.
		now := r.clock()
		var info client.TableInfo
		err := r.patiently(ctx, func(ctx context.Context) (err error) {
			info, err = r.tables.Info(ctx, r.query.Table)
			return err
		})
		if err != nil {
			return err
		}
		for first := true; first || r.next < info.Next; first = false {
			list, err := r.take(ctx, info.Next)
			if err != nil {
				return err
			}
			if err := r.step(ctx, list, step{To: r.next, Now: now.UnixMicro(), End: r.next >= info.Next}, false); err != nil {
				return err
			}
			if err := r.drain(ctx, now); err != nil {
				return err
			}
			if r.saveDue(time.Now()) {
				if err := r.save(ctx, r.snapshot()); err != nil {
					return err
				}
				r.dirty = false
			}
		}
		pause := lookEvery
		if due := r.windows.Due(); !due.IsZero() {
			left := due.Sub(r.clock())
			if left < lookEvery && !due.Equal(r.due) {
				r.due = due
				r.engine.Prepare()
			}
			pause = min(max(left, lookPause), lookEvery)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
	}
}

// saveDue reports whether it is time to save the state between two steps.
func (r *runner) saveDue(now time.Time) bool {
	age := now.Sub(r.saved)
	return r.dirty && age > saveEvery || age > saveIdleEvery
}

// drain gives the windows that are complete, and that the last step had no room for.
func (r *runner) drain(ctx context.Context, now time.Time) error {
	for r.windows.More() {
		s := step{To: r.next, Now: now.UnixMicro()}
		if r.windows.Lacks() {
			w, fits, err := r.windows.Reload(func(from, to int64) ([]window.Event, error) { return r.reread(ctx, from, to) })
			if err != nil {
				return err
			}
			if !fits {
				s.Skip = &bounds{w.Start, w.End}
			}
		}
		if err := r.step(ctx, nil, s, false); err != nil {
			return err
		}
	}
	return nil
}

// step processes events, and appends the results. again means that the step is a replay, whose state is already saved.
func (r *runner) step(ctx context.Context, list []client.TableEvent, s step, again bool) (err error) {
	before := r.snapshot()
	before.Step = &s
	rows, bad := r.rows(list)
	bad = slices.DeleteFunc(bad, r.knownUnfit)
	var out window.Output
	var res results
	if s.Skip != nil {
		r.windows.Skip(s.Skip.End)
		res.outcomes = []outcome{{bounds: *s.Skip, from: before.Windows.From, failure: tooManyRows(r.windows.Room)}}
	} else if out, err = r.windows.Step(time.UnixMicro(s.Now), rows, s.End); err != nil {
		return err
	}
	r.windows.Pass(s.To)
	r.dirty = r.dirty || len(list) > 0
	res.late = apart(list, slices.DeleteFunc(out.Apart, r.knownApart), bad)
	if len(out.Complete)+len(res.late)+len(res.outcomes) == 0 {
		return nil
	}
	saved := make(chan error, 1)
	if again {
		saved <- nil
	} else {
		go func() { saved <- r.save(ctx, before) }()
	}
	answered, err := r.answer(ctx, out.Complete)
	if bad := <-saved; bad != nil {
		return bad
	}
	if err != nil {
		return err
	}
	res.outcomes = append(res.outcomes, answered...)
	if err := r.publish(ctx, res); err != nil {
		return err
	}
	r.batch++
	r.dirty = true // the saved state has the step still
	return nil
}
