package replica

import (
	"context"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Times as multiples of Config.SeatAfter. Its default is 10 minutes, which makes them an hour and a day.
const (
	awayTrials = 6   // who was away for longer begins a new tenure
	KeepTrials = 144 // a peer that lost its seat keeps the shard's records for so long
)

// How often the tenures are saved. What was not saved is lost in a crash, so they are saved after each fiftieth part of the
// time for which this peer has stayed itself, within these bounds.
const (
	saveTenurePart  = 50
	saveTenureFirst = time.Second
	saveTenureMost  = 5 * time.Minute
)

// Tenure knows for how long each peer has been in the ring, as this peer saw it itself. New peers
// get no vote over keys that others have kept for long. Its methods may be called from any
// goroutine.
type Tenure struct {
	mesh    *mesh.Peer
	self    chord.PeerID
	trial   time.Duration // Config.SeatAfter
	Created time.Time     // when the ring was founded, by its description

	Mu   sync.Mutex
	Book *bootstrap.Stays
}

// newTenure returns the tenures that the home has, or none for a peer in memory.
func newTenure(l *Local) *Tenure {
	s := &Tenure{mesh: l.mesh, self: l.mesh.Self.Peer, trial: l.Policy.SeatAfter, Created: l.mesh.Ring.Created}
	if l.mesh.Home != nil {
		s.Book = l.mesh.Home.Stays(awayTrials*s.trial, time.Now())
	} else {
		s.Book = bootstrap.NewStays(awayTrials * s.trial)
	}
	return s
}

// Update takes in who is in the ring now.
func (s *Tenure) Update(v *chord.View) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	now := time.Now()
	for id := range s.Book.Present {
		if _, ok := v.Peer(id); !ok {
			s.Book.Left(id, now)
		}
	}
	for p := range v.All() {
		s.Book.Came(p.ID, now)
	}
}

// of returns for how long a peer has stayed, or had stayed when it left.
func (s *Tenure) of(id chord.PeerID) time.Duration {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return s.Book.Of(id, time.Now())
}

// ringAge returns how old the ring is. If a clock was wrong when the ring was founded, it is at
// least as old as this peer's own tenure. The description has the time in whole seconds, so that up
// to one may be missing.
func (s *Tenure) ringAge() time.Duration {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return max(s.Book.Of(s.self, time.Now()), time.Since(s.Created)-time.Second)
}

// Known returns the tenures in the form in which package store plans a shard's voters by them. Servers count
// only while there are no OlderElders.
func (s *Tenure) Known() store.Stays {
	stays := s.seen()
	if servers := s.mesh.Servers(); len(servers) > 0 && len(s.OlderElders()) == 0 {
		stays.Server = func(v store.Voter) bool { return servers[v.Peer] }
	}
	return stays
}

// OlderElders returns the peers of the ring that may lead shards, and whose release knows no servers. Such a leader would
// take back the seats that others have given to a server. A newcomer of such a release stands behind the servers, and does not lead.
func (s *Tenure) OlderElders() (older []chord.PeerID) {
	for p := range s.mesh.View().All() {
		if p.Level < wire.LevelSites && (s.mesh.IsServer(p.ID) || s.seen().Elder(store.Voter{Peer: p.ID})) {
			older = append(older, p.ID)
		}
	}
	return older
}

// seen returns the tenures without the servers.
func (s *Tenure) seen() store.Stays {
	return store.Stays{
		Ring:  s.ringAge(),
		Trial: s.trial,
		Of:    func(v store.Voter) time.Duration { return s.of(v.Peer) },
	}
}

// keepSaved saves the tenures now and then, and once more when the context ends.
func (s *Tenure) keepSaved(ctx context.Context, l *Local) {
	if l.mesh.Home == nil {
		return
	}
	failed := false // a full disk is logged once
	for more := true; more; {
		more = mesh.Sleep(ctx, min(max(s.of(s.self)/saveTenurePart, saveTenureFirst), saveTenureMost))
		now := time.Now()
		s.Mu.Lock()
		book := s.Book.Clone(now) // others need the lock while the disk is slow
		s.Mu.Unlock()
		err := l.mesh.Home.SaveStays(book, now)
		if err != nil && !failed {
			l.mesh.Log.Warn("save how long peers have stayed", "err", err)
		}
		failed = err != nil
	}
}
