package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// shuffle says how the rows of a table are repartitioned by key.
type shuffle struct {
	Table string `json:"table"`
	// Rows is the query that the map tasks run. Its first column is the hash of the key. The others are the columns that the query needs.
	Rows string `json:"rows"`
	Key  string `json:"key"` // the column that has the key
	// Spread allows this table's rows of one partition to go to several tasks, each with all rows of the other tables in that partition.
	Spread bool `json:"spread,omitempty"`
	// Columns is the schema of Rows without the hash. Empty partitions need it.
	Columns []column `json:"columns"`
}

// planShuffle returns a plan that hash-partitions several tables by their join key, or nil if there is none. It also returns nil if the second
// largest table has fewer than least bytes, and so can be broadcast.
func (p *planner) planShuffle(query tree, want *answer, least int64) (*plan, error) {
	tables, all := p.bySize()
	if len(tables) < 2 || p.sizes[tables[1]] < least {
		return nil, nil
	}
	if err := p.describeTables(); err != nil {
		return nil, err
	}
	defer func() { p.partitionKeys = nil }()
	for _, p.partitionKeys = range p.candidates(query, least) {
		others := all
		for t := range p.partitionKeys {
			others -= p.sizes[t]
		}
		if others >= all-p.sizes[tables[0]] {
			break // splitting the largest table alone would broadcast no more
		}
		made, err := p.try(clone(query), want)
		if f, why := (*failure)(nil), noPlan(""); errors.As(err, &why) || errors.As(err, &f) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if others > 0 {
			made.Most = int(1 + (all-others)/others)
		}
		for _, t := range tables {
			if p.partitionKeys[t] != "" {
				made.Shuffles = append(made.Shuffles, p.shuffle(t, usedBy(query)))
			}
		}
		if err := p.spread(query, want, made); err != nil {
			return nil, err
		}
		made.Table = made.Shuffles[0].Table
		return made, nil
	}
	return nil, nil
}

// describeTables notes the columns of all tables.
func (p *planner) describeTables() error {
	p.has = map[string][]column{}
	for _, t := range p.files[1:] {
		a, err := p.columns(p.ctx, "from "+name(t))
		if err != nil {
			return err
		}
		p.has[t] = a.Columns
	}
	return nil
}

// spread sets Spread for each table that may be split within a partition. That holds if a plan that splits only this table has the same
// partial and final query.
func (p *planner) spread(query tree, want *answer, made *plan) error {
	moved := p.partitionKeys
	defer func() { p.partitionKeys, p.cut = moved, "" }()
	p.partitionKeys = nil
	for i := range made.Shuffles {
		p.cut = made.Shuffles[i].Table
		alone, err := p.try(clone(query), want)
		if f, why := (*failure)(nil), noPlan(""); errors.As(err, &why) || errors.As(err, &f) {
			continue
		}
		if err != nil {
			return err
		}
		made.Shuffles[i].Spread = alone.Part == made.Part && alone.Join == made.Join
	}
	return nil
}

// maxCandidates bounds how many sets of tables are tried.
const maxCandidates = 6

// related returns the equivalence classes of the columns that the query equates anywhere.
func (p *planner) related(query tree) map[field][]field {
	q := new(equals)
	seen := map[field]bool{}
	p.relate(query, nil, func(a, b field) {
		a, b = field{table: a.table, column: a.column}, field{table: b.table, column: b.column}
		seen[a], seen[b] = true, true
		q.join(a, b)
	})
	classes := map[field][]field{}
	for _, f := range slices.SortedFunc(maps.Keys(seen), func(a, b field) int { return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.column, b.column)) }) {
		classes[q.class(f)] = append(classes[q.class(f)], f)
	}
	return classes
}

// candidates returns sets of tables that the query joins, each table with its join key. The sets that leave the fewest bytes to broadcast come
// first.
func (p *planner) candidates(query tree, least int64) []map[string]string {
	type candidate struct {
		keys map[string]string
		size int64
		name string
	}
	var all []candidate
	for _, class := range p.related(query) {
		large, any := candidate{keys: map[string]string{}}, candidate{keys: map[string]string{}}
		for _, f := range class {
			for _, c := range []*candidate{&large, &any} {
				if c.keys[f.table] == "" && (c == &any || p.sizes[f.table] >= least) {
					c.keys[f.table] = f.column
					c.size += p.sizes[f.table]
					c.name += fmt.Sprintf("%q.%q ", f.table, f.column)
				}
			}
		}
		if len(large.keys) > 1 {
			all = append(all, large)
		}
		if len(any.keys) > max(len(large.keys), 1) {
			all = append(all, any)
		}
	}
	// Small tables are cheaper to broadcast, so sets without them come first.
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.size/max(least, 1), a.size/max(least, 1)), cmp.Compare(len(a.keys), len(b.keys)), cmp.Compare(a.name, b.name))
	})
	var sets []map[string]string
	for _, c := range all[:min(len(all), maxCandidates)] {
		sets = append(sets, c.keys)
	}
	return sets
}

// relate calls found for each pair of columns that a query equates, even if the equality does not hold for all its rows.
func (p *planner) relate(v any, scopes [][]field, found func(a, b field)) {
	pair := func(a, b any) {
		x, okX := find(a, scopes...)
		y, okY := find(b, scopes...)
		if okX && okY && x.kind != "" && x.kind == y.kind {
			found(x, y)
		}
	}
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			p.relate(item, scopes, found)
		}
	case tree:
		switch {
		case v["type"] == "SELECT_NODE":
			scopes = append([][]field{p.known(v)}, scopes...)
		case v["type"] == "COMPARE_EQUAL":
			pair(v["left"], v["right"])
		case v["type"] == "JOIN":
			left, right := p.scope(v["left"]), p.scope(v["right"])
			for _, name := range names(v["using_columns"]) {
				x, okX := find(reference(name), left)
				y, okY := find(reference(name), right)
				if okX && okY && x.kind != "" && x.kind == y.kind {
					found(x, y)
				}
			}
		case v["class"] == "SUBQUERY" && v["subquery_type"] == "ANY":
			x, okX := find(v["child"], scopes...)
			if all, _ := p.output(inner(v)); okX && len(all) == 1 && x.kind != "" && x.kind == all[0].kind {
				found(x, all[0])
			}
		}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			p.relate(v[key], scopes, found)
		}
	}
}

// usedBy returns the columns that a query may work with, or show.
func usedBy(tree tree) needs {
	q := &analysis{files: map[string]bool{}, with: map[string]bool{}, columns: map[string]bool{}, aliases: map[string]bool{}}
	q.walk(tree)
	for name := range q.columns {
		q.all = q.all || q.aliases[name]
	}
	return q.needs()
}

// shuffle returns the shuffle of a table, projected to the columns that the query needs.
func (p *planner) shuffle(table string, need needs) shuffle {
	m := shuffle{Table: table}
	key := ""
	var list []string
	for _, c := range p.has[table] {
		column := strings.ToLower(c.Name)
		if column == p.partitionKeys[table] {
			m.Key, key = c.Name, fmt.Sprintf("hash(%s::%s)", name(c.Name), kindOf(c.Type))
		}
		if need.All || column == p.partitionKeys[table] || slices.Contains(need.Columns, column) {
			m.Columns = append(m.Columns, c)
			list = append(list, name(c.Name))
		}
	}
	m.Rows = fmt.Sprintf("select %s as %s, %s from %s", key, name(unused("key", m.Columns)), strings.Join(list, ", "), literal(table))
	return m
}
