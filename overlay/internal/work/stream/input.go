package stream

import (
	"context"
	"errors"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/overlay/client"
)

var errTableEnded = errors.New("the table ended")

// read hands on the events of the table from a position on, as they come.
func (r *runner) read(ctx context.Context, from int64) {
	defer close(r.events)
	for e, err := range r.tables.Read(ctx, client.ReadTableSpec{Table: r.query.Table, From: from, Follow: true}) {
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
	r.failure = errTableEnded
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

// unfit is an event that the query cannot use.
type unfit struct {
	event client.TableEvent
	why   string
	timed bool  // it has a time
	time  int64 // in microseconds since 1970
}

// rows returns the events as windows have them, and those that do not fit.
func (r *runner) rows(list []client.TableEvent) (rows []window.Event, bad []unfit) {
	for _, e := range list {
		row, err := r.columns.Take(r.query, e.Data)
		if err != nil {
			var m *live.Misfit
			bad = append(bad, unfit{e, err.Error(), errors.As(err, &m) && m.Timed, row.Time})
			continue
		}
		rows = append(rows, window.Event{Position: e.Position, Time: row.Time, Row: row.Cells})
	}
	return rows, bad
}

// reread returns the events from one position up to another, as windows have them.
func (r *runner) reread(ctx context.Context, from, to int64) (rows []window.Event, err error) {
	if from >= to {
		return nil, nil
	}
	for e, err := range r.tables.Read(ctx, client.ReadTableSpec{Table: r.query.Table, From: from, Follow: true}) {
		if err != nil {
			return nil, err
		}
		row, _ := r.rows([]client.TableEvent{e})
		if rows = append(rows, row...); e.Position+1 == to {
			return rows, nil
		}
	}
	return nil, errTableEnded
}
