package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// decomposable are the aggregates that can be computed from partial aggregates.
var decomposable = []string{"count_star", "count", "count_if", "countif", "sum", "min", "max", "avg", "mean", "bool_and", "bool_or", "any_value", "first", "last"}

// orderSensitive are the decomposable aggregates that depend on the order of rows.
var orderSensitive = []string{"any_value", "first", "last"}

// holistic are the aggregates that need all rows of a group in one place, in any order.
var holistic = []string{"median", "quantile_cont", "quantile_disc"}

// isAggregate reports whether an expression is a decomposable or holistic aggregate.
func isAggregate(e tree) bool {
	name := strings.ToLower(text(e, "function_name"))
	return e["class"] == "FUNCTION" && (slices.Contains(decomposable, name) || slices.Contains(holistic, name))
}

// hasAggregate reports whether an aggregate is in an expression, and not only in a subquery of it.
func hasAggregate(v any) bool {
	found := false
	_, _ = change(v, func(e tree) (any, error) {
		found = found || isAggregate(e)
		if e["class"] == "SUBQUERY" {
			return e, nil
		}
		return nil, nil
	})
	return found
}

// aggregates reports whether a query groups or aggregates its rows.
func aggregates(query tree) bool {
	return len(items(query["group_expressions"])) > 0 || query["having"] != nil || query["aggregate_handling"] != "STANDARD_HANDLING" ||
		hasAggregate(query["select_list"]) || hasAggregate(query["modifiers"])
}

// grouping plans a two-phase aggregation: the partial query yields one row for each group, and the final query merges these rows.
type grouping struct {
	*planner
	query          tree
	prefix         string            // prefix of the partial query's column names
	scope          map[string]int    // number of input columns with each name
	loose          map[string]bool   // columns of `using` and natural joins, where the qualifier matters
	aliases        map[string]tree   // names of the select list
	keys           map[string]string // the partial query's column for each group key
	cells          []any             // the select list of the partial query
	known          map[string]string // the partial query's column for each expression
	types          map[string]string
	single         string // the argument of the `distinct` aggregates, an extra group key
	by             []any  // positions of the partial query's group keys
	orderSensitive bool   // the query has an order-sensitive aggregate
	sets           bool   // the query has several sets of groups
	carries        bool   // the partial query computes a scalar subquery
}

// groups returns the partial and the final query for a query with aggregates.
func (p *planner) groups(query tree, want []column) (partial, join tree, err error) {
	g := &grouping{planner: p, query: query, prefix: unused("c", want), keys: map[string]string{}, known: map[string]string{}, types: map[string]string{}}
	if err := g.look(); err != nil {
		return nil, nil, err
	}
	if join, err = p.read(p.ctx, "from "+parts); err != nil {
		return nil, nil, err
	}
	if err := g.group(join); err != nil {
		return nil, nil, err
	}
	list := make([]any, len(want))
	for i, e := range items(query["select_list"]) {
		if list[i], err = g.lift(e); err != nil {
			return nil, nil, err
		}
		list[i] = named(list[i], want[i].Name)
	}
	join["select_list"] = list
	if query["having"] != nil {
		if join["having"], err = g.lift(query["having"]); err != nil {
			return nil, nil, err
		}
	}
	if query["qualify"] != nil {
		if join["qualify"], err = g.lift(query["qualify"]); err != nil {
			return nil, nil, err
		}
	}
	if join["modifiers"], err = g.modifiers(want); err != nil {
		return nil, nil, err
	}
	if g.orderSensitive && (g.sets || g.single != "") {
		return nil, nil, noPlanf("its parts have smaller groups, whose order is not that of their rows")
	}
	partial = clone(query)
	if partial["where_clause"], err = g.resolve(query["where_clause"]); err != nil {
		return nil, nil, err
	}
	if len(g.cells) == 0 { // it only matters whether there are rows
		all, err := g.expression(g.ctx, "count(*)")
		if err != nil {
			return nil, nil, err
		}
		g.column(all)
	}
	partial["select_list"], partial["having"], partial["qualify"], partial["modifiers"] = g.cells, nil, nil, []any{}
	partial["aggregate_handling"] = "STANDARD_HANDLING"
	g.groupBy(partial, g.by)
	return partial, join, nil
}

// unused extends a prefix until no column's name starts with it.
func unused(prefix string, taken []column) string {
	for slices.ContainsFunc(taken, func(c column) bool { return strings.HasPrefix(strings.ToLower(c.Name), prefix) }) {
		prefix += "_"
	}
	return prefix
}

