package ring

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Times of the search. Each pause is drawn at random from the upper half of the time given here, so that peers do not all
// search at once.
const (
	// retryEvery is how often peers that have left the view are tried again.
	retryEvery = 15 * time.Second
	// maxRetried is how many of them are tried at a time.
	maxRetried = 8
	// searchCalm is how often Kademlia is asked while the ring is calm.
	searchCalm = time.Minute
	// searchFirst is how soon it is asked after a calm ring has lost peers.
	searchFirst = 5 * time.Second
	// searchAlone is how often it is asked while no other peer is in view.
	searchAlone = 15 * time.Second
	// searchTime is how long one search may take.
	searchTime = 20 * time.Second
	// maxOffered is how many former peers a search starts from, beside those that Kademlia knows itself.
	maxOffered = 3
	// triedLasts is how long an attempt counts. A peer that appears within that time after it was tried is
	// taken to be back because of the attempt.
	triedLasts = 10 * time.Second
)

// FoundBy is what brought back a peer that was out of sight.
type FoundBy int

// The ways in which a peer comes back into view.
const (
	ByMemory     FoundBy = iota // this peer remembered it, and tried its addresses
	ByKademlia                  // Kademlia knew it as a neighbour of this peer
	ByRing                      // a message of the ring told of it
	FoundByCount                // how many ways there are
)

// Healer joins the parts of a ring that a network partition has split. Each part keeps to itself until one peer hears of
// a peer in another part. The Healer looks for such peers, and tells the Chord core of them. The core then merges the
// parts.
//
// It has two ways. It tries peers that it remembers for longer than the core does. And it asks Kademlia, which has a
// routing table of its own, for peers near this one's positions. Beside that the core itself tries peers that left a
// short time ago.
type Healer struct {
	Missing Missing // peers that may have moved to other ports

	membership *Membership
	wake       chan struct{} // holds a token after the view has lost peers

	mu     sync.Mutex
	tried  map[chord.PeerID]attempt
	counts [FoundByCount]uint64 // peers that came back
}

// attempt is when the core was told of a peer that may be there, and why.
type attempt struct {
	by FoundBy
	at time.Time
}

// newHealer returns a healer that has yet to be started.
func newHealer(m *Membership) *Healer {
	return &Healer{membership: m, wake: make(chan struct{}, 1), tried: make(map[chord.PeerID]attempt)}
}

// Update takes in how the view changed: the peers that it lost, those that are new in it and, among
// these, those that are back. It counts what brought them.
func (r *Healer) Update(lost, found, back []chord.PeerID) {
	// Lost peers may be those of another part of the ring, so a search begins soon.
	if len(lost) > 0 {
		mesh.Signal(r.wake)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range found {
		h, ok := r.tried[id]
		switch {
		case ok && time.Since(h.at) < triedLasts:
			r.counts[h.by]++
		case slices.Contains(back, id):
			r.counts[ByRing]++
		}
		delete(r.tried, id)
	}
}

// Stats returns how many peers came back in each way.
func (r *Healer) Stats() [FoundByCount]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counts
}

// retryFormer tries peers that dropped out of the view, until the context ends. It tries missing
// peers at guessed ports, too.
func (r *Healer) retryFormer(ctx context.Context) {
	for mesh.Sleep(ctx, upperHalf(retryEvery)) {
		r.Try(ctx, r.membership.mesh.Seen.Some(maxRetried), ByMemory)
		view := r.membership.mesh.View()
		gone := r.Missing.some(maxRetried, func(id chord.PeerID) bool { _, ok := view.Peer(id); return ok })
		r.Try(ctx, r.membership.LookForMoved(gone), ByMemory)
	}
}

