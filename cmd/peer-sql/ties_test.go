package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// wholeRows returns the answer of the whole query, as peer-sql gives it. It also compares that with DuckDB's answer to the query as it was
// written: in order if the query leaves none open, and else as a set, unless a limit chooses among equal rows.
func (d *database) wholeRows(t testing.TB, query string, ordered bool) string {
	t.Helper()
	d.ask.SQL = query
	need, err := d.parse()
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	columns, err := d.columns(t.Context(), d.queryText())
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	given := inputs{Tables: slices.DeleteFunc(slices.Clone(d.tables), func(t table) bool { return !slices.Contains(need.Files, t.Name) })}
	text := d.tieBroken(t.Context(), given, columns.Columns)
	rows := d.rows(t, text)
	if text != d.queryText() && (ordered || !strings.Contains(query, "limit")) {
		if plain := d.rows(t, d.queryText()); plain != rows && (ordered || sorted(plain) != sorted(rows)) {
			t.Errorf("%s\n%s\nwant\n%s\nby %s", query, rows, plain, text)
		}
	}
	return rows
}

// Rows that a query leaves in any order come in the same one whole, distributed, in one part and on several threads.
func TestTies(t *testing.T) {
	d := newDatabase(t)
	var files []string
	for i := range 4 {
		files = append(files, fmt.Sprintf("select (hash(n) %% 9973)::int as id, (hash(n + 1) %% 40)::int as k, (n %% 11) / 4 as x from range(%d, %d) r(n)", i*3000, i*3000+3000))
	}
	d.add(t, "t", files...)
	for _, query := range []string{
		"select id from 't' order by k limit 500",
		"from 't' order by k desc limit 50 offset 280",
		"select x, id from 't' order by k",
		"select id % 500 as g, count(*) as n from 't' group by g",
		"select x, count(*) as n, first(id) as f from 't' group by x, k order by n limit 30",
		"select id % 3 as k, count(*) as n from 't' group by k, id order by k",
		"select k, x from 't' group by k, x order by x desc, 1",
		"select distinct id % 300 as g, k from 't'",
		"select sum(id) as s from (from 't' order by k limit 500)",
		"with top as (select id, k from 't' order by k limit 500) select id + 1 as n from top where id > 9",
		"select n, g from (select id % 500 as g, count(*) as n from 't' group by g) where n > 20",
		"select id, current_date > date '2000-01-01' as late from 't' order by k limit 500",
	} {
		p, err := d.planned(t, query)
		if err != nil {
			t.Errorf("%s: %v", query, err)
			continue
		}
		d.compare(t, query, p, false, 2, 4)
		_, _, want, _ := d.prepared(t, query)
		d.compare(t, query, d.onePart(t.Context(), inputs{Tables: d.tables}, want.Columns), false, 1)
		whole := d.wholeRows(t, query, false)
		if text, err := d.deterministic(t.Context(), inputs{Tables: d.tables}, want.Columns); err == nil && d.rows(t, text) != whole {
			t.Errorf("%s has another order for several threads: %s", query, text)
		}
	}
}
