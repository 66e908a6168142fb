package live

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
)

// Configure sets the time zone of the query, such as "Europe/Berlin" or "" for UTC, and how its values are read: by Text, Types, Null, Dates and
// Decimal of the options. It is called before the query gets events. The error is an *Error.
func (q *Question) Configure(zone string, o tabular.Options) (err error) {
	if q.Spec.Zone, err = loadZone(zone); err != nil {
		return err
	}
	var wrong *tabular.Error
	if _, err = tabular.NewTimeReader("", o); errors.As(err, &wrong) {
		return &Error{wrong.Problem, wrong.Fix}
	}
	if q.times, err = tabular.NewTimeReader("", tabular.Options{Dates: o.Dates}); err != nil {
		return err
	}
	q.options, q.types, q.readers = o, make(map[string]string), make(map[string]tabular.TimeReader)
	for _, flag := range o.Types {
		for at := range len(flag) { // the name of the column may have = in it
			if flag[at] != '=' {
				continue
			}
			column := strings.ToLower(flag[:at])
			kind, _, _ := o.TypeOf(column)
			if kind != "" {
				q.types[column] = flag
			}
			if kind == "date" || strings.HasPrefix(kind, "timestamp") {
				q.readers[column], _ = tabular.NewTimeReader(column, o) // the options are right
			}
		}
	}
	return nil
}

// Study asks the engine how the query uses its columns, which has a say in their types. It is called before the query gets events.
func (q *Question) Study(ctx context.Context, e Engine) (err error) {
	text := fmt.Sprintf("select * from (%s%s as (select *, 0 as %s, 0 as %s from '%s')%s\n)", q.before, name(q.Table), startColumn, endColumn, eventsName, q.after)
	q.use, err = sql.Uses(ctx, sql.Question{SQL: text, Engine: e.Path, Cache: e.Folder, Memory: e.Memory}, eventsName)
	return err
}

// readAs returns the options by which package tabular reads the events of windows.
func (q *Question) readAs(columns *Columns) tabular.Options {
	o := tabular.Options{Dates: q.options.Dates, Decimal: q.options.Decimal}
	for _, c := range columns.List {
		switch flag := q.types[strings.ToLower(c.Name)]; {
		case c.hidden():
		case flag != "":
			o.Types = append(o.Types, flag)
		case q.staysText(c, true):
			o.Text = append(o.Text, c.Name)
		}
	}
	return o
}

// checkTypes returns an error if the options give a type to a column that the stream does not read.
func (q *Question) checkTypes(columns *Columns) error {
	for _, flag := range q.options.Types {
		named := func(column string) bool { return q.types[strings.ToLower(column)] == flag }
		known := named(columns.Time) || slices.ContainsFunc(columns.List, func(c Column) bool { return named(c.Name) })
		for column := range q.names {
			known = known || named(column)
		}
		if !known {
			return &Error{fmt.Sprintf("--type %s names no column that the query uses", flag), "correct the name of the column, or leave the flag out"}
		}
	}
	return nil
}
