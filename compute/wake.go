package compute

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/chorus-net/chorus/chord"
)

// wakeTimer returns when sleepers are to be woken although nothing new was queued.
func (v *victim) wakeTimer() instant {
	if len(v.sleepers) > 0 && v.wakeAt > 0 {
		return v.wakeAt
	}
	return never
}

// addSleeper registers a peer that wants to be woken. The answer confirms that, or wakes it at once if
// there is work.
func (s *Scheduler) addSleeper(p *peer) {
	s.forgetSleeper(p)
	s.victim.sleepers = append(s.victim.sleepers, p)
	p.sleeper = sleeper{asleep: true}
	if s.holder.queue.n > 0 && s.victim.wakeAt == 0 {
		s.victim.wakeAt = s.now + wakePatience
	}
	if s.offer(p) > 0 && s.wokenNow() < bits.Len(uint(s.holder.queue.n)) {
		s.wake(p)
		return
	}
	s.send(p, Message{Kind: KindLoad, Load: s.load(), Funcs: s.can})
}

// forgetSleeper ends the registration of a peer.
func (s *Scheduler) forgetSleeper(p *peer) {
	if p.sleeper.asleep {
		i := slices.Index(s.victim.sleepers, p)
		s.victim.sleepers = slices.Delete(s.victim.sleepers, i, i+1)
	}
	p.sleeper = sleeper{}
}

// offer returns how many queued tasks a peer would get if it stole now.
func (s *Scheduler) offer(p *peer) int {
	n := 0
	q := &s.holder.queue
	if s.shuns(p) {
		return 0
	}
	for _, l := range q.lanes {
		switch {
		case l.n == 0 || !p.hasRoom(l.capability, l.born):
		case l.barred:
			n += s.sendable(l, p.id, maxSkip)
		// A peer that is woken for tasks which it may not have steals in vain, registers, and is woken again at once.
		case s.sendable(l, p.id, 1) > 0:
			stay, _ := s.stay(l, p.rtt)
			n += l.n - stay
		}
	}
	for _, h := range q.shelf[:min(len(q.shelf), maxSkip)] {
		if p.hasRoom(h.task.Code.Cap(), 0) && s.maySend(h, p.id) {
			n++
		}
	}
	return n
}

// sendable counts the tasks of a lane that may go to a peer, up to most. It looks at no more of them than a steal would.
func (s *Scheduler) sendable(l *lane, to chord.PeerID, most int) int {
	n, looked := 0, 0
	for i := l.deque.len - 1; i >= 0 && looked < maxSkip && n < most; i-- {
		e := l.deque.at(i)
		if !e.live() {
			continue
		}
		looked++
		if s.maySend(e.held, to) {
			n++
		}
	}
	return n
}

// wokenNow returns how many peers were woken a moment ago, and may still come to steal.
func (s *Scheduler) wokenNow() int {
	n := 0
	for _, p := range s.victim.sleepers {
		if p.sleeper.woken > 0 && s.now < p.sleeper.at+wakePatience {
			n++
		}
	}
	return n
}

// wake tells a sleeper that there is work here.
func (s *Scheduler) wake(p *peer) {
	p.sleeper.woken++
	p.sleeper.at = s.now
	s.victim.wakeAt = s.now + wakePatience
	s.send(p, Message{Kind: KindWake, Load: s.load()})
}

// wakeSleepers wakes registered peers if there is more work here than this peer can do soon. It wakes a few
// at a time, first those of its zone, and the nearest first: each takes half of the queue, and wakes others
// in turn. With a queue of n tasks about log2 n thieves are enough.
func (s *Scheduler) wakeSleepers() {
	v := &s.victim
	if len(v.sleepers) == 0 || !v.surplus && s.now < v.wakeTimer() {
		v.surplus = false
		return
	}
	v.surplus = false
	v.wakeAt = 0
	n := s.holder.queue.n
	if n == 0 {
		return
	}
	v.wakeAt = s.now + wakePatience
	few := bits.Len(uint(n)) - s.wokenNow()
	if few <= 0 {
		return
	}
	var ready []*peer
	for _, p := range slices.Clone(v.sleepers) { // some may be forgotten
		if p.sleeper.woken > 0 && s.now < p.sleeper.at+wakePatience {
			continue
		}
		if p.sleeper.woken >= maxWakes {
			s.forgetSleeper(p)
			continue
		}
		if s.offer(p) > 0 {
			ready = append(ready, p)
		}
	}
	slices.SortFunc(ready, func(a, b *peer) int {
		switch {
		case a.sameZone && !b.sameZone:
			return -1
		case b.sameZone && !a.sameZone:
			return 1
		}
		return cmp.Or(cmp.Compare(a.rtt, b.rtt), cmp.Compare(a.id, b.id))
	})
	for _, p := range ready[:min(len(ready), few)] {
		s.wake(p)
	}
}
