package uts

import (
	"cmp"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// oracle is a worker that knows how much work is in every task, everywhere and at once.
type oracle struct {
	running *piece
	left    int
	queue   []*piece // the own end last
}

// piece is a task of a tree, with all that it will be divided into.
type piece struct {
	nodes, all int
	parts      []*piece
}

func cut(t *testing.T, input []byte) (p *piece, tasks int) {
	t.Helper()
	out, parts, err := Work(t.Context(), input)
	if err != nil {
		t.Fatal(err)
	}
	c, err := ParseCount(string(out))
	if err != nil {
		t.Fatal(err)
	}
	p, tasks = &piece{nodes: int(c.Nodes), all: int(c.Nodes)}, 1
	for _, in := range parts {
		part, n := cut(t, in)
		p.parts, p.all, tasks = append(p.parts, part), p.all+part.all, tasks+n
	}
	return p, tasks
}

func sum(queue []*piece) (n int) {
	for _, p := range queue {
		n += p.all
	}
	return n
}

// rest is how much work is left in a worker's hands.
func (w *oracle) rest() int {
	if w.running == nil {
		return sum(w.queue)
	}
	return sum(w.queue) + w.left + w.running.all - w.running.nodes
}

func (w *oracle) start() {
	if n := len(w.queue); n > 0 {
		w.running, w.queue = w.queue[n-1], w.queue[:n-1]
		w.left = w.running.nodes
	}
}

// stealFrom takes those tasks that come nearest to half of all that the victim has yet to do.
func (w *oracle) stealFrom(v *oracle) {
	half, got := v.rest()/2, 0
	for _, p := range slices.SortedFunc(slices.Values(v.queue), func(a, b *piece) int { return cmp.Compare(b.all, a.all) }) {
		if len(w.queue) > 0 && got+p.all > half {
			continue
		}
		w.queue, got = append(w.queue, p), got+p.all
		v.queue = slices.DeleteFunc(v.queue, func(x *piece) bool { return x == p })
	}
	slices.Reverse(w.queue) // small ones first
	w.start()
}

// least has n oracles do a tree, each stealing from the one with most to do, in no time, whatever
// is worth at least grain nodes. It returns how many steals that takes and what part of the
// workers' time was work.
func least(root *piece, n, grain int) (steals int, efficiency float64) {
	workers := make([]*oracle, n)
	for i := range workers {
		workers[i] = &oracle{}
	}
	workers[0].queue = []*piece{root}
	workers[0].start()
	for now := 0; ; {
		for _, w := range workers {
			var victim *oracle
			for _, v := range workers {
				if q := sum(v.queue); w.running == nil && q > 0 && q >= grain && (victim == nil || v.rest() > victim.rest()) {
					victim = v
				}
			}
			if victim != nil {
				steals++
				w.stealFrom(victim)
			}
		}
		var first *oracle
		for _, w := range workers {
			if w.running != nil && (first == nil || w.left < first.left) {
				first = w
			}
		}
		if first == nil {
			return steals, float64(root.all) / float64(n*now)
		}
		passed := first.left
		now += passed
		for _, w := range workers {
			if w.running != nil {
				w.left -= passed
			}
		}
		for _, p := range slices.Backward(first.running.parts) {
			first.queue = append(first.queue, p)
		}
		first.running = nil
		first.start()
	}
}

// TestLeastSteals: how many steals the published small trees take at eight workers however well
// thieves choose, which is what doc.go says. One in fifty tasks is beyond reach there.
func TestLeastSteals(t *testing.T) {
	tier.Long(t)
	roots, tasks := make(map[string]*piece), make(map[string]int)
	for name, nodes := range map[string]int{"T1": 4130071, "T3": 4112897} {
		roots[name], tasks[name] = cut(t, []byte(Trees[name].String()))
		if roots[name].all != nodes {
			t.Fatalf("%s has %d nodes, want %d", name, roots[name].all, nodes)
		}
	}
	for _, tt := range []struct {
		tree           string
		workers, grain int
		a, b           float64 // steals a task, from and to
		efficient      float64 // at least
	}{
		{"T1", 2, 0, 0.004, 0.02, 0.99},
		{"T1", 8, 0, 0.03, 0.05, 0.97},
		{"T1", 8, DefaultGrain, 0.025, 0.045, 0.96},
		{"T3", 2, 0, 0.008, 0.02, 0.99},
		{"T3", 8, 0, 0.12, 0.2, 0.83},
		{"T3", 8, DefaultGrain, 0.09, 0.16, 0.82},
		{"T3", 8, 16 * DefaultGrain, 0.04, 0.09, 0},
	} {
		steals, efficiency := least(roots[tt.tree], tt.workers, tt.grain)
		share := float64(steals) / float64(tasks[tt.tree])
		t.Logf("%s, %d workers, from %d nodes: %d steals of %d tasks, %.4f each, efficiency %.3f", tt.tree, tt.workers, tt.grain, steals, tasks[tt.tree], share, efficiency)
		if share < tt.a || share > tt.b || efficiency < tt.efficient {
			t.Errorf("want %v to %v steals a task and an efficiency of %v", tt.a, tt.b, tt.efficient)
		}
	}
}
