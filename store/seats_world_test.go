package store

import (
	"cmp"
	"container/heap"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// A seatWorld plays weeks of a ring whose peers come and go, with perfect votes: only who
// gets a seat is in question. Each shard has a ring order of its own.
type seatWorld struct {
	rng     *rand.Rand
	now     time.Duration
	events  seatEvents
	peers   []*seatPeer // by incarnation
	up      []*seatPeer // and those whose end nobody has noticed yet
	shards  []*seatShard
	n       int
	born    int
	changes int // of up
	broken  seatMutant
	blind   bool // all go by the ring's order alone
	old     func(*seatPeer) bool
	decided func(*seatShard, Config) // if set, it sees each configuration before the shard has it
	total   seatFigures
	since   time.Duration // from when on figures count
}

const (
	seatTrial  = 10 * time.Minute
	seatNotice = 6 * time.Second  // until a crash is noticed
	seatGone   = 30 * time.Second // after that others take over
	seatTick   = 5 * time.Minute  // between looks at a ring in which nothing happens
	seatCopy   = 10 * time.Second // until a new member has all of a shard
)

type seatPeer struct {
	voter   Voter
	joined  time.Duration // when its stay began, absences taken off
	left    time.Duration
	up      bool
	noticed bool // that it is down
	steady  bool // it never stops: a test counts on it
	zone    string
	server  bool
}

type seatShard struct {
	id     uint64
	config Config
	moved  time.Duration // when config was decided
	kept   map[chord.PeerID]time.Duration
	ring   []Voter
	ringAt int // changes when ring was made
}

// seatFigures are sums over time and shards, of which there is one part for each.
type seatFigures struct {
	time, lost, thin, astray float64
	copies, peers            float64
	elders                   float64 // without a majority among those who never stop
	moves                    int
}

func (f seatFigures) String() string {
	days := f.time / 24 / float64(time.Hour)
	return fmt.Sprintf("%.3g/%.3g/%.2g/%.2g", 100*f.lost/f.time, 100*f.thin/f.time, f.copies/(f.peers/f.time)/days, 100*f.astray/f.time)
}

type seatMutant uint8

const (
	seatsSound seatMutant = iota
	// A leader that is no elder moves no live voter, which makes up for the next two faults. So with them, it also takes itself
	// for an elder.
	seatsInRingOrder
	seatsForgetAges
	seatsJuniorsUnbounded
	seatsVoteAtOnce
)

type seatEvent struct {
	at time.Duration
	do func()
}

type seatEvents []seatEvent

func (q seatEvents) Len() int           { return len(q) }
func (q seatEvents) Less(i, j int) bool { return q[i].at < q[j].at }
func (q seatEvents) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *seatEvents) Push(e any)        { *q = append(*q, e.(seatEvent)) }
func (q *seatEvents) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

// newSeatWorld begins with a peer that never stops, as the one voter of all shards.
func newSeatWorld(seed uint64, shards, n int) *seatWorld {
	w := &seatWorld{rng: rand.New(rand.NewPCG(seed, 14)), peers: make([]*seatPeer, 1), n: n}
	first := w.join(nil)
	first.steady = true
	for i := range shards {
		w.shards = append(w.shards, &seatShard{id: uint64(i), config: Genesis(first.voter), kept: make(map[chord.PeerID]time.Duration)})
	}
	return w
}

func (w *seatWorld) after(d time.Duration, do func()) {
	heap.Push(&w.events, seatEvent{w.now + d, do})
}

// join starts a new peer, or one that was there.
func (w *seatWorld) join(p *seatPeer) *seatPeer {
	if p == nil {
		w.born++
		p = &seatPeer{voter: Voter{Peer: chord.PeerID(fmt.Sprintf("%05d", w.born)), Incarnation: uint64(w.born)}, joined: w.now}
		w.peers = append(w.peers, p)
	} else if away := w.now - p.left; away > 6*seatTrial || w.broken == seatsForgetAges {
		p.joined = w.now
	} else {
		p.joined = min(p.joined+10*away, w.now)
	}
	if !slices.Contains(w.up, p) {
		w.up = append(w.up, p)
		w.changes++
	}
	p.up, p.noticed = true, false
	return p
}

// stop ends a peer; a crash is noticed later than a farewell.
func (w *seatWorld) stop(p *seatPeer, crash bool) {
	p.up, p.left = false, w.now
	notice := func() {
		if !p.up && !p.noticed {
			p.noticed = true
			w.up = slices.DeleteFunc(w.up, func(q *seatPeer) bool { return q == p })
			w.changes++
			w.after(seatGone, func() {})
		}
	}
	if crash {
		w.after(seatNotice, notice)
	} else {
		notice()
	}
}

// run plays until some time.
func (w *seatWorld) run(until time.Duration) {
	for w.now < until {
		next := min(until, w.now-w.now%seatTick+seatTick)
		if len(w.events) > 0 && w.events[0].at <= next {
			e := heap.Pop(&w.events).(seatEvent)
			w.pass(e.at)
			e.do()
		} else {
			w.pass(next)
		}
		w.settle()
	}
}

