package clone

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
)

const (
	// sightingAge is how long a sighting is remembered. An identity is logged again if it was not seen for so long.
	sightingAge = 10 * time.Minute
	// maxSightings bounds the peers that are remembered.
	maxSightings = 64
)

// Sighting says that one identity answered from two places: a home was copied, and both copies run.
type Sighting struct {
	At    time.Time
	Addrs []string
}

// Sighted takes in that an identity, this peer's or another one's, answered from two places.
func (g *Guard) Sighted(s p2p.Sighting) {
	if g.sightings.note(s.ID, Sighting{time.Now(), s.Addrs}) {
		g.mesh.Log.Warn("two processes run with one identity: a home was copied; the later one is told to stop", "peer", g.mesh.FormatID(s.ID), "at", strings.Join(s.Addrs, " and "))
	}
}

// Sightings returns the identities that answered from two places within the last ten minutes.
func (g *Guard) Sightings() map[chord.PeerID]Sighting { return g.sightings.recent(time.Now()) }

// sightings remembers the last sighting of each identity.
type sightings struct {
	mu   sync.Mutex
	last map[chord.PeerID]Sighting
}

// note remembers a sighting, as far as there is room. It reports whether that is news.
func (s *sightings) note(id chord.PeerID, seen Sighting) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, known := s.last[id]
	if !known && len(s.last) >= maxSightings {
		maps.DeleteFunc(s.last, func(_ chord.PeerID, old Sighting) bool { return seen.At.Sub(old.At) > sightingAge })
		if len(s.last) >= maxSightings {
			return false
		}
	}
	if s.last == nil {
		s.last = make(map[chord.PeerID]Sighting)
	}
	s.last[id] = seen
	return !known || seen.At.Sub(last.At) > sightingAge
}

// recent returns the sightings that are not older than sightingAge.
func (s *sightings) recent(now time.Time) map[chord.PeerID]Sighting {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := maps.Clone(s.last)
	maps.DeleteFunc(list, func(_ chord.PeerID, old Sighting) bool { return now.Sub(old.At) >= sightingAge })
	return list
}
