package compute

import (
	"cmp"
	"slices"
	"strings"
)

// Priorities of jobs go from -MaxPriority to MaxPriority. Tasks with a higher one start first.
const (
	MaxPriority = 9
	// spare is the priority of backup copies. Only workers that would otherwise be idle run them.
	spare = -MaxPriority - 1
	// fairTurn makes one start in so many go to a task of a lower priority: the one that has waited
	// longest. So none waits for ever.
	fairTurn = 8
)

// queue holds the tasks that wait at this peer. It has a lane for each capability and priority, so that
// tasks which a worker or a thief cannot run need not be looked at.
//
// Within a priority all tasks have one order, also across lanes. Workers of this peer take tasks from the
// top, and thieves from the bottom. Tasks of a new job join at the bottom, and tasks that run again at the
// top. So this peer works through the jobs of a priority in the order in which they came, while thieves
// begin with the newest.
type queue struct {
	lanes  []*lane  // sorted by key
	n      int      // tasks in all lanes and on the shelf
	lo, hi int64    // positions of the newest task at the top, and of the newest at the bottom
	pops   uint64   // tasks that workers have taken so far
	can    []string // what this peer can run, sorted
	means  means    // what this peer has
	// shelf holds tasks that should not run at this peer, or cannot, because of where they have failed
	// before. They wait here for thieves, for Config.Avoid at most. The oldest one is first.
	shelf []*held
}

// lane holds the queued tasks of one capability and priority.
type lane struct {
	laneKey
	here   bool   // workers of this peer may take tasks from it
	n      int    // live tasks in deque
	bound  int    // of n, provisional ones, which must not leave this peer
	joins  int    // of n, runs that join the parts of a task
	weight uint64 // of the n tasks together, see Task.weight
	deque  deque
	served uint64 // value of queue.pops when a worker last took a task from it, or when it was last empty

	need amounts // what a task takes at this peer; nil: one core and nothing else
	born int64   // queue.pushed when the first of its present tasks came
}

// laneKey says which tasks belong to a lane.
type laneKey struct {
	capability string
	priority   int8
	barred     bool // this peer must not run them, see held.barred
}

// compare orders lanes by capability, then by priority with the highest first.
func (k laneKey) compare(to laneKey) int {
	switch c := strings.Compare(k.capability, to.capability); {
	case c != 0:
		return c
	case k.priority != to.priority:
		return cmp.Compare(to.priority, k.priority)
	case k.barred == to.barred:
		return 0
	case k.barred:
		return 1
	default:
		return -1
	}
}

// lane returns the key of the lane to which a task belongs.
func (h *held) lane() laneKey { return laneKey{h.task.Code.Cap(), h.task.Priority, h.barred} }

// setCan sets what this peer can run.
func (q *queue) setCan(can []string) {
	q.can = can
	for _, l := range q.lanes {
		l.here, l.need = !l.barred && q.has(l.capability), q.means.takes(l.capability)
	}
}

// lane returns the lane of a key, and makes it if there is none.
func (q *queue) lane(k laneKey) *lane {
	i, ok := slices.BinarySearchFunc(q.lanes, k, func(l *lane, k laneKey) int { return l.compare(k) })
	if !ok {
		q.lanes = slices.Insert(q.lanes, i, &lane{laneKey: k, here: !k.barred && q.has(k.capability), served: q.pops, need: q.means.takes(k.capability)})
	}
	return q.lanes[i]
}

// pushTop queues a task where workers of this peer take the next one.
func (q *queue) pushTop(h *held) {
	q.lo--
	h.pos = q.lo
	l := q.lane(h.lane())
	l.deque.pushFront(h)
	q.added(l, h)
}

// pushBottom queues a task where thieves take theirs.
func (q *queue) pushBottom(h *held) {
	q.hi++
	h.pos = q.hi
	l := q.lane(h.lane())
	l.deque.pushBack(h)
	q.added(l, h)
}

// added counts a task that was put into a lane.
func (q *queue) added(l *lane, h *held) {
	if l.n++; l.n == 1 {
		l.served = q.pops // the wait of an empty lane begins now
		l.born = q.pushed()
	}
	if h.provisional {
		l.bound++
	}
	if h.task.Join {
		l.joins++
	}
	l.weight += h.task.weight()
	h.state = heldQueued
	q.n++
}

