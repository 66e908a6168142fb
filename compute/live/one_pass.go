package live

import (
	"slices"
	"strings"
)

// A stream that catches up on a backlog completes many windows at once. A subquery for each costs the engine a few milliseconds. Most queries
// group by the window anyway. One pass over all windows then gives the same rows, if it also selects the window's number.

// apartWords are the keywords that rule out one pass. With them a result row may depend on rows outside its group, or appear without any
// event.
var apartWords = []string{
	"limit", "offset", "fetch", "over", "qualify", "union", "intersect", "except", "with", "sample", "tablesample", "rollup", "cube", "grouping", "sets",
	"pivot", "unpivot", "lateral", "right", "full", "semi", "anti", "asof", "positional", "natural", "values",
}

// findTogether sets q.place if the query can run on several windows in one pass. It is conservative: a missed query costs time, but never
// changes a result.
func (q *Question) findTogether(list []token, r *references) {
	selects, froms, depth, from, group := 0, 0, 0, -1, -1
	for i, t := range list {
		switch {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case t.is("select"):
			selects++
		case t.is("from") && depth == 0 && !list[max(i-1, 0)].is("distinct"):
			froms++
			from = i
		case t.is("group") && depth == 0:
			group = i
		case t.is("on") && list[max(i-1, 0)].is("distinct"):
			return
		case t.kind == word && slices.Contains(apartWords, t.text):
			return
		}
	}
	if q.all || selects != 1 || !list[0].is("select") || froms != 1 || r.clauses != 1 || len(r.tables) != 1 || group < from || !r.places[from+1] || list[from-1].is(",") || group+2 >= len(list) {
		return
	}
	items := split(list[group+2:])
	if len(items) == 1 && len(items[0]) == 1 && items[0][0].is("all") {
		items = split(list[1:from])
	}
	if slices.ContainsFunc(items, isWindow) {
		q.place = list[from].from
	}
}

// split cuts a list at its commas, and ends where the next clause begins.
func split(list []token) (items [][]token) {
	depth, at := 0, 0
	for i, t := range list {
		switch {
		case t.is("("), t.is("["), t.is("{"):
			depth++
		case t.is(")"), t.is("]"), t.is("}"):
			depth--
		case depth == 0 && t.is(","):
			items = append(items, list[at:i])
			at = i + 1
		case depth == 0 && (t.is("having") || t.is("order") || t.is("window") && i+1 < len(list) && !list[i+1].is("(")):
			return append(items, list[at:i])
		}
	}
	return append(items, list[at:])
}

// isWindow reports whether an item is window(...) alone, maybe with a name.
func isWindow(item []token) bool {
	if len(item) < 2 || !item[0].is("window") || !item[1].is("(") {
		return false
	}
	at := slices.IndexFunc(item, func(t token) bool { return t.is(")") })
	rest := item[at+1:]
	return len(rest) == 0 || len(rest) == 2 && rest[0].is("as") || len(rest) == 1 && (rest[0].kind == word || rest[0].kind == quoted)
}

// inOnePass returns the query for several windows in one pass.
func (q *Question) inOnePass(columns string, starts, ends []string) string {
	at := func(list []string) string { return "([" + strings.Join(list, ", ") + "])[" + mark + "::BIGINT + 1]" }
	return q.before + name(q.Table) + " as (select " + columns + mark + "::BIGINT as " + mark + ", " + at(starts) + " as " + startColumn + ", " + at(ends) + " as " + endColumn +
		" from '" + eventsName + "' where " + mark + " >= 0)" + q.onePass
}
