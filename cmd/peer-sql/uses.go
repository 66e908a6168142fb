package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// way is one way in which a query uses a column. tabular.Use describes them.
type way string

const (
	shown    way = "shown"
	equated  way = "equal"
	cast     way = "cast"
	asText   way = "text"
	byOrder  way = "order"
	byValue  way = "value"
	asNumber way = "number"
	mixed    way = "mixed"
	asList   way = "list"
	stacked  way = "stacked"
	// byMemberText is byOrder for the text of the member that use.Bound names.
	byMemberText way = "member text"
)

// use says that a query uses some columns in one way.
type use struct {
	origin
	Way way `json:"way"`
	// Bound is the text that byValue compares the columns with, if that is all it does.
	Bound string `json:"bound,omitempty"`
}

// usage tells what a query does with the columns of its files.
type usage struct {
	Uses   []use    `json:"uses"`
	Result relation `json:"result"` // the columns of the result
}

// tracer computes column lineage: it follows the columns of files through a syntax tree.
//
// The tree is not a stable interface, so an unknown or guessed use counts as byOrder. That can refuse a column in doubt, with a remedy. It
// never changes a column's type, and so never a result.
type tracer struct {
	uses map[string]use
	// groups counts the unions and comparisons: see origin.Group.
	groups int
	// takes returns the way in which a function that is in no list uses an argument, from 0.
	takes func(function string, argument int) way
}

// trace returns how a query uses the columns of its files.
func trace(query tree, takes func(string, int) way) *usage {
	t := &tracer{uses: map[string]use{}, takes: takes}
	u := &usage{Result: t.query(query, nil)}
	t.note(u.Result.all(), shown)
	for i, s := range u.Result {
		u.Result[i].From = slices.DeleteFunc(slices.Clone(s.From), func(o origin) bool { return o.textOf != "" })
	}
	for _, key := range slices.Sorted(maps.Keys(t.uses)) {
		u.Uses = append(u.Uses, t.uses[key])
	}
	return u
}

// note records a use of columns.
func (t *tracer) note(from []origin, w way) { t.noteBound(from, w, "") }

// noteBound is note with use.Bound.
func (t *tracer) noteBound(from []origin, w way, bound string) {
	for _, o := range from {
		u := use{o, w, bound}
		switch {
		case o.textOf != "" && w == byOrder && !o.guessed:
			u.Way, u.Bound, u.Group, u.textOf = byMemberText, o.textOf, "", ""
		case o.textOf != "":
			continue
		case o.guessed && w == asNumber, w == asList && (o.guessed || o.wrapped):
			continue
		case o.guessed && w == byValue: // alphabetical order must not replace the comparison
			t.note([]origin{o}, mixed)
			u.Way, u.Bound = byOrder, ""
		}
		if o.guessed {
			u.Member, u.Group = false, ""
		}
		if w == mixed {
			u.Group = ""
		}
		u.guessed, u.wrapped = false, false
		t.uses[fmt.Sprintf("%#v", u)] = u
	}
}

// query returns the columns of a query.
func (t *tracer) query(node tree, outer *visible) relation {
	v := &visible{with: map[string]relation{}, outer: outer}
	for _, entry := range items(part(node, "cte_map")["map"]) {
		name, value := text(entry, "key"), part(entry, "value")
		v.with[strings.ToLower(name)] = t.query(part(part(value, "query"), "node"), v).as(name, names(value["aliases"]))
	}
	var out relation
	switch text(node, "type") {
	case "SELECT_NODE":
		out = t.selection(node, v)
	case "SET_OPERATION_NODE":
		left, right := t.query(part(node, "left"), v), t.query(part(node, "right"), v)
		if out = left.above(right); node["setop_type"] == "UNION_BY_NAME" {
			out = slices.Concat(left, unknown(nil), right)
		}
		if strings.HasPrefix(text(node, "setop_type"), "UNION") {
			byName := node["setop_type"] == "UNION_BY_NAME"
			t.groups++
			out, right = t.grouped(out, byName, 0), t.grouped(right, byName, 0)
		}
		if node["setop_all"] != true || !strings.HasPrefix(text(node, "setop_type"), "UNION") {
			t.note(out.all(), equated)
		}
		t.note(out.all(), stacked)
		v.tables = slices.Concat(out, right)
	case "RECURSIVE_CTE_NODE":
		name := text(node, "cte_name")
		out = t.query(part(node, "left"), v).as(name, names(node["aliases"]))
		for range len(out) + 1 { // each round may pass a cell on to one more column
			before := fmt.Sprint(out)
			v.with[strings.ToLower(name)] = out
			if out = out.above(t.query(part(node, "right"), v)); fmt.Sprint(out) == before {
				break
			}
		}
		t.note(out.all(), mixed)
	default:
		return t.opaque(node, v)
	}
	t.modifiers(node, out, v)
	return out
}

