package compute

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// fit is the part of a scheduler that deals with large tasks: those that take more than one core. Memory and
// counted things make a task large, too.
type fit struct {
	runs []largeRun // those of holder.running that are large

	othersNeed bool    // another peer has said that one of its functions has needs
	handAt     instant // when handOut looks at the queue next; 0: not planned

	watching bool      // another peer is known to have large tasks that this one could run
	seen     Resources // what was spare when lookAgain last looked for such tasks
}

// largeRun is a large task on a worker.
type largeRun struct {
	run
	need amounts
}

// end notes that a run has ended.
func (f *fit) end(key run) {
	f.runs = slices.DeleteFunc(f.runs, func(r largeRun) bool { return r.run == key })
}

// waits reports whether a large task has given up its cores, since it waits for other tasks. It keeps the rest.
func (s *Scheduler) waits(r largeRun) bool { return s.holder.running[r.run].waiting }

// handPatience is how long a large task waits for a thief with room, before it is handed to a peer without.
const handPatience = 2 * time.Second

// setFuncs sets what this peer can run: those of the functions whose needs it can meet.
func (s *Scheduler) setFuncs(names []string) {
	has := s.cfg.Has.parse()
	has[Cores] = int64(s.cfg.Slots)
	var needs []string
	s.can = slices.DeleteFunc(sortedSet(names), func(name string) bool {
		need := s.cfg.Needs[name]
		if need == "" {
			return false
		}
		needs = append(needs, name+needsMark+string(need))
		return !has.covers(need.parse())
	})
	s.holder.queue.means.set(has.text(), needs)
	s.holder.queue.setCan(s.can)
}

// Resources returns what this peer has, and what its running tasks use of that.
func (s *Scheduler) Resources() (has, used Resources) {
	m := &s.holder.queue.means
	use := amounts{Cores: int64(s.holder.busy() + s.extraCores())}
	for _, r := range s.fit.runs {
		for name, n := range r.need {
			if name != Cores {
				use[name] += n
			}
		}
	}
	return m.hasText, use.text()
}

// extraCores returns the cores that large tasks use beyond one each.
func (s *Scheduler) extraCores() int {
	n := 0
	for _, r := range s.fit.runs {
		if !s.waits(r) {
			n += int(r.need[Cores]) - 1
		}
	}
	return n
}

// freeCores returns how many cores new tasks may take now.
func (s *Scheduler) freeCores() int { return max(s.freeSlots()-s.extraCores(), 0) }

// free returns what the running tasks leave of this peer's resources.
func (s *Scheduler) free() amounts {
	left := amounts{Cores: int64(s.freeCores())}
	for name, n := range s.holder.queue.means.has {
		if name != Cores && !isLabel(name) {
			left[name] = n
		}
	}
	for _, r := range s.fit.runs {
		left.takeBesideCores(r.need)
	}
	return left
}

// popFitting takes the next task that can start now out of the queue, with what it takes if it is large. It
// returns nil if there is none. A core must be free.
func (s *Scheduler) popFitting() (*held, amounts) {
	q := &s.holder.queue
	first := q.next()
	if first == nil {
		return nil, nil
	}
	l := first
	if first.need != nil {
		if l, _ = s.firstFit(first); l == nil {
			return nil, nil
		}
	}
	return q.pop(l, l == first), l.need
}

// firstFit goes through the lanes in the order in which their tasks are due, beginning with first. It returns
// the first lane whose next task fits, or nil and the resources that are spare.
//
// A task that does not fit reserves what it needs, so that later ones cannot keep it waiting for ever. It
// reserves cores only when it has all the rest. So plain tasks use the cores while it waits for a GPU.
func (s *Scheduler) firstFit(first *lane) (*lane, amounts) {
	lanes := slices.DeleteFunc(slices.Clone(s.holder.queue.lanes), func(l *lane) bool { return !l.here || l.n == 0 || l == first })
	slices.SortFunc(lanes, func(a, b *lane) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.deque.front().pos, b.deque.front().pos))
	})
	left := s.free()
	for _, l := range slices.Insert(lanes, 0, first) {
		if left[Cores] > 0 && left.covers(l.need) {
			return l, left
		}
		if l.priority == spare || s.blockedByWaiting(l.need) {
			continue
		}
		if left.coversBesideCores(l.need) {
			left[Cores] = 0 // it needs more cores than are left
		}
		left.takeBesideCores(l.need)
	}
	return nil, left
}

// blockedByWaiting reports whether a need cannot be met before tasks end that wait for other tasks. Nothing is
// reserved for it then, since those other tasks may need the same.
func (s *Scheduler) blockedByWaiting(need amounts) bool {
	left := maps.Clone(s.holder.queue.means.has)
	for _, r := range s.fit.runs {
		if s.waits(r) {
			left.takeBesideCores(r.need)
		}
	}
	return !left.coversBesideCores(need)
}