// Expect has some peers tried like those that dropped out of the view. This peer remembers them
// from before its start, and found none of them. They may not know this peer, since its home can be
// restored from a backup.
func (r *Healer) Expect(contacts []bootstrap.Contact) {
	s := &r.membership.mesh.Seen
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for _, c := range contacts[:min(len(contacts), mesh.MaxFormer)] {
		if c.ID != r.membership.mesh.Self.Peer {
			s.Remember(mesh.SeenPeer{Peer: chord.Peer{ID: c.ID, Addrs: c.Addrs}})
		}
	}
}

// schedule says when Kademlia is asked next. In a calm ring that is seldom. After the view has lost peers a
// search comes soon, and more follow at ever longer pauses. Further losses do not shorten these: in a large
// ring somebody leaves all the time, and a search costs a dozen requests.
type schedule struct {
	pause  time.Duration // before the next search, or a little more
	next   time.Time
	lostAt time.Time // when the view last lost a peer
}

// lost brings the next search forward, since the view has lost peers. A peer that is alone after that does not wait
// for the long pause that others have made in a restless ring.
func (s *schedule) lost(now time.Time, alone bool) {
	if alone {
		s.pause = min(s.pause, searchAlone)
	}
	if now.Sub(s.lostAt) >= searchCalm {
		s.pause = searchFirst
	}
	s.lostAt = now
	if soon := now.Add(upperHalf(s.pause)); soon.Before(s.next) {
		s.next = soon
	}
}

// searched plans the search after one that has ended. A peer that is alone, without others in view, has
// nothing to lose by searching often.
func (s *schedule) searched(now time.Time, alone bool) {
	s.pause = min(2*s.pause, searchCalm)
	if alone {
		s.pause = min(s.pause, searchAlone)
	}
	s.next = now.Add(upperHalf(s.pause))
}

// run searches by Kademlia until the context ends.
func (r *Healer) run(ctx context.Context) {
	s := schedule{pause: searchCalm, next: time.Now().Add(upperHalf(searchCalm))}
	alone := func() bool { return r.membership.mesh.View().Len() == 1 }
	for {
		timer := time.NewTimer(time.Until(s.next))
		select {
		case <-timer.C:
			r.Search(ctx)
			s.searched(time.Now(), alone())
		case <-r.wake:
			s.lost(time.Now(), alone())
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// Search asks Kademlia which peers are near one of this peer's positions, and tries those that are
// not in view.
//
// The search also starts from a few former peers. If one of them is in another part of the ring, it
// knows the members of that part better than this peer remembers them.
func (r *Healer) Search(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	r.membership.mesh.Host.OfferKad(r.membership.mesh.Seen.Some(maxOffered)...)
	indexes := r.membership.Record.Get().Indexes
	walk, err := r.membership.mesh.Host.Walk(ctx, chord.Preimage(r.membership.mesh.Self.Peer, indexes[rand.IntN(len(indexes))]))
	if err != nil {
		r.membership.mesh.Log.Debug("search near own position", "err", err)
	}
	view := r.membership.mesh.View()
	r.Try(ctx, slices.DeleteFunc(walk.Closest, func(id chord.PeerID) bool { _, ok := view.Peer(id); return ok }), ByKademlia)
}

// Try tells the core of peers that may be members of the ring. The core calls them to find out.
func (r *Healer) Try(ctx context.Context, ids []chord.PeerID, by FoundBy) {
	if len(ids) == 0 {
		return
	}
	now := time.Now()
	r.mu.Lock()
	// Attempts that are too old do not count any more.
	for id, h := range r.tried {
		if now.Sub(h.at) > triedLasts {
			delete(r.tried, id)
		}
	}
	for _, id := range ids {
		r.tried[id] = attempt{by: by, at: now}
	}
	r.mu.Unlock()
	r.membership.mesh.Log.Debug("send addresses of peers that others do not see", "peers", len(ids))
	for _, id := range ids {
		err := r.membership.Driver.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output {
			return core.Hint(now, chord.Peer{ID: id})
		})
		if err != nil {
			return
		}
	}
}

// upperHalf returns a random time from d/2 to d.
func upperHalf(d time.Duration) time.Duration { return d/2 + rand.N(d/2) }
