package spelled

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"
)

// Query is a query with its true answer.
type Query struct {
	text    string // with %s for the table
	columns []string
	rows    [][]any // of nil, int, string, *big.Rat and time.Time
	inexact bool    // amounts are floats
}

// Text returns the query for a table.
func (q Query) Text(table string) string { return fmt.Sprintf(q.text, table) }

// figure is a value that a query computes from some rows.
type figure struct {
	name, sql string
	needs     string // a column
	of        func([]row) any
}

func orNull(v *big.Rat) any {
	if v == nil {
		return nil
	}
	return v
}

func withAmount(rows []row) []row {
	return slices.DeleteFunc(slices.Clone(rows), func(w row) bool { return w.amount == nil })
}

func byAmount(a, b row) int { return a.amount.Cmp(b.amount) }
func byTime(a, b row) int   { return a.at.Compare(b.at) }

func extreme(choose func([]row, func(a, b row) int) row) func([]row) any {
	return func(rows []row) any {
		if rows = withAmount(rows); len(rows) == 0 {
			return nil
		}
		return choose(rows, byAmount).amount
	}
}

var figures = []figure{
	{"n", "count(*)", "id", func(rows []row) any { return len(rows) }},
	{"total", "sum(amount)", "amount", func(rows []row) any { return orNull(sum(rows)) }},
	{"least", "min(amount)", "amount", extreme(slices.MinFunc)},
	{"most", "max(amount)", "amount", extreme(slices.MaxFunc)},
	{"earliest", "min(t)", "t", func(rows []row) any { return slices.MinFunc(rows, byTime).at }},
	{"latest", "max(t)", "t", func(rows []row) any { return slices.MaxFunc(rows, byTime).at }},
	{"codes", "count(distinct code)", "code", func(rows []row) any { return len(groups(rows, func(w row) string { return w.code })) }},
}

// groups returns the rows of each key, in the order of the keys.
func groups(rows []row, key func(row) string) (all [][]row) {
	by := make(map[string][]row)
	for _, w := range rows {
		by[key(w)] = append(by[key(w)], w)
	}
	for _, k := range slices.Sorted(maps.Keys(by)) {
		all = append(all, by[k])
	}
	return all
}

// Totals returns a query with counts, sums and extremes for each region. One time in three it has no sum, since a reader may choose
// types by the use.
func (c *Case) Totals() Query {
	q := c.grouped(func(w row) string { return w.region }, oneIn(c.r, 3))
	q.text += " group by region order by region"
	return q
}

// Daily returns the same for each day and region: as the query of a stream, and as one for the closed table.
func (c *Case) Daily(zone *time.Location) (stream, closed Query) {
	if c.times != instants {
		zone = time.UTC // times without a zone are those of the place
	}
	stream = c.grouped(func(w row) string { return w.at.In(zone).Format(time.DateOnly) + w.region }, oneIn(c.r, 3))
	closed = stream
	stream.text += " group by region, window(1 day)"
	closed.text += " group by region, date_trunc('day', t) order by date_trunc('day', t), region"
	return stream, closed
}

func (c *Case) grouped(key func(row) string, noSum bool) Query {
	q := Query{text: "select region", columns: []string{"region"}, inexact: c.amounts == floats}
	all := groups(c.rows, key)
	for _, rows := range all {
		q.rows = append(q.rows, []any{rows[0].region})
	}
	for _, f := range figures {
		if !slices.Contains(c.columns, f.needs) || noSum && f.name == "total" {
			continue
		}
		q.text, q.columns = q.text+", "+f.sql+" as "+f.name, append(q.columns, f.name)
		for i, rows := range all {
			q.rows[i] = append(q.rows[i], f.of(rows))
		}
	}
	q.text += " from %s"
	return q
}

// Listing returns a query that shows texts, and orders or filters the rows by their amounts or times.
func (c *Case) Listing() Query {
	q, rows := Query{columns: []string{"id", "region"}}, slices.Clone(c.rows)
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.id, b.id) })
	wide := slices.Contains(c.columns, "t")
	if wide {
		q.columns = append(q.columns, "code", "note")
	}
	q.text = "select " + strings.Join(q.columns, ", ") + " from %s "
	switch way := c.r.IntN(4); {
	case way == 0 && wide:
		q.text += "order by t, id"
		slices.SortStableFunc(rows, byTime)
	case way == 1 && wide:
		bound, text := time.Date(2024, 1, 5, 0, 0, 0, 0, time.UTC), "2024-01-05"
		if c.times == clocks {
			bound, text = time.Date(0, 1, 1, 9, 30, 0, 0, time.UTC), "09:30:00"
		}
		q.text += "where t >= '" + text + "' order by id"
		rows = slices.DeleteFunc(rows, func(w row) bool { return w.at.Before(bound) })
	case way == 2:
		q.text += "where amount > 20 order by id"
		rows = slices.DeleteFunc(withAmount(rows), func(w row) bool { return w.amount.Cmp(big.NewRat(20, 1)) <= 0 })
	default:
		q.text += "where amount is not null order by amount, id"
		rows = withAmount(rows)
		slices.SortStableFunc(rows, byAmount)
	}
	for _, w := range rows {
		var note any
		if w.note != "" {
			note = w.note
		}
		q.rows = append(q.rows, []any{w.id, w.region, w.code, note}[:len(q.columns)])
	}
	return q
}

// Check returns an error unless rows are the true answer. They are JSON objects, whose numbers are of type json.Number.
func (q Query) Check(rows []map[string]any) error {
	if len(rows) != len(q.rows) {
		return fmt.Errorf("%d rows, want %d: %v", len(rows), len(q.rows), rows)
	}
	for i, want := range q.rows {
		for j, column := range q.columns {
			if got := rows[i][column]; !q.equal(got, want[j]) {
				if v, ok := want[j].(*big.Rat); ok {
					want[j] = v.FloatString(16)
				}
				return fmt.Errorf("row %d, column %s: %#v, want %v", i+1, column, got, want[j])
			}
		}
	}
	return nil
}

// answerLayouts are the ways in which an answer may write a time. None of them reads in two ways.
var answerLayouts = []string{
	time.DateOnly, time.TimeOnly, time.DateTime, time.DateTime + "Z07", time.DateTime + "Z07:00", time.DateTime + " UTC",
	"2006-01-02T15:04:05", time.RFC3339, "2006-01-02T15:04:05Z0700",
}

func (q Query) equal(got, want any) bool {
	switch want := want.(type) {
	case int:
		return got == json.Number(fmt.Sprint(want))
	case *big.Rat:
		v, ok := new(big.Rat).SetString(fmt.Sprint(got))
		if !ok {
			return false
		}
		off, _ := v.Sub(v, want).Float64()
		return v.Sign() == 0 || q.inexact && max(off, -off) < 1e-8
	case time.Time:
		return slices.ContainsFunc(answerLayouts, func(layout string) bool {
			at, err := time.Parse(layout, fmt.Sprint(got))
			return err == nil && at.Sub(want).Abs() < time.Microsecond // the engine's instants have no nanoseconds
		})
	default:
		return got == want
	}
}