// spare returns what neither the running tasks use nor the queued ones have a claim to. A thief asks for
// tasks that fit into it.
func (s *Scheduler) spare() amounts {
	first := s.holder.queue.next()
	if first == nil {
		return s.free()
	}
	l, left := s.firstFit(first)
	if l != nil {
		return nil // a task of the queue is about to start
	}
	return left
}

// keepsCores reports whether the cores that are free are kept for a large task.
func (s *Scheduler) keepsCores() bool {
	if first := s.holder.queue.next(); first == nil || first.need == nil {
		return false
	}
	left := s.spare()
	return left != nil && left[Cores] == 0
}

// hasRoom reports whether this peer can run a task of a capability, and a large one fits now. For a plain one
// the caller knows whether a core is free.
func (s *Scheduler) hasRoom(capability string) bool {
	q := &s.holder.queue
	if !q.has(capability) {
		return false
	}
	need := q.means.takes(capability)
	return need == nil || s.spare().covers(need)
}

// hasRoom is the same for another peer, by what it last said. born is lane.born of the task, or 0. A peer
// that has not spoken since the lane filled does not know of these tasks, and has not said when it has room
// for them. It is taken to have room, so that it is woken and says so.
func (p *peer) hasRoom(capability string, born int64) bool {
	if !p.can(capability) {
		return false
	}
	need := p.means.takes(capability)
	return need == nil || born > p.freeAt || p.free.parse().covers(need)
}

// tellMeans adds what this peer has to a message that lists its functions. One that asks for work also says
// what is spare.
func (s *Scheduler) tellMeans(m *Message) {
	own := &s.holder.queue.means
	m.Has, m.Needs = own.hasText, own.needList
	if m.Kind == KindSteal || m.Register {
		m.Free = s.spare().text()
	}
}

// learnMeans notes what the sender of a Load or Steal message can run, and what it has.
func (s *Scheduler) learnMeans(p *peer, m *Message) {
	p.funcs = m.Funcs
	p.means.set(m.Has, m.Needs)
	s.fit.othersNeed = s.fit.othersNeed || len(m.Needs) > 0
	if m.Kind == KindSteal || m.Register {
		p.free, p.freeAt = m.Free, s.holder.queue.pushed()
	}
}

// wouldBeLarge reports whether this peer can run the tasks of another peer's lane, and they are large here.
func (s *Scheduler) wouldBeLarge(l Lane) bool {
	return s.holder.queue.means.takes(l.Cap) != nil && s.holder.queue.has(l.Cap)
}

// lookAgain sends a thief back to the peers whose large tasks did not fit, when what is spare has changed.
// Those peers cannot know that, and would not wake it.
func (s *Scheduler) lookAgain() {
	if !s.fit.watching {
		return
	}
	left := s.spare()
	text := left.text()
	if text == s.fit.seen {
		return
	}
	s.fit.seen, s.fit.watching = text, false
	for _, p := range s.peers.all {
		for _, l := range p.load.Lanes {
			if !s.wouldBeLarge(l) {
				continue
			}
			s.fit.watching = true
			if left.covers(s.holder.queue.means.takes(l.Cap)) {
				p.reg = registration{}
				s.thief.rouse()
				s.thief.hint, s.thief.hintAt = p.id, max(s.now, p.refusedUntil)
			}
		}
	}
}

// handOut gives large tasks that cannot run here, and that no thief has had room for, to peers that could run
// them: one to each that has none of the kind in its queue. A peer that is busy with small tasks would never
// have room by itself. Once the task is in its queue, it reserves room there.
func (s *Scheduler) handOut() {
	q := &s.holder.queue
	stranded := func(l *lane) bool {
		return !l.here && l.n > 0 && l.priority > spare && (s.fit.othersNeed || strings.Contains(l.capability, needsMark))
	}
	switch {
	case !slices.ContainsFunc(q.lanes, stranded):
		s.fit.handAt = 0
		return
	case s.fit.handAt == 0:
		s.fit.handAt = s.now + handPatience
	}
	if s.now < s.fit.handAt {
		return
	}
	s.fit.handAt = s.now + handPatience
	for _, l := range slices.Clone(q.lanes) { // one that becomes empty is removed
		for _, p := range s.peers.all {
			if !stranded(l) || len(s.victim.transfers) >= maxTransfers/2 {
				break
			}
			if h := l.deque.front().held; s.now-h.queued >= handPatience && s.mayHand(h, p) {
				q.remove(h)
				s.give(p, []*held{h}, 0)
			}
		}
	}
}

// mayHand reports whether handOut may give a task to a peer.
func (s *Scheduler) mayHand(h *held, p *peer) bool {
	capability := h.task.Code.Cap()
	if p.session == 0 || !p.can(capability) || p.means.takes(capability) == nil || s.shuns(p) || !s.maySend(h, p.id) {
		return false
	}
	return s.now-p.loadAt > 2*s.cfg.Refresh || !slices.ContainsFunc(p.load.Lanes, func(l Lane) bool { return l.Cap == capability })
}

// handTimer returns when handOut next has something to do.
func (s *Scheduler) handTimer() instant { return cmp.Or(s.fit.handAt, never) }
