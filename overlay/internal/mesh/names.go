package mesh

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/wire"
)

// MaxNames bounds the peers whose names are kept on disk.
const MaxNames = 1024

// nameBook remembers what peers are called, their levels, and since when they are away. It is on disk, so that after a
// restart an error can still name the peer that has to be started or upgraded. Package replica loads and saves it.
type nameBook struct {
	Mu   sync.Mutex
	ByID map[chord.PeerID]KnownPeer
	Wake chan struct{} // holds a token when peers have come, or changed their records
}

// KnownPeer is what is remembered of a peer.
type KnownPeer struct {
	ID    string    `json:"id"`
	Name  string    `json:"name,omitempty"`
	Zone  string    `json:"zone,omitempty"` // as its record had it, also in an open ring
	Since time.Time `json:"since,omitzero"` // since when it is away; zero if it is there, or nobody noticed
	// Level is that of its last record. It is this peer's own if no record was ever seen. Earlier releases did not save it, so
	// the peers of their lists count as older until they are seen again.
	Level uint32 `json:"level"`
}

// LastKnown returns what is known of a peer that may be away: what this process has seen, completed from
// disk.
func (m *Peer) LastKnown(id chord.PeerID) KnownPeer {
	p := m.Seen.Lost(id, m.View())
	m.Names.Mu.Lock()
	known, listed := m.Names.ByID[id]
	m.Names.Mu.Unlock()
	if !listed {
		known.Level = wire.Level
	}
	known.ID = m.FormatID(id)
	if p.Name != "" {
		known.Name = p.Name
	}
	if p.Incarnation != 0 { // of a mere contact only the addresses are known
		known.Zone, known.Level = p.Zone, p.Level
	}
	if !p.Gone.IsZero() {
		known.Since = p.Gone
	}
	return known
}

// AwayBelow returns the peers that are missing from the view, and were last known below a level.
func (m *Peer) AwayBelow(level uint32) []chord.PeerID {
	view := m.View()
	ids := slices.Collect(maps.Keys(m.knownNames()))
	m.Seen.Mu.Lock()
	ids = slices.AppendSeq(slices.AppendSeq(ids, maps.Keys(m.Seen.Present)), maps.Keys(m.Seen.Former))
	m.Seen.Mu.Unlock()
	ids = slices.DeleteFunc(ids, func(id chord.PeerID) bool {
		_, present := view.Peer(id)
		return present || m.LastKnown(id).Level >= level
	})
	slices.Sort(ids)
	return slices.Compact(ids)
}

// knownNames returns a copy of the names on disk.
func (m *Peer) knownNames() map[chord.PeerID]KnownPeer {
	m.Names.Mu.Lock()
	defer m.Names.Mu.Unlock()
	return maps.Clone(m.Names.ByID)
}

// ShortID returns the last 8 characters of a peer ID, as tables show it. All IDs begin alike.
func ShortID(id string) string {
	const end = 8
	return id[max(0, len(id)-end):]
}

// maxLabels bounds the peer IDs whose text FormatID remembers.
const maxLabels = 8192

// FormatID returns a peer's ID as text. For peers of the ring the text is cached, since each receipt has
// several.
func (m *Peer) FormatID(id chord.PeerID) string {
	if name, ok := m.labels.Load(id); ok {
		return name.(string)
	}
	name := p2p.FormatPeerID(id)
	if v := m.View(); v != nil {
		if _, ok := v.Peer(id); ok {
			if m.labelCount.Add(1) > maxLabels { // peers come and go, and nothing else removes them here
				m.labels.Clear()
				m.labelCount.Store(1)
			}
			m.labels.Store(id, name)
		}
	}
	return name
}

// DisplayName returns the name of a peer or, if it has none, the end of its ID.
func (m *Peer) DisplayName(id chord.PeerID) string {
	if name := m.NameOf(id); name != "" {
		return name
	}
	return ShortID(m.FormatID(id))
}

// NameOf returns the name of a peer that is or was in the ring, or "" if none is known.
func (m *Peer) NameOf(id chord.PeerID) string {
	if p, ok := m.View().Peer(id); ok {
		return p.Name
	}
	return m.LastKnown(id).Name
}

// Hex64 formats a number as 16 hexadecimal digits. JSON numbers would lose digits of it.
func Hex64(n uint64) string { return fmt.Sprintf("%016x", n) }
