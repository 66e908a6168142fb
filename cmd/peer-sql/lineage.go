package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// origin stands for columns of a file's table. The syntax tree does not tell which columns a table has, so compute/sql matches origins
// against them. Without Column and At, an origin means all columns but those of Skip and Except.
type origin struct {
	Table  string   `json:"table"`
	Column string   `json:"column,omitempty"` // in lower case
	At     int      `json:"at,omitempty"`     // position of the column, from 1
	Skip   int      `json:"skip,omitempty"`   // number of leading columns that are excluded
	Except []string `json:"except,omitempty"` // in lower case
	// Via is the table that supplies the columns' names, when a union matches two tables by position.
	Via string `json:"via,omitempty"`
	// Member says that the query has taken a member out of the cells, as in u.amount.
	Member bool `json:"member,omitempty"`
	// Group is equal for columns that a union merges or that are compared for equality. A group that ends with a slash is completed by each
	// column's name or position. Side is 0 in a union, and 1 or 2 in a comparison.
	Group string `json:"group,omitempty"`
	Side  int    `json:"side,omitempty"`

	guessed bool   // the query may mean other columns
	wrapped bool   // the cells may be inside of a list or a struct that the query has made
	textOf  string // the query has only the text of this member, as from u->>'amount'
}

// slot is a column of a table or a subquery, with the columns of files whose cells it passes on unchanged.
type slot struct {
	Name string   `json:"name,omitempty"` // in lower case; "" for an expression without an alias
	Star bool     `json:"star,omitempty"` // it stands for all columns of From, under their own names
	Many bool     `json:"many,omitempty"` // it stands for any number of columns with unknown names
	From []origin `json:"from,omitempty"`

	table    string // the alias that qualifies it, in lower case
	numbered bool   // DuckDB adds a number to its name if an earlier column has the same one
}

// relation is the list of columns of a table, a join or a query.
type relation []slot

// unknown returns a relation whose columns may have any name, and any of the origins.
func unknown(from []origin) relation { return relation{{Many: true, From: guessed(from)}} }

// guessed returns a copy of origins that are marked as uncertain.
func guessed(from []origin) []origin {
	from = slices.Clone(from)
	for i := range from {
		from[i].guessed = true
	}
	return from
}

// united returns the origins of several lists, each once.
func united(lists ...[]origin) []origin {
	all := slices.Concat(lists...)
	if len(all) < 2 {
		return all
	}
	seen := make(map[string]bool)
	return slices.DeleteFunc(all, func(o origin) bool {
		key := fmt.Sprintf("%#v", o)
		again := seen[key]
		seen[key] = true
		return again
	})
}

// all returns the origins of all columns.
func (r relation) all() []origin {
	var from []origin
	for _, s := range r {
		from = append(from, s.From...)
	}
	return united(from)
}

// of returns the columns that a table alias qualifies.
func (r relation) of(table string) relation {
	return slices.DeleteFunc(slices.Clone(r), func(s slot) bool { return s.table != table })
}

