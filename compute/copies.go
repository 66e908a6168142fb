package compute

import (
	"slices"

	"github.com/chorus-net/chorus/chord"
)

// A task may run in several copies, each on another peer: to have its result
// verified (verify.go), or because the run under way takes suspiciously long
// (straggler.go). A copy is a task with attempts of its own; what it puts out is the
// task's that it is a copy of to use.

// MaxVerify bounds the copies of a task that is verified. Each copy names in Task.Avoid the peers that have
// another one, and that list has room for MaxAvoid.
const MaxVerify = MaxAvoid + 1

// addCopy queues a further copy of a task: at the top of the queue, where this peer takes its next task, or
// at the bottom, where thieves take theirs. The number of the copy is part of its ID. Parts have greater
// numbers, so that no two IDs are alike.
func (s *Scheduler) addCopy(o *owned, priority int8, top bool) {
	t := o.task
	t.Index = uint32(len(o.copies))
	t.ID, t.Parent = TaskID(t.Job, o.task.ID, t.Index), o.task.ID
	t.Attempt, t.Hop, t.Priority, t.Apart = 1, 0, priority, true
	o.job.sign(&t)
	c := &owned{job: o.job, of: o, state: TaskQueued, task: t}
	c.task.Avoid = s.siblingsAt(c)
	c.watchNext()
	o.copies = append(o.copies, c)
	o.tries++
	o.job.copied[TaskQueued]++
	s.owner.tasks[t.ID] = c
	s.enqueue(&held{task: c.task}, top)
}

// siblingsAt returns the peers that must not run this copy: those that have run another copy of the same
// task, and those that have one now.
func (s *Scheduler) siblingsAt(c *owned) []chord.PeerID {
	var at []chord.PeerID
	add := func(o *owned) {
		var p chord.PeerID
		switch {
		case o.state.Final():
			p = o.result.Peer
		case o.state == TaskRunning || o.state == TaskAway:
			p = s.whoHas(o)
		}
		if p != "" && !slices.Contains(at, p) && len(at) < MaxAvoid {
			at = append(at, p)
		}
	}
	if c.of.state != TaskForked {
		add(c.of)
	}
	for _, x := range c.of.copies {
		if x != c {
			add(x)
		}
	}
	return at
}

// copyEnded handles the end of a copy. For a verified task the answers are compared once all copies have
// ended. A backup that succeeds before the run that it was made for settles the task.
func (s *Scheduler) copyEnded(c *owned) {
	switch o := c.of; {
	case o.state.Final() || c.state == TaskCancelled:
	case o.job.verify > 0:
		s.count(o)
	case c.state == TaskDone:
		s.overtake(o, c)
	}
}

// copyForked handles a copy whose code has divided the task instead of finishing it. A verified task may
// not be divided. The parts of a backup become parts of the task itself. They are made anew with the task's
// own ID, since the IDs of those that the peer has kept come from the backup.
func (s *Scheduler) copyForked(c *owned, r *Result) {
	o := c.of
	if o.job.verify > 0 {
		s.failFork(c, r, "a task that is verified may not be divided")
		return
	}
	s.withdraw(o)
	s.finish(c, TaskCancelled)
	if h := s.holder.held[o.task.ID]; h != nil {
		s.unhold(h)
	}
	o.nextAttempt() // the one that it overtakes may have divided the task in another way
	d := *r
	d.Task, d.Attempt, d.Kept = o.task.ID, o.task.Attempt, false
	s.fork(o, nil, &d)
}

// withdraw ends the current attempt at a task, wherever it is, because another run has settled the task.
func (s *Scheduler) withdraw(o *owned) {
	if o.state == TaskQueued {
		return
	}
	if o.at != nil {
		s.send(o.at, Message{Kind: KindCancel, Refs: []Ref{o.task.ref()}})
	}
	s.endAttempt(o, s.whoHas(o), OutcomeOvertaken, nil)
}
