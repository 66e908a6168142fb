package steps

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/chorus-net/chorus/compute/sql"
)

// share is the input of one reduce task of a skewed part: some blocks of one table, and all blocks of the other tables. The part's other
// shares get the rest of that table.
type share struct {
	part  int
	other map[int]bool // map tasks whose blocks other shares get; nil: none
}

// maxShares bounds how many tasks a part is divided among, since each of them reads the other tables.
const maxShares = 16

// spread returns Spec.Spread for the shuffles of a query.
func spread(moves []byte) map[string]bool {
	var all []sql.Move
	if json.Unmarshal(moves, &all) != nil {
		return nil // shuffledQuery has refused it
	}
	tables := make(map[string]bool)
	for _, m := range all {
		tables[m.Table] = m.Spread
	}
	return tables
}

// shareHeavy splits each skewed part among several reduce tasks. The cause is usually one hot key, which more parts would not help. It is
// called when all map tasks are done. Only the first call decides, so that later rounds have the same tasks.
func (r *Run) shareHeavy() {
	if r.spec.Heavy <= 0 || r.shares != nil || r.journal != nil { // the next owner of a durable run expects one task for each part
		return
	}
	sizes := make([]int64, r.parts)
	for i := range r.maps {
		for p := range r.maps[i].index {
			sizes[p] += r.maps[i].index[p].Length
		}
	}
	sorted := slices.Sorted(slices.Values(sizes))
	usual := max(2*sorted[len(sorted)/2], r.spec.Heavy)
	shares := make([]share, r.parts)
	for p, size := range sizes {
		shares[p].part = p
		if size > 2*usual {
			shares = append(shares, r.divide(&shares[p], int(min((size+usual-1)/usual, maxShares)))...)
		}
	}
	r.shares = shares
	r.reduces = append(r.reduces, make([]written, len(shares)-len(r.reduces))...)
	r.stats.Reduces = len(r.reduces)
}

// divide divides a part among so many tasks at most, of which the first is there already. It returns the others.
func (r *Run) divide(first *share, most int) (others []share) {
	type table struct {
		name  string
		size  int64
		tasks []int // that have records of it
	}
	var tables []table
	total := int64(0)
	for i := range r.maps {
		p := &r.maps[i].index[first.part]
		total += p.Length
		name := r.tableOf(i)
		if name == "" && p.Records > 0 {
			return nil // all shares would read what it has
		}
		if p.Records == 0 || !r.spec.Spread[name] {
			continue
		}
		at := slices.IndexFunc(tables, func(t table) bool { return t.name == name })
		if at < 0 {
			at, tables = len(tables), append(tables, table{name: name})
		}
		tables[at].size, tables[at].tasks = tables[at].size+p.Length, append(tables[at].tasks, i)
	}
	if len(tables) == 0 {
		return nil
	}
	largest := slices.MaxFunc(tables, func(a, b table) int { return cmp.Compare(a.size, b.size) })
	if largest.size < total/2 { // each task would read most of the part
		return nil
	}
	all := make([]share, min(most, len(largest.tasks)))
	for n := range all {
		all[n] = share{part: first.part, other: make(map[int]bool)}
		for at, i := range largest.tasks {
			if at%len(all) != n {
				all[n].other[i] = true
			}
		}
	}
	*first = all[0]
	return all[1:]
}

// tableOf returns the table that a map task reads, or "" if there are several.
func (r *Run) tableOf(task int) string {
	all := r.pieces[task]
	for i := range all {
		if all[i].Table != all[0].Table {
			return ""
		}
	}
	return all[0].Table
}

// partOf returns the part that a reduce task reads.
func (r *Run) partOf(task int) int {
	if task < len(r.shares) {
		return r.shares[task].part
	}
	return task
}

// leavesOut reports whether a reduce task skips the block of the map task from, because another share reads it.
func (r *Run) leavesOut(task, from int) bool {
	return task < len(r.shares) && r.shares[task].other[from]
}

// forgetPart has the reduce tasks of a part run again.
func (r *Run) forgetPart(part int) {
	for i := range r.reduces {
		if r.partOf(i) == part {
			r.reduces[i].peer = ""
		}
	}
}
