package mesh

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
)

// MatchesPeer reports whether who, as a user types it, means a peer: its name, its ID, or at least 6
// characters from the beginning or the end of the ID.
func MatchesPeer(who, id, name string) bool {
	return who != "" && (who == name || who == id || len(who) >= minPeerEnd && (strings.HasSuffix(id, who) || strings.HasPrefix(id, who)))
}

// minPeerEnd is how many characters of an ID are enough to mean a peer.
const minPeerEnd = 6

// Ambiguous returns the error of a name that several peers match.
func (m *Peer) Ambiguous(verb, who string, found []chord.PeerID) error {
	list := make([]string, 0, len(found))
	for _, id := range found {
		p := m.LastKnown(id)
		list = append(list, strings.TrimSpace(p.Name+" "+p.ID))
	}
	slices.Sort(list)
	return Usage("%s: %s fits %d peers: %s; use more of the ID", verb, who, len(found), JoinNames(list))
}

// JoinNames lists names for an error: the first 8, and how many more there are.
func JoinNames(names []string) string {
	const shown = 8
	if more := len(names) - shown; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), more)
	}
	return strings.Join(names, ", ")
}

// FindPeer returns the peer that a user means. Any peer can be given by its whole ID. Peers that are or
// were in the ring, and the given guests, match as MatchesPeer says. Peers that are away are looked at
// last.
func (m *Peer) FindPeer(name string, guests ...client.Guest) (chord.PeerID, error) {
	if id, err := p2p.ParsePeerID(name); err == nil {
		return id, nil
	}
	found := make(map[chord.PeerID]bool)
	for _, c := range m.Seen.Contacts(1 << 20) { // all that are remembered
		if MatchesPeer(name, m.FormatID(c.ID), "") {
			found[c.ID] = true
		}
	}
	for _, p := range m.View().Peers() {
		if MatchesPeer(name, m.FormatID(p.ID), p.Name) {
			found[p.ID] = true
		}
	}
	for _, g := range guests {
		if id, err := p2p.ParsePeerID(g.ID); err == nil && MatchesPeer(name, g.ID, g.Name) {
			found[id] = true
		}
	}
	if len(found) == 0 { // peers that are away
		for id, p := range m.knownNames() {
			if MatchesPeer(name, p.ID, p.Name) {
				found[id] = true
			}
		}
	}
	switch len(found) {
	case 0:
		return "", &client.Error{
			Code: client.CodeNotFound, Message: fmt.Sprintf("%s is the ID of no peer, nor the name or a part of the ID of one in the ring", name), Fix: "peer ring (for names and IDs), or peer status where a guest was let in (for its ID)",
		}
	case 1:
		for id := range found {
			return id, nil
		}
	}
	return "", m.Ambiguous("which peer", name, slices.Collect(maps.Keys(found)))
}
