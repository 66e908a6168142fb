package main

import (
	"slices"
	"strings"
)

// inner returns the query of a subquery, a derived table or a common table expression.
func inner(node any) tree {
	if q := part(node, "query"); q != nil {
		return part(q, "node")
	}
	return part(part(node, "subquery"), "node")
}

// expressions returns the common table expressions of a query by their names.
func expressions(query tree) map[string]tree {
	all := map[string]tree{}
	for _, entry := range items(part(query, "cte_map")["map"]) {
		all[strings.ToLower(text(entry, "key"))] = part(entry, "value")
	}
	return all
}

// prune removes the common table expressions that a query does not use. If one is used twice, DuckDB keeps its rows.
func prune(query tree) {
	with := expressions(query)
	used := map[string]bool{}
	var find func(any)
	find = func(v any) {
		each(v, func(node tree) {
			name := strings.ToLower(text(node, "table_name"))
			if e := with[name]; e != nil && !used[name] {
				used[name] = true
				find(e)
			}
		})
	}
	for key, field := range query {
		if key != "cte_map" {
			find(field)
		}
	}
	left := slices.DeleteFunc(slices.Clone(items(part(query, "cte_map")["map"])), func(entry any) bool {
		return !used[strings.ToLower(text(entry, "key"))]
	})
	if left == nil {
		left = []any{}
	}
	query["cte_map"] = tree{"map": left}
}

// define records the common table expressions in p.with. It returns an error if a name is not unique.
func (p *planner) define(query tree) error {
	p.with = map[string]tree{}
	var err error
	each(query, func(node tree) {
		for name, e := range expressions(node) {
			if p.with[name] != nil || slices.ContainsFunc(p.files, func(f string) bool { return strings.EqualFold(f, name) }) {
				err = noPlanf("%s means two tables", name)
			}
			p.with[name] = e
		}
	})
	return err
}

// reads counts the scans of split or partitioned tables in a tree. A common table expression counts once for each use.
func (p *planner) reads(v any) int { return p.readsTo(v, 0) }

func (p *planner) readsTo(v any, depth int) int {
	n := 0
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			n += p.readsTo(item, depth)
		}
	case tree:
		if v["type"] == "BASE_TABLE" {
			name := text(v, "table_name")
			if e := p.with[strings.ToLower(name)]; e != nil && depth < 32 {
				return p.readsTo(inner(e), depth+1)
			}
			if name == p.cut || p.partitionKeys[name] != "" {
				return 1
			}
			return 0
		}
		for key, field := range v {
			if key != "cte_map" {
				n += p.readsTo(field, depth)
			}
		}
	}
	return n
}

// linear reports whether a `from` clause is linear in the split table: its rows are the union of its rows for each piece of that table.
func (p *planner) linear(from any) bool {
	switch text(from, "type") {
	case "BASE_TABLE":
		if e := p.with[strings.ToLower(text(from, "table_name"))]; e != nil {
			return p.linearQuery(inner(e))
		}
		return text(from, "table_name") == p.cut
	case "SUBQUERY":
		return p.linearQuery(inner(from))
	case "JOIN":
		left, right := part(from, "left"), part(from, "right")
		kind := text(from, "join_type")
		if p.reads(left) > 0 {
			return slices.Contains([]string{"INNER", "LEFT", "SEMI", "ANTI"}, kind) && p.linear(left)
		}
		return slices.Contains([]string{"INNER", "RIGHT"}, kind) && p.linear(right)
	}
	return false
}

// linearQuery is linear for the rows of a query.
func (p *planner) linearQuery(query tree) bool {
	return query["type"] == "SELECT_NODE" && !aggregates(query) && windows(query["select_list"]) == 0 && query["qualify"] == nil && len(items(query["modifiers"])) == 0 && p.linear(query["from_table"])
}

// streams reports whether a query keeps the row order of the split table. A join does not, because DuckDB may start from either side.
func (p *planner) streams(query tree) bool {
	joins := p.partitionKeys != nil // then they come in the order of the partitions
	for _, key := range []string{"select_list", "where_clause"} {
		each(query[key], func(node tree) { joins = joins || node["class"] == "SUBQUERY" })
	}
	if joins || query["type"] != "SELECT_NODE" {
		return false
	}
	switch from := query["from_table"]; text(from, "type") {
	case "BASE_TABLE":
		e := p.with[strings.ToLower(text(from, "table_name"))]
		return e == nil || p.streams(inner(e))
	case "SUBQUERY":
		return p.streams(inner(from))
	}
	return false
}