// pushed returns how many tasks were put into lanes so far.
func (q *queue) pushed() int64 { return q.hi - q.lo }

// shelve keeps a task on the shelf until the given time, unless a thief takes it.
func (q *queue) shelve(h *held, until instant) {
	h.until, h.shelved = until, true
	q.shelf = append(q.shelf, h)
	h.state = heldQueued
	q.n++
}

// pop takes the first task of a lane for a worker of this peer. inTurn says that next has returned the lane.
// Otherwise the task passes one that does not fit yet, and it stays that one's turn.
func (q *queue) pop(l *lane, inTurn bool) *held {
	l.served = q.pops
	if inTurn {
		q.pops++
	}
	h := l.deque.front().held
	q.remove(h)
	return h
}

// next returns the lane from which the next task is taken. That is the one with the oldest task of the
// highest priority. Each fairTurn-th time it is the lane of a lower priority that has waited longest.
func (q *queue) next() *lane {
	var best *lane
	for _, l := range q.lanes {
		if l.here && l.n > 0 && (best == nil || l.priority > best.priority ||
			l.priority == best.priority && l.deque.front().pos < best.deque.front().pos) {
			best = l
		}
	}
	if best == nil || q.pops%fairTurn != fairTurn-1 {
		return best
	}
	var oldest *lane
	for _, l := range q.lanes {
		if l.here && l.n > 0 && l.priority < best.priority && l.priority > spare && (oldest == nil || l.served < oldest.served) {
			oldest = l
		}
	}
	if oldest != nil {
		return oldest
	}
	return best
}

// ahead returns how many queued tasks the workers of this peer take before the first task of a job. higher
// of them have a higher priority. Of those, one in fairTurn may let the job go first.
func (q *queue) ahead(job ID) (n, higher int) {
	var first *held
	for _, l := range q.lanes {
		for i := 0; l.here && first == nil && i < l.deque.len; i++ {
			if e := l.deque.at(i); e.live() && e.held.task.Job == job {
				first = e.held
			}
		}
	}
	if first == nil {
		return 0, 0
	}
	for _, l := range q.lanes {
		if l.here && l.priority > first.task.Priority {
			higher += l.n
		}
		for i := 0; l.here && l.priority == first.task.Priority && i < l.deque.len; i++ {
			if e := l.deque.at(i); e.live() && e.pos < first.pos {
				n++
			}
		}
	}
	return n + higher, higher
}

// runnable reports whether a task waits that this peer can run.
func (q *queue) runnable() bool {
	for _, l := range q.lanes {
		if l.here && l.n > 0 {
			return true
		}
	}
	return false
}

// remove takes a task out of the queue. Its entry in the deque is dead from then on.
func (q *queue) remove(h *held) {
	q.n--
	h.state = heldGone
	if h.shelved {
		h.shelved = false
		// Tasks leave near the front, and the shelf may be long. So those before it move up.
		i := slices.Index(q.shelf, h)
		copy(q.shelf[1:], q.shelf[:i])
		q.shelf[0], q.shelf = nil, q.shelf[1:]
		return
	}
	l := q.lane(h.lane())
	l.n--
	if h.provisional {
		l.bound--
	}
	if h.task.Join {
		l.joins--
	}
	l.weight -= h.task.weight()
	l.deque.trim(l.n)
	// An empty lane is removed, except for the usual ones of priority 0 that this peer can run: those fill
	// again soon. Jobs may have any needs, so their lanes are not usual.
	if l.n == 0 && (!l.here || l.priority != 0 || h.task.Code.Needs != "") {
		q.lanes = slices.DeleteFunc(q.lanes, func(x *lane) bool { return x == l })
	}
}

// unbind allows a provisional task to leave this peer.
func (q *queue) unbind(h *held) {
	h.provisional = false
	if h.state == heldQueued {
		q.lane(h.lane()).bound--
	}
}

// has reports whether this peer can run tasks that need a capability.
func (q *queue) has(capability string) bool { return q.means.allows(q.can, capability) }
