package raftlog

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/store"
)

var schedules = flag.Int("schedules", tier.Size(80, 400), "seeded schedules of the model")

// peer is one replica of the model: what it has on disk, and a group that would not survive a crash.
type peer struct {
	self  store.Voter
	epoch int // of the configuration on disk
	disk  struct {
		saved Saved
		state []string // what was applied: entry i+1 at i
	}
	state []string
	queue []write // on their way to the disk
	away  int     // steps for which it is out of reach
	copied
	g *Group
}

// copied is the copy of another replica's state, beside the old one.
type copied struct{ other []string }

type packet struct {
	from store.Voter
	Message
}

// world runs peers, the chain of configurations that decides who votes, and a network that loses,
// repeats and reorders messages.
type world struct {
	rand   *rand.Rand
	breach breach
	chain  []store.Config
	at     map[uint64]int // the place of each epoch in chain, from 1 on
	marked uint64         // the highest epoch of which an entry was applied
	peers  []*peer
	net    []packet
	log    []string // what was applied first at each index
	jump   bool     // whether the next entry has to be the one that a force begins with
	count  int
	counts struct{ settled, givenUp, restarts, copies, reads, waits, forced, handed int }
}

func run(t testing.TB, seed uint64, b breach) (w *world, err error) {
	t.Helper()
	w = &world{rand: rand.New(rand.NewPCG(seed, 1)), breach: b, at: map[uint64]int{1: 1}}
	for i := range 5 {
		w.peers = append(w.peers, &peer{self: store.Voter{Peer: chord.PeerID(rune('a' + i)), Incarnation: uint64(i + 1)}, epoch: 1})
	}
	voters := func(n int) (list []store.Voter) {
		for _, p := range w.peers[:n] {
			list = append(list, p.self)
		}
		return list
	}
	w.chain = []store.Config{{Epoch: 1, Voters: voters(3)}}
	for _, p := range w.peers {
		if err := w.start(p); err != nil {
			return w, err
		}
	}
	const steps = 700
	for i := range steps {
		if err := w.step(i > steps*4/5); err != nil {
			return w, fmt.Errorf("step %d: %w", i, err)
		}
	}
	if b == obeys {
		return w, w.heal()
	}
	return w, nil
}

// start has a peer begin from its disk.
func (w *world) start(p *peer) (err error) {
	if w.breach != keepsLost && MustForget(p.self, w.chain[p.epoch-1], p.disk.saved.Head) {
		p.disk.saved, p.disk.state = Saved{}, nil
	}
	if c := w.chain[p.epoch-1]; w.breach != jumpsLate && GoesOnAlone(p.self, c, p.disk.saved.Head) {
		if p.disk.saved, err = Force(c, p.disk.saved, uint64(len(p.disk.state)), []byte("jump")); err != nil {
			return err
		}
	}
	p.state, p.queue = slices.Clone(p.disk.state), nil
	saved := p.disk.saved
	saved.Entries = slices.Clone(saved.Entries)
	p.g, err = New(p.self, w.chain[p.epoch-1], saved, uint64(len(p.state)))
	return err
}

// write is on its way to the disk.
type write struct {
	head    Head
	entries []Entry
	save    *Save // nil: nobody waits for it
	written bool  // it only has its turn among the others, see Save.Written
}

// crash has a peer begin from its disk, which has some of what was on its way.
func (w *world) crash(p *peer) error {
	w.counts.restarts++
	for _, x := range p.queue[:w.rand.IntN(len(p.queue)+1)] {
		p.save(x)
	}
	return w.start(p)
}

func (w *world) send(p *peer, list []Message) {
	for _, m := range list {
		w.net = append(w.net, packet{p.self, m})
	}
}

// land has the first write of a peer come to its disk.
func (w *world) land(p *peer) error {
	x := p.queue[0]
	p.queue = p.queue[1:]
	p.save(x)
	if x.save == nil {
		return nil
	}
	list, err := p.g.Saved(x.save)
	w.send(p, list)
	return err
}

// flush does what a peer's group wants done. It may crash in the middle, or leave writes on their way.
func (w *world) flush(p *peer, calm bool) error {
	for {
		for p.g.HasWork() {
			if err := w.work(p); err != nil {
				return err
			}
			odds := 60
			if w.breach == writesNoTerm {
				odds = 6 // only a crash before the next write shows it
			}
			if !calm && w.rand.IntN(odds) == 0 {
				return w.crash(p)
			}
		}
		if len(p.queue) == 0 || !calm && w.rand.IntN(4) == 0 {
			return nil
		}
		if err := w.land(p); err != nil {
			return err
		}
	}
}

