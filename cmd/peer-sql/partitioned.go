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

// A table of the ring can be hash-partitioned by a key. Equal keys then have the same partition number in all co-partitioned tables. A plan
// for such tables is a shuffle plan without the shuffle: each task gets the same partitions of all of them.
//
// The partition of a row must be the same in every release. It is the last four bytes of the MD5 of the key's text, least first, modulo the
// number of partitions. Equal numbers have the same text, whatever their types. Rows with a null key are in partition 0.

// keyKinds are the types that a partition key may have, beside DECIMAL.
var keyKinds = append([]string{"VARCHAR", "DATE", "TIMESTAMP", "TIMESTAMP WITH TIME ZONE", "UUID"}, integers...)

// hashed returns the query with an added first column: the hash of the column by, which selects each row's partition.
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

// planCopartitioned returns a plan for tables that are partitioned by their join keys or by a group key, or nil if there is none.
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
			continue // splitting the largest table alone would broadcast less
		}
		made, err := p.try(clone(query), want)
		if f, why := (*failure)(nil), noPlan(""); errors.As(err, &why) || errors.As(err, &f) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(p.partitionKeys) == 1 && p.reads(query) == 1 && !p.wholeGroups {
			continue // any split of the table works as well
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

// partitionedSets returns sets of co-partitioned tables, each table with its key. The sets that leave the fewest bytes to broadcast come
// first.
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

// kindOf is the function kindOf for the current plan. In co-partitioned tables, equal integers and decimals share a partition. That suffices
// only if DuckDB compares them exactly, which it does up to 38 digits for both together.
func (p *planner) kindOf(t string) string {
	digits, isDecimal := strings.CutPrefix(t, "DECIMAL(")
	width, _, _ := strings.Cut(digits, ",")
	if n, err := strconv.Atoi(width); p.copartitioned && (slices.Contains(integers[1:], t) || isDecimal && err == nil && n <= 18) {
		return "number"
	}
	return kindOf(t)
}

// gather plans a query with aggregates. If it groups by the partition key, each group is complete in one partition and needs no final
// aggregation.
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

// complete reports whether each group of a query lies within one partition.
func (p *planner) complete(query tree) bool {
	bare := maps.Clone(query)
	bare["modifiers"] = []any{}
	_, ok := p.grouped(bare, nil)
	return ok && (len(items(query["group_expressions"])) > 0 || query["aggregate_handling"] == "FORCE_AGGREGATES") && windows(query["modifiers"]) == 0
}
