package live

import (
	"slices"
	"strings"
)

// Reach checks a query for parts that seem to look beyond one window, which no part can. The error is an *Error if such a part makes no sense
// within a window, as a running total over windows does. Otherwise note is for the user, or "". [Parse] accepts all these queries, so that
// stored streams go on.
func (q *Question) Reach() (note string, err error) {
	list := q.tokens
	bounds := boundNames(list)
	isBound := func(item []token) bool {
		if len(item) > 2 && item[1].is(".") {
			item = item[2:]
		}
		return len(item) > 0 && (item[0].kind == word || item[0].kind == quoted) && slices.Contains(bounds, lower(item[0]))
	}
	mentionsBound := func(item []token) bool {
		for i := range item {
			if isBound(item[i:]) {
				return true
			}
		}
		return false
	}
	if refer(list).clauses > 1 {
		note = "each subquery sees the events of one window only, not the whole table"
	}
	for i := 0; i+2 < len(list); i++ {
		named := list[i].is("as") && (list[i+2].is("partition") || list[i+2].is("order")) // window w as (...)
		if !list[i+1].is("(") || !list[i].is("over") && !named {
			continue
		}
		partition, order := overClause(list[i+2:])
		switch {
		case slices.ContainsFunc(partition, isBound):
		case len(order) > 0 && !slices.ContainsFunc(order, func(item []token) bool { return !mentionsBound(item) }):
			return "", &Error{
				"over (order by ...) orders by the window, but the query sees one window at a time, so no total runs on and no row comes before",
				"leave it out, and use it in peer sql on the table of results; or take sliding windows, such as window(7 days, every 1 day)",
			}
		default:
			note = "over (...) sees the rows of one window only, and begins anew in the next"
		}
	}
	return note, nil
}

// boundNames returns the names, in lower case, that stand for the start or the end of the window in a query.
func boundNames(list []token) []string {
	names := []string{"window", startColumn, endColumn}
	for i, t := range list {
		if t.kind != word && t.kind != quoted || !slices.Contains(names, lower(t)) || i == 0 {
			continue
		}
		if before := list[i-1]; !before.is("select") && !before.is(",") && !before.is(".") {
			continue
		}
		rest := list[i+1:]
		if t.is("window") {
			rest = rest[slices.IndexFunc(rest, func(t token) bool { return t.is(")") })+1:]
		}
		if len(rest) > 0 && rest[0].is("as") {
			rest = rest[1:]
		}
		if len(rest) > 1 && (rest[0].kind == word || rest[0].kind == quoted) && (rest[1].is(",") || rest[1].is("from")) && !rest[0].is("desc") && !rest[0].is("asc") {
			names = append(names, lower(rest[0]))
		}
	}
	return names
}

// overClause returns the items after `partition by` and `order by`. The list begins after the parenthesis that opens the clause.
func overClause(list []token) (partition, order [][]token) {
	depth, orderAt := 0, -1
	for i := 0; i < len(list); i++ {
		switch t := list[i]; {
		case t.is("("):
			depth++
		case t.is(")") && depth == 0:
			list = list[:i]
		case t.is(")"):
			depth--
		case t.is("order") && depth == 0:
			orderAt = i
		}
	}
	if len(list) > 2 && list[0].is("partition") {
		partition = split(list[2:])
	}
	if orderAt >= 0 && orderAt+2 < len(list) {
		order = split(list[orderAt+2:])
	}
	return partition, order
}

// lower returns a name in lower case, as SQL compares names.
func lower(t token) string { return strings.ToLower(t.text) }