// outer plans a query whose `from` is a subquery that can be distributed. The final query wraps the subquery's final query.
func (p *planner) outer(query tree, want []column, free bool) (partial, join tree, err error) {
	from := part(query, "from_table")
	source, alias, columns := inner(from), text(from, "alias"), items(from["column_name_alias"])
	if e := p.with[strings.ToLower(text(from, "table_name"))]; e != nil && from["type"] == "BASE_TABLE" {
		source = inner(e)
		if alias == "" {
			alias = text(from, "table_name")
		}
		if len(columns) == 0 {
			columns = items(e["aliases"])
		}
	}
	if source == nil {
		return nil, nil, noPlanf("%s is in a subquery, or in a join that needs all its rows", p.cut)
	}
	m, err := modifiersOf(query)
	if err != nil {
		return nil, nil, err
	}
	if m.limited && len(m.orders) == 0 {
		return nil, nil, noPlanf("a limit without `order by` takes any rows")
	}
	if err := m.within(query, want); err != nil {
		return nil, nil, err
	}
	source = clone(source)
	if len(items(part(source, "cte_map")["map"])) == 0 {
		source["cte_map"] = query["cte_map"]
	} else if len(items(part(query, "cte_map")["map"])) > 0 {
		return nil, nil, noPlanf("it has common table expressions in others")
	}
	has, err := p.describe(source)
	if err != nil {
		return nil, nil, err
	}
	partial, last, err := p.split(source, has, free || len(m.orders) > 0 || aggregates(query))
	if err != nil {
		return nil, nil, err
	}
	join = clone(query)
	join["cte_map"] = tree{"map": []any{}}
	around, err := p.read(p.ctx, "select * from (select 1) as x")
	if err != nil {
		return nil, nil, err
	}
	table := part(around, "from_table")
	part(table, "subquery")["node"] = last
	table["alias"], table["column_name_alias"] = alias, clone(columns)
	join["from_table"] = table
	each(join, func(node tree) {
		if node["type"] == "BASE_TABLE" && node["table_name"] != parts {
			err = noPlanf("%s is needed after the parts are joined", text(node, "table_name"))
		}
	})
	return partial, join, err
}

// checkAggregateScope checks that each aggregate in a subquery belongs to that subquery. In SQL, an aggregate that uses only columns of the
// enclosing query aggregates the rows of the enclosing query.
func (p *planner) checkAggregateScope(root tree) (err error) {
	with := []any{}
	each(root, func(node tree) { with = append(with, items(part(node, "cte_map")["map"])...) })
	each(root, func(node tree) {
		query := inner(node)
		if query == nil || err != nil {
			return
		}
		if m, _ := modifiersOf(query); m.limited && len(m.orders) == 0 {
			alone := clone(query)
			alone["cte_map"] = tree{"map": with}
			if _, wrong := p.describe(alone); wrong != nil {
				err = noPlanf("a limit without `order by` takes any rows")
				return
			}
		}
		var found []tree
		for _, key := range []string{"select_list", "having", "qualify", "modifiers"} {
			_, _ = change(query[key], func(e tree) (any, error) {
				if isAggregate(e) && len(items(e["children"])) > 0 {
					found = append(found, e)
				}
				if e["class"] == "SUBQUERY" {
					return e, nil
				}
				return nil, nil
			})
		}
		if len(found) > 0 {
			err = p.checkAggregatesOf(query["from_table"], with, found)
		}
	})
	return err
}

func (p *planner) checkAggregatesOf(from any, with []any, aggregates []tree) error {
	all, err := p.read(p.ctx, "from "+parts)
	if err != nil {
		return err
	}
	all["from_table"], all["cte_map"] = from, tree{"map": with}
	var columns []column
	if text(from, "type") != "EMPTY" {
		if columns, err = p.describe(all); err != nil {
			return noPlanf("a subquery has a table that depends on the rows around it")
		}
	}
	scope := map[string]bool{}
	for _, c := range columns {
		scope[strings.ToLower(c.Name)] = true
	}
	each(from, func(node tree) {
		for _, key := range []string{"alias", "table_name"} {
			scope["."+strings.ToLower(text(node, key))] = true
		}
	})
	for _, a := range aggregates {
		own := false
		each(a["children"], func(node tree) {
			switch name := names(node["column_names"]); len(name) {
			case 0:
			case 1:
				own = own || scope[strings.ToLower(name[0])]
			default:
				own = own || scope["."+strings.ToLower(name[0])]
			}
		})
		if !own {
			return noPlanf("an aggregate in a subquery may belong to the query around it")
		}
	}
	return nil
}
