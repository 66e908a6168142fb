package live

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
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

// Study asks the engine how the query uses its columns, which affects their types. Call it before the query gets events.
func (q *Question) Study(ctx context.Context, e Engine) (err error) {
	q.use, err = q.usesOf(ctx, e, eventsName)
	return err
}

// usesOf returns how the query uses the columns of the events, or of a file that it joins.
func (q *Question) usesOf(ctx context.Context, e Engine, table string) (func(string, int) tabular.Use, error) {
	text := fmt.Sprintf("select * from (%s%s as (select *, 0 as %s, 0 as %s from '%s')%s\n)", q.before, name(q.Table), startColumn, endColumn, eventsName, q.after)
	return sql.Uses(ctx, sql.Question{SQL: text, Engine: e.Path, Cache: e.Folder, Memory: e.Memory}, table)
}

// Copy reads the files that one of Question.Files stands for, and returns Parquet files with their rows, which it writes into the folder of the
// engine. stdin is for the name "-". The error is a *tabular.Error if the query must not use a column as it does.
func (q *Question) Copy(ctx context.Context, e Engine, name string, stdin io.Reader) (files []string, err error) {
	o := q.options
	if o.Use, err = q.usesOf(ctx, e, name); err != nil && !errors.Is(err, sql.ErrNoEngine) {
		return nil, err
	}
	t, files, err := sql.Copy(ctx, sql.Question{Options: o, Stdin: stdin}, name, e.Folder)
	if err != nil {
		return nil, err
	}
	for i, c := range t.Columns {
		switch {
		case c.Doubt != nil && q.Uses(c.Name):
			return nil, withoutBadFlag(*c.Doubt)
		case c.Unread != nil && (o.Use == nil && q.Uses(c.Name) || o.Use != nil && byValue(o.Use(c.Name, i))):
			return nil, withoutBadFlag(*c.Unread)
		}
	}
	return files, nil
}

// badFlag matches the advice of package tabular to use --bad, which a stream does not have.
var badFlag = regexp.MustCompile(`, --bad FILE[^,;]*`)

func withoutBadFlag(e tabular.Error) *tabular.Error {
	e.Fix = badFlag.ReplaceAllString(e.Fix, "")
	return &e
}

// stored returns the name of a column in the file of events. One that has to stay text gets a name of its own, since Options.Text also holds
// for the joined files.
func (q *Question) stored(c Column) string {
	if q.types[strings.ToLower(c.Name)] == "" && q.staysText(c, true) {
		return "chorus text " + c.Name
	}
	return c.Name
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
			o.Text = append(o.Text, q.stored(c))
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
