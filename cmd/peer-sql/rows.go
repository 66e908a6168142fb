package main

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
)

// modifiers are the `distinct`, `order by` and `limit` of a query.
type modifiers struct {
	distinct bool
	orders   []tree
	limited  bool
	limit    int64
	offset   int64
}

// modifiersOf reads the modifiers of a query.
func modifiersOf(query tree) (m modifiers, err error) {
	for _, item := range items(query["modifiers"]) {
		switch text(item, "type") {
		case "DISTINCT_MODIFIER":
			m.distinct = true
		case "ORDER_MODIFIER":
			for _, o := range items(item.(tree)["orders"]) {
				m.orders = append(m.orders, o.(tree))
			}
		case "LIMIT_MODIFIER":
			m.limited = true
			for key, to := range map[string]*int64{"limit": &m.limit, "offset": &m.offset} {
				e := part(item, key)
				if e == nil && key == "offset" {
					continue
				}
				n, _ := part(e, "value")["value"].(json.Number)
				if *to, err = n.Int64(); err != nil || *to < 0 || *to > 1<<40 {
					return m, noPlanf("its %s is no plain number", key)
				}
			}
		}
	}
	return m, nil
}

// position returns the index, from 0, of the result column that an `order by` item refers to. It returns -1 and an expression if the item is
// no result column, or if a * hides its index.
func position(order tree, query tree, want []column) (int, tree, error) {
	e := part(order, "expression")
	if n, ok := part(e, "value")["value"].(json.Number); ok {
		if at, err := n.Int64(); err == nil && at >= 1 && at <= int64(len(want)) {
			return int(at) - 1, nil, nil
		}
	}
	if e["class"] == "CONSTANT" {
		return 0, nil, noPlanf("it is ordered by a constant")
	}
	list := items(query["select_list"])
	ref := names(e["column_names"])
	if len(ref) != 1 {
		return same(e, list, want), e, nil
	}
	// Aliases of the result take precedence over columns of the tables.
	found := -1
	for i, item := range list {
		if strings.EqualFold(text(item, "alias"), ref[0]) {
			if found >= 0 {
				return 0, nil, noPlanf("%s, by which it is ordered, means several columns", ref[0])
			}
			found = i
		}
	}
	if found < 0 {
		return same(e, list, want), e, nil
	}
	if len(list) == len(want) {
		return found, e, nil
	}
	if _, others := called(want, ref[0]); others > 1 {
		return 0, nil, noPlanf("%s, by which it is ordered, means several columns", ref[0])
	}
	return -1, list[found].(tree), nil
}

// called returns the last column with a name, and how many there are.
func called(want []column, name string) (at, n int) {
	for i, c := range want {
		if strings.EqualFold(c.Name, name) {
			at = i
			n++
		}
	}
	return at, n
}

// same returns the index of the result column that equals an expression, ignoring aliases, or -1.
func same(e tree, list []any, want []column) int {
	if ref := names(e["column_names"]); len(list) == 1 && isPlainStar(list[0]) && len(ref) == 1 {
		if at, n := called(want, ref[0]); n == 1 {
			return at
		}
	}
	if len(list) != len(want) {
		return -1
	}
	bare := without(e, "query_location", "alias")
	return slices.IndexFunc(list, func(item any) bool { return reflect.DeepEqual(without(item, "query_location", "alias"), bare) })
}

// within returns an error if distinct rows are sorted by anything but their own columns. An arbitrary duplicate would then decide the order.
func (m modifiers) within(query tree, want []column) error {
	for _, o := range m.orders {
		if !m.distinct || part(o, "expression")["class"] == "STAR" {
			continue
		}
		at, _, err := position(o, query, want)
		if err != nil {
			return err
		}
		if at < 0 {
			return noPlanf("it is ordered by what is not among its distinct columns")
		}
	}
	return nil
}

