package steps

import (
	"cmp"
	"maps"
	"slices"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// figures say what a task did, as JSON: add fields, never rename one.
type figures struct {
	Rows    int64 `json:"rows,omitempty"`
	Spilled int64 `json:"spilled,omitempty"`
	// Median is the median number of values per key in a reduce task.
	Median int64 `json:"median,omitempty"`
	// Heaviest is the key with most values in a reduce task, as people read it, and Most the number of these.
	Heaviest string `json:"heaviest,omitempty"`
	Most     int64  `json:"most,omitempty"`
	// Keys has the key statistics of the shuffled tables, by "table: column".
	Keys map[string]sql.Keys `json:"keys,omitempty"`
}

// rowOf returns the place of a stage in the statistics. A stage of an earlier run gets one when it has to run again.
func (r *Run) rowOf(s *stage) int {
	at, ok := r.rows[s]
	if !ok {
		at = len(r.stats.Steps)
		r.rows[s] = at
		row := client.StepStats{Step: s.Name, About: s.About}
		if r.owns(s) && s.Given == nil {
			row.Planned = s.width
		}
		r.stats.Steps = append(slices.Clip(r.stats.Steps), row)
	}
	return at
}

// change changes the statistics of a stage.
func (r *Run) change(s *stage, change func(*client.StepStats)) {
	at := r.rowOf(s)
	r.stats.Steps = slices.Clone(r.stats.Steps) // receivers of earlier progress still hold the old slice
	change(&r.stats.Steps[at])
}

// count adds what a task did to the statistics. again says that it had run before.
func (r *Run) count(s *stage, w *written, again bool) {
	size := w.size()
	r.stats.Moved += size
	r.change(s, func(row *client.StepStats) {
		row.Spilled, row.Moved = row.Spilled+w.Spilled, row.Moved+size
		switch {
		case again:
			row.Again++
			r.stats.Again++
		case w.failed():
			row.Failed++
		default:
			row.Tasks, row.Rows = row.Tasks+1, row.Rows+w.Rows
		}
	})
	// Of two keys with as many values the first counts, whichever task ends first.
	if st := &r.stats; w.Most > st.HeaviestRecords || w.Most == st.HeaviestRecords && w.Heaviest < st.Heaviest {
		st.Heaviest, st.HeaviestRecords = w.Heaviest, w.Most
	}
	if w.Median > 0 {
		at, _ := slices.BinarySearch(r.medians, w.Median)
		r.medians = slices.Insert(r.medians, at, w.Median)
		r.stats.MedianRecords = r.medians[len(r.medians)/2]
	}
}

// sampledKeys is how many keys the median of a table is taken of.
const sampledKeys = 64

// findHeaviestJoinKey finds the most frequent key of all tables that some tasks have shuffled, and the median number of rows per key in its table.
func (r *Run) findHeaviestJoinKey(blocks []written) {
	type key struct{ of, text string }
	rows, samples := make(map[key]int64), make(map[string]map[uint64]int64)
	for i := range blocks {
		for of, k := range blocks[i].figures.Keys {
			rows[key{of, k.Heaviest}] += k.Rows
			if samples[of] == nil {
				samples[of] = make(map[uint64]int64)
			}
			for _, s := range k.Sample {
				samples[of][s[0]] += int64(s[1])
			}
		}
	}
	if len(rows) == 0 {
		return
	}
	heaviest := slices.MaxFunc(slices.Collect(maps.Keys(rows)), func(a, b key) int {
		return cmp.Or(cmp.Compare(rows[a], rows[b]), cmp.Compare(a.of, b.of), cmp.Compare(a.text, b.text))
	})
	r.stats.Heaviest, r.stats.HeaviestRecords = heaviest.of+" = "+heaviest.text, rows[heaviest]
	// Each task samples its keys with the smallest hashes. So only the smallest hashes overall were counted by every task.
	sample := samples[heaviest.of]
	hashes := slices.Sorted(maps.Keys(sample))
	counts := make([]int64, min(len(hashes), sampledKeys))
	for i := range counts {
		counts[i] = sample[hashes[i]]
	}
	if len(counts) > 0 {
		slices.Sort(counts)
		r.stats.MedianRecords = counts[len(counts)/2]
	}
}

// sampler counts the values of some keys of a reduce task: of the first ones, and then of every sixteenth.
type sampler struct {
	keys   int
	counts []int64
}

const (
	firstSampled = 256
	maxSampled   = 4096
)

// next reports whether the values of the next key are to be counted, and where.
func (s *sampler) next() *int64 {
	s.keys++
	if s.keys > firstSampled && s.keys%16 != 0 || len(s.counts) == maxSampled {
		return nil
	}
	s.counts = append(s.counts, 0)
	return &s.counts[len(s.counts)-1]
}

// median returns how many values half of the keys have at most.
func (s *sampler) median() int64 {
	if len(s.counts) == 0 {
		return 0
	}
	slices.Sort(s.counts)
	return s.counts[len(s.counts)/2]
}
