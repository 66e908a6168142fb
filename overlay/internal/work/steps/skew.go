package steps

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/chorus-net/chorus/compute/sql"
)

// share is the input of one task of a stage that has a heavy part: some blocks of one read, and all blocks of the other reads. The
// part's other shares get the rest of that read. A durable run stores it as JSON.
type share struct {
	Part  int          `json:"part"`
	Read  int          `json:"read,omitempty"`
	Other map[int]bool `json:"other,omitempty"` // tasks of that read whose blocks other shares get; nil: none
}

// maxShares bounds how many tasks a part is divided among, since each of them reads the other inputs.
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

// shareHeavy splits each skewed part among several tasks. The cause is usually one hot key, which more parts would not help. It is
// called when all that the stage reads is there. Only the first call decides, so that later rounds have the same tasks. It reports
// whether this call decided.
func (s *stage) shareHeavy() bool {
	if s.heavy <= 0 || s.shares != nil || s.width == 0 {
		return false
	}
	sizes := make([]int64, s.width)
	for _, e := range s.reads {
		if e.how != ByPart {
			continue
		}
		for i := range e.from.tasks {
			for p := range e.from.tasks[i].index {
				sizes[p] += e.from.tasks[i].index[p].Length
			}
		}
	}
	sorted := slices.Sorted(slices.Values(sizes))
	usual := max(2*sorted[(len(sorted)-1)/2], s.heavy) // of two parts, the lighter one is usual
	shares := make([]share, s.width)
	for p, size := range sizes {
		shares[p].Part = p
		if size > 2*usual {
			if all := s.divide(p, size, int(min((size+usual-1)/usual, maxShares))); all != nil {
				shares[p] = all[0]
				shares = append(shares, all[1:]...)
			}
		}
	}
	s.setShares(shares)
	return true
}

// setShares gives a stage a task for each share.
func (s *stage) setShares(shares []share) {
	s.shares = shares
	s.tasks = append(s.tasks, make([]written, len(shares)-len(s.tasks))...)
}

// divide divides a part of total bytes among so many tasks at most. It returns nil if that is not allowed, or of no use.
func (s *stage) divide(part int, total int64, most int) []share {
	// A group has the blocks of one read or, in a query, of one table.
	type group struct {
		read         int
		table        string
		size         int64
		tasks, empty []int // that have records of the part, and that have none
	}
	var groups []group
	for read, e := range s.reads {
		if !e.spread {
			continue
		}
		for i := range e.from.tasks {
			p, table := &e.from.tasks[i].index[part], ""
			if e.tables != nil {
				if table = e.from.tableOf(i); table == "" && p.Records > 0 {
					return nil // all shares would read what it has
				}
				if !e.tables[table] {
					continue
				}
			}
			at := slices.IndexFunc(groups, func(g group) bool { return g.read == read && g.table == table })
			if at < 0 {
				at, groups = len(groups), append(groups, group{read: read, table: table})
			}
			if g := &groups[at]; e.from.isEmpty(p) {
				g.empty = append(g.empty, i)
			} else {
				g.size, g.tasks = g.size+p.Length, append(g.tasks, i)
			}
		}
	}
	if len(groups) == 0 {
		return nil
	}
	largest := slices.MaxFunc(groups, func(a, b group) int { return cmp.Compare(a.size, b.size) })
	if largest.size < total/2 || len(largest.tasks) == 0 { // each task would read most of the part
		return nil
	}
	all := make([]share, min(most, len(largest.tasks)))
	for n := range all {
		all[n] = share{Part: part, Read: largest.read, Other: make(map[int]bool)}
		// An empty block has its one reader too: its task may give records when it runs again.
		for at, i := range slices.Concat(largest.tasks, largest.empty) {
			if at%len(all) != n {
				all[n].Other[i] = true
			}
		}
	}
	return all
}

// tableOf returns the table that a task reads, or "" if there are several.
func (s *stage) tableOf(task int) string {
	all := slices.Concat(s.pieces[task], s.shared)
	for i := range all {
		if all[i].Table != all[0].Table {
			return ""
		}
	}
	return all[0].Table
}

// partOf returns the number that a task has in its step. All shares of a part have that of the part.
func (s *stage) partOf(task int) int {
	if task < len(s.shares) {
		return s.shares[task].Part
	}
	return task
}

// tasksOf returns the tasks that have a number: one, unless that part was divided.
func (s *stage) tasksOf(number int) []int {
	list := []int{number}
	for i := s.width; i < len(s.shares); i++ {
		if s.shares[i].Part == number {
			list = append(list, i)
		}
	}
	return list
}

// leavesOut reports whether a task skips the block of the task from in one of its reads, because another share gets it.
func (s *stage) leavesOut(task, read, from int) bool {
	return task < len(s.shares) && s.shares[task].Read == read && s.shares[task].Other[from]
}
