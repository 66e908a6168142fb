package main

import (
	"fmt"
	"slices"
	"strings"
)

// This file marks origins with what a query does to their cells: it extracts members, or unites or compares them with other columns.
// compute/sql knows the types, and checks that these uses are valid.

var (
	// listReaders take a list.
	listReaders = strings.Fields(`array_length len length unnest`)
	// pickers return one of the cells that they get, as extremes and argExtremes do.
	pickers = strings.Fields(`any_value arbitrary first first_value ifnull lag last last_value lead mode nth_value nullif`)
)

// marked returns a copy of origins with a change to each.
func marked(from []origin, mark func(*origin)) []origin {
	from = slices.Clone(from)
	for i := range from {
		mark(&from[i])
	}
	return from
}

// members returns the origins of a member of some cells.
func members(from []origin) []origin {
	return marked(from, func(o *origin) { o.Member = o.Member || !o.wrapped })
}

// wrapped returns the origins of a list or a struct that has some cells.
func wrapped(from []origin) []origin { return marked(from, func(o *origin) { o.wrapped = true }) }

// extract follows v[1], u['name'] and (u).name, given as the value and its key.
func (t *tracer) extract(children []any, v *visible) []origin {
	if len(children) != 2 {
		return t.below(children, v)
	}
	from := t.expression(children[0], v)
	if _, isName := part(children[1], "value")["value"].(string); isName {
		return members(from)
	}
	t.note(from, asList)
	return united(from, wrapped(t.expression(children[1], v)))
}

// passTo notes whether a function takes an argument for a list, and returns the origins as the function sees them.
func (t *tracer) passTo(function string, from []origin) []origin {
	if slices.Contains(listReaders, function) {
		t.note(from, asList)
	}
	if function == "->>" || strings.Contains(function, "json") { // these read a member as JSON, which is right
		return marked(from, func(o *origin) { o.Member = false })
	}
	return from
}

// returned returns the origins of a function's result, given those that it passes on.
func returned(function string, from []origin) []origin {
	if slices.Contains(pickers, function) || slices.Contains(extremes, function) || slices.Contains(argExtremes, function) {
		return from
	}
	return wrapped(from)
}

// grouped returns a relation whose columns are in groups of the latest union or comparison: by their names, or else by their positions.
func (t *tracer) grouped(r relation, byName bool, side int) relation {
	r = slices.Clone(r)
	for i, s := range r {
		group := fmt.Sprintf("%d.%d", t.groups, i)
		switch {
		case byName && s.Star:
			group = fmt.Sprintf("%d/", t.groups)
		case byName && s.Name != "":
			group = fmt.Sprintf("%d/%s", t.groups, s.Name)
		case s.Star:
			group += "/"
		}
		r[i].From = marked(s.From, func(o *origin) { o.Group, o.Side = group, side })
	}
	return r
}

// equate notes that two values are compared for equality.
func (t *tracer) equate(a, b []origin) {
	t.equateNames(relation{{Name: "key", From: a}}, relation{{Name: "key", From: b}})
}

// equateNames notes that the columns of two relations are compared for equality if they have the same name.
func (t *tracer) equateNames(a, b relation) {
	t.groups++
	t.note(t.grouped(a, true, 1).all(), equated)
	t.note(t.grouped(b, true, 2).all(), equated)
}

// isReference reports whether an expression is the name of a column.
func isReference(e any) bool { return text(e, "class") == "COLUMN_REF" }
