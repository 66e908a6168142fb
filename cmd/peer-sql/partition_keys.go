package main

import (
	"encoding/json"
	"slices"
	"strings"
)

// equals holds equivalence classes of columns: in each row, their values are equal or null.
type equals struct{ of map[field]field }

func (q *equals) class(f field) field {
	for {
		next, ok := q.of[f]
		if !ok {
			return f
		}
		f = next
	}
}

func (q *equals) join(a, b field) {
	if a, b = q.class(a), q.class(b); a != b {
		if q.of == nil {
			q.of = map[field]field{}
		}
		q.of[a] = b
	}
}

// links reports whether a column of a is equivalent to a column of b.
func (q *equals) links(a, b []field) bool {
	for _, x := range a {
		if slices.ContainsFunc(b, func(y field) bool { return q.class(x) == q.class(y) }) {
			return true
		}
	}
	return false
}

// add records the equalities that a predicate implies.
func (q *equals) add(condition any, scopes ...[]field) {
	t, _ := condition.(tree)
	switch t["type"] {
	case "CONJUNCTION_AND":
		for _, c := range items(t["children"]) {
			q.add(c, scopes...)
		}
	case "COMPARE_EQUAL":
		a, foundA := find(t["left"], scopes...)
		b, foundB := find(t["right"], scopes...)
		if foundA && foundB && a.kind != "" && a.kind == b.kind {
			q.join(a, b)
		}
	}
}

// addJoins records the equalities that hold for all rows of the joins in a `from` clause.
func (p *planner) addJoins(q *equals, from any, outer [][]field) {
	if text(from, "type") != "JOIN" {
		return
	}
	left, right, kind := part(from, "left"), part(from, "right"), text(from, "join_type")
	if kind != "RIGHT" && kind != "FULL" {
		p.addJoins(q, left, outer)
	}
	if kind == "RIGHT" || kind == "INNER" {
		p.addJoins(q, right, outer)
	}
	if kind == "INNER" {
		p.addCondition(q, from, outer)
	}
}

// addCondition records the equalities that hold for the rows that a join matches.
func (p *planner) addCondition(q *equals, join any, outer [][]field) {
	left, right := p.scope(part(join, "left")), p.scope(part(join, "right"))
	q.add(part(join, "condition"), append([][]field{append(slices.Clone(left), right...)}, outer...)...)
	for _, name := range names(join.(tree)["using_columns"]) {
		ref := reference(name)
		a, foundA := find(ref, left)
		b, foundB := find(ref, right)
		if foundA && foundB && a.kind != "" && a.kind == b.kind {
			q.join(a, b)
		}
	}
}

// partitionLocal reports whether a query's rows, before grouping, are the union of its rows for each partition. Tables without a partition key
// are whole in each partition.
func (p *planner) partitionLocal(query tree) bool {
	_, ok := p.keys(query, nil)
	return ok
}

// keys returns the columns that determine the partition of a query's input row. ok is false if the query is not partitionLocal.
func (p *planner) keys(query tree, outer [][]field) (keys []field, ok bool) {
	if query["type"] != "SELECT_NODE" || p.reads(query["from_table"]) == 0 {
		return nil, false
	}
	for key, field := range query {
		if key != "cte_map" && key != "from_table" && key != "where_clause" && p.reads(field) > 0 {
			return nil, false
		}
	}
	scopes := append([][]field{p.known(query)}, outer...)
	if keys, ok = p.joined(query["from_table"], p.equalitiesOf(query, scopes), outer); !ok {
		return nil, false
	}
	return keys, p.within(query["where_clause"], keys, scopes, true)
}

// equalitiesOf returns the equalities that hold for all rows that a query takes from its tables.
func (p *planner) equalitiesOf(query tree, scopes [][]field) *equals {
	q := new(equals)
	q.add(query["where_clause"], scopes...)
	p.addJoins(q, query["from_table"], scopes[1:])
	return q
}

// grouped is keys for the result of a query. A group lies within one partition if the partition key is among the group keys.
func (p *planner) grouped(query tree, outer [][]field) (keys []field, ok bool) {
	keys, ok = p.keys(query, outer)
	if !ok || windows(query["select_list"]) > 0 || query["qualify"] != nil || len(items(query["modifiers"])) > 0 {
		return nil, false
	}
	if !aggregates(query) {
		return keys, true
	}
	groups, sets, list := items(query["group_expressions"]), items(query["group_sets"]), items(query["select_list"])
	switch {
	case query["aggregate_handling"] == "FORCE_AGGREGATES" && len(groups) == 0: // group by all
		groups = slices.DeleteFunc(slices.Clone(list), hasAggregate)
	case query["aggregate_handling"] != "STANDARD_HANDLING", len(sets) != 1, len(items(sets[0])) != len(groups):
		return nil, false
	}
	scope := p.scope(query["from_table"])
	for _, e := range groups {
		if n, isNumber := part(e, "value")["value"].(json.Number); isNumber {
			if at, err := n.Int64(); err == nil && at >= 1 && at <= int64(len(list)) {
				e = list[at-1]
			}
		}
		if f, found := find(e, scope); found && slices.Contains(keys, f) {
			return []field{f}, true
		}
	}
	return nil, false
}