// work carries out one Work.
func (w *world) work(p *peer) error {
	work, err := p.g.Work()
	if err != nil {
		return err
	}
	w.send(p, work.Messages)
	switch s := work.Save; {
	case s == nil:
	case s.Installed:
		for len(p.queue) > 0 {
			if err := w.land(p); err != nil {
				return err
			}
		}
		p.state = p.other
		p.disk.state, p.disk.saved.Entries = slices.Clone(p.state), nil
		w.counts.copies++
		p.queue = append(p.queue, write{s.Head, s.Entries, s, false})
		if err := w.land(p); err != nil {
			return err
		}
	case s.Sync && w.breach == answersEarly:
		list, err := p.g.Saved(s)
		if err != nil {
			return err
		}
		w.send(p, list)
		p.queue = append(p.queue, write{s.Head, s.Entries, nil, false})
	case s.Sync:
		written := s.Written || w.breach == writesNoTerm && len(s.Entries) == 0
		p.queue = append(p.queue, write{s.Head, s.Entries, s, written})
	case w.rand.IntN(3) == 0:
		p.queue = append(p.queue, write{s.Head, s.Entries, nil, false})
	}
	for _, e := range work.Committed {
		if err := w.apply(p, e); err != nil {
			return err
		}
	}
	for _, r := range work.Reads {
		if uint64(len(p.state)) < r.Index && len(work.Committed) == 0 && w.breach == obeys {
			w.counts.waits++ // it may look later
		}
		w.counts.reads++
	}
	if err := p.g.Done(); err != nil {
		return err
	}
	if work.Fetch != nil {
		return w.copy(p, work.Fetch)
	}
	return nil
}

// save writes to the disk, as the driver does.
func (p *peer) save(x write) {
	if x.written {
		return
	}
	s, h, list := &p.disk.saved, x.head, x.entries
	s.Head = h
	if len(list) > 0 {
		s.Entries = slices.DeleteFunc(s.Entries, func(e Entry) bool { return e.Index >= list[0].Index })
		s.Entries = append(s.Entries, list...)
	}
	s.Entries = slices.DeleteFunc(s.Entries, func(e Entry) bool { return e.Index <= h.StartIndex || e.Index > h.Last })
}

func (w *world) apply(p *peer, e Entry) error {
	if uint64(len(p.state))+1 != e.Index {
		return fmt.Errorf("%s applies %d behind %d", p.self.Peer, e.Index, len(p.state))
	}
	did := fmt.Sprintf("%d:%s", e.Term, e.Data)
	p.state = append(p.state, did)
	if w.chain[p.epoch-1].Forces() < w.chain[len(w.chain)-1].Forces() {
		return nil // it has yet to hear that the shard goes on without it
	}
	switch at := int(e.Index) - 1; {
	case at == len(w.log):
		if w.jump && string(e.Data) != "jump" {
			return fmt.Errorf("after a force %s goes on with %s", p.self.Peer, did)
		}
		w.log, w.jump = append(w.log, did), false
	case at > len(w.log):
		return fmt.Errorf("%s applies %d, and only %d count", p.self.Peer, e.Index, len(w.log))
	case w.log[at] != did:
		return fmt.Errorf("entry %d is %s at %s, and was %s", e.Index, did, p.self.Peer, w.log[at])
	}
	var epoch uint64
	if n, _ := fmt.Sscanf(string(e.Data), "marker %d", &epoch); n == 1 {
		w.marked = max(w.marked, epoch)
	}
	return nil
}

// copy brings a peer the state of another one, unless that is lost on the way.
func (w *world) copy(p *peer, f *Fetch) error {
	from := w.peers[f.From.Incarnation-1]
	if from.epoch != p.epoch {
		return nil
	}
	if w.rand.IntN(4) == 0 || uint64(len(from.state)) < f.Index {
		return nil
	}
	index := uint64(len(from.state))
	term, err := from.g.TermOf(index)
	if err != nil {
		return err
	}
	p.other = slices.Clone(from.state)
	return p.g.Install(f, index, term)
}

