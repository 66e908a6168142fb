package main

import (
	"context"
	"os"
	"slices"
	"strings"
)

// A query uses several threads only if it reads at least threadsFrom bytes of Parquet. Below that, the check for determinism costs as much as
// they save. Each thread needs about threadMemory bytes.
const (
	threadsFrom  = 4 << 20
	threadMemory = 128 << 20
)

// canonicalTypes are the types whose equal values print the same. Other types have two zeros, or a month that equals 30 days. With those, a
// group key, min or max takes whichever value came first.
var canonicalTypes = append([]string{
	"HUGEINT", "DECIMAL", "VARCHAR", "JSON", "BLOB", "UUID", "DATE", "TIME",
	"TIMESTAMP", "TIMESTAMP_S", "TIMESTAMP_MS", "TIMESTAMP_NS", "TIMESTAMP WITH TIME ZONE",
}, integers...)

// truths are the classes of bound expressions that are true or false, for which DuckDB writes no type.
var truths = []string{"BOUND_COMPARISON", "BOUND_CONJUNCTION", "BOUND_BETWEEN"}

// threads returns how many threads may run the query, and the text to run. The text decides the order of groups, so it must not depend on the
// number of processors.
func (e *engine) threads(ctx context.Context, given inputs, want []column) (int, string) {
	size := int64(0)
	for _, t := range given.Tables {
		for _, f := range t.Files {
			if info, err := os.Stat(f); err == nil {
				size += info.Size()
			}
		}
	}
	if given.Threads == 0 {
		return 1, e.queryText()
	}
	if size >= threadsFrom {
		if text, err := e.deterministic(ctx, given, want); err == nil {
			return max(1, min(given.Threads, int(e.ask.Memory/threadMemory))), text
		}
	}
	return 1, e.tieBroken(ctx, given, want)
}

// deterministic rewrites the query so that it has the same rows in the same order on any number of threads. The error says why that is
// impossible.
//
// DuckDB always keeps the order of one table's rows, but not that of groups or of ties in `order by`. These are sorted by all result columns.
func (e *engine) deterministic(ctx context.Context, given inputs, want []column) (string, error) {
	if e.show {
		return "", noPlanf("it asks for what its columns are")
	}
	p, query, err := e.checked(ctx, given)
	if err != nil {
		return "", err
	}
	m, err := modifiersOf(query)
	if err != nil {
		return "", err
	}
	limits := 0
	each(query, func(node tree) {
		if node["type"] == "LIMIT_MODIFIER" {
			limits++
		}
		if name := strings.ToLower(text(node, "function_name")); ordered(node) || slices.Contains(orderSensitive, name) {
			err = noPlanf("%s takes rows in their order", name)
		}
	})
	if err != nil {
		return "", err
	}
	if limits > 1 || limits == 1 && !m.limited {
		return "", noPlanf("a limit in a subquery may take others of equal rows")
	}
	if err := p.checkCanonical(); err != nil {
		return "", err
	}
	if oneRow(query) {
		return e.queryText(), nil
	}
	if reorders(query) {
		return p.ordered(query, want)
	}
	inside := clone(query)
	inside["modifiers"] = []any{}
	if len(p.files) > 0 {
		p.cut = p.files[0]
	}
	if !p.linearQuery(inside) || !p.streams(query) {
		return "", noPlanf("the order of its rows follows from how they are joined")
	}
	return e.queryText(), nil
}

// checkCanonical returns an error if a group key or an aggregate has a type whose equal values may print differently.
func (p *planner) checkCanonical() error {
	plans, err := p.bound(p.ctx)
	if err != nil {
		return err
	}
	look := func(expressions any) {
		for _, x := range items(expressions) {
			if slices.Contains(truths, text(x, "expression_class")) {
				continue
			}
			if kind := text(part(x, "return_type"), "id"); !slices.Contains(canonicalTypes, kind) {
				err = noPlanf("the digits of %s depend on the order of the rows", kind)
			}
		}
	}
	each(plans, func(node tree) {
		for _, key := range []string{"groups", "distinct_targets", "duplicate_eliminated_columns"} {
			look(node[key])
		}
		// DuckDB evaluates a scalar subquery with first(), over a single row.
		c, name := text(node, "expression_class"), text(node, "name")
		if (c == "BOUND_AGGREGATE" || c == "BOUND_WINDOW") && name != "count" && name != "first" {
			look(node["children"])
		}
	})
	return err
}

// ordered rewrites the query so that only rows that print the same are tied in its `order by`.
func (p *planner) ordered(query tree, want []column) (string, error) {
	untied, err := orderAll(query, want)
	if err != nil {
		return "", err
	}
	spelled, err := p.orderSpellings(query, want)
	if err != nil || !untied && !spelled {
		return p.queryText(), err
	}
	text, err := p.write(p.ctx, query, p.files)
	if err == nil && spelled { // an expression of the select list may not be valid in `order by`
		_, err = p.columns(p.ctx, text)
	}
	return text, err
}

// orderSpellings adds sort keys that separate equal values which print differently, such as 0.0 and -0.0. It reports whether any column needs
// one.
func (p *planner) orderSpellings(query tree, want []column) (bool, error) {
	m, err := modifiersOf(query)
	if err != nil {
		return false, err
	}
	var orders []any
	for _, o := range m.orders {
		orders = append(orders, o)
	}
	list := items(query["select_list"])
	for i, c := range want {
		if kind, _, _ := strings.Cut(c.Type, "("); slices.Contains(canonicalTypes, kind) {
			continue
		}
		if len(list) != len(want) || m.distinct {
			return false, noPlanf("equal values of the type %s may look different", c.Type)
		}
		e, err := p.expression(p.ctx, "x::varchar")
		if err != nil {
			return false, err
		}
		e["child"] = named(list[i], "")
		orders = append(orders, ascending(e))
	}
	setOrders(query, orders)
	return len(orders) > len(m.orders), nil
}