// joined is keys for a table or a join. same holds the equalities of the rows that the query keeps.
func (p *planner) joined(from any, same *equals, outer [][]field) (keys []field, ok bool) {
	query := inner(from)
	switch text(from, "type") {
	case "JOIN":
		return p.joinedBoth(from.(tree), same, outer)
	case "BASE_TABLE":
		name := text(from, "table_name")
		e := p.with[strings.ToLower(name)]
		if e == nil {
			for _, f := range p.scope(from) {
				if f.table == name && f.column == p.partitionKeys[name] {
					keys = append(keys, f)
				}
			}
			return keys, len(keys) == 1
		}
		query = inner(e)
	case "SUBQUERY":
	default:
		return nil, false
	}
	inside, ok := p.grouped(query, nil)
	_, sources := p.output(query)
	if all := p.scope(from); len(all) == len(sources) {
		for i := range all {
			if slices.Contains(inside, sources[i]) {
				keys = append(keys, all[i])
			}
		}
	}
	return keys, ok
}

// joinedBoth is joined for a join.
func (p *planner) joinedBoth(join tree, same *equals, outer [][]field) (keys []field, ok bool) {
	kind := text(join, "join_type")
	stays := map[string][2]bool{"INNER": {true, true}, "LEFT": {true, false}, "SEMI": {true, false}, "ANTI": {true, false}, "RIGHT": {false, true}, "FULL": {false, false}}
	keep, known := stays[kind]
	if !known || p.reads(join["condition"]) > 0 {
		return nil, false
	}
	var sides [2][]field
	cut, kept := 0, false
	for i, side := range []tree{part(join, "left"), part(join, "right")} {
		if p.reads(side) == 0 {
			continue
		}
		cut++
		of := same
		if !keep[i] { // the query's predicates do not filter this side before the join
			of = new(equals)
			p.addJoins(of, side, outer)
		}
		if sides[i], ok = p.joined(side, of, outer); !ok {
			return nil, false
		}
		if keep[i] {
			keys, kept = append(keys, sides[i]...), true
		}
	}
	if cut == 2 {
		if kind != "INNER" {
			same = new(equals)
			p.addCondition(same, join, outer)
		}
		return keys, same.links(sides[0], sides[1])
	}
	return keys, kept
}

// within reports whether each subquery of a predicate has the same result if it sees only the current row's partition. must means that rows
// are dropped unless the predicate is true.
func (p *planner) within(v any, keys []field, scopes [][]field, must bool) bool {
	switch v := v.(type) {
	case []any:
		return !slices.ContainsFunc(v, func(item any) bool { return !p.within(item, keys, scopes, must) })
	case tree:
		if v["class"] == "SUBQUERY" && p.reads(inner(v)) > 0 {
			return p.reads(v["child"]) == 0 && (p.correlated(inner(v), keys, scopes) || must && p.isIn(v, keys, scopes))
		}
		must = must && v["type"] == "CONJUNCTION_AND"
		for _, field := range v {
			if !p.within(field, keys, scopes, must) {
				return false
			}
		}
	}
	return true
}

// correlated reports whether a subquery works only with rows that have the key of the row around it.
func (p *planner) correlated(query tree, keys []field, scopes [][]field) bool {
	own, ok := p.keys(query, scopes)
	around := slices.Clone(keys)
	for i := range around {
		around[i].outer++
	}
	return ok && p.equalitiesOf(query, append([][]field{p.known(query)}, scopes...)).links(own, around)
}

// isIn reports whether an expression is `key in (select key ...)`. Within one partition, that may be false where it should be null.
func (p *planner) isIn(e tree, keys []field, scopes [][]field) bool {
	if e["subquery_type"] != "ANY" || e["comparison_type"] != "COMPARE_EQUAL" {
		return false
	}
	child, found := find(e["child"], scopes...)
	own, ok := p.grouped(inner(e), scopes)
	_, sources := p.output(inner(e))
	return found && ok && slices.Contains(keys, child) && len(sources) == 1 && slices.Contains(own, sources[0])
}
