package compute

import (
	"cmp"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// victim is the part of a scheduler that gives tasks to thieves, and wakes sleeping peers when there is
// work. It remembers each transfer until the tasks are safe.
type victim struct {
	transfers []*transfer // transfers under way, in the order of their numbers
	surplus   bool        // a task was queued since wakeSleepers last looked
	sleepers  []*peer     // peers that want to be woken, in the order in which they registered
	wakeAt    instant     // when to look for sleepers again although nothing was queued; 0: not planned
}

// transfer is a group of tasks on its way to a thief. Copies of foreign tasks are kept until the thief says
// that their owners know where they are.
type transfer struct {
	seq     uint64 // its number
	to      *peer
	own     []run   // attempts at this peer's own tasks
	copies  []*held // foreign tasks
	pending bool    // it has arrived, but not all owners know yet where their tasks are
	heard   instant // when the thief last mentioned it
	at      instant // when it is repeated
	tries   int     // how often it was repeated
}

const (
	maxTransfers = 256 // transfers that are under way at once; beyond that thieves get nothing
	maxSkip      = 64  // tasks that one steal looks at in vain, since the thief may not have them
	// wakePatience is the time that a woken peer has to come and steal. After it the next one is woken.
	wakePatience = 500 * time.Millisecond
	maxWakes     = 3 // wake-ups without an answer after which a sleeper is forgotten
)

// onSteal answers a thief with half of the queued tasks that it can run, or with none.
func (s *Scheduler) onSteal(p *peer, m *Message) {
	s.stats.StealsIn++
	s.learnMeans(p, m)
	s.learnLoad(p, &m.Load)
	s.forgetSleeper(p)
	var tasks []*held
	if len(s.victim.transfers) < maxTransfers && !s.shuns(p) {
		tasks = s.choose(p, int(m.Room), int64(min(m.RoomBytes, uint64(s.cfg.MaxSteal))))
	}
	if len(tasks) == 0 {
		s.send(p, Message{Kind: KindGive, Re: m.Seq, Load: s.load()})
		return
	}
	for _, h := range tasks {
		s.holder.queue.remove(h)
	}
	for len(tasks) > 0 {
		n := s.fits(tasks)
		s.give(p, tasks[:n], m.Seq)
		tasks = tasks[n:]
	}
}

// cursor walks through a lane from the bottom, the end where thieves take tasks.
type cursor struct {
	lane  *lane
	next  int  // index in the lane's deque, counting down
	left  int  // tasks that may still be given away
	joins bool // runs that join parts stay here
}

// skips reports whether the task at the cursor may not be given away.
func (c *cursor) skips() bool {
	e := c.lane.deque.at(c.next)
	return !e.live() || c.joins && e.held.task.Join
}

// haul is what a thief may still take of the tasks of one priority: half of their number, and half of their
// work. The last task may exceed the work a little.
type haul struct {
	tasks  int
	weight int64
}

// full reports whether the thief has its share.
func (h *haul) full() bool { return h.tasks <= 0 || h.weight <= 0 }

// take counts a task that the thief gets.
func (h *haul) take(t *Task) {
	h.tasks--
	h.weight -= int64(t.weight())
}

// stealable lists the lanes with tasks that a thief can start now. n is the number of those tasks, and free the
// number of them that may leave. half is the thief's share for each priority.
func (s *Scheduler) stealable(p *peer) (lanes []cursor, n, free int, half [MaxPriority - spare + 1]haul) {
	for _, l := range s.holder.queue.lanes {
		if l.n > 0 && p.hasRoom(l.capability, l.born) {
			stay, joins := s.stay(l, p.rtt)
			some := l.n
			if joins {
				some -= l.joins
			}
			n += some
			free += l.n - stay
			half[l.priority-spare].tasks += some
			half[l.priority-spare].weight += int64(l.weight)
			lanes = append(lanes, cursor{l, l.deque.len - 1, l.n - stay, joins})
		}
	}
	for i := range half {
		half[i] = haul{(half[i].tasks + 1) / 2, (half[i].weight + 1) / 2}
	}
	return lanes, n, free, half
}

// choose picks tasks for a thief, from the bottom of the queue. The thief gets half of what it can run of
// each priority, the highest priority first. Tasks that this peer will start within a round trip are left
// out. The thief has said how many tasks and bytes it has room for.
func (s *Scheduler) choose(p *peer, room int, roomBytes int64) []*held {
	q := &s.holder.queue
	lanes, n, free, half := s.stealable(p)
	var chosen []*held
	// Tasks on the shelf wait for just such a thief.
	for _, h := range q.shelf[:min(len(q.shelf), maxSkip)] {
		if p.hasRoom(h.task.Code.Cap(), 0) && s.maySend(h, p.id) {
			chosen = append(chosen, h)
		}
	}
	n += len(chosen)
	want := min((n+1)/2, free+len(chosen), room)
	chosen = chosen[:min(want, len(chosen))]
	var size int64
	for skipped := 0; len(chosen) < want && skipped < maxSkip; {
		// Take the newest task of the highest priority. Lanes of one priority share one order.
		var best *cursor
		for i := range lanes {
			c := &lanes[i]
			for c.next >= 0 && c.skips() {
				c.next--
			}
			if c.next < 0 || c.left <= 0 || half[c.lane.priority-spare].full() {
				continue
			}
			if best == nil || c.lane.priority > best.lane.priority ||
				c.lane.priority == best.lane.priority && c.lane.deque.at(c.next).pos > best.lane.deque.at(best.next).pos {
				best = c
			}
		}
		if best == nil {
			break
		}
		h := best.lane.deque.at(best.next).held
		best.next--
		if !s.maySend(h, p.id) {
			skipped++
			continue
		}
		if size += int64(h.task.load()); size > roomBytes && len(chosen) > 0 {
			break
		}
		best.left--
		half[best.lane.priority-spare].take(&h.task)
		chosen = append(chosen, h)
	}
	return chosen
}

// maySend reports whether a task may go to a peer. It may not if it has changed hands too often, if its
// owner does not know it yet, or if it avoids that peer.
func (s *Scheduler) maySend(h *held, to chord.PeerID) bool {
	return int(h.task.Hop) < s.cfg.MaxHops && !h.provisional && !slices.Contains(h.task.Avoid, to)
}

// give sends tasks to a thief in one transfer. The caller has taken them out of the queue. re is the number
// of the steal that it answers, 0 if there was none.
func (s *Scheduler) give(p *peer, tasks []*held, re uint64) {
	t := &transfer{seq: s.nextSeq(), to: p, heard: s.now}
	m := Message{Kind: KindGive, Seq: t.seq, Re: re, Tasks: make([]Task, len(tasks))}
	for i, h := range tasks {
		h.task.Hop++
		m.Tasks[i] = h.task
		s.letGo(h, heldGiven)
		if h.client == nil {
			t.own = append(t.own, run{h.task.ID, h.task.Attempt})
			s.ownGiven(h, p)
		} else {
			t.copies = append(t.copies, h)
		}
	}
	m.Load = s.load()
	t.at = s.now + s.transferPause(0)
	p.given++
	s.victim.transfers = append(s.victim.transfers, t)
	s.stats.StolenOut += uint64(len(tasks))
	s.send(p, m)
}

// transferPause returns the pause before a transfer is repeated. It stays well below a lease, so that
// several repeats fit into one.
func (s *Scheduler) transferPause(tries int) time.Duration {
	return min(s.backoff(tries), s.cfg.Lease/3)
}

// onTaken handles a thief's answer to a transfer.
func (s *Scheduler) onTaken(p *peer, m *Message) {
	i, ok := slices.BinarySearchFunc(s.victim.transfers, m.Seq, func(t *transfer, seq uint64) int {
		return cmp.Compare(t.seq, seq)
	})
	if !ok || s.victim.transfers[i].to != p {
		return
	}
	t := s.victim.transfers[i]
	t.heard = s.now
	// The transfer never arrived.
	if m.Unknown {
		s.closeTransfer(t)
		s.takeBack(t, "lost on the way")
		return
	}
	s.refused(t, m.Refs)
	// The tasks are there. The copies stay here until their owners know that.
	if m.Pending {
		t.pending = true
		return
	}
	s.closeTransfer(t)
	if len(t.own) == 0 {
		s.redeem(p) // their results go to other owners, so this is the answer that counts
	}
	for _, h := range t.copies {
		s.release(h)
	}
}

// refused takes back the tasks that the thief did not want.
func (s *Scheduler) refused(t *transfer, refs []Ref) {
	for _, r := range refs {
		if i := slices.Index(t.own, run{r.Task, r.Attempt}); i >= 0 {
			t.own = slices.Delete(t.own, i, i+1)
			s.ownReturned(r.Task, r.Attempt, t.to, "refused")
		}
		i := slices.IndexFunc(t.copies, func(h *held) bool {
			return h.task.ID == r.Task && h.task.Attempt == r.Attempt
		})
		if i >= 0 {
			h := t.copies[i]
			t.copies = slices.Delete(t.copies, i, i+1)
			s.reclaim(h)
		}
	}
}

// takeBack takes back all tasks of a transfer that has never arrived, or whose thief is silent.
func (s *Scheduler) takeBack(t *transfer, why string) {
	// One of them may have ended the thief before that could answer.
	watch := WatchNone
	if cheapToWatch(t.to, len(t.own)+len(t.copies)) {
		watch = WatchTimed
	}
	for _, r := range t.own {
		if o := s.owner.tasks[r.task]; o != nil && o.at == t.to {
			o.task.Watch = max(o.task.Watch, watch)
		}
		s.ownReturned(r.task, r.attempt, t.to, why)
	}
	for _, h := range t.copies {
		h.task.Watch = max(h.task.Watch, watch)
		s.reclaim(h)
	}
}

// reclaim queues the copy of a foreign task again that was given away. Its hop number goes beyond that of
// the thief, so that the owner believes this peer if both report the task.
func (s *Scheduler) reclaim(h *held) {
	_, back := s.holder.held[h.task.ID]
	_, busy := s.holder.running[run{h.task.ID, h.task.Attempt}]
	if back || busy {
		// The task has come back by another way. Or it had, and the owner had its run stopped, which has
		// not happened yet. Then the owner will miss the task and run it again.
		s.release(h)
		return
	}
	h.task.Hop++
	s.enqueue(h, true)
	s.reportLater(h.client, h)
}

// closeTransfer ends a transfer.
func (s *Scheduler) closeTransfer(t *transfer) {
	t.to.given--
	s.victim.transfers = slices.DeleteFunc(s.victim.transfers, func(x *transfer) bool { return x == t })
}

// forget removes the copy of a task from the transfer that holds it.
func (v *victim) forget(h *held) {
	for _, t := range v.transfers {
		if i := slices.Index(t.copies, h); i >= 0 {
			t.copies = slices.Delete(t.copies, i, i+1)
			return
		}
	}
}

// onTheWay returns the own attempts that are on their way to a peer, and may still arrive.
func (v *victim) onTheWay(p *peer) map[run]bool {
	var runs map[run]bool
	for _, t := range v.transfers {
		if t.to != p {
			continue
		}
		for _, r := range t.own {
			if runs == nil {
				runs = make(map[run]bool)
			}
			runs[r] = true
		}
	}
	return runs
}

// victimLost takes back what was on its way to a peer that is gone. Own tasks are left out: ownerLost runs
// them again.
func (s *Scheduler) victimLost(p *peer) {
	if p.given == 0 {
		return
	}
	for _, t := range slices.Clone(s.victim.transfers) {
		if t.to == p {
			s.closeTransfer(t)
			t.own = nil
			s.takeBack(t, "")
		}
	}
}

// expireVictim repeats transfers that the thief has not acknowledged. It takes them back if the thief has
// not mentioned them for a whole lease.
func (s *Scheduler) expireVictim() {
	for _, t := range slices.Clone(s.victim.transfers) {
		switch {
		case s.now >= t.heard+s.cfg.Lease:
			s.closeTransfer(t)
			s.takeBack(t, "not acknowledged")
			s.blame(t.to, s.cfg.Lease)
		case s.now >= t.at:
			t.tries++
			t.at = s.now + s.transferPause(t.tries)
			s.stats.Resent++
			m := Message{Kind: KindGive, Seq: t.seq, Load: s.load()}
			// Once the thief has the tasks, the repeat only asks whether their owners know.
			if !t.pending {
				m.Tasks = s.transferTasks(t)
			}
			s.send(t.to, m)
		}
	}
}

// transferTasks returns the tasks of a transfer that still count.
func (s *Scheduler) transferTasks(t *transfer) []Task {
	var tasks []Task
	for _, r := range t.own {
		if o := s.owner.tasks[r.task]; o != nil && o.at == t.to && o.task.Attempt == r.attempt {
			tasks = append(tasks, o.task)
		}
	}
	for _, h := range t.copies {
		tasks = append(tasks, h.task)
	}
	return tasks
}

// victimTimer returns when expireVictim or wakeSleepers next has something to do.
func (s *Scheduler) victimTimer() instant {
	next := s.victim.wakeTimer()
	for _, t := range s.victim.transfers {
		next = min(next, t.at, t.heard+s.cfg.Lease)
	}
	return next
}