// opaque returns the columns of an unknown kind of query or table. It assumes any use of the columns that the node can reach.
func (t *tracer) opaque(node tree, v *visible) relation {
	var from []origin
	each(node, func(below tree) {
		if below["type"] == "BASE_TABLE" {
			from = united(from, t.table(below, v).all())
		}
		from = united(from, v.resolve(names(below["column_names"])))
	})
	t.note(from, byOrder)
	t.note(from, mixed)
	return unknown(from)
}

// selection returns the columns of a `select`, and fills in what its modifiers can refer to.
func (t *tracer) selection(node tree, v *visible) relation {
	v.tables = t.table(part(node, "from_table"), v)
	var out relation
	for _, item := range items(node["select_list"]) {
		e, _ := item.(tree)
		name, ref := strings.ToLower(text(e, "alias")), names(e["column_names"])
		switch {
		case e["class"] == "STAR" && name == "":
			out = append(out, t.star(e, v)...)
		case expands(e):
			out = append(out, unknown(t.expression(e, v))...)
		case name != "":
			out = append(out, slot{Name: name, From: t.expression(e, v)})
			v.aliases = append(v.aliases, out[len(out)-1])
		case len(ref) > 0:
			out = append(out, slot{Name: strings.ToLower(ref[len(ref)-1]), From: t.expression(e, v)})
		case e["class"] == "POSITIONAL_REFERENCE": // it keeps a name that is not known here
			out = append(out, unknown(t.expression(e, v))...)
		default:
			out = append(out, slot{From: t.expression(e, v)})
		}
	}
	t.note(t.expression(node["where_clause"], v), byValue)
	t.note(t.expression(node["qualify"], v), byValue)
	preferred := v.aliases
	for _, e := range items(node["group_expressions"]) {
		if n, ok := positionOf(e); ok {
			t.note(out.at(n), equated)
		}
		t.note(t.expression(e, v), equated)
		if ref := names(e.(tree)["column_names"]); len(ref) > 0 {
			preferred = preferred.except("", strings.ToLower(ref[len(ref)-1]))
		}
	}
	if node["aggregate_handling"] == "FORCE_AGGREGATES" { // group by all
		for i, e := range items(node["select_list"]) {
			if !hasAggregate(e) {
				t.note(out.at(i+1), equated)
			}
		}
	}
	if aggregates(node) {
		v.preferred = preferred
	}
	t.note(t.expression(node["having"], v), byValue)
	return out
}

// expands reports whether an item of a select list may stand for several columns.
func expands(item tree) bool {
	found := false
	_, _ = change(item, func(e tree) (any, error) {
		found = found || e["class"] == "STAR" || strings.EqualFold(text(e, "function_name"), "unnest") && text(item, "alias") == ""
		if e["class"] == "SUBQUERY" {
			return e, nil
		}
		return nil, nil
	})
	return found
}

// positionOf returns the value of an integer constant.
func positionOf(e any) (int, bool) {
	n, _ := part(e, "value")["value"].(json.Number)
	at, err := n.Int64()
	return int(at), err == nil && text(e, "class") == "CONSTANT"
}

// star returns the columns of * or columns(...).
func (t *tracer) star(e tree, v *visible) relation {
	out := slices.Clone(v.tables)
	if table := strings.ToLower(text(e, "relation_name")); table != "" {
		if out = out.of(table); len(out) == 0 { // the fields of a struct
			return unknown(v.resolve([]string{table}))
		}
	}
	if e["expr"] != nil { // a pattern, a list or a function chooses among them
		for i := range out {
			out[i].From = guessed(out[i].From)
		}
		out = append(unknown(nil), out...)
	}
	for _, name := range names(e["exclude_list"]) {
		out = out.except("", strings.ToLower(name))
	}
	for _, c := range items(e["qualified_exclude_list"]) {
		out = out.except(strings.ToLower(text(c, "table")), strings.ToLower(text(c, "column")))
	}
	var changed relation
	for _, r := range items(e["replace_list"]) {
		name := strings.ToLower(text(r, "key"))
		out, changed = out.except("", name), append(changed, slot{Name: name, From: t.expression(part(r, "value"), v)})
	}
	for _, r := range items(e["rename_list"]) {
		name := strings.ToLower(text(part(r, "key"), "column"))
		from, _ := v.tables.named(name)
		out, changed = out.except("", name), append(changed, slot{Name: strings.ToLower(text(r, "value")), From: from})
	}
	if len(changed) > 0 { // their positions are not known
		return slices.Concat(unknown(nil), out, changed, unknown(nil))
	}
	return out
}

