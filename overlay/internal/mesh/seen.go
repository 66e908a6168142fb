package mesh

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
)

// PeersSeen remembers the peers of the last view, and those that have dropped out of it. By comparing it
// with the next view, the node learns who came and who went.
type PeersSeen struct {
	Wake  chan struct{} // holds a token when the view has changed since the last Update
	Dirty chan struct{} // holds a token when the book of peers has to be saved

	Mu      sync.Mutex
	Present map[chord.PeerID]SeenPeer
	Former  map[chord.PeerID]SeenPeer // peers that dropped out, and may come back

	retired map[chord.PeerID]time.Time // when the operator has forgotten peers, until they are back
}

// lingers is how long a dead peer may stay in this peer's view after another peer has dropped it.
const lingers = time.Minute

// SeenPeer is the last record of a peer, and since when it is missing from the view.
type SeenPeer struct {
	chord.Peer
	Gone time.Time
}

// Init makes the zero value ready for use.
func (s *PeersSeen) Init() {
	s.Wake = make(chan struct{}, 1)
	s.Dirty = make(chan struct{}, 1)
	s.Present = make(map[chord.PeerID]SeenPeer)
	s.Former = make(map[chord.PeerID]SeenPeer)
}

// Kick says that the view has changed and wants an Update.
func (s *PeersSeen) Kick() { Signal(s.Wake) }

// Update compares a view with the last one. It returns the peers that are lost; those that are found,
// which are new or have a new record and so may have been away; and among them those that are back after
// having dropped out.
func (s *PeersSeen) Update(v *chord.View) (lost, found, back []chord.PeerID) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for id, p := range s.Present {
		if _, ok := v.Peer(id); !ok {
			delete(s.Present, id)
			s.Remember(p)
			lost = append(lost, id)
		}
	}
	for _, p := range v.Peers() {
		if p.ID == v.Self() {
			continue
		}
		// A new record may be that of a new start, between two looks.
		if old, ok := s.Present[p.ID]; !ok || old.Seq != p.Seq {
			found = append(found, p.ID)
			delete(s.retired, p.ID)
		} else if at, ok := s.retired[p.ID]; ok && time.Since(at) > lingers {
			delete(s.retired, p.ID)
		}
		s.Present[p.ID] = SeenPeer{Peer: p}
		if _, ok := s.Former[p.ID]; ok {
			delete(s.Former, p.ID)
			back = append(back, p.ID)
		}
	}
	if len(lost)+len(found) > 0 {
		Signal(s.Dirty)
	}
	return lost, found, back
}

// Remember keeps a peer that dropped out of the view. If there are too many, it forgets any other.
func (s *PeersSeen) Remember(p SeenPeer) {
	for id := range s.Former {
		if len(s.Former) < MaxFormer {
			break
		}
		delete(s.Former, id)
	}
	if p.Gone.IsZero() {
		p.Gone = time.Now()
	}
	s.Former[p.ID] = p
}

// Retire notes that the operator does not expect a peer back. Its addresses stay, since it may be back all the same. The peer
// may still be in the view. The note lapses if the peer stays there, comes back, or has a new record.
func (s *PeersSeen) Retire(id chord.PeerID) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.retired == nil || len(s.retired) >= 2*MaxFormer {
		s.retired = make(map[chord.PeerID]time.Time)
	}
	s.retired[id] = time.Now()
}

// IsRetired reports whether the note of Retire still holds for a peer that is missing.
func (s *PeersSeen) IsRetired(id chord.PeerID) bool {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	_, ok := s.retired[id]
	return ok
}

// Lost returns what is remembered of a peer, or zero. Gone is set if the given view, the newest one, lacks
// the peer.
func (s *PeersSeen) Lost(id chord.PeerID, v *chord.View) SeenPeer {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	p, present := s.Present[id]
	if !present {
		p = s.Former[id]
	}
	if _, back := v.Peer(id); back {
		p.Gone = time.Time{}
	} else if present && p.Gone.IsZero() { // it dropped out after the last Update
		p.Gone = time.Now()
		s.Present[id] = p
	}
	return p
}

// Away returns the peers that dropped out of the view, those first that did so last.
func (s *PeersSeen) Away(v *chord.View) (all []SeenPeer) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for id, p := range s.Former {
		if _, back := v.Peer(id); !back {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b SeenPeer) int { return cmp.Or(b.Gone.Compare(a.Gone), cmp.Compare(a.ID, b.ID)) })
	return all
}

// Some returns up to n of the peers that dropped out of the view, at random.
func (s *PeersSeen) Some(n int) []chord.PeerID {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	var ids []chord.PeerID
	for id := range s.Former {
		if len(ids) == n {
			break
		}
		ids = append(ids, id)
	}
	return ids
}

// Contacts returns the addresses of up to n peers that are or were in the view, in random order.
func (s *PeersSeen) Contacts(n int) []bootstrap.Contact {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	var out []bootstrap.Contact
	for _, m := range []map[chord.PeerID]SeenPeer{s.Present, s.Former} {
		for _, p := range m {
			if len(p.Addrs) > 0 {
				out = append(out, bootstrap.Contact{ID: p.ID, Addrs: slices.Clone(p.Addrs)})
			}
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out[:min(n, len(out))]
}
