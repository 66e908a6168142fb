package sql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
)

// The names of the helper columns that reread adds.
const (
	rowNumber = "chorus row"
	wholeRow  = "chorus cells" // makes a row complete in the file of Options.Bad
)

// reread reads some columns of a Parquet table again by the rules for cells, and returns the table with these in place of the old ones: see
// tabular.Table.Reread. The engine writes the cells as JSON Lines, package tabular types them, and the engine joins them to their rows.
func (q Question) reread(ctx context.Context, t *tabular.Table, in input, indexes []int) (input, error) {
	folder, err := os.MkdirTemp(q.folder, "reread-")
	if err == nil {
		folder, err = filepath.Abs(folder)
	}
	if err == nil {
		err = q.attach(&in)
	}
	if err != nil {
		return in, err
	}
	var cells, replaced []string
	at := make(map[string]int)
	for _, i := range indexes {
		c := quoteName(t.Columns[i].Name)
		cells, replaced, at[t.Columns[i].Name] = append(cells, c+"::varchar as "+c), append(replaced, "typed."+c+" as "+c), i
	}
	if q.Options.Bad != nil {
		cells = append(cells, "to_json(stored)::varchar as "+quoteName(wholeRow))
	}
	stored, number := in, quoteName(rowNumber)
	stored.Name = "stored"
	file, err := q.convert(ctx, folder, "cells.jsonl", fmt.Sprintf("select row_number() over () as %s, %s from 'stored'", number, strings.Join(cells, ", ")), stored)
	if err != nil {
		return in, err
	}
	o := q.Options
	o.Format, o.Encoding, o.Only, o.Progress = "jsonl", "", nil, nil
	o.Use = func(column string, _ int) tabular.Use {
		if i, ok := at[column]; ok {
			return q.Options.Use(column, i)
		}
		return tabular.Use{}
	}
	again, err := tabular.Open(ctx, []string{file}, o, folder)
	if err != nil {
		return in, inRow(err, in.Name)
	}
	typed := input{Name: "typed"}
	if typed.Files, err = again.Write(ctx, folder); err != nil {
		return in, inRow(err, in.Name)
	}
	for _, c := range again.Columns {
		if i, ok := at[c.Name]; ok {
			t.Columns[i] = rejudged(t.Columns[i], c, o, in.Name)
		}
	}
	file, err = q.convert(ctx, folder, "rows.parquet", fmt.Sprintf(
		"select old.* exclude (%[1]s) replace (%[2]s) from (select *, row_number() over () as %[1]s from 'stored') as old join 'typed' on old.%[1]s = typed.%[1]s order by old.%[1]s",
		number, strings.Join(replaced, ", ")), stored, typed)
	return input{Name: in.Name, Files: []string{file}}, err
}

// rejudged returns a column with its newly inferred type. If the cells now look like plain text, the column keeps its old doubt, because a
// copy may hold only some of the original's rows.
func rejudged(old, c tabular.Column, o tabular.Options, table string) tabular.Column {
	if kind, _, _ := o.TypeOf(c.Name); kind == "" && c.Type.Name == "VARCHAR" && c.Doubt == nil && c.Unread == nil && !c.Numeric && !old.Numeric {
		return old
	}
	for _, e := range []*tabular.Error{c.Doubt, c.Unread} {
		if e != nil {
			_ = inRow(e, table) // it changes e
		}
	}
	old.Type, old.Doubt, old.Unread, old.Form, old.Numeric = c.Type, c.Doubt, c.Unread, c.Form, c.Numeric
	return old
}

// inRow makes an error about a line of the cells name the table, whose rows have the same numbers.
func inRow(err error, table string) error {
	if e := (*tabular.Error)(nil); errors.As(err, &e) {
		e.File, e.Cell = table, 0
	}
	return err
}

// convert has another engine write the rows of a query to a file in a folder, and returns its path.
func (q Question) convert(ctx context.Context, folder, file, query string, tables ...input) (string, error) {
	c, _, err := q.begin(ctx, query, folder)
	if err != nil {
		return "", err
	}
	defer c.end()
	return filepath.Join(folder, file), c.call(ctx, inputs{Tables: tables, Out: file}, new(answer))
}

// quoteName writes the name of a column in SQL.
func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
