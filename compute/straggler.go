package compute

import (
	"math/bits"
	"slices"
	"time"
)

const (
	// stragglerTimes says when a task is a straggler: when it has run for this many times as long as its
	// siblings. lateShare is the share of the siblings that is compared, so that a few slow ones do not
	// count.
	stragglerTimes = 2
	lateShare      = 0.95
	// minSiblings is the number of finished tasks that is needed to tell what is usual. While there are
	// fewer, a straggler must have run for fewTimes as long as the longest of them.
	minSiblings = 5
	fewTimes    = 4
	// backupShare bounds the backups of a job that are under way at once: one, and one more for each so
	// many tasks of the job.
	backupShare = 16
)

// spans is a histogram of durations. It has four steps for each doubling of the duration. That is exact
// enough to find stragglers, and takes the same memory for any number of tasks.
type spans struct {
	n      int            // durations counted
	counts [4 * 64]uint32 // how many fell into each step
}

// spanOf returns the step into which a duration falls. The highest bit of the duration selects the
// doubling, and the next two bits the step in it.
func spanOf(d time.Duration) int {
	v := uint64(max(d, 1))
	order := bits.Len64(v) - 1
	if order < 2 {
		return 4 * order
	}
	return 4*order + int(v>>(order-2)&3)
}

// spanEnd returns the shortest duration that is longer than all of a step.
func spanEnd(i int) time.Duration {
	order := i / 4
	if order < 2 {
		return 2 << order
	}
	return time.Duration(min(uint64(i%4+5)<<(order-2), uint64(never)))
}

// add counts a duration.
func (p *spans) add(d time.Duration) {
	p.n++
	p.counts[spanOf(d)]++
}

// quantile returns a duration that the given share of the counted ones do not exceed. It is too long by a
// quarter at most.
func (p *spans) quantile(share float64) time.Duration {
	seen := 0
	for i, c := range p.counts {
		if seen += int(c); seen > 0 && float64(seen) >= share*float64(p.n) {
			return spanEnd(i)
		}
	}
	return 0
}

// watchStragglers sets the timer for expireStragglers, if the last tasks of a job are under way.
func (s *Scheduler) watchStragglers(j *job) {
	if s.owner.lagAt == never && s.lastTasks(j) {
		s.owner.lagAt = s.now + s.cfg.Straggler/2
	}
}

// lastTasks reports whether a job is at its end, so that a straggler delays it: none of its tasks waits
// here, some are running, and the times of finished ones are known. It also checks that the job may have
// one more backup.
func (s *Scheduler) lastTasks(j *job) bool {
	return j.verify == 0 && !j.noBackups && j.count[TaskQueued] == 0 && j.count[TaskRunning]+j.count[TaskAway] > 0 &&
		j.times.n > 0 && j.underWay < 1+len(j.tasks)/backupShare
}

// expireStragglers looks for tasks that run for much longer than their siblings did. Each gets one backup:
// a copy for an idle worker of another peer. The first of the two runs that succeeds settles the task.
// MapReduce (Dean and Ghemawat, OSDI 2004) calls these backup tasks.
func (s *Scheduler) expireStragglers() {
	if s.now < s.owner.lagAt {
		return
	}
	s.owner.lagAt = never
	if s.draining {
		return
	}
	for _, j := range slices.Clone(s.owner.order) {
		if j.left > 0 && s.lastTasks(j) {
			s.backUp(j)
			s.watchStragglers(j)
		}
	}
}

// backUp makes backups for the stragglers of a job, as many as it may have.
func (s *Scheduler) backUp(j *job) {
	limit := max(s.cfg.Straggler, stragglerTimes*j.times.quantile(lateShare))
	if j.times.n < minSiblings {
		limit = max(s.cfg.Straggler, fewTimes*j.times.quantile(1))
	}
	var late []*owned
	j.each(func(o *owned) {
		runs := o.state == TaskRunning || o.state == TaskAway && o.running
		if runs && o.of == nil && o.tries == 0 && o.task.Watch != WatchAlone && s.now-o.since >= limit && s.someoneElse(o) {
			late = append(late, o)
		}
	})
	for _, o := range late {
		if !s.lastTasks(j) {
			return
		}
		j.backups++
		j.underWay++
		s.addCopy(o, spare, true)
		s.changed(j)
	}
}

// someoneElse reports whether another peer than the one that has a task could run it.
func (s *Scheduler) someoneElse(o *owned) bool {
	capability := o.task.Code.Cap()
	if o.at != nil && s.holder.slots > 0 && s.holder.queue.has(capability) {
		return true
	}
	return slices.ContainsFunc(s.peers.all, func(p *peer) bool { return p != o.at && p.can(capability) })
}

// overtake settles task o with the result of its backup c, which was faster.
func (s *Scheduler) overtake(o, c *owned) {
	s.withdraw(o)
	o.job.backupsWon++
	o.job.byPeer[c.result.Peer]++
	o.result = c.result
	o.result.Task, o.result.Attempt = o.task.ID, o.task.Attempt
	s.finish(o, TaskDone)
}
