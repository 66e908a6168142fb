package compute

import (
	"slices"
	"time"
)

// This file is the holder's side of "Tasks that end their peers" in doc.go. suspect.go is the owner's.

// gate says what a watched task still waits for. It has its worker meanwhile, but is not yet in Output.Run.
type gate uint8

const (
	gateOpen  gate = iota // nothing
	gateClear             // that its pause is over, and that the other Go functions have ended
	gateTold              // that its owner confirms the run: by Held, or by Saved if this peer is the owner
)

// beat returns the time until the next sign of life of a watched run that has lasted so long.
func beat(ran time.Duration) time.Duration { return max(100*time.Millisecond, ran/16) }

// launch starts a task that has just got a worker, or has it wait at its gate.
func (s *Scheduler) launch(h *held) {
	if h.client == nil {
		s.ownStarted(h)
	}
	if h.task.Watch == WatchNone || s.contained(h.task.Code) {
		s.emit(h)
		return
	}
	h.watch = h.task.Watch
	s.holder.gated = append(s.holder.gated, h)
	if h.watch != WatchAlone {
		s.tell(h)
		return
	}
	// The pause counts from the arrival in the queue, so that the pauses of several suspects overlap.
	h.gate, h.until = gateClear, max(s.now, h.queued+h.task.Pause)
	s.holder.alone = h
	s.openGate(h)
}

// emit hands a task to the driver.
func (s *Scheduler) emit(h *held) {
	task := h.task
	task.Waited, task.Code.Needs = s.now-h.queued, h.takes
	s.out.Run = append(s.out.Run, task)
}

// tell announces a run to its owner.
func (s *Scheduler) tell(h *held) {
	h.gate, h.until = gateTold, s.now+s.cfg.Orphan
	c := h.client
	if c == nil {
		if h.told = s.suspect(s.owner.tasks[h.task.ID].original()); h.told == 0 {
			s.open(h) // the job ends with this peer, so there is nobody to tell
		}
		return
	}
	h.told = s.nextSeq()
	c.reports = append(c.reports, report{seq: h.told, at: s.now + s.backoff(0), tasks: []*held{h}})
	s.sendHold(c, h.told, []*held{h})
}

// open lets a task pass its gate.
func (s *Scheduler) open(h *held) {
	s.ungate(h)
	h.began = s.now
	if c := h.client; c != nil {
		c.beatAt = min(c.beatAt, s.now+beat(0))
	}
	s.emit(h)
}

// ungate takes a task off the list of those that wait at their gates.
func (s *Scheduler) ungate(h *held) {
	h.gate = gateOpen
	s.holder.gated = slices.DeleteFunc(s.holder.gated, func(x *held) bool { return x == h })
}

// openGates lets the tasks go on that have waited long enough, at their gates or for a worker.
func (s *Scheduler) openGates() {
	for _, h := range slices.Clone(s.holder.gated) {
		s.openGate(h)
	}
	s.resumeTasks()
}

// openGate lets a task go on if it may. Neither a long task beside it nor an owner that cannot confirm the run blocks its worker for
// more than Config.Orphan.
func (s *Scheduler) openGate(h *held) {
	switch {
	case h.gate == gateTold && s.now >= h.until:
		s.open(h)
	case h.gate == gateClear && s.now >= h.until && (s.now >= h.until+s.cfg.Orphan || s.isAlone(h)):
		s.tell(h)
	}
}

// isAlone reports whether no other Go function has a worker.
func (s *Scheduler) isAlone(h *held) bool {
	for _, x := range s.holder.running {
		if x != h && !x.waiting && !s.contained(x.task.Code) {
			return false
		}
	}
	return true
}

// gateTimer returns when openGates next has something to do, unless a run ends first.
func (s *Scheduler) gateTimer() instant {
	next := never
	for _, h := range s.holder.gated {
		if h.until > s.now {
			next = min(next, h.until)
		} else {
			next = min(next, h.until+s.cfg.Orphan)
		}
	}
	return next
}

// refOf returns how this peer names a task that it holds to the owner.
func (s *Scheduler) refOf(h *held) Ref {
	ref := h.task.ref()
	if ref.Running = h.state == heldRunning && h.gate != gateClear; !ref.Running {
		return ref
	}
	if ref.Watch = h.watch; s.draining || h.task.Code.Func != "" && s.contained(h.task.Code) {
		ref.Watch = WatchHarmless
	}
	return ref
}

// sendBeat tells an owner that its watched runs still go on.
func (s *Scheduler) sendBeat(c *client) {
	c.beatAt = never
	for _, h := range s.holder.running {
		if h.client == c && h.watch != WatchNone && h.gate == gateOpen && h.state == heldRunning {
			c.beatAt = min(c.beatAt, s.now+beat(s.now-h.began))
		}
	}
	if c.beatAt != never {
		s.send(c.owner, Message{Kind: KindHold, Seq: s.nextSeq(), Refs: s.runningFor(c.owner.id)})
	}
}

// stopWatching prepares for an orderly stop. Tasks at their gates go back into the queue, and owners learn that the end of this peer
// is not the fault of the tasks that run.
func (s *Scheduler) stopWatching() {
	for _, h := range slices.Clone(s.holder.gated) {
		s.vacate(h)
		h.watch = WatchNone
		s.holder.queue.pushTop(h)
		if h.client == nil {
			s.setState(s.owner.tasks[h.task.ID], TaskQueued, nil)
		}
	}
	for _, c := range s.holder.clients {
		if refs := s.runningFor(c.owner.id); len(refs) > 0 {
			s.send(c.owner, Message{Kind: KindHold, Seq: s.nextSeq(), Refs: refs})
		}
	}
	for _, j := range s.owner.order {
		if len(j.suspects) > 0 {
			j.version++
			s.out.Suspects = true
		}
	}
}
