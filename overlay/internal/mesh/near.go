package mesh

import (
	"time"

	"github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// IsRelayed reports whether an address leads through a relay.
func IsRelayed(a multiaddr.Multiaddr) bool {
	_, err := a.ValueForProtocol(multiaddr.P_CIRCUIT)
	return err == nil
}

// Present reports whether a voter is in the ring with the disk that made it a voter: a peer that lost its
// disk has another incarnation.
func (m *Peer) Present(v store.Voter) bool {
	p, ok := m.View().Peer(v.Peer)
	return ok && p.Incarnation == v.Incarnation
}

// RankByRTT returns a number by which voters are asked in order, lowest first: this peer, then the others
// of its zone, then the rest, and last those that are missing from the ring or suspected. Within each of these groups
// the measured round trip decides, and peers that were not measured yet come last.
func (m *Peer) RankByRTT(v store.Voter) int {
	if v.Peer == m.Self.Peer {
		return -1
	}
	rank := m.Host.RTT(v.Peer)
	// Peers that were not measured come after those that were.
	if rank == 0 {
		rank = time.Hour
	}
	view := m.View()
	switch p, ok := view.Peer(v.Peer); {
	case !ok || view.Suspect(v.Peer):
		rank += 4 * time.Hour
	case !m.SharesZone(p):
		rank += 2 * time.Hour
	}
	return int(rank.Microseconds())
}

// SharesZone reports whether a peer is in this peer's zone. That is never so in an open ring: see ZoneOf.
func (m *Peer) SharesZone(p chord.Peer) bool {
	return p.Zone != "" && p.Zone == m.Zone && !m.Ring.Open
}

// ZoneOf returns the zone of a peer, or "" if it has none. For a peer that is away it is the last one known. In an open
// ring no peer has one, since anybody could claim a zone of their own there, and with it more seats.
func (m *Peer) ZoneOf(id chord.PeerID) string {
	if m.Ring.Open {
		return ""
	}
	if p, ok := m.View().Peer(id); ok {
		return p.Zone
	}
	return m.LastKnown(id).Zone
}

// Bounds of the wait before a hedged request.
const (
	// minHedge is the least time that a read waits before it asks a spare replica.
	minHedge = 5 * time.Millisecond
	// maxHedge is the longest such time, unless the voters are far.
	maxHedge = 250 * time.Millisecond
)

// HedgeAfter returns how long a read waits before it asks a spare replica too (a hedged request): four
// times what calls to the slowest voter take, between 5 and 250 ms. Where voters are so far that no answer
// can come by then, it is a round trip and a half.
func (m *Peer) HedgeAfter(c store.Config) time.Duration {
	var slowest time.Duration
	for _, v := range c.Voters {
		slowest = max(slowest, m.Host.RTT(v.Peer))
	}
	switch {
	case slowest == 0:
		return maxHedge
	case 4*slowest <= maxHedge:
		return max(4*slowest, minHedge)
	}
	return max(maxHedge, m.Trip(c.Voters...)*3/2)
}