// modifiers follows `distinct`, `order by` and `limit` of a query with the columns out.
func (t *tracer) modifiers(node tree, out relation, v *visible) {
	key := func(e tree) []origin {
		if n, ok := positionOf(e); ok {
			return out.at(n)
		}
		if e["class"] == "STAR" {
			return out.all()
		}
		if ref := names(e["column_names"]); len(ref) == 1 {
			if from, sure := out.named(strings.ToLower(ref[0])); sure {
				return from
			}
		}
		return t.expression(e, v)
	}
	for _, m := range items(node["modifiers"]) {
		m, _ := m.(tree)
		switch m["type"] {
		case "ORDER_MODIFIER":
			for _, o := range items(m["orders"]) {
				t.note(key(part(o, "expression")), byOrder)
			}
		case "DISTINCT_MODIFIER":
			if len(items(m["distinct_on_targets"])) == 0 {
				t.note(out.all(), equated)
			}
			for _, e := range items(m["distinct_on_targets"]) {
				t.note(key(e.(tree)), equated)
			}
		default:
			t.note(t.below(m, v), byValue)
		}
	}
}

// table returns the columns of what follows `from`.
func (t *tracer) table(node tree, v *visible) relation {
	alias := text(node, "alias")
	var out relation
	switch text(node, "type") {
	case "EMPTY":
	case "JOIN":
		return t.join(node, v)
	case "BASE_TABLE":
		name, defined := text(node, "table_name"), false
		if out, defined = v.defined(name); !defined {
			out = relation{{Star: true, From: []origin{{Table: name}}}}
		}
		if alias == "" {
			alias = name
		}
	case "SUBQUERY":
		out = t.query(part(part(node, "subquery"), "node"), v)
	case "TABLE_FUNCTION", "EXPRESSION_LIST":
		out = unknown(t.below(node, v))
		t.note(out.all(), mixed)
	case "SHOW_REF":
		if query := part(node, "query"); query != nil {
			if columns := t.query(query, v); node["show_type"] != "DESCRIBE" {
				t.note(columns.all(), byOrder)
			} else {
				t.note(columns.all(), shown)
			}
		}
	case "PIVOT":
		out = t.pivot(node, v)
	default:
		out = t.opaque(node, v)
	}
	return out.as(alias, names(node["column_name_alias"]))
}

// join returns the columns of a join.
func (t *tracer) join(node tree, v *visible) relation {
	left := t.table(part(node, "left"), v)
	right := t.table(part(node, "right"), &visible{tables: left, outer: v})
	both := slices.Concat(left, right)
	t.note(t.expression(node["condition"], &visible{tables: both, outer: v}), byValue)
	using := names(node["using_columns"])
	for i, name := range using {
		a, _ := left.named(strings.ToLower(name))
		b, _ := right.named(strings.ToLower(name))
		from := united(a, b)
		t.equate(a, b)
		if node["join_type"] == "FULL" { // the common column has the cells of both sides
			t.note(from, mixed)
		}
		if node["ref_type"] == "ASOF" && i == len(using)-1 {
			t.note(from, byValue)
		}
	}
	if node["ref_type"] == "NATURAL" {
		t.equateNames(left, right)
		t.note(both.all(), mixed)
	}
	switch {
	case node["join_type"] == "SEMI" || node["join_type"] == "ANTI":
		return left
	case len(using) > 0 || node["ref_type"] == "NATURAL": // common columns appear once, which moves the later ones
		return slices.Concat(left, unknown(nil), right, unknown(nil))
	}
	return both
}

// pivot returns the columns of `pivot` and `unpivot`.
func (t *tracer) pivot(node tree, outer *visible) relation {
	v := &visible{tables: t.table(part(node, "source"), outer), outer: outer}
	t.note(v.tables.all(), equated)
	cells := t.below(node["pivots"], v)
	if len(items(node["aggregates"])) > 0 {
		return slices.Concat(unknown(t.below(node["aggregates"], v)), v.tables, unknown(nil))
	}
	each(node["pivots"], func(entry tree) {
		for _, value := range items(entry["values"]) {
			cells = united(cells, v.resolve([]string{text(value, "value")}))
		}
	})
	t.note(cells, mixed)
	out := slices.Concat(unknown(nil), v.tables)
	for _, name := range names(node["unpivot_names"]) {
		out = append(out, slot{Name: strings.ToLower(name), From: cells})
	}
	return append(out, unknown(nil)...)
}
