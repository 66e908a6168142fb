package compute

import (
	"fmt"
	"slices"
	"time"
)

// ownerLost runs all tasks again that were at a peer which is gone. except lists attempts that are still on
// their way to it and may yet arrive, if the peer has only restarted.
func (s *Scheduler) ownerLost(p *peer, why string, except map[run]bool) {
	if p.away == 0 {
		return
	}
	had := p.away
	s.loseAll(had, func(o *owned) string {
		switch {
		case o.at != p:
		case !except[run{o.task.ID, o.task.Attempt}]:
			return why
		case cheapToWatch(p, had): // it may have arrived, and have ended the peer before that could answer
			o.task.Watch = max(o.task.Watch, WatchTimed)
		}
		return ""
	})
}

// loseAll calls lost for each own task that is at another peer, and runs those again for which it returns a
// reason. If their peer is taken for dead, it had so many tasks; otherwise had is 0.
func (s *Scheduler) loseAll(had int, lost func(*owned) (why string)) {
	for _, j := range slices.Clone(s.owner.order) {
		if j.count[TaskAway]+j.copied[TaskAway] == 0 {
			continue
		}
		// First gather the tasks, since running one again changes the lists that each walks.
		var gone []*owned
		var whys []string
		j.each(func(o *owned) {
			if o.state != TaskAway {
				return
			}
			if why := lost(o); why != "" {
				gone, whys = append(gone, o), append(whys, why)
			}
		})
		for i, o := range gone {
			if o.state == TaskAway { // it may have ended with another one
				s.loseAttempt(o, whys[i], had)
			}
		}
	}
}

// loseAttempt runs a task again because its holder has lost it. If the task was running there, it may have
// been what brought the peer down. It fails if it is found guilty of that, or after Config.MaxLost such losses.
func (s *Scheduler) loseAttempt(o *owned, why string, had int) {
	p := o.at
	s.stats.Lost++
	o.result = Result{Task: o.task.ID, Attempt: o.task.Attempt, Peer: p.id, Err: why, Crashed: true}
	if o.running {
		o.lost++
	}
	s.endAttempt(o, p.id, OutcomeLost, &o.result)
	if had > 0 && s.noteDeath(o, had) {
		if s.accuse(o) {
			return
		}
		if o.running || had <= fewLost {
			s.leaveToThieves(o)
		}
	}
	if o.lost >= s.cfg.MaxLost {
		o.result.Err = fmt.Sprintf("lost %d times with the peer that ran it: %s", o.lost, why)
		s.finish(o, TaskFailed)
		return
	}
	// The holder is alive. Tell it to drop the task, and keep the next attempt away from it.
	if why == hoarded || why == waited {
		s.send(p, Message{Kind: KindCancel, Refs: []Ref{o.task.ref()}})
		s.again(o, p.id)
		return
	}
	s.again(o, "")
}

// expireLeases takes the tasks of peers for lost that have been silent for Config.Lease.
func (s *Scheduler) expireLeases() {
	if s.now < s.owner.leaseAt {
		return
	}
	s.expireUnnamed()
	s.owner.leaseAt = never
	for _, p := range s.peers.all {
		if p.away == 0 {
			continue
		}
		if end := p.heard + s.cfg.Lease; s.now < end {
			s.owner.leaseAt = min(s.owner.leaseAt, end) // it is heard of, so its lease runs on from there
			continue
		}
		s.lost(p, "silent for "+s.cfg.Lease.Round(time.Millisecond).String())
		s.blame(p, s.cfg.Lease)
	}
}

// Reasons to take an attempt for lost although its holder is heard of.
const (
	unnamed = "its holder does not name it any more"
	hoarded = "its holder keeps it for longer than it may"
	waited  = "it waited there while others had nothing to do"
)

// ModuleExtra comes on top of the time limit of a task that runs a module, for fetching and
// compiling it.
const ModuleExtra = 2 * time.Minute

// expireUnnamed takes tasks for lost whose holders are heard of, but do not do their part. There are three
// cases:
//
//   - The holder does not name the task any more. In each renewal a holder names what it runs, and renewOthers of the rest. It may
//     put renewals off for renewPutOff times. So the time that it has grows with the number of its tasks.
//   - The holder says that it runs the task, for longer than the task's time limit allows. A holder that never answers must not keep a
//     job from its end.
//   - The task waits there while workers elsewhere have nothing to do. As many tasks are taken back as there are such workers. If the
//     holder was blamed twice without a result in between, all are.
//
// A holder that has answered for something since it took the task merely has much to do, and is not blamed.
func (s *Scheduler) expireUnnamed() {
	if s.now < s.owner.namedAt {
		return
	}
	s.owner.namedAt = s.now + s.cfg.Unnamed/4
	room := s.freeSlots() + len(s.victim.sleepers)
	s.loseAll(0, func(o *owned) string {
		rounds := time.Duration(o.at.away / renewOthers)
		switch patience := s.cfg.Unnamed + 2*rounds*renewPutOff*s.cfg.Renew; {
		case s.now-o.named > patience:
			s.blame(o.at, s.cfg.Unnamed)
			return unnamed
		case o.running && s.now-o.since > s.overdue(&o.task):
			o.at.hoards = true
			s.blame(o.at, s.cfg.Unnamed)
			return hoarded
		case !o.running && s.now-o.since > patience && (room > 0 || o.at.blames > 1) && s.someoneFree(o):
			room--
			if o.at.answered <= o.since {
				s.blame(o.at, s.cfg.Unnamed)
			}
			return waited
		}
		return ""
	})
}

// someoneFree reports whether an idle worker could run a task: one of this peer, or one of a peer that has
// registered to be woken.
func (s *Scheduler) someoneFree(o *owned) bool {
	capability := o.task.Code.Cap()
	return s.thief.asleep && s.hungry() && s.hasRoom(capability) && !slices.Contains(o.task.Avoid, s.cfg.Self) ||
		slices.ContainsFunc(s.victim.sleepers, func(p *peer) bool {
			return p != o.at && p.hasRoom(capability, 0) && !s.shuns(p) && !slices.Contains(o.task.Avoid, p.id)
		})
}

// overdue returns the time after which a task's run at an honest peer has ended. That peer stops it at its
// limit. A quarter of the limit and one lease come on top, for slow clocks and for the way of the result.
func (s *Scheduler) overdue(t *Task) time.Duration {
	limit := t.Limits.Time
	if limit == 0 {
		limit = s.cfg.MaxTime
	}
	if t.Code.Func == "" {
		limit += ModuleExtra
	}
	return limit + limit/4 + s.cfg.Lease
}

// leaseTimer returns when expireLeases next has something to do.
func (s *Scheduler) leaseTimer() instant { return s.owner.leaseAt }
