package promotion

import (
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/bootstrap/pass"
)

// Max is the number of peers about which a Set keeps a statement. The whole set fits into one message.
const Max = 512

// Set holds the latest statement about each peer. Only one goroutine at a time may use it.
type Set struct {
	ring  [32]byte
	about map[pass.Key]Statement
}

// NewSet returns an empty set for the ring with an ID.
func NewSet(ring [32]byte) *Set { return &Set{ring: ring, about: make(map[pass.Key]Statement)} }

// Merge takes in the statements that are later than those it has, and returns them. It passes over those that accepts refuses
// and those from the future: they may count later. At an invalid one it stops with an error.
func (s *Set) Merge(list []Statement, now time.Time, accepts func(Statement) bool) (fresh []Statement, err error) {
	for _, st := range list {
		if old, known := s.about[st.Peer]; known && compare(st, old) <= 0 || st.Issued > now.Add(pass.Skew).UnixMilli() {
			continue
		}
		if err := st.verify(s.ring); err != nil {
			return fresh, err
		}
		if !accepts(st) {
			continue
		}
		s.about[st.Peer] = st
		if len(s.about) > Max {
			delete(s.about, slices.MinFunc(slices.Collect(maps.Values(s.about)), compare).Peer)
		}
		if s.Has(st.Peer) {
			fresh = append(fresh, st)
		}
	}
	return fresh, nil
}

// Prune drops the statements that accepts refuses, and reports whether there were any.
func (s *Set) Prune(accepts func(Statement) bool) bool {
	before := len(s.about)
	maps.DeleteFunc(s.about, func(_ pass.Key, st Statement) bool { return !accepts(st) })
	return len(s.about) < before
}

// Has reports whether the set has a statement about a peer.
func (s *Set) Has(peer pass.Key) bool {
	_, ok := s.about[peer]
	return ok
}

// Next returns the time at which to issue a statement about a peer, so that it replaces the present one.
func (s *Set) Next(peer pass.Key, now time.Time) int64 {
	return max(now.UnixMilli(), s.about[peer].Issued+1)
}

// All returns the statements, from the earliest to the latest.
func (s *Set) All() []Statement { return slices.SortedFunc(maps.Values(s.about), compare) }
