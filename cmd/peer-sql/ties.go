package main

import (
	"context"
	"maps"
	"slices"
	"strings"
)

// SQL does not define the order of groups, of distinct rows or of ties in `order by`. DuckDB's order depends on how the rows arrive, so it
// would differ between one thread, several threads and a distributed plan. All three therefore sort such rows by all their columns.

// tieBroken returns the text of the query for one thread, with the same row order as a plan has. It leaves a query unchanged that uses
// something outside of allowed.go.
func (e *engine) tieBroken(ctx context.Context, given inputs, want []column) string {
	if e.show || len(given.Tables) == 0 {
		return e.queryText()
	}
	p, query, err := e.checked(ctx, given)
	if err != nil {
		return e.queryText()
	}
	if changed, err := p.breakTies(query, want); err != nil || !changed {
		return e.queryText()
	}
	text, err := p.write(ctx, query, p.files)
	if err != nil {
		return e.queryText()
	}
	return text
}

// checked returns a planner and the syntax tree of the query, if that has only the forms and functions of allowed.go.
func (e *engine) checked(ctx context.Context, given inputs) (*planner, tree, error) {
	p := &planner{engine: e, ctx: ctx}
	for _, t := range given.Tables {
		p.files = append(p.files, t.Name)
	}
	query, err := top(e.tree)
	if err != nil {
		return nil, nil, err
	}
	stopped, err := p.freezeClock(query, given) // only for the check: one engine has one moment anyway
	if err != nil {
		return nil, nil, err
	}
	if err := e.check(stopped); err != nil {
		return nil, nil, err
	}
	return p, query, p.define(query)
}

// breakTies adds all columns to each `order by` that decides which rows the query has, or their order. It reports whether it added any.
func (p *planner) breakTies(query tree, want []column) (changed bool, err error) {
	with := []any{}
	var open []tree
	each(query, func(node tree) {
		with = append(with, items(part(node, "cte_map")["map"])...)
		if m, _ := modifiersOf(inner(node)); m.limited && len(m.orders) > 0 {
			open = append(open, inner(node))
		}
	})
	for _, sub := range open {
		added, err := p.orderInner(sub, with)
		if err != nil {
			return false, err
		}
		changed = changed || added
	}
	// A query that only passes rows on has them in the order of its subquery.
	sorter, depth := query, 0
	for ; sorter != nil && !reorders(sorter) && depth < 32; depth++ {
		from := part(sorter, "from_table")
		if sorter = inner(from); from["type"] == "BASE_TABLE" {
			sorter = inner(p.with[strings.ToLower(text(from, "table_name"))])
		}
	}
	added := false
	switch m, _ := modifiersOf(sorter); {
	case !reorders(sorter), oneRow(sorter), m.limited && len(m.orders) == 0: // the last kind has no plan
	case depth == 0:
		added, err = orderAll(sorter, want)
	default:
		added, err = p.orderInner(sorter, with)
	}
	return changed || added, err
}

// reorders reports whether a query groups, deduplicates or sorts its rows.
func reorders(query tree) bool {
	m, _ := modifiersOf(query)
	return query != nil && (aggregates(query) || m.distinct || len(m.orders) > 0)
}

// oneRow reports whether a query has aggregates and no groups.
func oneRow(query tree) bool {
	return aggregates(query) && len(items(query["group_expressions"])) == 0 && query["aggregate_handling"] == "STANDARD_HANDLING"
}

// orderInner is orderAll for a subquery, which may use the common table expressions of with.
func (p *planner) orderInner(query tree, with []any) (bool, error) {
	list := items(query["select_list"])
	columns := make([]column, len(list))
	if slices.ContainsFunc(list, func(item any) bool { return expands(item.(tree)) }) {
		alone := maps.Clone(query)
		alone["cte_map"] = tree{"map": with}
		var err error
		if columns, err = p.describe(alone); err != nil {
			return false, noPlanf("a subquery may take others of equal rows")
		}
	}
	return orderAll(query, columns)
}

// orderAll appends all result columns to a query's sort keys. It reports whether that changed the query.
func orderAll(query tree, want []column) (changed bool, err error) {
	m, err := modifiersOf(query)
	if err != nil {
		return false, err
	}
	if err := m.within(query, want); err != nil {
		return false, err
	}
	orders, by := []any{}, map[int]bool{}
	for _, o := range m.orders {
		if e := part(o, "expression"); e["class"] == "STAR" { // order by all
			if e["expr"] != nil || !empty(e["exclude_list"]) {
				return false, noPlanf("it is ordered by a choice of columns")
			}
			for i := range want {
				orders, by[i] = append(orders, tree{"type": o["type"], "null_order": o["null_order"], "expression": number(count(i + 1))}), true
			}
			continue
		}
		at, _, err := position(o, query, want)
		if err != nil {
			return false, err
		}
		orders, by[at] = append(orders, o), true
	}
	if ordersByGroups(query, by) && len(items(query["select_list"])) == len(want) {
		return false, nil
	}
	for i := range want {
		if !by[i] {
			orders, changed = append(orders, ascending(number(count(i+1)))), true
		}
	}
	setOrders(query, orders)
	return changed, nil
}

// ordersByGroups reports whether the result columns in by include all group keys. Sorting by them then leaves no ties.
func ordersByGroups(query tree, by map[int]bool) bool {
	groups, sets, list := items(query["group_expressions"]), items(query["group_sets"]), items(query["select_list"])
	return len(sets) == 1 && len(groups) > 0 && !slices.ContainsFunc(groups, func(g any) bool {
		n, isPosition := positionOf(g)
		if !isPosition {
			n = 1 + same(g.(tree), list, make([]column, len(list)))
		}
		return n < 1 || !by[n-1]
	})
}

// ascending returns an item of `order by`.
func ascending(e tree) tree {
	return tree{"type": "ORDER_DEFAULT", "null_order": "ORDER_DEFAULT", "expression": e}
}

// setOrders replaces the `order by` of a query.
func setOrders(query tree, orders []any) {
	modifiers := slices.DeleteFunc(slices.Clone(items(query["modifiers"])), func(m any) bool { return text(m, "type") == "ORDER_MODIFIER" })
	at := slices.IndexFunc(modifiers, func(m any) bool { return text(m, "type") == "LIMIT_MODIFIER" })
	if at < 0 {
		at = len(modifiers)
	}
	query["modifiers"] = slices.Insert(modifiers, at, any(tree{"type": "ORDER_MODIFIER", "orders": orders}))
}
