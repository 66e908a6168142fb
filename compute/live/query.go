package live

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/compute/window"
)

// Question is a parsed query over the windows of a table.
type Question struct {
	Table string      // the table of events that it reads
	Files []string    // names in single quotes that stand for tables, each once
	Spec  window.Spec // Delay is for the caller to set

	before, after string // the query's text around the definition of that table
	all           bool   // it may work with any column
	place         int    // offset of `from`, if several windows can run in one pass; else 0
	onePass       string // replaces after in one pass
	names         map[string]bool
	tokens        []token

	// Configure sets these. The keys are names of columns in lower case.
	options tabular.Options
	types   map[string]string             // the entries of Options.Types
	readers map[string]tabular.TimeReader // of the columns that these make dates or times
	times   tabular.TimeReader            // of other columns

	use func(column string, index int) tabular.Use // nil until Study
}

// Error tells what is wrong with a query, and what to do.
type Error struct{ Problem, Fix string }

// Error implements error.
func (e *Error) Error() string { return e.Problem }

// maxSQL bounds the text of a query, in bytes: it is asked for several windows at once.
const maxSQL = 64 << 10

// Parse reads a query.
func Parse(sql string) (*Question, error) {
	if len(sql) > maxSQL {
		return nil, &Error{fmt.Sprintf("the query has %d bytes, and at most %d are taken", len(sql), maxSQL), "join a file that has the values instead of listing them"}
	}
	list := tokens(sql)
	for len(list) > 0 && list[len(list)-1].is(";") {
		sql, list = sql[:list[len(list)-1].from], list[:len(list)-1]
	}
	q := &Question{names: make(map[string]bool), tokens: list}
	calls, err := q.windows(list)
	if err != nil {
		return nil, err
	}
	r := refer(list)
	switch tables := r.names(); {
	case len(tables) == 0 || tables[0] == "": // `from ""`
		return nil, &Error{"the query reads no table that grows", "name one without quotes: select page, count(*) from clicks group by page, window(1 minute)"}
	case len(tables) > 1:
		return nil, &Error{fmt.Sprintf("the query follows %s and %s, and can follow one table only", tables[0], tables[1]), "join a file: join 'pages.csv' on ..."}
	default:
		q.Table = tables[0]
	}
	q.Files = r.files
	q.columns(list, r)
	q.findTogether(list, r)
	q.rewrite(sql, list, calls)
	return q, nil
}

// call is where window(...) stands.
type call struct{ from, to int }

// windows finds the calls of window, which have to agree.
func (q *Question) windows(list []token) (calls []call, err error) {
	for i := 0; i+1 < len(list); i++ {
		if !list[i].is("window") || !list[i+1].is("(") {
			continue
		}
		to := i + 2
		for to < len(list) && !list[to].is(")") {
			to++
		}
		if to == len(list) {
			return nil, &Error{"window( is not closed", "window(1 minute)"}
		}
		spec, err := readSpec(list[i+2 : to])
		if err != nil {
			return nil, err
		}
		if len(calls) > 0 && spec != q.Spec {
			return nil, &Error{"the query has two kinds of windows, and can have one", "write the same in each window(...)"}
		}
		q.Spec = spec
		calls = append(calls, call{list[i].from, list[to].to})
		i = to
	}
	if len(calls) == 0 {
		return nil, &Error{"the query has no window", "add one to the groups: group by page, window(1 minute)"}
	}
	return calls, nil
}

// columns notes which columns the query may work with. Names of functions and keywords among them do no harm.
func (q *Question) columns(list []token, r *references) {
	for i, t := range list {
		var before, next token
		if i > 0 {
			before = list[i-1]
		}
		if i+1 < len(list) {
			next = list[i+1]
		}
		switch {
		case t.kind == word || t.kind == quoted:
			name := strings.ToLower(t.text)
			q.names[name] = true
			row := r.aliases[name] && !r.places[i] && !next.is(".") // the name of a table means its whole rows
			q.all = q.all || row || t.kind == word && slices.Contains([]string{"columns", "natural", "pivot", "unpivot", "describe", "summarize"}, t.text)
		case t.is("*"):
			// It is all columns, unless it multiplies or stands in count(*).
			operand := before.kind == number || before.kind == quoted || before.kind == text || before.is(")") || before.is("]") ||
				before.kind == word && !slices.Contains([]string{"select", "distinct", "all"}, before.text)
			q.all = q.all || !operand && !(before.is("(") && next.is(")"))
		}
	}
	if len(list) > 0 && list[0].is("from") && !slices.ContainsFunc(list, func(t token) bool { return t.is("select") }) {
		q.all = true // `from clicks` alone
	}
}

// Uses reports whether the query may work with a column.
func (q *Question) Uses(column string) bool { return q.all || q.names[strings.ToLower(column)] }

// rewrite puts the column window_start in the place of window(...), and finds where the table can be defined.
func (q *Question) rewrite(sql string, list []token, calls []call) {
	place := 0
	q.before, q.after = "with ", " "
	if list[0].is("with") {
		place = list[0].to
		if len(list) > 1 && list[1].is("recursive") {
			place = list[1].to
		}
		q.before, q.after = sql[:place]+" ", ", "
	}
	var edits []edit
	for _, c := range calls {
		edits = append(edits, edit{c.from, c.to, startColumn})
	}
	q.after += apply(sql, place, edits)
	if q.place > 0 {
		edits = append(edits, edit{q.place, q.place, ", any_value(" + mark + ") as " + mark + " "})
		slices.SortFunc(edits, func(a, b edit) int { return a.from - b.from })
		q.onePass = " " + apply(sql, place, edits)
	}
}

// edit puts a text in the place of another.
type edit struct {
	from, to int
	text     string
}

// apply returns a text from a place on, with edits in their order.
func apply(sql string, at int, edits []edit) string {
	var b strings.Builder
	for _, e := range edits {
		b.WriteString(sql[at:e.from] + e.text)
		at = e.to
	}
	return b.String() + sql[at:]
}

// The columns that the table has besides its own.
const (
	startColumn = "window_start"
	endColumn   = "window_end"
)
