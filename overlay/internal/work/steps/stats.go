package steps

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// figures say what a task did, as JSON: add fields, never rename one.
type figures struct {
	Rows    int64 `json:"rows,omitempty"`
	Spilled int64 `json:"spilled,omitempty"`
	// Median is the median number of values per key in a reduce task.
	Median int64 `json:"median,omitempty"`
	// Keys has the key statistics of the shuffled tables, by "table: column".
	Keys map[string]sql.Keys `json:"keys,omitempty"`
}

// count returns what adds a result to the figures of a step, which runs as a job. It is called after each task with how many ran again.
func (r *Run) count(step, job string) func(w *written, again int) {
	began := time.Now()
	all := slices.Clone(r.stats.Steps) // receivers of earlier progress still hold the old slice
	at := slices.IndexFunc(all, func(s client.StepStats) bool { return s.Step == step })
	if at < 0 {
		at, all = len(all), append(all, client.StepStats{Step: step})
	}
	before := all[at].MS
	all[at].Job, r.stats.Steps = job, all
	return func(w *written, again int) {
		all := slices.Clone(r.stats.Steps)
		s := &all[at]
		s.MS = before + float64(time.Since(began).Microseconds())/1000
		if w.block != nil && again == 0 {
			s.Tasks++
			s.Rows += w.figures.Rows
		}
		s.Again += again
		s.Spilled += w.figures.Spilled
		for i := range w.index {
			s.Moved += w.index[i].Length
		}
		r.stats.Steps = all
		if step == "reduce" && w.figures.Median > 0 {
			r.medians = append(r.medians, w.figures.Median)
			slices.Sort(r.medians)
			r.stats.MedianRecords = r.medians[len(r.medians)/2]
		}
	}
}

// sampledKeys is how many keys the median of a table is taken of.
const sampledKeys = 64

// findHeaviestJoinKey finds the most frequent key of all shuffled tables, and the median number of rows per key in its table.
func (r *Run) findHeaviestJoinKey() {
	type key struct{ of, text string }
	rows, samples := make(map[key]int64), make(map[string]map[uint64]int64)
	for i := range r.maps {
		for of, k := range r.maps[i].figures.Keys {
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
