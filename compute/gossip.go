package compute

import (
	"cmp"
	"math/bits"
	"slices"
	"time"
)

// gossip spreads how busy this peer is, so that thieves know whom to ask. News goes out when the queue has
// changed by about a factor of two, and at most once every Config.Gossip. While tasks wait here the news is
// repeated, ever more slowly. A peer with an empty queue sends nothing.
type gossip struct {
	known   []*peer       // the peers that the driver can reach, sorted by ID
	told    int           // magnitude of the queue in the last news
	last    instant       // when the last round was sent
	repeat  instant       // when to send a round although nothing has changed
	pause   time.Duration // from that round to the one after it
	force   bool          // send a round at the next occasion, whatever has changed
	started bool          // a round was sent before
	news    []Load        // loads of other peers, to pass on
}

const (
	// smallRing is the number of peers up to which all of them hear each other's loads directly. In a
	// larger ring each round goes to a few peers, which pass it on.
	smallRing = 8
	maxHops   = 3 // how often a load is passed on
	// largePause is how many times as long the pause between rounds is where loads are passed on. Something
	// is always new in a large ring, and simulations show no gain from more frequent rounds.
	largePause = 4
	// firstRepeat is the time until news is repeated for the first time. It doubles up to Config.Refresh.
	firstRepeat = 2 * time.Second
	// hintSpread is the time over which the peers that hear of tasks for them spread their steals, so that
	// they do not all come at once.
	hintSpread = 20 * time.Millisecond
)

// newGossip returns the state of a peer that has told nobody anything yet.
func newGossip() gossip { return gossip{repeat: never} }

// load describes how busy this peer is. Tasks that no thief would be given are left out.
func (s *Scheduler) load() Load {
	l := Load{Peer: s.cfg.Self, Seq: s.nextSeq(), Slots: uint32(s.holder.slots), Running: uint32(s.holder.busy())}
	q := &s.holder.queue
	if q.n == 0 {
		return l
	}
	for _, a := range q.lanes {
		if stay, _ := s.stay(a, 0); a.n > stay {
			l.add(Lane{Cap: a.capability, Queued: uint32(a.n - stay), Starved: !a.here})
		}
	}
	for _, h := range q.shelf {
		l.add(Lane{Cap: h.task.Code.Cap(), Queued: 1, Starved: true})
	}
	slices.SortStableFunc(l.Lanes, func(a, b Lane) int { return cmp.Compare(b.Queued, a.Queued) })
	l.Lanes = l.Lanes[:min(len(l.Lanes), MaxLanes)]
	return l
}

// add adds a number of tasks to the lane of their capability. A peer has lanes for each priority, and its
// load has one for each capability.
func (l *Load) add(more Lane) {
	for i := range l.Lanes {
		if a := &l.Lanes[i]; a.Cap == more.Cap {
			a.Queued += more.Queued
			a.Starved = a.Starved || more.Starved
			return
		}
	}
	l.Lanes = append(l.Lanes, more)
}

// queued returns the number of tasks that wait at the peer.
func (l *Load) queued() int {
	n := 0
	for _, a := range l.Lanes {
		n += int(a.Queued)
	}
	return n
}

// learnLoad notes the load of a peer unless a newer one is known. It reports whether it was new.
func (s *Scheduler) learnLoad(p *peer, l *Load) bool {
	if l.Seq <= p.load.Seq || l.Peer != p.id {
		return false
	}
	p.load, p.loadAt = *l, s.now
	s.fit.watching = s.fit.watching || slices.ContainsFunc(l.Lanes, s.wouldBeLarge)
	s.consider(p)
	return true
}

// consider lets a sleeping peer steal from another that has tasks which it cannot run itself, and which
// this peer can. It does not come back for a while to a peer at which it has just found nothing.
func (s *Scheduler) consider(p *peer) {
	t := &s.thief
	if !t.asleep || t.hint != "" || s.now < p.vainUntil || !s.hungry() {
		return
	}
	for _, l := range p.load.Lanes {
		if l.Starved && s.hasRoom(l.Cap) {
			t.hint, t.hintAt = p.id, s.now+time.Duration(s.rng.Int64N(int64(hintSpread)))
			return
		}
	}
}

