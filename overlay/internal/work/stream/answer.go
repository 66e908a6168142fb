package stream

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxCause bounds the text that says why a window failed, in bytes. The engine may quote a long value.
const maxCause = 1000

// outcome is what became of a window: it has rows, or it failed.
type outcome struct {
	bounds
	from    int64 // position of its first event, or less
	rows    [][]byte
	failure *live.Error
}

// answer runs the query on windows. An error is one of the machine or of the query as a whole, and no window is set aside for it.
func (r *runner) answer(ctx context.Context, windows []window.Window) (all []outcome, err error) {
	for len(windows) > 0 {
		n, size := 0, 0
		for n < len(windows) && (n == 0 || size < maxAsked) {
			for _, e := range windows[n].Events {
				size += len(e.Row)
			}
			n++
		}
		if all, err = r.ask(ctx, all, windows[:n]); err != nil {
			return nil, err
		}
		windows = windows[n:]
	}
	return all, nil
}

// ask runs the query on some windows at once, and adds their outcomes to a list. If the events make it fail, each half is asked by itself,
// until the windows that fail are alone.
func (r *runner) ask(ctx context.Context, all []outcome, windows []window.Window) ([]outcome, error) {
	answers, err := r.engine.Answer(ctx, r.spec, r.query, r.columns, windows)
	failure := live.Failure(err)
	switch half := len(windows) / 2; {
	case err != nil && (failure == nil || ctx.Err() != nil):
		return nil, err
	case err != nil && half > 0:
		if all, err = r.ask(ctx, all, windows[:half]); err != nil {
			return nil, err
		}
		return r.ask(ctx, all, windows[half:])
	}
	for i, w := range windows {
		o := outcome{bounds: bounds{w.Start, w.End}, from: w.Events[0].Position, failure: failure}
		if failure == nil {
			if o.failure = checkRows(answers[i]); o.failure == nil {
				o.rows = answers[i]
			}
		}
		all = append(all, o)
	}
	return all, nil
}

// checkRows returns why a table would not take the rows of a window, or nil.
func checkRows(rows [][]byte) *live.Error {
	for _, row := range rows {
		if len(row) > maxEvent {
			return &live.Error{Problem: fmt.Sprintf("the result has a row of %d bytes, and a table takes %d", len(row), maxEvent), Fix: "select less, such as count(*) instead of list(...)"}
		}
		if why := client.EventFault(row); why != "" {
			return &live.Error{Problem: fmt.Sprintf("a row of the result %s: %s", why, row), Fix: "avoid NaN and Infinity, for instance by a / nullif(b, 0)"}
		}
	}
	return nil
}

// tooManyRows is the failure of a window whose rows do not fit into memory.
func tooManyRows(room int64) *live.Error {
	return &live.Error{
		Problem: fmt.Sprintf("the window has more than %d MiB of rows", room>>20),
		Fix:     "name fewer columns, or run a stream with shorter windows into another table",
	}
}

// cause returns why the window failed.
func (o outcome) cause() string {
	if text := o.failure.Problem; len(text) > maxCause {
		return strings.ToValidUTF8(text[:maxCause], "") + "..."
	}
	return o.failure.Problem
}

// resultRow is what all rows in the tables of results and of failed windows begin with.
type resultRow struct {
	Start time.Time `json:"window_start"`
	End   time.Time `json:"window_end"`
}

// parseResult returns the window of such a row. ok is false if somebody else has appended the row.
func parseResult(row []byte) (b bounds, ok bool) {
	var r resultRow
	ok = json.Unmarshal(row, &r) == nil && !r.Start.IsZero() && !r.End.IsZero()
	return bounds{r.Start.UnixMicro(), r.End.UnixMicro()}, ok
}

// failedRow is a row in the table of failed windows. It says that a window was set aside, or that it has been counted since.
type failedRow struct {
	resultRow
	Cause   string `json:"failed_because,omitempty"`
	Fix     string `json:"fix,omitempty"`
	From    int64  `json:"from,omitempty"` // position from which the table must keep its events for the window to be counted again
	Counted bool   `json:"counted_again,omitempty"`
}

// entry returns the row of the window for the table of failed windows.
func (o outcome) entry(q *live.Question) ([]byte, error) {
	row := failedRow{resultRow: resultRow{q.Local(o.Start), q.Local(o.End)}, Counted: o.failure == nil}
	if o.failure != nil {
		row.Cause, row.Fix, row.From = o.cause(), o.failure.Fix, o.from
	}
	return json.Marshal(row)
}
