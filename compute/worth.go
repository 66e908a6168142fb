package compute

import "time"

// kind groups tasks that probably take the same time. Tasks that need the same capability do, except that
// joining outputs takes another time than the work itself.
type kind struct {
	capability string
	join       bool
}

// kind returns the kind of a task.
func (t *Task) kind() kind { return kind{t.Code.Cap(), t.Join} }

const (
	// StealCost is roughly the time that a steal takes, apart from the network. Tasks that take less time, or less than a round
	// trip, are not worth one.
	StealCost = time.Millisecond
	// joinPatience is how long a short run that joins parts may wait for a worker before stealing it pays.
	// It is this time or joinTrips round trips, whichever is longer.
	joinPatience, joinTrips = 100 * time.Millisecond, 20
)

// learnCost updates the moving average of the time that runs of a kind take. A new run has a weight of one
// eighth.
func (s *Scheduler) learnCost(k kind, d time.Duration) {
	costs := s.holder.costs
	old, ok := costs[k]
	if !ok {
		if len(costs) >= 2*MaxFuncs {
			clear(costs) // the table is bounded; usual kinds are learnt again soon
		}
		costs[k] = max(d, 1)
		return
	}
	costs[k] = max(old+(d-old)/8, 1)
}

// stay returns how many queued tasks of a lane are not given to a thief that is so far away. joins reports
// whether all runs that join parts are among them.
func (s *Scheduler) stay(l *lane, rtt time.Duration) (n int, joins bool) {
	if joins = s.keepsJoins(l, rtt); joins {
		n = l.joins
	}
	return n + max(l.bound, s.keep(l, rtt, joins)), joins
}

// keep returns how many queued tasks of a lane this peer would start itself while a steal goes on. Stealing
// those does not pay. Runs that join parts are counted elsewhere if they stay anyway. The estimate uses the
// time that former runs took. If the present runs already take longer, it uses theirs.
func (s *Scheduler) keep(l *lane, rtt time.Duration, joins bool) int {
	cost := s.holder.costs[kind{capability: l.capability}]
	if !l.here || cost == 0 || l.need != nil { // a large task may have to wait for more than a worker
		return 0
	}
	for _, h := range s.holder.running {
		if h.task.Code.Cap() == l.capability {
			cost = max(cost, s.now-h.began)
		}
	}
	many := int64(max(max(rtt, StealCost)-s.gap(), 0)) * int64(s.holder.slots) / int64(cost)
	return l.first(int(min(many, int64(l.n))), joins)
}

// first returns how many tasks at the top of a lane come to as much work as many of its lightest ones. Runs
// that join parts have next to no work. joins says that these stay anyway and are not counted.
func (l *lane) first(many int, joins bool) int {
	n, work, lightest := 0, uint64(0), uint64(0)
	for i := 0; i < min(l.deque.len, maxSkip) && n < many && work < uint64(many)*lightest+1; i++ {
		e := l.deque.at(i)
		switch {
		case !e.live():
			continue
		case e.held.task.Join:
			if !joins {
				n++
			}
			continue
		}
		n++
		w := e.held.task.weight()
		if work += w; lightest == 0 {
			lightest = w
		}
	}
	if n < maxSkip {
		return n
	}
	return many
}

// keepsJoins reports whether the runs of a lane that join parts stay here. They do if such a run takes less
// time than a steal, and a worker will be free soon.
func (s *Scheduler) keepsJoins(l *lane, rtt time.Duration) bool {
	return l.joins > 0 && l.here && l.need == nil && s.holder.costs[kind{l.capability, true}] <= max(rtt, StealCost) &&
		s.gap() <= max(joinPatience, joinTrips*rtt)
}

// gap estimates the time until a worker is free. A run is expected to take as long as former ones of its
// kind. If it has taken longer already, it is expected to go on for as long as it has run.
func (s *Scheduler) gap() time.Duration {
	if s.holder.busy()+s.extraCores() < s.holder.slots && !s.keepsCores() {
		return 0
	}
	gap := never
	for _, h := range s.holder.running {
		ran := s.now - h.began
		left := s.holder.costs[h.task.kind()] - ran
		if left < 0 {
			left = ran
		}
		gap = min(gap, left)
	}
	return gap
}