// onLoad handles a Load message: the sender's load and those of others that it passes on. With Register the
// sender asks to be woken. With Busy it says that it was woken and has found other work.
func (s *Scheduler) onLoad(p *peer, m *Message) {
	s.learnMeans(p, m)
	s.registered(p)
	if s.learnLoad(p, &m.Load) {
		s.passOn(m.Load)
	}
	for _, l := range m.Loads {
		if l.Peer == s.cfg.Self || l.Peer == "" {
			continue
		}
		if q, err := s.meet(l.Peer); err == nil && s.learnLoad(q, &l) {
			s.passOn(l)
		}
	}
	switch {
	case m.Busy:
		s.forgetSleeper(p)
		s.victim.surplus = true // what it was woken for is there for another
	case m.Register:
		s.addSleeper(p)
	}
}

// passOn keeps the load of another peer for the next round of gossip. That is needed only in a ring that is
// too large for everybody to hear it directly.
func (s *Scheduler) passOn(l Load) {
	g := &s.gossip
	if len(g.known) <= smallRing || l.Hops >= maxHops || l.queued() == 0 {
		return
	}
	l.Hops++
	if i := slices.IndexFunc(g.news, func(x Load) bool { return x.Peer == l.Peer }); i >= 0 {
		g.news[i] = l
		return
	}
	// The oldest news makes room.
	if len(g.news) == MaxLoads {
		g.news = slices.Delete(g.news, 0, 1)
	}
	g.news = append(g.news, l)
}

// magnitude returns the number of bits in the length of the queue that thieves may take from. Gossip is
// worth sending when it changes.
func (s *Scheduler) magnitude() int {
	n := s.holder.queue.n
	for _, l := range s.holder.queue.lanes {
		n -= l.bound
		if s.keepsJoins(l, 0) {
			n -= l.joins
		}
	}
	return bits.Len(uint(n))
}

// gossipDue returns when the next round of gossip is to be sent, as things stand now.
func (s *Scheduler) gossipDue() instant {
	g := &s.gossip
	if len(g.known) == 0 {
		return never
	}
	due := g.repeat
	if g.force || len(g.news) > 0 || s.magnitude() != g.told {
		due = s.now
	}
	if g.started && due != never {
		pause := s.cfg.Gossip
		if len(g.known) > smallRing {
			pause *= largePause
		}
		due = max(due, g.last+pause)
	}
	return due
}

// gossipTimer returns when spread next has something to do.
func (s *Scheduler) gossipTimer() instant { return s.gossipDue() }

// spread sends a round of gossip if one is due.
func (s *Scheduler) spread() {
	g := &s.gossip
	if s.now < s.gossipDue() {
		return
	}
	to := g.known
	if len(to) > smallRing {
		to = s.sample(to, s.cfg.Fanout)
	}
	m := Message{Kind: KindLoad, Load: s.load(), Loads: g.news, Funcs: s.can}
	for _, p := range to {
		s.send(p, m)
	}
	if now := s.magnitude(); now != g.told || g.pause == 0 {
		g.told, g.pause = now, firstRepeat
	}
	g.last, g.started, g.force, g.news = s.now, true, false, nil
	g.repeat = never
	if g.told > 0 {
		g.repeat = s.now + s.jitter(g.pause)
		g.pause = min(2*g.pause, s.cfg.Refresh)
	}
}

// sample draws n distinct peers at random.
func (s *Scheduler) sample(from []*peer, n int) []*peer {
	picked := make([]*peer, 0, n)
	for _, i := range s.rng.Perm(len(from)) {
		if len(picked) == n {
			break
		}
		picked = append(picked, from[i])
	}
	return picked
}
