package main

import (
	"slices"
	"strings"
)

// field is a column that the expressions of a query can name. All texts but table are in lower case.
type field struct {
	alias, name string
	// table and column say where its values are from. They are "" for a value that is computed, and for one of an unknown type.
	table, column string
	kind          string // see kindOf
	outer         int    // nesting distance to the query that defines it
}

// unseen stands for columns whose names are not known.
var unseen = field{name: "*"}

// kindOf returns the type that keys of type t are cast to before hashing, or "" if they cannot be keys. Within one kind, equal values have
// equal hashes. Across kinds they may not: 1 = 1.0, but their hashes differ.
func kindOf(t string) string {
	digits, isDecimal := strings.CutPrefix(t, "DECIMAL(")
	switch {
	case isDecimal:
		_, scale, _ := strings.Cut(digits, ",")
		return "DECIMAL(38," + scale
	case t == "HUGEINT", t == "UHUGEINT":
		return ""
	case t != "UBIGINT" && strings.HasSuffix(t, "INT"), strings.HasSuffix(t, "INTEGER"):
		return "BIGINT"
	case slices.Contains([]string{"VARCHAR", "DATE", "TIMESTAMP", "TIMESTAMP WITH TIME ZONE", "UUID", "UBIGINT", "BOOLEAN"}, t):
		return t
	}
	return ""
}

// scope returns the columns of a `from` clause.
func (p *planner) scope(from any) []field {
	var all []field
	alias := strings.ToLower(text(from, "alias"))
	switch text(from, "type") {
	case "BASE_TABLE":
		name := text(from, "table_name")
		if alias == "" {
			alias = strings.ToLower(name)
		}
		if e := p.with[strings.ToLower(name)]; e != nil {
			all, _ = p.output(inner(e))
			all = renamedTo(all, items(e["aliases"]))
			break
		}
		for _, c := range p.has[name] {
			column := strings.ToLower(c.Name)
			all = append(all, field{name: column, table: name, column: column, kind: p.kindOf(c.Type)})
		}
	case "SUBQUERY":
		all, _ = p.output(inner(from))
	case "JOIN":
		all = p.scope(part(from, "left"))
		if kind := text(from, "join_type"); kind != "SEMI" && kind != "ANTI" {
			all = append(slices.Clone(all), p.scope(part(from, "right"))...)
		}
		return all
	case "EMPTY":
		return nil
	default:
		return []field{unseen}
	}
	if t, ok := from.(tree); ok {
		all = renamedTo(all, items(t["column_name_alias"]))
	}
	for i := range all {
		all[i].alias = alias
	}
	return all
}

// known returns the columns that a query's predicates can refer to. Columns of tables take precedence over aliases.
func (p *planner) known(query tree) []field {
	all := p.scope(query["from_table"])
	for _, item := range items(query["select_list"]) {
		name := strings.ToLower(text(item, "alias"))
		if name != "" && !slices.ContainsFunc(all, func(f field) bool { return f.name == name }) {
			all = append(slices.Clone(all), field{name: name})
		}
	}
	return all
}

// renamedTo gives the first columns other names.
func renamedTo(all []field, to []any) []field {
	all = slices.Clone(all)
	if len(to) > 0 && slices.ContainsFunc(all, func(f field) bool { return f.name == unseen.name }) {
		return []field{unseen} // their places are not known either
	}
	for i, name := range names(to) {
		if i < len(all) {
			all[i].name = strings.ToLower(name)
		}
	}
	return all
}

// output returns the result columns of a query, and for each the input column that it passes on.
func (p *planner) output(query tree) (all, sources []field) {
	if query["type"] != "SELECT_NODE" {
		return []field{unseen}, []field{unseen}
	}
	has := p.scope(query["from_table"])
	add := func(name string, source field) {
		as := source
		as.alias, as.name = "", name
		if slices.ContainsFunc(all, func(f field) bool { return f.name == name }) {
			as, source = unseen, unseen // DuckDB gives the second one a name of its own
		}
		all, sources = append(all, as), append(sources, source)
	}
	for _, item := range items(query["select_list"]) {
		e, _ := item.(tree)
		name, ref := strings.ToLower(text(e, "alias")), names(e["column_names"])
		switch {
		case e["class"] == "STAR" && isPlainStar(e) && text(e, "relation_name") == "" && empty(e["exclude_list"]) && text(query["from_table"], "type") != "JOIN":
			for _, f := range has {
				add(f.name, f)
			}
		case e["class"] == "STAR", name == "" && len(ref) == 0:
			add(unseen.name, unseen)
		default:
			if name == "" {
				name = strings.ToLower(ref[len(ref)-1])
			}
			source, _ := find(e, has)
			add(name, source)
		}
	}
	return all, sources
}

// find resolves an expression that is a plain column reference. The scopes go from the innermost query outwards.
func find(e any, scopes ...[]field) (field, bool) {
	t, _ := e.(tree)
	ref := names(t["column_names"])
	if t["class"] != "COLUMN_REF" || len(ref) < 1 || len(ref) > 2 {
		return field{}, false
	}
	name, alias := strings.ToLower(ref[len(ref)-1]), ""
	if len(ref) == 2 {
		alias = strings.ToLower(ref[0])
	}
	for depth, scope := range scopes {
		var found []field
		hidden := false
		for _, f := range scope {
			if f.name == name && (alias == "" || f.alias == alias) {
				found = append(found, f)
			}
			// The name may refer to an unknown column, or to a member of a struct.
			hidden = hidden || f.name == unseen.name || alias != "" && (f.name == alias || f.alias == alias)
		}
		if len(found) == 1 {
			found[0].outer += depth
			return found[0], true
		}
		if len(found) > 1 || hidden {
			return field{}, false
		}
	}
	return field{}, false
}