// learn has a peer go by a later configuration.
func (w *world) learn(p *peer, epoch int, calm bool) error {
	if epoch <= p.epoch {
		return nil
	}
	for len(p.queue) > 0 {
		if err := w.land(p); err != nil {
			return err
		}
	}
	skips := epoch > p.epoch+1
	p.epoch = epoch
	c := w.chain[epoch-1]
	if w.breach != keepsLost && MustForget(p.self, c, p.g.Head()) {
		p.disk.saved, p.disk.state = Saved{}, nil
		return w.start(p)
	}
	if w.breach != jumpsLate && GoesOnAlone(p.self, c, p.g.Head()) {
		p.disk.state = slices.Clone(p.state)
		p.disk.saved.Head.Commit = max(p.disk.saved.Head.Commit, uint64(len(p.state)))
		return w.start(p)
	}
	if old := p.g.config; w.breach == keepsLeading && p.g.node != nil && c.IsMember(p.self) && (skips || !old.Stable() && slices.Equal(old.Voters, c.Voters)) {
		p.g.config, p.g.log.config = c, c
		if !old.Stable() {
			p.g.node.ApplyConfChange(&raftpb.ConfChangeV2{})
			old = store.Config{Voters: old.Next}
		}
		if !slices.Equal(old.Voters, c.Voters) {
			p.g.node.ApplyConfChange(enter(store.Config{Voters: old.Voters, Next: c.Voters}))
			p.g.node.ApplyConfChange(&raftpb.ConfChangeV2{})
		}
		if !c.Stable() {
			p.g.node.ApplyConfChange(enter(c))
		}
	} else if err := p.g.Learn(c); err != nil {
		return err
	}
	return w.flush(p, calm)
}

// decide adds a configuration to the chain, if a majority of the voters holds the last one.
func (w *world) decide() error {
	top := len(w.chain)
	c := w.chain[top-1]
	var hold []*peer
	for _, v := range c.Voters {
		if p := w.peers[v.Incarnation-1]; p.epoch == top && p.away == 0 {
			hold = append(hold, p)
		}
	}
	if len(hold) < store.Majority(len(c.Voters)) {
		return nil
	}
	var next store.Config
	switch {
	case c.Stable() && w.rand.IntN(5) > 0:
		var set []store.Voter
		for _, i := range w.rand.Perm(len(w.peers))[:1+w.rand.IntN(3)] {
			set = append(set, w.peers[i].self)
		}
		next = c.Joint(set)
	case c.Stable():
		next = c.Raise(c.Horizon + 1)
	case w.marked >= c.Epoch || w.breach == noMarker:
		next = c.Settle()
		w.counts.settled++
	case w.rand.IntN(6) == 0:
		next = c.Abort()
		w.counts.givenUp++
	default:
		return nil
	}
	w.add(next)
	return w.learn(hold[w.rand.IntN(len(hold))], top+1, false)
}

func (w *world) add(c store.Config) {
	w.chain = append(w.chain, c)
	w.at[c.Epoch] = len(w.chain)
}

// force has a shard go on without most of its voters, which are out of reach for a while and then return.
func (w *world) force() error {
	c := w.chain[len(w.chain)-1]
	var left []store.Voter
	for _, i := range w.rand.Perm(len(w.peers))[:1+w.rand.IntN(2)] {
		if v := w.peers[i].self; c.IsMember(v) {
			left = append(left, v)
		}
	}
	lost := slices.DeleteFunc(slices.Clone(c.Voters), func(v store.Voter) bool { return slices.Contains(left, v) })
	if len(left) == 0 || len(lost) < store.Majority(len(c.Voters)) || w.counts.forced > 2 {
		return nil
	}
	for _, p := range w.peers {
		if !slices.Contains(left, p.self) {
			p.away = 50 + w.rand.IntN(100)
		}
	}
	best := left[0]
	for _, v := range left {
		if err := w.learn(w.peers[v.Incarnation-1], len(w.chain), true); err != nil {
			return err
		}
		if err := w.flush(w.peers[v.Incarnation-1], true); err != nil {
			return err
		}
		t, i := w.peers[v.Incarnation-1].g.End()
		if bt, bi := w.peers[best.Incarnation-1].g.End(); t > bt || t == bt && i > bi {
			best = v
		}
	}
	next, ok := c.ForceFrom(best, left)
	if !ok {
		return errors.New("nobody to go on with")
	}
	if err := c.CheckNext(next); err != nil {
		return err
	}
	// What the best knows to be committed counts, and what it has besides comes behind a jump.
	b := w.peers[best.Incarnation-1]
	w.log, w.jump = w.log[:min(len(w.log), len(b.state))], true
	w.add(next)
	w.counts.forced++
	return w.learn(b, len(w.chain), true)
}

