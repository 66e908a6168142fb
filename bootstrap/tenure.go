package bootstrap

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/chorus-net/chorus/chord"
)

const (
	tenureFormat  = 1
	maxTenures    = 4096
	maxTenureFile = 1 << 20 // bytes of encoded Stays
	// awayCosts is how many times an absence is taken off the time that a peer has stayed. So a peer that
	// is away for a tenth of the time never counts as one that has stayed long.
	awayCosts = 10
	maxTenure = 100 * 365 * 24 * 3600 * 1000 // the longest tenure, in milliseconds
	clockSlip = time.Minute                  // how far a clock may have been set back
)

// Stays records the tenure of peers: how long they have been in the ring, as this peer has seen it. This peer itself is among
// them. It holds up to 4,096 peers, those that have stayed longest. Newcomers get votes only after a while,
// and this tells who is one.
//
// A short absence is taken off the tenure, ten times over. A long one ends it. Stays is plain data, so only
// one goroutine at a time may use it.
type Stays struct {
	ends time.Duration // the length of an absence that ends a tenure
	of   map[chord.PeerID]tenure
}

// tenure is the tenure of one peer.
type tenure struct {
	since time.Time // when it came; later than that if it was away in between
	left  time.Time // when it left; zero while it is in the ring
}

// NewStays returns an empty list. An absence of the length ends will end a tenure.
func NewStays(ends time.Duration) *Stays {
	return &Stays{ends: ends, of: make(map[chord.PeerID]tenure)}
}

// Came notes that a peer is in the ring.
func (s *Stays) Came(id chord.PeerID, now time.Time) {
	old, known := s.of[id]
	switch away := now.Sub(old.left); {
	// It is new, or was away for too long, or the clock was set back.
	case !known, !old.left.IsZero() && (away < 0 || away >= s.ends):
		s.of[id] = tenure{since: now}
	// It was away for a short time.
	case !old.left.IsZero():
		since := old.since.Add(awayCosts * away)
		if since.After(now) {
			since = now
		}
		s.of[id] = tenure{since: since}
	}
	if len(s.of) > 2*maxTenures {
		s.prune(now)
	}
}

// Left notes that a peer is no longer in the ring.
func (s *Stays) Left(id chord.PeerID, now time.Time) {
	if old, known := s.of[id]; known && old.left.IsZero() {
		s.of[id] = tenure{since: old.since, left: now}
	}
}

// Of returns how long a peer has stayed. For a peer that has left it is the time until then. For an unknown
// peer it is 0.
func (s *Stays) Of(id chord.PeerID, now time.Time) time.Duration {
	of, known := s.of[id]
	switch {
	case !known:
		return 0
	case of.left.IsZero():
		return now.Sub(of.since)
	default:
		return of.left.Sub(of.since)
	}
}

// Present iterates over the peers that are in the ring now.
func (s *Stays) Present(yield func(chord.PeerID) bool) {
	for id, of := range s.of {
		if of.left.IsZero() && !yield(id) {
			return
		}
	}
}

// prune removes peers whose tenure has ended. If there are still too many, it removes those that have stayed
// shortest.
func (s *Stays) prune(now time.Time) {
	ids := make([]chord.PeerID, 0, len(s.of))
	for id, of := range s.of {
		if !of.left.IsZero() && now.Sub(of.left) >= s.ends {
			delete(s.of, id)
			continue
		}
		ids = append(ids, id)
	}
	slices.SortFunc(ids, func(a, b chord.PeerID) int { return s.of[a].since.Compare(s.of[b].since) })
	for _, id := range ids[min(len(ids), maxTenures):] {
		delete(s.of, id)
	}
}

// tenuresJSON is the encoded form of Stays. It holds durations and not times, so that it does not matter if
// the clock is set while the peer runs.
type tenuresJSON struct {
	Format int          `json:"format"`
	At     time.Time    `json:"at"` // when it was written
	Peers  []tenureJSON `json:"peers"`
}

// tenureJSON is the encoded form of one tenure.
type tenureJSON struct {
	ID     string `json:"id"`
	Stayed int64  `json:"stayed_ms"`
	Away   int64  `json:"away_ms,omitempty"` // how long the peer had been away when this was written
}

// Clone returns a copy, to be saved while the list itself is in use. Both forget the peers for which there is
// no room in a file.
func (s *Stays) Clone(now time.Time) *Stays {
	s.prune(now)
	return &Stays{ends: s.ends, of: maps.Clone(s.of)}
}

// encoded returns the tenures in the form that is written as JSON.
func (s *Stays) encoded(now time.Time) tenuresJSON {
	s.prune(now)
	j := tenuresJSON{Format: tenureFormat, At: now.UTC(), Peers: []tenureJSON{}}
	for id, of := range s.of {
		entry := tenureJSON{ID: peer.ID(id).String(), Stayed: s.Of(id, now).Milliseconds()}
		if !of.left.IsZero() {
			entry.Away = now.Sub(of.left).Milliseconds()
		}
		j.Peers = append(j.Peers, entry)
	}
	slices.SortFunc(j.Peers, func(a, b tenureJSON) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return j
}

// parseTenures reads tenures. This peer did not run since they were written, so all peers count as absent for
// that time. If the file seems to come from the future, the clock is wrong, and the result is empty: all
// peers are new.
func parseTenures(data []byte, ends time.Duration, now time.Time) (*Stays, error) {
	var j tenuresJSON
	if err := json.Unmarshal(data, &j); err != nil {
		return nil, fmt.Errorf("parse tenures: %w", err)
	}
	if j.Format != tenureFormat || len(j.Peers) > maxTenures {
		return nil, errors.New("parse tenures: another format, or too many peers")
	}
	s := NewStays(ends)
	away := now.Sub(j.At)
	if away < -clockSlip || away >= ends {
		return s, nil
	}
	for i, p := range j.Peers {
		if len(p.ID) > maxPeerID || p.Stayed < 0 || p.Away < 0 || p.Stayed > maxTenure || p.Away > maxTenure {
			return nil, fmt.Errorf("parse tenures: peer %d is out of range", i)
		}
		id, err := peer.Decode(p.ID)
		if err != nil {
			return nil, fmt.Errorf("parse tenures: peer %d: %w", i, err)
		}
		left := now.Add(-max(away, 0) - time.Duration(p.Away)*time.Millisecond)
		s.of[chord.PeerID(id)] = tenure{since: left.Add(-time.Duration(p.Stayed) * time.Millisecond), left: left}
	}
	return s, nil
}

// Stays returns how long peers had been in the ring when that was last saved. If nothing was saved or it
// cannot be read, the result is empty: all peers are new.
func (h *Home) Stays(ends time.Duration, now time.Time) *Stays {
	b, err := h.read(StaysFile, maxTenureFile)
	if err != nil {
		return NewStays(ends)
	}
	s, err := parseTenures(b, ends, now)
	if err != nil {
		return NewStays(ends)
	}
	return s
}

// SaveStays stores the tenures for the next start.
func (h *Home) SaveStays(s *Stays, now time.Time) error {
	return h.saveJSON(StaysFile, maxTenureFile, s.encoded(now))
}
