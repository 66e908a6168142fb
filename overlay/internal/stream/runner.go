package stream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// lookEvery is how often a runner looks at the end of its table at least, and so how far behind the clock the mark may be.
	lookEvery = time.Second
	// lookPause is the shortest time between two looks.
	lookPause = 10 * time.Millisecond
	// saveEvery is how often a runner saves its state although it has nothing to append, so that a successor has less to read again.
	saveEvery = 5 * time.Second
	// maxStep bounds the events of a step.
	maxStep = 16384
	// readAhead is how many events wait to be taken.
	readAhead = 1024
	// samples is how many events tell which columns there are.
	samples = 1000
)

// runner runs one stream while it holds the stream's lock. It belongs to one goroutine.
type runner struct {
	ring     Ring
	tables   Tables
	spec     client.StreamSpec
	version  string // of the spec's key
	token    client.Token
	peer     string // name of this one
	clock    func() time.Time
	engine   Engine
	question *live.Question

	windows *window.Stream
	columns *live.Columns
	batch   uint64
	next    int64 // position of the next event
	events  chan client.TableEvent
	failure error // why there are no more events; set before events is closed
	saved   time.Time
	dirty   bool      // there is more to save
	due     time.Time // of the windows for which the engine was prepared
}

// run runs the stream until its context ends, the stream is stopped, or something is wrong.
func (r *runner) run(ctx context.Context) error {
	var err error
	if r.question, err = Question(r.spec); err != nil {
		return err
	}
	st, err := r.load(ctx)
	if err == nil && st.Format == 0 {
		st, err = r.begin(ctx)
	}
	if err != nil {
		return err
	}
	if r.windows, err = window.Resume(r.question.Spec, st.Windows); err != nil {
		return err
	}
	r.columns, r.batch, r.next = &st.Columns, st.Batch, st.Windows.From
	r.events = make(chan client.TableEvent, readAhead)
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	defer func() {
		cancel()
		<-done
	}()
	go func() {
		defer close(done)
		r.read(ctx, r.next)
	}()
	if err := r.refill(ctx, st.Windows.Next); err != nil {
		return err
	}
	if st.Step != nil {
		if err := r.repeat(ctx, *st.Step); err != nil {
			return err
		}
	}
	return r.follow(ctx)
}

// Question reads the question of a stream.
func Question(s client.StreamSpec) (*live.Question, error) {
	q, err := live.Parse(s.Question)
	if err != nil {
		return nil, err
	}
	if q.Spec.Delay = s.Delay; q.Table == s.Into || q.Table == s.LateTable() {
		return nil, &live.Error{Problem: fmt.Sprintf("the question follows the table %s, which the stream writes", q.Table), Fix: "write the answers into another table"}
	}
	return q, q.Spec.Check()
}

// named sets the table that a stream reads, if its question is right.
func named(s client.StreamSpec) client.StreamSpec {
	if q, err := live.Parse(s.Question); err == nil {
		s.Table = q.Table
	}
	return s
}

// begin returns the state of a stream that has read nothing. Its first events tell which columns there are.
func (r *runner) begin(ctx context.Context) (st state, err error) {
	var first [][]byte
	from := int64(0)
	for e, err := range r.tables.Read(ctx, client.ReadTableSpec{Table: r.question.Table}) {
		if err != nil {
			return st, err
		}
		if from == 0 {
			from = e.Position
		}
		if first = append(first, e.Data); len(first) == samples {
			break
		}
	}
	if from == 0 {
		info, err := r.tables.Info(ctx, r.question.Table)
		if err != nil {
			return st, err
		}
		from = info.Next
	}
	columns, err := live.Learn(r.question, first, r.spec.Time, r.spec.Text)
	if err != nil {
		return st, err
	}
	st = state{Format: stateFormat, Batch: 1, Columns: *columns, Windows: window.State{From: from, Next: from}}
	return st, r.save(ctx, st)
}

// read hands on the events of the table from a position on, as they come.
func (r *runner) read(ctx context.Context, from int64) {
	defer close(r.events)
	for e, err := range r.tables.Read(ctx, client.ReadTableSpec{Table: r.question.Table, From: from, Follow: true}) {
		if err != nil {
			r.failure = err
			return
		}
		select {
		case r.events <- e:
		case <-ctx.Done():
			r.failure = ctx.Err()
			return
		}
	}
	r.failure = errors.New("the table ended")
}

// take returns the next events, up to a position that the table has. There are at most maxStep.
func (r *runner) take(ctx context.Context, to int64) (list []client.TableEvent, err error) {
	for r.next < to && len(list) < maxStep {
		select {
		case e, ok := <-r.events:
			if !ok {
				return nil, r.failure
			}
			list = append(list, e)
			r.next = e.Position + 1
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return list, nil
}

// refill reads the events of the open windows again.
func (r *runner) refill(ctx context.Context, to int64) error {
	for r.next < to {
		list, err := r.take(ctx, to)
		if err != nil {
			return err
		}
		rows, _ := r.rows(list)
		if err := r.windows.Refill(rows); err != nil {
			return err
		}
	}
	return nil
}

// unfit is an event that the question cannot use.
type unfit struct {
	event client.TableEvent
	why   string
}

// rows returns the events as windows have them, and those that do not fit.
func (r *runner) rows(list []client.TableEvent) (rows []window.Event, bad []unfit) {
	for _, e := range list {
		row, err := r.columns.Take(r.question, e.Data)
		if err != nil {
			bad = append(bad, unfit{e, err.Error()})
			continue
		}
		rows = append(rows, window.Event{Position: e.Position, Time: row.Time, Row: row.Cells})
	}
	return rows, bad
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
		// Whatever is appended later than this is not in the table yet, or is below the end that the table has next.
		now := r.clock()
		var info client.TableInfo
		err := r.patiently(ctx, func(ctx context.Context) (err error) {
			info, err = r.tables.Info(ctx, r.question.Table)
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
			for r.windows.More() {
				if err := r.step(ctx, nil, step{To: r.next, Now: now.UnixMicro()}, false); err != nil {
					return err
				}
			}
		}
		if r.dirty && time.Since(r.saved) > saveEvery {
			if err := r.save(ctx, r.snapshot()); err != nil {
				return err
			}
			r.dirty = false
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

// step takes in events, and appends what they give. again says that the state before it is saved.
func (r *runner) step(ctx context.Context, list []client.TableEvent, s step, again bool) error {
	before := r.snapshot()
	before.Step = &s
	rows, bad := r.rows(list)
	out, err := r.windows.Step(time.UnixMicro(s.Now), rows, s.End)
	if err != nil {
		return err
	}
	r.windows.Pass(s.To)
	r.dirty = r.dirty || len(list) > 0
	if len(out.Complete)+len(out.Apart)+len(bad) == 0 {
		return nil
	}
	saved := make(chan error, 1)
	if again {
		saved <- nil
	} else {
		go func() { saved <- r.save(ctx, before) }()
	}
	answers, err := r.answer(ctx, out.Complete)
	if bad := <-saved; bad != nil {
		return bad
	}
	if err != nil {
		return err
	}
	if err := r.append(ctx, r.spec.LateTable(), apart(list, out.Apart, bad)); err != nil {
		return err
	}
	if err := r.append(ctx, r.spec.Into, answers); err != nil {
		return err
	}
	r.batch++
	r.dirty = true // the saved state has the step still
	return nil
}
