package compute

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// oneQueue returns how long tasks take if all workers take them from one queue, in their order and at no cost.
// A scheduler that does not know their times beforehand can expect no better.
func oneQueue(costs []time.Duration, workers int) time.Duration {
	free := make([]time.Duration, workers)
	for _, d := range costs {
		free[slices.Index(free, slices.Min(free))] += d
	}
	return slices.Max(free)
}

// 200 tasks of 0.1 to 5 s run on three peers. The ideal time is their sum, divided by the workers.
func TestUnevenTasks(t *testing.T) {
	for name, draw := range map[string]func(*rand.Rand) float64{
		"even spread":  func(r *rand.Rand) float64 { return 0.1 + 4.9*r.Float64() },
		"mostly short": func(r *rand.Rand) float64 { return 0.1 * math.Pow(50, r.Float64()) },
	} {
		for _, slots := range []int{1, 2, 4} {
			t.Run(fmt.Sprintf("%s/workers=%d", name, slots), func(t *testing.T) {
				const seeds = 10
				var mean, worst, best float64
				for seed := range uint64(seeds) {
					ratio, central := unevenRun(t, seed, slots, draw)
					mean, worst, best = mean+ratio/seeds, max(worst, ratio), best+central/seeds
				}
				t.Logf("%.3f times the ideal on average, %.3f at worst; one queue has %.3f on average", mean, worst, best)
				if mean > best+0.05 || slots <= 2 && mean > 1.1 {
					t.Error("too slow")
				}
			})
		}
	}
}

// unevenRun runs one such job, and returns its time and that of oneQueue, as multiples of the ideal. It fails the
// test if a worker is idle for longer than a few steals take, while a task of the job waits anywhere.
func unevenRun(t *testing.T, seed uint64, slots int, draw func(*rand.Rand) float64) (ratio, central float64) {
	m := newSim(t, seed)
	m.every = 0
	costs, sum := make([]time.Duration, 200), time.Duration(0)
	for i := range costs {
		costs[i] = time.Duration(draw(m.rng) * float64(time.Second))
		sum += costs[i]
	}
	m.cost = func(t *Task) time.Duration { return costs[t.Index] }
	m.addN(3, Config{Slots: slots})
	m.run(time.Second, nil)
	job := m.submit("p00", len(costs), "work/v1")
	for busyAt := m.now; !m.run(10*time.Millisecond, m.finished("p00", job)); {
		idle, waiting := false, false
		for _, p := range m.peers {
			idle = idle || len(p.runs) < slots
			waiting = waiting || slices.ContainsFunc(p.s.holder.queue.lanes, func(l *lane) bool { return l.n > 0 && l.priority > spare })
		}
		if !idle || !waiting {
			busyAt = m.now
		}
		if m.now.Sub(busyAt) > 100*time.Millisecond {
			m.fatalf("a worker is idle while a task waits")
		}
	}
	ideal := float64(sum) / float64(3*slots)
	return float64(m.took("p00", job, 0)) / ideal, float64(oneQueue(costs, 3*slots)) / ideal
}
