package compute

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// peer is everything that this scheduler knows of another peer, grouped by the part that the other one
// plays: victim, sleeper, holder of own tasks, owner of tasks held here.
type peer struct {
	id      chord.PeerID
	session uint64  // its session number in its present life; 0: nothing was heard since its connection broke
	heard   instant // when its last message came, or when the lease of its first task began

	// From the driver.
	known    bool          // the driver can reach it
	lifeline bool          // this peer asks it to be woken, see Neighbor.Lifeline
	sameZone bool          // see Neighbor.SameZone
	rtt      time.Duration // round trip, 0 if unknown

	// As a possible victim.
	funcs  []string // what it can run, sorted
	load   Load     // how busy it said it is; Seq is 0 if unknown
	loadAt instant  // when load came
	// vainUntil is until when news of tasks that it cannot run itself is ignored: this peer has just found
	// none for itself there.
	vainUntil instant
	// refusedUntil is until when nothing is stolen there, since this peer has refused all that it was
	// given.
	refusedUntil instant
	reg          registration // this peer's registration there

	// As a sleeper that this peer wakes.
	sleeper sleeper

	// As a peer that own tasks may have ended.
	doubt doubt

	// As a peer that may run large tasks.
	means  means
	free   Resources // what it could spare when it last asked for work
	freeAt int64     // queue.pushed at that time

	away   int     // own unfinished tasks that are there
	given  int     // transfers to it that are under way
	client *client // what is held for it as an owner; nil if nothing
	bump   uint64  // added to this peer's session number in messages to it, see abandon
	// shunned is until when it is given no tasks, see blame.
	shunned  instant
	blames   int     // how often it was blamed, less how often it has answered since
	answered instant // when it last sent a result of what it took, or acknowledged a transfer
	hoards   bool    // it claimed for too long to run a task; it is no longer believed that it has tasks which it was not given here
}

// registration is the state of this peer's request to be woken by a lifeline.
type registration struct {
	state regState // none, sent, or confirmed
	at    instant  // when the request is repeated
	tries int      // how often it was sent
}

// regState is how far a registration has got.
type regState uint8

const (
	regNone regState = iota // none was sent
	regSent                 // it was sent, and not answered
	regDone                 // the lifeline has answered, or was asked often enough
)

// sleeper is another peer's registration here: it waits to be woken when there is work.
type sleeper struct {
	asleep bool
	woken  int     // wake-ups sent since it registered
	at     instant // when it was last woken
}

// can reports whether the peer says that it can run tasks which need a capability.
func (p *peer) can(capability string) bool { return p.means.allows(p.funcs, capability) }

// idle reports whether nothing refers to the peer, so that its entry may be removed.
func (p *peer) idle() bool {
	return !p.known && p.away == 0 && p.given == 0 && p.client == nil
}

// peerTable holds the known peers. They are sorted by ID, so that a walk through them has the same order in
// each run of a simulation.
type peerTable struct {
	byID   map[chord.PeerID]*peer
	all    []*peer
	cursor int // where oldestStranger goes on in all
}

// newPeerTable returns an empty table.
func newPeerTable() peerTable { return peerTable{byID: make(map[chord.PeerID]*peer)} }

// get returns the entry of a peer, nil if it is unknown.
func (t *peerTable) get(id chord.PeerID) *peer { return t.byID[id] }

// add makes an entry for a peer that is unknown.
func (t *peerTable) add(id chord.PeerID) *peer {
	p := &peer{id: id}
	t.byID[id] = p
	i, _ := t.search(id)
	t.all = slices.Insert(t.all, i, p)
	return p
}

// remove removes the entry of a peer.
func (t *peerTable) remove(p *peer) {
	delete(t.byID, p.id)
	if i, ok := t.search(p.id); ok {
		t.all = slices.Delete(t.all, i, i+1)
	}
}

// search returns where a peer is in the sorted list, or belongs.
func (t *peerTable) search(id chord.PeerID) (int, bool) {
	return slices.BinarySearchFunc(t.all, id, func(p *peer, id chord.PeerID) int {
		return strings.Compare(string(p.id), string(id))
	})
}

// ErrTooManyPeers refuses a message from a peer for which the table has no room.
var ErrTooManyPeers = errors.New("too many peers")

// meet returns the entry of a peer, and makes one if it is unknown. If the table is full, a peer makes room
// that nothing refers to and that was not heard of for long.
func (s *Scheduler) meet(id chord.PeerID) (*peer, error) {
	if p := s.peers.get(id); p != nil {
		return p, nil
	}
	if len(s.peers.all) >= s.cfg.MaxPeers {
		oldest := s.oldestStranger()
		if oldest == nil {
			return nil, fmt.Errorf("%w: %d known", ErrTooManyPeers, len(s.peers.all))
		}
		s.forgetSleeper(oldest)
		s.peers.remove(oldest)
	}
	p := s.peers.add(id)
	p.bump = s.bumps
	return p, nil
}

// oldestStranger returns a peer that may be removed: of a few dozen that nothing refers to, the one that
// was not heard of for longest. It returns nil if there is none. The next search goes on where this one
// stopped. A search through all peers would be too slow when many new ones come at once.
func (s *Scheduler) oldestStranger() *peer {
	const few = 64
	t := &s.peers
	var oldest *peer
	seen := 0
	for range t.all {
		t.cursor = (t.cursor + 1) % len(t.all)
		p := t.all[t.cursor]
		if !p.idle() || s.thief.victim == p.id {
			continue
		}
		if oldest == nil || max(p.heard, p.loadAt) < max(oldest.heard, oldest.loadAt) {
			oldest = p
		}
		if seen++; seen == few {
			break
		}
	}
	return oldest
}

// setNeighbors replaces the set of peers that the driver can reach.
func (s *Scheduler) setNeighbors(neighbors []Neighbor) {
	for _, p := range s.peers.all {
		p.known, p.lifeline, p.sameZone = false, false, false
	}
	fresh := false
	for _, n := range neighbors {
		if n.ID == s.cfg.Self || n.ID == "" {
			continue
		}
		_, had := s.peers.byID[n.ID]
		p, err := s.meet(n.ID)
		if err != nil {
			break
		}
		fresh = fresh || !had
		p.known, p.lifeline, p.sameZone, p.rtt = true, n.Lifeline, n.SameZone, n.RTT
		if !n.Lifeline {
			p.reg = registration{}
		}
	}
	s.gossip.known = s.gossip.known[:0]
	for _, p := range s.peers.all {
		if p.known {
			s.gossip.known = append(s.gossip.known, p)
		}
	}
	// Peers that are new do not know yet that there is work here.
	if fresh && s.holder.queue.n > 0 {
		s.gossip.force = true
	}
	if s.thief.asleep {
		s.register()
	}
}

// lost handles a peer that is gone, or is taken to be. Nothing that it had will come back, so own tasks run
// again.
func (s *Scheduler) lost(p *peer, why string) {
	p.reg = registration{}
	s.forgetSleeper(p)
	s.thiefLost(p)
	s.victimLost(p)
	s.ownerLost(p, why, nil)
}

// restarted handles the first message of a peer's new life. Everything that it had is gone. But transfers
// that are on their way may still arrive, and are left alone.
func (s *Scheduler) restarted(p *peer) {
	p.reg = registration{}
	s.forgetSleeper(p)
	p.load, p.funcs, p.means = Load{}, nil, means{}
	s.thiefLost(p)
	s.ownerLost(p, "peer restarted", s.victim.onTheWay(p))
}