// look collects the input columns and the aliases that the query can refer to.
func (g *grouping) look() error {
	all, err := g.read(g.ctx, "from "+parts)
	if err != nil {
		return err
	}
	all["from_table"], all["cte_map"] = g.query["from_table"], g.query["cte_map"]
	columns, err := g.describe(all)
	if err != nil {
		return err
	}
	g.scope, g.loose, g.aliases = map[string]int{}, map[string]bool{}, map[string]tree{}
	for _, c := range columns {
		g.scope[strings.ToLower(c.Name)]++
	}
	each(g.query["from_table"], func(node tree) {
		for _, name := range names(node["using_columns"]) {
			g.loose[strings.ToLower(name)] = true
		}
		if node["ref_type"] == "NATURAL" {
			for name := range g.scope {
				g.loose[name] = true
			}
		}
	})
	for _, item := range items(g.query["select_list"]) {
		e, _ := item.(tree)
		if e["class"] == "STAR" {
			return noPlanf("it has aggregates beside *")
		}
		if name := strings.ToLower(text(e, "alias")); name != "" {
			if g.aliases[name] != nil {
				e = tree{} // the alias is ambiguous
			}
			g.aliases[name] = e
		}
	}
	return nil
}

// resolve replaces aliases of the select list by their expressions. Columns of tables take precedence.
func (g *grouping) resolve(v any) (any, error) {
	return g.resolveTo(v, 0)
}

func (g *grouping) resolveTo(v any, depth int) (any, error) {
	return change(v, func(e tree) (any, error) {
		if e["class"] == "SUBQUERY" {
			return e, nil
		}
		name := names(e["column_names"])
		if e["class"] != "COLUMN_REF" || len(name) != 1 {
			return nil, nil
		}
		alias := g.aliases[strings.ToLower(name[0])]
		switch {
		case alias == nil, g.scope[strings.ToLower(name[0])] > 0:
			return e, nil
		case len(alias) == 0, depth > 8:
			return nil, noPlanf("%s means two of its columns", name[0])
		}
		return g.resolveTo(named(alias, ""), depth+1)
	})
}

// canonical returns a text that is the same for expressions that mean the same.
func (g *grouping) canonical(v any) string {
	c := without(v, "query_location", "alias")
	each(c, func(node tree) {
		if name := text(node, "function_name"); name != "" {
			node["function_name"] = strings.ToLower(name)
		}
		if all := names(node["column_names"]); all != nil {
			for i := range all {
				all[i] = strings.ToLower(all[i])
			}
			if last := all[len(all)-1]; len(all) == 2 && g.scope[last] == 1 && !g.loose[last] && g.scope[all[0]] == 0 {
				all = all[1:]
			}
			node["column_names"] = all
		}
	})
	text, _ := json.Marshal(c) // the keys are sorted
	return string(text)
}

// column returns the partial query's column for an expression, and adds it if it is new.
func (g *grouping) column(e tree) string {
	id := g.canonical(e)
	if name, ok := g.known[id]; ok {
		return name
	}
	name := fmt.Sprint(g.prefix, len(g.cells))
	g.cells = append(g.cells, named(e, name))
	g.known[id] = name
	return name
}

// group adds the query's group keys to the partial query, and makes the final query group by them.
func (g *grouping) group(join tree) error {
	list := items(g.query["select_list"])
	groups := items(g.query["group_expressions"])
	if g.query["aggregate_handling"] == "FORCE_AGGREGATES" { // group by all
		for _, e := range list {
			if !hasAggregate(e) {
				groups = append(groups, e)
			}
		}
	}
	sets := items(g.query["group_sets"])
	g.sets = len(sets) > 1 || len(sets) == 1 && len(items(sets[0])) != len(groups)
	at := map[string]any{} // position of a group key in the final query, by its original position
	for i, v := range groups {
		e, _ := v.(tree)
		if n, ok := part(e, "value")["value"].(json.Number); ok {
			at, err := n.Int64()
			if err != nil || at < 1 || at > int64(len(list)) {
				return noPlanf("it groups by a constant")
			}
			e, _ = list[at-1].(tree)
		}
		r, err := g.resolve(e)
		if err != nil {
			return err
		}
		e, _ = r.(tree)
		if hasAggregate(e) {
			return noPlanf("it groups by an aggregate")
		}
		before := len(g.cells)
		name := g.column(e)
		if len(g.cells) > before {
			g.by = append(g.by, count(len(g.cells)))
		}
		g.keys[g.canonical(e)] = name
		at[fmt.Sprint(i)] = json.Number(strings.TrimPrefix(name, g.prefix))
	}
	by := make([]any, len(g.by))
	for i := range g.by {
		by[i] = reference(fmt.Sprint(g.prefix, i))
	}
	setGroups(join, by)
	if g.sets {
		all := make([]any, len(sets))
		for i, set := range sets {
			mapped := make([]any, len(items(set)))
			for j, n := range items(set) {
				mapped[j] = at[fmt.Sprint(n)]
			}
			all[i] = mapped
		}
		join["group_sets"] = all
	}
	return nil
}