// rows returns the partial and the final query for a query that needs no final aggregation.
func (p *planner) rows(query tree, want []column, free bool) (partial, join tree, err error) {
	m, err := modifiersOf(query)
	if err != nil {
		return nil, nil, err
	}
	if windows(query["select_list"])+windows(query["qualify"])+windows(query["modifiers"]) > 0 {
		return nil, nil, noPlanf("a window needs all rows")
	}
	if len(m.orders) == 0 && m.limited && m.distinct {
		return nil, nil, noPlanf("a limit without `order by` takes any of its distinct rows")
	}
	if len(m.orders) == 0 && (m.limited || !free && !m.distinct) && !p.streams(query) {
		return nil, nil, noPlanf("the order of its rows follows from how they are joined")
	}
	if err := m.within(query, want); err != nil {
		return nil, nil, err
	}
	inside := clone(query)
	delete(inside, "cte_map")
	inside["cte_map"] = tree{"map": []any{}}
	inside["modifiers"] = []any{}
	if m.distinct {
		inside["modifiers"] = []any{tree{"type": "DISTINCT_MODIFIER", "distinct_on_targets": []any{}}}
	}
	prefix := unused("c", want)
	columns := make([]any, len(want))
	for i := range want {
		columns[i] = fmt.Sprint(prefix, i)
	}
	// The partial query also returns the sort keys. The final query drops them.
	var orders []any
	for _, o := range m.orders {
		var by []int
		if part(o, "expression")["class"] == "STAR" {
			for at := range want {
				by = append(by, at)
			}
		} else {
			at, e, err := position(o, query, want)
			if err != nil {
				return nil, nil, err
			}
			if at < 0 {
				at = len(columns)
				columns = append(columns, fmt.Sprint(prefix, at))
				inside["select_list"] = append(slices.Clone(items(inside["select_list"])), named(e, ""))
			}
			by = []int{at}
		}
		for _, at := range by {
			orders = append(orders, tree{"type": o["type"], "null_order": o["null_order"], "expression": reference(columns[at].(string))})
		}
	}
	if partial, err = p.read(p.ctx, "select * from (select 1) as "+parts); err != nil {
		return nil, nil, err
	}
	from := part(partial, "from_table")
	part(from, "subquery")["node"] = inside
	from["column_name_alias"] = columns
	partial["cte_map"] = query["cte_map"]
	if join, err = p.read(p.ctx, "from "+parts); err != nil {
		return nil, nil, err
	}
	list := make([]any, len(want))
	for i, c := range want {
		list[i] = named(reference(columns[i].(string)), c.Name)
	}
	join["select_list"] = list
	after, last := []any{}, []any{}
	if m.distinct {
		after = append(after, tree{"type": "DISTINCT_MODIFIER", "distinct_on_targets": []any{}})
	}
	if len(orders) > 0 {
		last = append(last, tree{"type": "ORDER_MODIFIER", "orders": orders})
	}
	if m.limited {
		partial["modifiers"] = append(slices.Clone(last), limit(m.limit+m.offset, 0))
		last = append(last, limit(m.limit, m.offset))
	}
	join["modifiers"] = append(after, last...)
	return partial, join, nil
}

// number returns the tree of a whole number.
func number(n json.Number) tree {
	kind := "INTEGER"
	if n, err := n.Int64(); err != nil || n > math.MaxInt32 {
		kind = "BIGINT"
	}
	return tree{"class": "CONSTANT", "type": "VALUE_CONSTANT", "alias": "", "query_location": nowhere, "value": tree{
		"type": tree{"id": kind, "type_info": nil}, "is_null": false, "value": n,
	}}
}

// count writes a number for a tree.
func count[T int | int64](n T) json.Number { return json.Number(fmt.Sprint(n)) }

// limit returns the modifier that takes some rows.
func limit(n, offset int64) tree {
	m := tree{"type": "LIMIT_MODIFIER", "limit": number(count(n)), "offset": nil}
	if offset > 0 {
		m["offset"] = number(count(offset))
	}
	return m
}
