package compute

import (
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// thief is the part of a scheduler that looks for work when there is none here.
type thief struct {
	active     bool         // a steal is under way; there is never more than one
	seq        uint64       // its number
	victim     chord.PeerID // the peer that was asked
	at         instant      // when it counts as unanswered
	fails      int          // steals in a row that brought nothing
	unanswered bool         // one of these was not answered, and was not counted

	asleep    bool         // no steals until this peer is woken or hears of work for it
	refreshAt instant      // while asleep: when to register anew at all lifelines
	regAt     instant      // when to repeat a registration that was not answered
	hint      chord.PeerID // a peer that is said to have work for this one; "": none
	hintAt    instant      // when to steal there

	arrivals map[arrivalKey]*arrival // transfers that came in lately
	order    []arrivalKey            // their keys, the oldest first
}

// arrivalKey identifies a transfer at the thief. The numbers begin at the victim's session, so they do not
// repeat after it has restarted.
type arrivalKey struct {
	from chord.PeerID
	seq  uint64
}

// arrival remembers a transfer that came in. If the victim repeats it, the answer is the same. Once the
// owners of all its tasks know where they are, the victim is told that it may forget its copies.
type arrival struct {
	arrivalKey
	left    int   // tasks whose owners do not know yet that they are here
	refused []Ref // attempts that this peer did not take
}

const (
	maxArrivals = 4096 // transfers that are remembered
	// maxAge is the age from which on a peer's load says nothing any more. Before that it counts half as
	// much after each loadHalf.
	maxAge   = 10 * time.Second
	loadHalf = 2 * time.Second
	maxRegs  = 3 // how often a registration is sent before its answer is given up
	// vainPause is how long a peer does not come back to a queue in which it has found nothing for it, when
	// told of tasks there that wait for others.
	vainPause = 2 * time.Second
	// zoneTries is how many steals a thief may add to Config.Tries while it finds nothing within its zone.
	zoneTries = 3
)

// newThief returns the state of a peer that has stolen nothing yet.
func newThief() thief { return thief{regAt: never, arrivals: make(map[arrivalKey]*arrival)} }

// rouse ends a sleep. The next call of seek looks for work again.
func (t *thief) rouse() { t.asleep, t.fails = false, 0 }

// hungry reports whether a worker is free and no task in the queue is for it, or keeps it free.
func (s *Scheduler) hungry() bool {
	return s.freeCores() > 0 && len(s.can) > 0 && (!s.holder.queue.runnable() || s.spare()[Cores] > 0)
}

// seek looks for work if a worker has none. It first asks the peer that is said to have some, then one that
// pick chooses. After Config.Tries failures in a row the peer registers at its lifelines and sleeps until
// one of them wakes it. So idle peers send next to nothing.
func (s *Scheduler) seek() {
	t := &s.thief
	if t.active || !s.hungry() {
		return
	}
	s.lookAgain()
	if t.hint != "" && s.now >= t.hintAt {
		p := s.peers.get(t.hint)
		t.hint = ""
		if p != nil {
			s.steal(p)
			return
		}
	}
	if t.asleep {
		return
	}
	if t.fails < s.cfg.Tries {
		if p := s.pick(); p != nil {
			s.steal(p)
			return
		}
	}
	if p := s.pickAfterZone(); p != nil {
		s.steal(p)
		return
	}
	// Nothing was found: sleep.
	t.asleep, t.fails, t.unanswered = true, 0, false
	t.refreshAt = s.now + s.jitter(s.cfg.Refresh)
	s.register()
}

// pick chooses a peer to steal from. It draws two at random from those that seem to have work for this
// peer, and takes the more loaded one. If both have about the same load, it takes the nearer one. If no
// peer seems to have work, it takes a random one whose load is unknown. Of two random choices the better
// one is nearly as good as the best of all, and thieves do not all run to the same victim. In each
// of the two groups, peers of this peer's zone come first.
func (s *Scheduler) pick() *peer {
	var loaded, unknown []*peer
	for _, p := range s.peers.all {
		switch {
		case s.score(p) > 0:
			loaded = append(loaded, p)
		case p.known && (p.load.Seq == 0 || s.now-p.loadAt > maxAge):
			unknown = append(unknown, p)
		}
	}
	if len(loaded) == 0 {
		if len(unknown) == 0 {
			return nil
		}
		unknown = zoneFirst(unknown)
		return unknown[s.rng.IntN(len(unknown))]
	}
	return s.betterOfTwo(zoneFirst(loaded))
}

// pickAfterZone chooses another victim if the last steal has found nothing at a peer of this zone. Old news of its own zone
// must not send a thief to sleep while it knows of work elsewhere. The result is nil if no other peer seems to have work.
func (s *Scheduler) pickAfterZone() *peer {
	last := s.peers.get(s.thief.victim)
	if last == nil || !last.sameZone || s.now >= last.vainUntil || s.thief.fails >= s.cfg.Tries+zoneTries {
		return nil
	}
	loaded := slices.DeleteFunc(slices.Clone(s.peers.all), func(p *peer) bool { return s.score(p) == 0 || s.now < p.vainUntil })
	if len(loaded) == 0 {
		return nil
	}
	return s.betterOfTwo(zoneFirst(loaded))
}

// zoneFirst returns those of some peers that are in this peer's zone, or all of them if none is. It overwrites the list.
func zoneFirst(peers []*peer) []*peer {
	if !slices.ContainsFunc(peers, func(p *peer) bool { return p.sameZone }) {
		return peers
	}
	return slices.DeleteFunc(peers, func(p *peer) bool { return !p.sameZone })
}

// betterOfTwo draws two of the peers that seem to have work, and returns the better victim. There must be at least one.
func (s *Scheduler) betterOfTwo(loaded []*peer) *peer {
	i := s.rng.IntN(len(loaded))
	if len(loaded) == 1 {
		return loaded[0]
	}
	j := s.rng.IntN(len(loaded) - 1)
	if j >= i {
		j++
	}
	a, b := loaded[i], loaded[j]
	switch x, y := s.score(a), s.score(b); {
	case x > y+y/4 || y <= x+x/4 && a.rtt < b.rtt:
		return a
	case y > x+x/4 || b.rtt < a.rtt:
		return b
	case x >= y:
		return a
	default:
		return b
	}
}

// score estimates how many tasks for this peer wait at another one. The number is halved for each loadHalf
// since the news came.
func (s *Scheduler) score(p *peer) int {
	age := s.now - p.loadAt
	if p.load.Seq == 0 || age > maxAge || s.now < p.refusedUntil {
		return 0
	}
	n := 0
	for _, l := range p.load.Lanes {
		if s.hasRoom(l.Cap) {
			n += int(l.Queued)
		}
	}
	return n >> (age / loadHalf)
}

// steal asks a peer for half of its queue. The message says how much this peer has room for.
func (s *Scheduler) steal(p *peer) {
	t := &s.thief
	t.active, t.seq, t.victim = true, s.nextSeq(), p.id
	t.at = s.now + max(s.cfg.StealTimeout, 4*p.rtt)
	p.reg = registration{}
	s.stats.Steals++
	room := max(s.cfg.MaxQueue-s.holder.foreign, 0)
	bytes := max(min(s.cfg.MaxSteal, s.cfg.MaxBytes-s.holder.bytes), 0)
	s.send(p, Message{Kind: KindSteal, Seq: t.seq, Load: s.load(), Funcs: s.can, Room: uint32(room), RoomBytes: uint64(bytes)})
}

// stealUnanswered ends a steal from a peer that is gone or silent. That says nothing about other peers, so
// the first such steal in a row does not count as a failure.
func (s *Scheduler) stealUnanswered() {
	free := !s.thief.unanswered
	s.stealFailed()
	if free {
		s.thief.unanswered = true
		s.thief.fails--
	}
}

// stealVain ends a steal from a peer that had nothing for this one.
func (s *Scheduler) stealVain(p *peer) {
	p.vainUntil = s.now + vainPause
	s.stealFailed()
}

// stealFailed ends a steal, and counts it as a failure.
func (s *Scheduler) stealFailed() {
	s.thief.active = false
	s.thief.fails++
	s.stats.StealsFailed++
}

// onGive handles a Give message: the tasks of a transfer, or none. Each transfer is answered, so that the
// victim need not repeat it.
func (s *Scheduler) onGive(p *peer, m *Message) {
	t := &s.thief
	answer := m.Re != 0 && t.active && t.seq == m.Re
	if answer && len(m.Tasks) == 0 {
		s.stealVain(p)
	}
	s.learnLoad(p, &m.Load)
	if m.Seq == 0 {
		return
	}
	key := arrivalKey{p.id, m.Seq}
	a := t.arrivals[key]
	switch {
	// The transfer has come before. Repeat the answer.
	case a != nil:
		s.send(p, Message{Kind: KindTaken, Seq: m.Seq, Pending: a.left > 0, Refs: a.refused})
	// The victim asks about a transfer that never arrived here. It takes the tasks back.
	case len(m.Tasks) == 0:
		s.send(p, Message{Kind: KindTaken, Seq: m.Seq, Unknown: true})
	case s.receive(p, key, m.Tasks): // tasks may also come without a steal, see place and handOut
		if m.Re == 0 && s.holder.queue.means.takes(m.Tasks[0].Code.Cap()) != nil {
			s.send(p, Message{Kind: KindLoad, Load: s.load(), Funcs: s.can}) // it hands out no more while this one waits
		}
		t.rouse()
		t.active, t.unanswered = t.active && !answer, t.unanswered && !answer
	// This peer has refused all tasks. Stealing there again at once would bring the same ones.
	case answer: // it would give the same again, and wake this peer for it
		p.refusedUntil = s.now + wakePatience
		if t.hint == p.id {
			t.hintAt = max(t.hintAt, p.refusedUntil)
		}
		s.stealVain(p)
	}
}

// receive takes the tasks of a new transfer into the queue, in their order. It reports whether it took any.
func (s *Scheduler) receive(p *peer, key arrivalKey, tasks []Task) bool {
	a := &arrival{arrivalKey: key}
	s.remember(a)
	// The extra one keeps the transfer from being acknowledged before all of its tasks were counted.
	a.left = 1 // until all tasks are counted
	// Tasks go to the top, unless they would pass one that waits for room, or are large and came unasked.
	q := &s.holder.queue
	first := q.next()
	top := first == nil || first.need == nil && q.means.takes(tasks[0].Code.Cap()) == nil
	for i := range tasks {
		if t := &tasks[i]; !s.accept(p, t, a, top) {
			a.refused = append(a.refused, t.ref())
		}
	}
	a.left--
	switch {
	case a.left == 0:
		s.acknowledge(a)
	case len(a.refused) > 0:
		s.send(p, Message{Kind: KindTaken, Seq: a.seq, Pending: true, Refs: a.refused})
	}
	return len(a.refused) < len(tasks)
}

// accept takes one task of a transfer, and reports whether it did. A task that this peer already holds, or
// one of its own that came back too late, counts as taken and is dropped.
func (s *Scheduler) accept(p *peer, t *Task, a *arrival, top bool) bool {
	if s.draining {
		return false
	}
	// It is one of this peer's own tasks, which was stolen and now comes home.
	if t.Owner == s.cfg.Self {
		s.ownCameHome(p, t)
		return true
	}
	// It has the ID of an own task, and claims to belong to another owner.
	if s.owner.tasks[t.ID] != nil {
		return false // mine, whatever it says
	}
	// Another attempt at the task is in hand, or the same one.
	if h := s.holder.held[t.ID]; h != nil {
		if h.task.Owner != t.Owner || h.task.Attempt == t.Attempt && h.task.Token != t.Token {
			return false // somebody lies
		}
		if h.task.Attempt < t.Attempt && p.id != t.Owner {
			return false // only the owner can tell that what is in hand here does not count any more
		}
		if h.provisional {
			return false // of a division that is another peer's if this is true
		}
		// What is in hand is at least as new.
		if h.task.Attempt > t.Attempt || h.task.Attempt == t.Attempt && h.task.Hop >= t.Hop {
			return true
		}
		// It is the same attempt, and has changed hands once more. Its owner hears of the new hop.
		if h.task.Attempt == t.Attempt {
			h.task.Hop = t.Hop
			s.reportLater(h.client, h)
			return true
		}
		// It is a later attempt, from the owner itself. The earlier one no longer counts.
		s.unhold(h)
		s.release(h)
	}
	can := s.holder.queue.has(t.Code.Cap())
	_, busy := s.holder.running[run{t.ID, t.Attempt}]
	owner, err := s.meet(t.Owner)
	switch {
	case !can, busy, err != nil, t.Apart && slices.Contains(t.Avoid, s.cfg.Self), s.holder.foreign >= s.cfg.MaxQueue, s.holder.bytes > s.cfg.MaxBytes:
		return false
	}
	if i, ok := slices.BinarySearch(s.can, t.Code.Func); ok {
		t.Code.Func = s.can[i] // the same string, which does not keep the message in memory
	}
	s.stats.StolenIn++
	// The owner itself gave the task, so it knows where the task is.
	if t.Owner == p.id {
		a = nil
	} else {
		a.left++
	}
	s.hold(s.clientOf(owner), *t, p.id, a, top)
	return true
}

// remember keeps a transfer, so that repeats of it can be answered. The oldest one makes room.
func (s *Scheduler) remember(a *arrival) {
	t := &s.thief
	t.arrivals[a.arrivalKey] = a
	t.order = append(t.order, a.arrivalKey)
	if len(t.order) > maxArrivals {
		delete(t.arrivals, t.order[0])
		t.order = t.order[1:]
	}
}

// acknowledge tells the victim that it may forget a transfer, and which tasks were refused.
func (s *Scheduler) acknowledge(a *arrival) {
	if p := s.peers.get(a.from); p != nil {
		s.send(p, Message{Kind: KindTaken, Seq: a.seq, Refs: a.refused})
	}
}

// thiefLost ends a steal from a peer that is gone.
func (s *Scheduler) thiefLost(p *peer) {
	if s.thief.active && s.thief.victim == p.id {
		s.stealUnanswered()
	}
	if s.thief.hint == p.id {
		s.thief.hint = ""
	}
}

// onWake handles a Wake message: a lifeline has work. This peer steals there, or answers that it has found
// other work, so that the lifeline can wake the next sleeper.
func (s *Scheduler) onWake(p *peer, m *Message) {
	t := &s.thief
	s.stats.Woken++
	s.learnLoad(p, &m.Load)
	s.registered(p)
	if s.hungry() {
		t.rouse()
		t.hint, t.hintAt = p.id, max(s.now, p.refusedUntil)
		return
	}
	p.reg = registration{}
	t.asleep = false
	s.send(p, Message{Kind: KindLoad, Load: s.load(), Funcs: s.can, Busy: true})
}

// register asks all lifelines to wake this peer when they have work, except for those that know it already.
func (s *Scheduler) register() {
	for _, p := range s.peers.all {
		if p.lifeline && p.reg.state == regNone {
			s.sendRegister(p, 1)
		}
	}
}

// sendRegister sends or repeats a registration. tries counts how often it was sent.
func (s *Scheduler) sendRegister(p *peer, tries int) {
	p.reg = registration{state: regSent, at: s.now + s.backoff(tries-1), tries: tries}
	s.thief.regAt = min(s.thief.regAt, p.reg.at)
	s.send(p, Message{Kind: KindLoad, Load: s.load(), Funcs: s.can, Register: true})
}

// registered notes that a lifeline knows of this sleeper.
func (s *Scheduler) registered(p *peer) {
	if p.reg.state == regSent {
		p.reg.state = regDone
	}
}

// expireThief ends a steal that was not answered, and repeats registrations.
func (s *Scheduler) expireThief() {
	t := &s.thief
	if t.active && s.now >= t.at {
		s.stealUnanswered()
	}
	// The peer still sleeps. Lifelines may have forgotten it, so it registers at all of them anew.
	if t.asleep && s.now >= t.refreshAt {
		t.refreshAt = s.now + s.jitter(s.cfg.Refresh)
		if s.hungry() {
			for _, p := range s.peers.all {
				p.reg = registration{}
			}
			s.register()
		}
	}
	if s.now < t.regAt {
		return
	}
	t.regAt = never
	for _, p := range s.peers.all {
		if p.reg.state != regSent {
			continue
		}
		switch {
		case s.now < p.reg.at:
			t.regAt = min(t.regAt, p.reg.at)
		// The lifeline does not answer, or this peer is awake again.
		case p.reg.tries >= maxRegs || !t.asleep:
			p.reg.state = regDone
		default:
			s.sendRegister(p, p.reg.tries+1)
		}
	}
}

// thiefTimer returns when expireThief or seek next has something to do.
func (s *Scheduler) thiefTimer() instant {
	t := &s.thief
	next := t.regAt
	if t.active {
		next = min(next, t.at)
	}
	if t.asleep && len(s.gossip.known) > 0 {
		next = min(next, t.refreshAt)
	}
	if t.hint != "" && t.hintAt > s.now {
		next = min(next, t.hintAt)
	}
	return next
}

// jitter changes a period by up to a tenth at random, so that peers do not act in step.
func (s *Scheduler) jitter(d time.Duration) time.Duration {
	return d - d/10 + time.Duration(s.rng.Int64N(int64(d/5)+1))
}