// groupBy makes the partial query group by the columns at the given positions.
func (g *grouping) groupBy(partial tree, by []any) {
	groups := make([]any, len(by))
	for i, n := range by {
		groups[i] = number(n.(json.Number))
	}
	setGroups(partial, groups)
}

func setGroups(query tree, groups []any) {
	set := []any{}
	for i := range groups {
		set = append(set, count(i))
	}
	query["group_expressions"], query["group_sets"] = groups, []any{}
	if len(set) > 0 {
		query["group_sets"] = []any{set}
	}
}

// lift rewrites an expression for the final query.
func (g *grouping) lift(v any) (any, error) {
	v, err := g.resolve(v)
	if err != nil {
		return nil, err
	}
	return change(v, func(e tree) (any, error) {
		if name, ok := g.keys[g.canonical(e)]; ok && e["class"] != "CONSTANT" {
			return reference(name), nil
		}
		switch {
		case isAggregate(e):
			return g.combine(e)
		case e["class"] == "COLUMN_REF":
			return nil, noPlanf("%s is neither a group nor in an aggregate", strings.Join(names(e["column_names"]), "."))
		case e["class"] == "STAR":
			return nil, noPlanf("* stands beside aggregates")
		case e["class"] == "SUBQUERY":
			return g.carry(e)
		case e["class"] == "WINDOW" && slices.Contains(positionalWindows, text(e, "type")):
			return nil, g.place(e)
		}
		return nil, nil
	})
}

// place checks that a window orders the groups totally.
func (g *grouping) place(w tree) error {
	by := map[string]bool{}
	for _, o := range items(w["orders"]) {
		by[g.keys[g.canonical(part(o, "expression"))]] = true
	}
	for _, p := range items(w["partitions"]) {
		by[g.keys[g.canonical(p)]] = true
	}
	for _, name := range g.keys {
		if !by[name] || g.sets {
			return noPlanf("%s takes groups in an order that its window leaves open", text(w, "function_name"))
		}
	}
	g.sure[fmt.Sprint(w["query_location"])] = true
	return nil
}

// carry moves a scalar subquery into the partial query. Its value is the same in each task.
func (g *grouping) carry(e tree) (any, error) {
	if e["subquery_type"] != "SCALAR" {
		return nil, noPlanf("a subquery with %s stands beside aggregates", plain(text(e, "subquery_type")))
	}
	query := clone(inner(e))
	if len(items(part(query, "cte_map")["map"])) == 0 {
		query["cte_map"] = g.query["cte_map"]
	}
	if _, err := g.describe(query); err != nil {
		return nil, noPlanf("a subquery beside aggregates needs their rows")
	}
	if g.sets {
		return nil, noPlanf("a subquery stands beside several sets of groups")
	}
	if len(g.keys) == 0 && g.single != "" {
		return nil, noPlanf("a subquery stands beside `distinct` aggregates")
	}
	before := len(g.cells)
	name := g.column(e)
	if len(g.cells) > before && len(g.keys) > 0 {
		g.by = append(g.by, count(len(g.cells)))
	}
	g.carries = true
	return g.expression(g.ctx, "any_value(%s)", name)
}

// modifiers returns `distinct`, `order by` and `limit` for the final query.
func (g *grouping) modifiers(want []column) ([]any, error) {
	m, err := modifiersOf(g.query)
	if err != nil {
		return nil, err
	}
	if m.limited && len(m.orders) == 0 && (len(g.by) > 0 || m.distinct) {
		return nil, noPlanf("a limit without `order by` takes any groups")
	}
	if err := m.within(g.query, want); err != nil {
		return nil, err
	}
	all := clone(items(g.query["modifiers"]))
	for _, item := range all {
		for _, o := range items(item.(tree)["orders"]) {
			o := o.(tree)
			if part(o, "expression")["class"] == "STAR" {
				continue // by all columns
			}
			at, e, err := position(o, g.query, want)
			if err != nil {
				return nil, err
			}
			if at >= 0 {
				o["expression"] = number(count(at + 1))
			} else if o["expression"], err = g.lift(e); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}