func (w *world) deliver(p packet, calm bool) error {
	to := w.peers[p.To.Incarnation-1]
	if to.away > 0 || w.peers[p.from.Incarnation-1].away > 0 {
		return nil
	}
	if w.breach != noEpochs {
		if err := w.learn(to, w.at[p.Epoch], calm); err != nil {
			return err
		}
		if w.at[p.Epoch] < to.epoch {
			if w.rand.IntN(2) == 0 { // it is referred
				return w.learn(w.peers[p.from.Incarnation-1], to.epoch, calm)
			}
			return nil
		}
	}
	if err := to.g.Step(p.from, p.Data); errors.Is(err, ErrBroken) {
		if w.breach == obeys {
			return err
		}
		return w.crash(to)
	}
	return w.flush(to, calm)
}

// handOver has a leader hand over now and then, or give that up.
func (w *world) handOver(l *peer) error {
	if w.rand.IntN(5) > 0 {
		return nil
	}
	to := l.self
	if list := l.g.Holds(l.g.log.head.Last); len(list) > 0 && w.rand.IntN(2) == 0 {
		to = list[w.rand.IntN(len(list))]
		w.counts.handed++
	}
	return l.g.Transfer(to)
}

func (w *world) step(calm bool) error {
	for _, p := range w.peers {
		p.away = max(p.away-1, 0)
	}
	near := slices.DeleteFunc(slices.Clone(w.peers), func(p *peer) bool { return p.away > 0 })
	if len(near) == 0 {
		return nil
	}
	p := near[w.rand.IntN(len(near))]
	leaders := slices.DeleteFunc(slices.Clone(near), func(p *peer) bool { return !p.g.Leads() })
	each := func(do func(*peer) error) error {
		for _, l := range leaders {
			if err := do(l); err != nil {
				return err
			}
			if err := w.flush(l, calm); err != nil {
				return err
			}
		}
		return nil
	}
	switch x := w.rand.IntN(100); {
	case x < 64 && len(w.net) > 0:
		i := w.rand.IntN(len(w.net))
		m := w.net[i]
		if w.rand.IntN(12) > 0 { // or it comes again
			w.net[i] = w.net[len(w.net)-1]
			w.net = w.net[:len(w.net)-1]
		}
		if calm || w.rand.IntN(12) > 0 {
			return w.deliver(m, calm)
		}
	case x < 69:
		if err := p.g.Campaign(); err != nil {
			return err
		}
		return w.flush(p, calm)
	case x < 80:
		return each(func(l *peer) error {
			w.count++
			data := fmt.Sprint("entry ", w.count)
			if w.rand.IntN(2) == 0 && !l.g.Config().Stable() {
				data = fmt.Sprint("marker ", l.g.Config().Epoch)
			}
			if err := l.g.Propose([]byte(data)); err != nil && !errors.Is(err, ErrBusy) {
				return err
			}
			if err := w.handOver(l); err != nil {
				return err
			}
			_, err := l.g.Read()
			return err
		})
	case x < 84:
		return each(func(l *peer) error { return errors.Join(l.g.Tick(), l.g.RetryCopies()) })
	case x < 90 && !calm:
		if w.rand.IntN(15) == 0 {
			return w.force()
		}
		return w.decide()
	case x < 92:
		return w.learn(p, min(len(w.chain), p.epoch+1+w.rand.IntN(3)), calm)
	case x < 94 && !calm:
		return w.crash(p)
	case x < 97: // what was applied comes to the disk
		p.disk.state = slices.Clone(p.state)
	default:
		upTo := len(p.disk.state)
		if w.breach == cutsEarly {
			upTo = len(p.state)
		}
		if h, err := p.g.Compact(uint64(max(upTo-w.rand.IntN(5), 0))); err != nil || h == nil {
			return err
		} else if w.rand.IntN(2) == 0 {
			p.queue = append(p.queue, write{head: *h})
		}
	}
	return nil
}

// All replicas apply the same entries, whatever happens to messages, peers and moves.
func TestModel(t *testing.T) {
	var all world
	for seed := range seeded.Series(1, *schedules) {
		w, err := run(t, seed, obeys)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		all.count += len(w.log)
		all.counts.settled += w.counts.settled
		all.counts.givenUp += w.counts.givenUp
		all.counts.restarts += w.counts.restarts
		all.counts.copies += w.counts.copies
		all.counts.reads += w.counts.reads
		all.counts.forced += w.counts.forced
		all.counts.handed += w.counts.handed
	}
	t.Logf("%d schedules: %d entries applied, %+v", *schedules, all.count, all.counts)
	if c := all.counts; min(all.count, c.settled, c.givenUp, c.restarts, c.copies, c.reads, c.forced, c.handed) < *schedules/20 {
		t.Errorf("the schedules show too little")
	}
}
