package live

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/compute/window"
)

// errLargeAnswer refuses the rows of some windows that do not fit into memory together.
var errLargeAnswer = &sql.Error{Kind: sql.KindMemory, Text: fmt.Sprintf("the answer for a window has more than %d MiB", maxAnswer>>20)}

// Failure returns the cause if an error of [Question.Answer] comes from the events of a window, such as a value that cannot be cast. Other
// windows may succeed then. It returns nil if the machine has failed, or if the query would fail on any events.
func Failure(err error) *Error {
	var engine *sql.Error
	var cell *tabular.Error
	switch {
	case errors.Is(err, errLargeAnswer):
		return &Error{err.Error(), "select less, such as count(*) instead of list(...)"}
	case errors.As(err, &engine) && engine.Kind == sql.KindQuestion && !isError(engine, "Parser") && !isError(engine, "Catalog"):
		return &Error{engine.Text, "correct the query; try_cast gives null where a cast fails"}
	case errors.As(err, &cell) && cell.File == "" && cell.Column != "": // see Answer
		return &Error{cell.Error(), cell.Fix}
	}
	return nil
}

// isError reports whether an error of the engine is of one of DuckDB's classes.
func isError(e *sql.Error, class string) bool { return strings.HasPrefix(e.Text, class+" Error") }

// Prove runs the query on sample events, so that its errors show before the stream starts. What the engine refuses is a *live.Error. That
// wraps a *Misfit if only some values are the cause, so that other windows may succeed.
func (q *Question) Prove(ctx context.Context, e Engine, columns *Columns, events [][]byte) error {
	w := window.Window{Start: 0, End: q.Spec.Size.Microseconds()}
	trial := Columns{Time: columns.Time, Dates: columns.Dates, List: slices.Clone(columns.List)}
	var untimed *Misfit
	for i, event := range events {
		var m *Misfit
		if row, err := trial.Take(q, event); err == nil {
			w.Events = append(w.Events, window.Event{Position: int64(i), Row: row.Cells})
		} else if errors.As(err, &m) && !m.Timed && untimed == nil {
			untimed = m
		}
	}
	if len(w.Events) == 0 && untimed != nil {
		return &Error{"no event of the table can be counted: " + untimed.Problem, "name the column with --time COLUMN, and its format with --type COLUMN=timestamp:FORMAT"}
	}
	if err := q.checkTypes(&trial); err != nil {
		return err
	}
	if len(w.Events) == 0 {
		w.Events = []window.Event{{}}
	}
	_, err := q.Answer(ctx, e, &trial, []window.Window{w})
	var bad *sql.Error
	var file *tabular.Error
	switch {
	case errors.As(err, &bad) && (bad.Kind == sql.KindQuestion || bad.Kind == sql.KindRefused):
		refusal := &Error{bad.Text, "correct the query"}
		if isError(bad, "Conversion") || isError(bad, "Invalid Input") || isError(bad, "Out of Range") {
			return valueError{refusal}
		}
		return refusal
	case errors.As(err, &file):
		refusal := &Error{file.Error(), file.Fix}
		// Without the events only the examples are left. If these do not fail the query, other windows may succeed.
		if _, err := q.Answer(ctx, e, &trial, []window.Window{{Events: []window.Event{{}}}}); err == nil {
			return valueError{refusal}
		}
		return refusal
	}
	return err
}

// valueError is an *Error that is a *Misfit as well.
type valueError struct{ err *Error }

// Error implements error.
func (v valueError) Error() string { return v.err.Problem }

// Unwrap returns both forms of the error.
func (v valueError) Unwrap() []error { return []error{v.err, &Misfit{Problem: v.err.Problem}} }