// repeatedName matches the suffix that DuckDB adds to a duplicate column name.
var repeatedName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[_:]\d+$`) })

// named returns the origins of the column with a name. It reports whether the relation surely has that column.
func (r relation) named(name string) (from []origin, sure bool) {
	var perhaps []origin
	first := repeatedName().ReplaceAllString(name, "")
	for _, s := range r {
		switch {
		case s.Star:
			from = append(from, s.column(name)...)
			if s.numbered && first != name {
				perhaps = append(perhaps, s.column(first)...)
			}
		case s.Many:
			from = append(from, s.From...)
		case s.Name == name:
			from, sure = append(from, s.From...), true
		case s.numbered && s.Name == first, s.Name == "" && strings.ContainsAny(name, "( "): // such as "max(v)"
			perhaps = append(perhaps, s.From...)
		}
	}
	if sure {
		return united(from), true
	}
	return united(from, guessed(perhaps)), false
}

// column returns the origins of one of the columns that a star stands for.
func (s slot) column(name string) []origin {
	var from []origin
	for _, o := range s.From {
		if !slices.Contains(o.Except, name) {
			o.Column, o.Except = name, nil
			from = append(from, o)
		}
	}
	return from
}

// at returns the origins of the column at a position, from 1.
func (r relation) at(n int) []origin {
	for i, s := range r {
		switch {
		case s.Many:
			return guessed(r[i:].all())
		case s.Star:
			from := slices.Clone(s.From)
			for j, o := range from {
				if len(o.Except) > 0 {
					from[j].guessed = true
				} else {
					from[j].At, from[j].Via = o.Skip+n-i, ""
				}
			}
			if n == i+1 { // a star has at least one column
				return from
			}
			return united(from, guessed(r[i+1:].all()))
		case i+1 == n:
			return s.From
		}
	}
	return nil
}

// as returns the relation under a table alias, with new names for its first columns.
func (r relation) as(table string, columns []string) relation {
	var out relation
	rest := slices.Clone(r)
	for i, name := range columns {
		out = append(out, slot{Name: strings.ToLower(name), From: r.at(i + 1)})
		switch {
		case len(rest) == 0 || rest[0].Many:
		case rest[0].Star:
			rest[0].From = slices.Clone(rest[0].From)
			for j := range rest[0].From {
				rest[0].From[j].Skip++
			}
		default:
			rest = rest[1:]
		}
	}
	out = append(out, rest...)
	for i := range out {
		out[i].table, out[i].numbered = strings.ToLower(table), i > 0
	}
	return out
}

// except returns the relation without the column of a name. If table is not "", it qualifies the name.
func (r relation) except(table, name string) relation {
	var out relation
	for _, s := range r {
		switch {
		case table != "" && s.table != table:
		case s.Star:
			s.From = slices.Clone(s.From)
			for i, o := range s.From {
				s.From[i].Except = append(slices.Clone(o.Except), name)
			}
		case s.Name == name:
			continue
		}
		out = append(out, s)
	}
	return out
}

// above returns the columns of a union of two relations by position. They have the names of r.
func (r relation) above(below relation) relation {
	out := slices.Clone(r)
	sameShape := slices.EqualFunc(r, below, func(a, b slot) bool { return a.Star == b.Star && !a.Many && !b.Many })
	for i, s := range r {
		switch {
		case sameShape && s.Star && isWholeTable(s) && isWholeTable(below[i]):
			more := slices.Clone(below[i].From)
			for j := range more {
				more[j].Via = s.From[0].Table
			}
			out[i].From = united(s.From, more)
		case s.Star || s.Many:
			return append(out, unknown(below.all())...)
		case sameShape:
			out[i].From = united(s.From, below[i].From)
		default:
			out[i].From = united(s.From, below.at(i+1))
		}
	}
	return out
}

// isWholeTable reports whether a star has all columns of its tables.
func isWholeTable(s slot) bool {
	return len(s.From) > 0 && !slices.ContainsFunc(s.From, func(o origin) bool { return o.guessed || o.Skip > 0 || len(o.Except) > 0 })
}

// visible holds the names that an expression can refer to.
type visible struct {
	tables  relation
	aliases relation // of the select list
	// preferred are the aliases that hide columns of the tables, as in `having` outside of aggregates.
	preferred relation
	with      map[string]relation // common table expressions, by their names in lower case
	outer     *visible
}

// resolve returns the origins of a reference such as amount, t.amount or t.address.zip.
func (v *visible) resolve(ref []string) []origin {
	if v == nil || len(ref) == 0 {
		return nil
	}
	for scope := v; scope != nil; scope = scope.outer {
		for i := range len(ref) - 1 {
			if table := scope.tables.of(strings.ToLower(ref[i])); len(table) > 0 {
				from, _ := table.named(strings.ToLower(ref[i+1]))
				if len(ref) > i+2 {
					return members(from)
				}
				return from
			}
		}
	}
	if len(ref) > 1 {
		return members(v.resolve(ref[:1]))
	}
	name := strings.ToLower(ref[0])
	if from, sure := v.preferred.named(name); sure {
		return from
	}
	from, sure := v.tables.named(name)
	if sure {
		return from
	}
	alias, _ := v.aliases.named(name)
	row := v.tables.of(name).all() // the name of a table stands for its whole row
	return united(from, alias, guessed(row), v.outer.resolve(ref))
}

// defined returns the common table expression with a name.
func (v *visible) defined(name string) (relation, bool) {
	for ; v != nil; v = v.outer {
		if r, ok := v.with[strings.ToLower(name)]; ok {
			return r, true
		}
	}
	return nil, false
}