// pass counts the time until the next event.
func (w *seatWorld) pass(at time.Duration) {
	d := float64(at - w.now)
	if w.now = at; d == 0 || w.now <= w.since {
		return
	}
	f, part := &w.total, d/float64(len(w.shards))
	live := 0
	for _, p := range w.up {
		if p.up {
			live++
		}
	}
	f.time += d
	f.peers += d * float64(live)
	for _, s := range w.shards {
		voters, copies, steady := 0, 0, 0
		for _, v := range s.config.Members() {
			if p := w.peers[v.Incarnation]; p.up {
				copies++
				if s.config.IsVoter(v) {
					voters++
					if p.steady {
						steady++
					}
				}
			}
		}
		need := Majority(len(s.config.Voters))
		f.lost += part * one(voters < need)
		f.elders += part * one(steady < need)
		f.thin += part * one(copies < min(w.n, live))
		want := w.order(s)
		want = want[:min(w.n, len(want))]
		f.astray += part * float64(missing(want, s.config.Voters)) / float64(len(want))
	}
}

func one(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// order is the ring's, as far as a shard is concerned.
func (w *seatWorld) order(s *seatShard) []Voter {
	if s.ringAt == w.changes {
		return s.ring
	}
	place := func(v Voter) uint64 {
		h := (s.id<<32 | v.Incarnation) * 0x9e3779b97f4a7c15
		return (h ^ h>>29) * 0xbf58476d1ce4e5b9 >> 8
	}
	s.ring, s.ringAt = make([]Voter, len(w.up)), w.changes
	for i, p := range w.up {
		s.ring[i] = p.voter
	}
	slices.SortFunc(s.ring, func(a, b Voter) int { return cmp.Compare(place(a), place(b)) })
	return s.ring
}

// settle lets each shard's leader act until it rests.
func (w *seatWorld) settle() {
	for _, s := range w.shards {
		var order []Voter
		for steps := 0; ; steps++ {
			if steps == 20 {
				panic(fmt.Sprintf("shard %d does not come to rest at %v: %v", s.id, w.now, s.config))
			}
			at := slices.IndexFunc(s.config.Voters, func(v Voter) bool { return !w.peers[v.Incarnation].noticed })
			if at < 0 || !w.peers[s.config.Voters[at].Incarnation].up {
				break
			}
			if order == nil {
				order = w.order(s)
			}
			if !w.step(s, s.config.Voters[at], order) {
				break
			}
		}
	}
}

func (w *seatWorld) step(shard *seatShard, self Voter, order []Voter) bool {
	c := shard.config
	live := 0
	for _, v := range c.Voters {
		if w.peers[v.Incarnation].up {
			live++
		}
	}
	if live < Majority(len(c.Voters)) {
		return false // votes come to nothing
	}
	s := &Situation{
		Self: self, State: State{Config: c}, N: w.n, Zone: w.zoneOf,
		Live: func(v Voter) bool { return !w.peers[v.Incarnation].noticed },
		Gone: func(v Voter) bool {
			p := w.peers[v.Incarnation]
			return p.noticed && (w.now-p.left >= seatGone || w.now-p.joined < seatTrial)
		},
		Synced: func(Voter) []Voter {
			if w.now-shard.moved < seatCopy {
				return nil
			}
			return c.Voters
		},
	}
	if !w.blind && (w.old == nil || !w.old(w.peers[self.Incarnation])) {
		s.Stays = w.stays(self)
	}
	s.Proposal = s.Nearby(2*w.n+len(c.Voters), func(n int) []Voter { return slices.Clone(order[:min(len(order), n)]) })
	plan := s.Next()
	if w.broken == seatsVoteAtOnce && plan.Action == Rest && !c.Stable() {
		plan = Plan{Action: Propose, Value: c.Settle()}
	}
	if plan.Action != Propose {
		return false
	}
	next := plan.Value
	if w.broken == seatsInRingOrder && !next.Stable() {
		next.Next = slices.Clone(next.Next)
		slices.SortFunc(next.Next, func(a, b Voter) int { return slices.Index(order, a) - slices.Index(order, b) })
	}
	if err := c.CheckNext(next); err != nil {
		panic(fmt.Sprintf("%v after %v: %v", next, c, err))
	}
	if w.decided != nil {
		w.decided(shard, next)
	}
	w.copied(shard, next)
	shard.config, shard.moved = next, w.now
	w.total.moves++
	if !next.Stable() {
		w.after(seatCopy, func() {})
	}
	return true
}

// copied counts what new members have to fetch: who has had the shard within a day has it still.
func (w *seatWorld) copied(s *seatShard, next Config) {
	for _, v := range next.Next {
		if at, ok := s.kept[v.Peer]; !s.config.IsMember(v) && (!ok || w.now-at > longTrials*seatTrial) && w.now > w.since {
			w.total.copies += 1 / float64(len(w.shards))
		}
	}
	for _, v := range s.config.Members() {
		s.kept[v.Peer] = w.now
	}
}

func (w *seatWorld) zoneOf(v Voter) string { return w.peers[v.Incarnation].zone }

// stays is what a peer has seen itself.
func (w *seatWorld) stays(self Voter) Stays {
	own := w.now - w.peers[self.Incarnation].joined
	return Stays{
		Ring: w.now, Trial: seatTrial, Server: func(v Voter) bool { return w.peers[v.Incarnation].server },
		Of: func(v Voter) time.Duration {
			stay := min(own, w.now-w.peers[v.Incarnation].joined)
			switch {
			case (w.broken == seatsInRingOrder || w.broken == seatsForgetAges) && v == self:
				return math.MaxInt64
			case w.broken == seatsJuniorsUnbounded && stay >= seatTrial:
				return math.MaxInt64
			}
			return stay
		},
	}
}
