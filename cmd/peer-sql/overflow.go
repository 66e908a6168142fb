package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
)

// overflow matches DuckDB's errors for a result that has more than 18 digits. DuckDB calculates in 64 bits as long as both operands fit into
// them, since 128 bits take several times as long.
var overflow = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`Overflow in \w+ of DECIMAL\(18\)|(Could not cast|Casting) value .* DECIMAL\(18,`)
})

// saveExact is save. If decimals overflow, it runs the query again with 38 digits in all decimal columns, and updates the columns of a.
func (e *engine) saveExact(ctx context.Context, query string, given inputs, a *answer) (err error) {
	if err = e.save(ctx, query, given.Out, a); err == nil || !overflow().MatchString(err.Error()) {
		return err
	}
	if widened, wrong := e.widen(ctx, given.Tables); wrong != nil || !widened {
		return err
	}
	if given.Threads == 0 { // a partial query must keep the types that the other tasks have
		query = withTypes(query, a.Columns)
	}
	wide, err := e.columns(ctx, query)
	if err != nil {
		return err
	}
	a.Columns = wide.Columns
	return e.save(ctx, query, given.Out, a)
}

// widen gives 38 digits to the decimal columns of tables. It reports whether there are any.
func (e *engine) widen(ctx context.Context, tables []table) (widened bool, err error) {
	for _, t := range tables {
		added, err := e.pathColumns(ctx, t.Paths)
		if err != nil {
			return false, err
		}
		has, err := e.columns(ctx, t.rows(added))
		if err != nil {
			return false, err
		}
		for i, c := range has.Columns {
			if strings.HasPrefix(c.Type, "DECIMAL(") {
				_, scale, _ := strings.Cut(c.Type, ",")
				has.Columns[i].Type, widened = "DECIMAL(38,"+scale, true
			}
		}
		if err := e.do(ctx, "create or replace view "+name(t.Name)+" as "+withTypes(t.rows(added), has.Columns)); err != nil {
			return false, err
		}
	}
	return widened, nil
}

// withTypes returns a query whose decimals have the types of columns.
func withTypes(query string, columns []column) string {
	inside, outside := make([]string, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		inside[i] = fmt.Sprint("c", i)
		if outside[i] = "typed." + inside[i]; strings.HasPrefix(c.Type, "DECIMAL(") {
			outside[i] += "::" + c.Type
		}
		outside[i] += " as " + name(c.Name)
	}
	return fmt.Sprintf("select %s from (%s\n) as typed(%s)", strings.Join(outside, ", "), query, strings.Join(inside, ", "))
}
