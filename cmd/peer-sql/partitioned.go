package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A table of the ring can be divided by a key: then all rows with equal keys are in one part, and that has the same number in all tables which
// are divided alike. So a plan for them is one whose rows move, without the first step: each task gets the same parts of all.
//
// The part of a row is the same whatever release has written it: the last four bytes of the MD5 of the key's text, least first, modulo the
// number of parts. Numbers that are equal have the same text, whatever their types. Rows without a key are in part 0.

// keyKinds are the types of which a key can be, beside DECIMAL.
var keyKinds = append([]string{"VARCHAR", "DATE", "TIMESTAMP", "TIMESTAMP WITH TIME ZONE", "UUID"}, integers...)

// hashed returns a query for the same rows, before which the hash of a column stands that says in which part a row is.
func (e *engine) hashed(ctx context.Context, query, by string) (string, error) {
	a, err := e.columns(ctx, query)
	if err != nil {
		return "", err
	}
	at := slices.IndexFunc(a.Columns, func(c column) bool { return strings.EqualFold(c.Name, by) })
	if at < 0 {
		return "", &failure{fmt.Sprintf("the table cannot be partitioned by %s, since it has no such column", by), "question"}
	}
	kind, key := a.Columns[at].Type, name(a.Columns[at].Name)+"::varchar"
	switch isDecimal := strings.HasPrefix(kind, "DECIMAL("); {
	case isDecimal && !strings.HasSuffix(kind, ",0)"):
		key = fmt.Sprintf("rtrim(rtrim(%s, '0'), '.')", key)
	case !isDecimal && !slices.Contains(keyKinds, kind):
		return "", &failure{fmt.Sprintf("a table cannot be partitioned by %s, which is %s: cast it to BIGINT, DECIMAL, VARCHAR, DATE or TIMESTAMP", by, kind), "question"}
	}
	return fmt.Sprintf("select coalesce(md5_number_lower(%s), 0) as %s, * from (%s\n)", key, name(unused("part", a.Columns)), query), nil
}

// planCopartitioned returns a plan for tables that are divided by the columns that join them, or by which their groups are made. It returns nil
// if there is none.
func (p *planner) planCopartitioned(query tree, want *answer, given inputs) (*plan, error) {
	keys := map[string]string{}
	for _, t := range given.Tables {
		if t.Key != "" {
			keys[t.Name] = strings.ToLower(t.Key)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	p.copartitioned = true
	defer func() { p.partitionKeys, p.copartitioned = nil, false }()
	if err := p.describeTables(); err != nil {
		return nil, err
	}
	tables, all := p.bySize()
	for _, p.partitionKeys = range p.partitionedSets(query, keys) {
		others := all
		for t := range p.partitionKeys {
			others -= p.sizes[t]
		}
		if others > all-p.sizes[tables[0]] {
			continue // it would be less to cut the largest table alone
		}
		made, err := p.try(clone(query), want)
		if f, why := (*failure)(nil), noPlan(""); errors.As(err, &why) || errors.As(err, &f) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(p.partitionKeys) == 1 && p.reads(query) == 1 && !p.wholeGroups {
			continue // any cut of the table does
		}
		if others > 0 {
			made.Most = int(1 + (all-others)/others)
		}
		made.Copartitioned = slices.DeleteFunc(tables, func(t string) bool { return p.partitionKeys[t] == "" })
		made.Table = made.Copartitioned[0]
		return made, nil
	}
	return nil, nil
}

// partitionedSets returns sets of tables with the columns by which they are divided. Those come first that leave the fewest bytes to go to all tasks.
func (p *planner) partitionedSets(query tree, keys map[string]string) []map[string]string {
	var sets []map[string]string
	for _, class := range p.related(query) {
		set := map[string]string{}
		for _, f := range class {
			if keys[f.table] == f.column {
				set[f.table] = f.column
			}
		}
		if len(set) > 1 {
			sets = append(sets, set)
		}
	}
	for t, column := range keys {
		sets = append(sets, map[string]string{t: column})
	}
	size := func(set map[string]string) (all int64) {
		for t := range set {
			all += p.sizes[t]
		}
		return all
	}
	names := func(set map[string]string) string { return strings.Join(slices.Sorted(maps.Keys(set)), " ") }
	slices.SortFunc(sets, func(a, b map[string]string) int {
		return cmp.Or(cmp.Compare(size(b), size(a)), cmp.Compare(names(a), names(b)))
	})
	return sets[:min(len(sets), maxCandidates)]
}

// kindOf is kindOf for the plan that is looked for. Whole numbers and decimals that are equal are in the same part of tables that are divided
// alike. DuckDB compares them exactly if they have at most 38 digits together; it would round others.
func (p *planner) kindOf(t string) string {
	digits, isDecimal := strings.CutPrefix(t, "DECIMAL(")
	width, _, _ := strings.Cut(digits, ",")
	if n, err := strconv.Atoi(width); p.copartitioned && (slices.Contains(integers[1:], t) || isDecimal && err == nil && n <= 18) {
		return "number"
	}
	return kindOf(t)
}

// gather divides a query with aggregates over tables whose equal keys are together. If it groups by such a key, its groups are whole in the
// parts, and nothing is left to combine.
func (p *planner) gather(query tree, want []column) (part, join tree, err error) {
	if p.copartitioned && p.complete(query) {
		if part, join, err = p.rows(query, want, true); err == nil {
			p.wholeGroups = true
			return part, join, nil
		}
	}
	part, join, err = p.groups(query, want)
	if err != nil && p.partitionKeys != nil && !p.copartitioned && p.complete(query) {
		return p.rows(query, want, true)
	}
	return part, join, err
}

// complete reports whether the groups of a query are whole in a partition.
func (p *planner) complete(query tree) bool {
	bare := maps.Clone(query)
	bare["modifiers"] = []any{}
	_, ok := p.grouped(bare, nil)
	return ok && (len(items(query["group_expressions"])) > 0 || query["aggregate_handling"] == "FORCE_AGGREGATES") && windows(query["modifiers"]) == 0
}
