package compute

import (
	"slices"
	"time"
)

// This file finds out whether a peer that was taken for dead has really ended. See "Tasks that end their peers" in doc.go.

const (
	// lateWord is how long after a peer's death a message from it may still have been on its way.
	lateWord = time.Second
	// doubtOrphans is how many times Config.Orphan a peer is asked whether it is alive.
	doubtOrphans = 2
	// Within one life a session number grows by less than maxBumps, see abandon. One that is a time in nanoseconds, and so above
	// clockSessions, grows by more with each restart.
	maxBumps      = uint64(time.Millisecond)
	clockSessions = 1 << 40
)

// doubt is what an owner keeps of a peer whose deaths may yet be taken back.
type doubt struct {
	life     uint64  // the session number of its last message
	open     bool    // some task may have a death of it that is in doubt
	from     instant // when a message of the same life begins to tell something
	askUntil instant // until when it is asked for a message
}

// trial is a task that looks guilty, and waits for word of its peers. It counts as queued, but is in no queue.
type trial struct {
	task  *owned
	until instant
}

func (d Death) inDoubt() bool { return d.Session != 0 }

// survived reports whether a session number is of the life that was taken to have ended.
func (d Death) survived(session uint64) bool {
	if session > d.Session {
		return d.Session > clockSessions && session-d.Session < maxBumps
	}
	// Without a watched run, Session may be any time of that life: see Past.Session.
	return d.Watch == WatchNone || d.Session-session < maxBumps
}

// doubtDeaths has the deaths of a task checked against the next messages of their peers. With ask it calls for such messages.
func (s *Scheduler) doubtDeaths(o *owned, ask bool) {
	for _, d := range o.deaths {
		if !d.inDoubt() {
			continue
		}
		p, err := s.meet(d.Peer)
		if err != nil {
			continue // the death counts
		}
		if !p.doubt.open {
			p.doubt.open, p.doubt.from = true, d.at+lateWord
		}
		if ask {
			p.doubt.askUntil = s.now + doubtOrphans*s.cfg.Orphan
			s.owner.doubtAt = min(s.owner.doubtAt, s.now+lateWord)
		}
	}
}

// inheritDeaths returns the deaths that an earlier owner has recorded, without those that this peer has survived.
func (s *Scheduler) inheritDeaths(recorded []Death) (deaths []Death) {
	for _, d := range recorded {
		if d.Peer == s.cfg.Self && d.inDoubt() {
			if d.survived(s.cfg.Session) {
				continue
			}
			d.Session = 0
		}
		d.at = s.now
		deaths = append(deaths, d)
	}
	return deaths
}

// heardOf decides the deaths of a peer that has just sent a message.
func (s *Scheduler) heardOf(p *peer) {
	due := p.doubt.open && (p.session != p.doubt.life || s.now >= p.doubt.from)
	if p.doubt.life = p.session; !due {
		return
	}
	p.doubt.open = false
	for _, j := range s.owner.order {
		j.each(func(o *owned) { s.decideDeaths(o, p) })
	}
	s.endTrials()
}

// decideDeaths takes back the deaths of p that it has survived, and confirms those after which it was restarted.
func (s *Scheduler) decideDeaths(o *owned, p *peer) {
	open := func(d Death) bool { return d.Peer == p.id && d.inDoubt() }
	if o.state.Final() || !slices.ContainsFunc(o.deaths, open) {
		return
	}
	var deaths []Death
	for _, d := range o.deaths {
		switch {
		case !open(d):
		case !d.survived(p.session):
			d.Session = 0
		case s.now-d.at >= lateWord:
			continue
		default:
			p.doubt.open, p.doubt.from = true, s.now+lateWord
		}
		deaths = append(deaths, d)
	}
	if o.deaths = deaths; o.job.suspects[o] {
		s.suspect(o)
	}
}

// beginTrial keeps a task from running until its deaths are decided.
func (s *Scheduler) beginTrial(o *owned) {
	if o.state == TaskAway {
		s.leaveToThieves(o)
		s.again(o, "")
	}
	if h := s.holder.held[o.task.ID]; h != nil {
		s.unhold(h)
	}
	s.doubtDeaths(o.original(), true)
	s.owner.trials = append(s.owner.trials, trial{o, s.now + doubtOrphans*s.cfg.Orphan})
	s.owner.doubtAt = min(s.owner.doubtAt, s.now+lateWord)
}

// endTrials runs the tasks again that no longer look guilty. It fails those for which no word can come any more.
func (s *Scheduler) endTrials() {
	trials := s.owner.trials
	s.owner.trials = nil
	for _, t := range trials {
		switch o := t.task; {
		case o.state != TaskQueued || s.holder.held[o.task.ID] != nil: // it was cancelled, or a copy has overtaken it
		case !s.looksGuilty(o) && o.job.verify > 0 && o.of == nil:
			s.setState(o, TaskForked, nil)
			s.nextCopy(o)
		case !s.looksGuilty(o):
			o.watchNext()
			s.enqueue(&held{task: o.task}, true)
		case s.now < t.until && slices.ContainsFunc(o.original().deaths, Death.inDoubt):
			s.owner.trials = append(s.owner.trials, t)
		default:
			s.convict(o)
		}
	}
}

// expireDoubts ends the trials whose time is over, and asks the peers in doubt for a message. Peers of all releases answer a Hold,
// even if it names no task.
func (s *Scheduler) expireDoubts() {
	if s.now < s.owner.doubtAt {
		return
	}
	s.endTrials()
	again := len(s.owner.trials) > 0
	for _, p := range s.peers.all {
		if p.doubt.open && s.now < p.doubt.askUntil && len(s.owner.order) > 0 {
			s.send(p, Message{Kind: KindHold, Seq: s.nextSeq()})
			again = true
		}
	}
	if s.owner.doubtAt = never; again {
		s.owner.doubtAt = s.now + s.cfg.Renew
	}
}
