package live

import (
	"slices"
	"strings"
)

// references are the tables that a query names.
type references struct {
	tables  []string        // without quotes, in their order; some may be defined by `with`
	files   []string        // in single quotes, each once
	with    map[string]bool // what `with` defines, in lower case
	aliases map[string]bool // names of whole rows, in lower case
	places  map[int]bool    // tokens that name a table or an alias where it is defined
	clauses int             // how often "from" is followed by tables
}

// names returns the tables that the query does not define itself, each once.
func (r *references) names() (names []string) {
	for _, t := range r.tables {
		if !r.with[strings.ToLower(t)] && !slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, t) }) {
			names = append(names, t)
		}
	}
	return names
}

// level is what is known between two parentheses.
type level struct {
	query  bool // it has a `select`, so that `from` is followed by tables
	from   bool // tables are being listed
	expect bool // a table comes next
	with   bool // names are being defined
	begun  bool // it has a token
}

// ends are the words after which no more tables are listed.
var ends = []string{"select", "where", "group", "having", "order", "limit", "offset", "window", "qualify", "union", "intersect", "except", "values"}

// noAlias are words that may follow a table and are no name for it.
var noAlias = append([]string{"join", "left", "right", "full", "inner", "outer", "cross", "natural", "semi", "anti", "asof", "positional", "on", "using", "tablesample", "sample", "pivot", "unpivot"}, ends...)

// refer finds the tables. `from` also stands in extract(hour from t) and in `is distinct from`, where none follows.
func refer(list []token) *references {
	r := &references{with: map[string]bool{}, aliases: map[string]bool{}, places: map[int]bool{}}
	levels := []level{{}}
	for i, t := range list {
		l := &levels[len(levels)-1]
		first := !l.begun
		l.begun = true
		var next token
		if i+1 < len(list) {
			next = list[i+1]
		}
		switch {
		case t.is("("):
			levels = append(levels, level{expect: l.expect, from: l.expect, query: l.expect})
			l.expect = false
		case t.is(")"):
			if len(levels) > 1 {
				levels = levels[:len(levels)-1]
			}
		case t.is(","):
			l.expect = l.from
		case t.is("with") && first:
			l.with = true
		case t.is("from") && (l.query || first || l.with) && (i == 0 || !list[i-1].is("distinct")):
			l.query, l.from, l.expect, l.with = true, true, true, false
			r.clauses++
		case t.is("join"):
			l.expect = l.from
		case t.kind == word && slices.Contains(ends, t.text):
			l.query = l.query || t.is("select")
			l.from, l.expect, l.with = false, false, false
		case l.with && (t.kind == word || t.kind == quoted) && (next.is("as") || next.is("(")) && !t.is("as"):
			r.with[strings.ToLower(t.text)] = true
		case l.expect && !t.is("lateral"):
			l.expect = false
			r.table(list, i)
		}
	}
	return r
}

// table notes the table that a token names, and its alias.
func (r *references) table(list []token, i int) {
	t := list[i]
	follows := func(n int) token {
		if i+n < len(list) {
			return list[i+n]
		}
		return token{kind: sign}
	}
	switch {
	case t.kind == text:
		if !slices.Contains(r.files, t.text) {
			r.files = append(r.files, t.text)
		}
		return // its alias does not name rows of the table that grows
	case t.kind != word && t.kind != quoted, follows(1).is("("), follows(1).is("."):
		return // a function, or what the engine will refuse
	}
	name := t.text
	if t.kind == word {
		name = t.raw // names of tables in the ring keep their case
	}
	r.tables = append(r.tables, name)
	r.aliases[strings.ToLower(t.text)] = true
	r.places[i] = true
	n := 1
	if follows(n).is("as") {
		n++
	}
	if a := follows(n); a.kind == quoted || a.kind == word && !slices.Contains(noAlias, a.text) {
		r.aliases[strings.ToLower(a.text)] = true
		r.places[i+n] = true
	}
}
