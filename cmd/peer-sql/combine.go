package main

import (
	"fmt"
	"slices"
	"strings"
)

// combine returns the expression that computes an aggregate in the final query. It adds the partial aggregates that this needs to the partial
// query.
func (g *grouping) combine(f tree) (any, error) {
	name := strings.ToLower(text(f, "function_name"))
	children := items(f["children"])
	if slices.Contains(holistic, name) {
		return nil, noPlanf("the function %s cannot be distributed", name)
	}
	if name == "count" && len(children) == 0 {
		name = "count_star"
	}
	if name == "mean" {
		name = "avg"
	}
	if name != "count_star" && len(children) != 1 {
		return nil, noPlanf("%s with several arguments cannot be distributed", name)
	}
	for _, c := range children {
		if hasAggregate(c) {
			return nil, noPlanf("an aggregate stands in another one")
		}
	}
	kind := ""
	if len(children) == 1 {
		var err error
		if kind, err = g.typeOf(children[0]); err != nil {
			return nil, err
		}
	}
	if f["distinct"] == true && slices.Contains([]string{"count", "sum", "avg"}, name) {
		return g.distinct(f, name, kind)
	}
	f = named(f, "")
	f["distinct"] = false
	switch name {
	case "count", "count_star":
		return g.expression(g.ctx, "coalesce(sum(%s), 0)::bigint", g.column(f))
	case "count_if", "countif":
		e, err := g.expression(g.ctx, "x::bigint")
		if err != nil {
			return nil, err
		}
		e["child"] = f
		return g.expression(g.ctx, "sum(%s)::hugeint", g.column(e))
	case "any_value", "first", "last":
		// A task without rows yields null, which only any_value skips.
		if !g.streams(g.query) || name != "any_value" && (len(g.keys) == 0 || f["filter"] != nil) {
			return nil, noPlanf("%s takes rows in an order that may be another one in parts", name)
		}
		g.orderSensitive = true
		g.sure[fmt.Sprint(f["query_location"])] = true
		return g.expression(g.ctx, "%s(%s)", name, g.column(f))
	case "min", "max", "bool_and", "bool_or":
		return g.expression(g.ctx, "%s(%s)", name, g.column(f))
	case "sum":
		return g.sum(f, kind)
	}
	// avg
	short, ok := averaged(kind)
	if !ok {
		return nil, inexact(name, kind)
	}
	total, err := g.sum(renamed(f, "sum"), kind)
	if err != nil {
		return nil, err
	}
	e, err := g.expression(g.ctx, "%s(x::varchar, sum(%s)::bigint, %t)", averageName, g.column(renamed(f, "count")), short)
	if err != nil {
		return nil, err
	}
	items(e["children"])[0].(tree)["child"] = total
	return e, nil
}

// inexact returns the reason why an aggregate of this type cannot be distributed.
func inexact(name, kind string) error {
	if kind == "DOUBLE" || kind == "FLOAT" {
		return noPlanf("%s of %s depends on the order of the rows", name, kind)
	}
	return noPlanf("%s of %s cannot be distributed", name, kind)
}

// renamed returns another aggregate of the same values.
func renamed(f tree, name string) tree {
	f = named(f, "")
	f["function_name"] = name
	return f
}

// integers are the types whose sums are a HUGEINT that has at most 38 digits, however many rows there are.
var integers = []string{"BOOLEAN", "TINYINT", "SMALLINT", "INTEGER", "BIGINT", "UTINYINT", "USMALLINT", "UINTEGER", "UBIGINT"}

// sum returns the sum of partial sums. Integer sums travel as DECIMAL, because Parquet would store a HUGEINT as DOUBLE.
func (g *grouping) sum(f tree, kind string) (any, error) {
	switch {
	case strings.HasPrefix(kind, "DECIMAL"):
		return g.expression(g.ctx, "sum(%s)", g.column(f))
	case slices.Contains(integers, kind):
		e, err := g.expression(g.ctx, "x::decimal(38, 0)")
		if err != nil {
			return nil, err
		}
		e["child"] = f
		return g.expression(g.ctx, "sum(%s)::hugeint", g.column(e))
	}
	return nil, inexact("sum", kind)
}

// averaged reports whether the average of a type can be computed from sum and count, and whether DuckDB stores the type in 16 bits.
func averaged(kind string) (short, ok bool) {
	width, isDecimal := strings.CutPrefix(kind, "DECIMAL(")
	width, _, _ = strings.Cut(width, ",")
	switch {
	case isDecimal:
		return len(width) == 1 && width <= "4", true
	case kind == "TINYINT", kind == "SMALLINT":
		return true, true
	}
	return false, kind == "INTEGER" || kind == "BIGINT"
}

// distinct plans a `distinct` aggregate. The partial query also groups by its argument, so the final query sees each value.
func (g *grouping) distinct(f tree, name, kind string) (any, error) {
	if _, ok := averaged(kind); name != "count" && !ok {
		return nil, inexact(name, kind)
	}
	value, _ := items(f["children"])[0].(tree)
	if f["filter"] != nil {
		e, err := g.expression(g.ctx, "case when x then y end")
		if err != nil {
			return nil, err
		}
		check := items(e["case_checks"])[0].(tree)
		check["when_expr"], check["then_expr"] = f["filter"], value
		value = e
	}
	id := g.canonical(value)
	if g.carries && len(g.keys) == 0 {
		return nil, noPlanf("a subquery stands beside `distinct` aggregates")
	}
	if g.single != "" && g.single != id {
		return nil, noPlanf("it has `distinct` aggregates of several expressions")
	}
	column, known := g.keys[id]
	if !known {
		before := len(g.cells)
		column = g.column(value)
		if len(g.cells) > before {
			g.by = append(g.by, count(len(g.cells)))
		}
		g.single = id
	}
	return g.expression(g.ctx, "%s(distinct %s)", name, column)
}

// typeOf returns the type of an expression over the tables of the query.
func (g *grouping) typeOf(e any) (string, error) {
	id := g.canonical(e)
	if kind, ok := g.types[id]; ok {
		return kind, nil
	}
	query := clone(g.query)
	value, _ := e.(tree)
	query["select_list"], query["modifiers"], query["having"], query["where_clause"] = []any{named(value, "x")}, []any{}, nil, nil
	query["aggregate_handling"], query["qualify"] = "STANDARD_HANDLING", nil
	setGroups(query, []any{})
	columns, err := g.describe(query)
	if err != nil {
		return "", err
	}
	if len(columns) != 1 {
		return "", noPlanf("a part of it has several columns")
	}
	g.types[id] = columns[0].Type
	return columns[0].Type, nil
}
