package ring

import (
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// This file finds peers whose ports have changed, as when an operator gives all peers a new one. Then no remembered
// address leads anywhere. A peer that nobody answers tries the others' machines at the ports that it uses itself now, and
// at those that others had. One peer that is found knows where the rest is.

const (
	// maxGuesses is how many addresses are guessed for each peer.
	maxGuesses = 8
	// maxSought is how many peers are looked for in this way.
	maxSought = 64
)

// Missing has the peers that this one remembered at its start, and that the ring has not shown yet.
type Missing struct {
	mu       sync.Mutex
	contacts []bootstrap.Contact
}

// Set sets the peers to look for, up to maxSought of them.
func (m *Missing) Set(contacts []bootstrap.Contact) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.contacts = slices.Clone(contacts[:min(len(contacts), maxSought)])
}

// some returns up to n of the missing peers, at random. It forgets those that were found.
func (m *Missing) some(n int, found func(chord.PeerID) bool) []bootstrap.Contact {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.contacts = slices.DeleteFunc(m.contacts, func(c bootstrap.Contact) bool { return found(c.ID) })
	rand.Shuffle(len(m.contacts), func(i, j int) { m.contacts[i], m.contacts[j] = m.contacts[j], m.contacts[i] })
	return slices.Clone(m.contacts[:min(len(m.contacts), n)])
}

// Remember notes the peers that this one knew of at its start as missing, until they are seen. If this peer has come back
// and is connected to none of the contacts in ids, it also guesses where they may have moved.
func (m *Membership) Remember(contacts []bootstrap.Contact, ids []chord.PeerID) {
	if m.mesh.Returning && !slices.ContainsFunc(ids, m.mesh.Host.Connected) {
		m.LookForMoved(mesh.ContactsExcept(contacts, m.mesh.Self.Peer))
	}
	m.Healer.Missing.Set(mesh.ContactsExcept(contacts, m.mesh.Self.Peer))
}

// LookForMoved adds guessed addresses of some peers to the address book, so that the next calls try
// them, too. The guesses come first: the book has room for 16 addresses, which some peers have already. It returns
// the IDs of the peers.
func (m *Membership) LookForMoved(contacts []bootstrap.Contact) []chord.PeerID {
	var told []string
	for _, c := range contacts {
		told = append(told, c.Addrs...)
	}
	var ids []chord.PeerID
	for _, c := range contacts {
		m.mesh.Host.AddPeer(c.ID, append(guessAddrs(c.Addrs, m.mesh.Host.Addrs(), told), c.Addrs...))
		ids = append(ids, c.ID)
	}
	return ids
}

// guessAddrs returns further addresses at which a peer may be: its machines, with the ports of own,
// and then those of told.
func guessAddrs(addrs, own, told []string) []string {
	machines, _ := splitAddrs(addrs)
	_, ours := splitAddrs(own)
	// The addresses of other missing peers are useful too: one of their ports may be the new one.
	_, theirs := splitAddrs(told)
	var guesses []string
	for _, port := range slices.Concat(ours, theirs) {
		for _, m := range machines {
			if a := m + port; len(guesses) < maxGuesses && !slices.Contains(addrs, a) && !slices.Contains(guesses, a) {
				guesses = append(guesses, a)
			}
		}
	}
	return guesses
}

// splitAddrs splits addresses into machines ("/ip4/10.0.0.7") and ports ("/tcp/4747"), each once.
// It leaves out addresses with host names, and those that lead through relays.
func splitAddrs(addrs []string) (machines, ports []string) {
	for _, s := range addrs {
		a, err := multiaddr.NewMultiaddr(s)
		if err != nil || len(a) < 2 || mesh.IsRelayed(a) {
			continue
		}
		if c := a[0].Protocol().Code; c != multiaddr.P_IP4 && c != multiaddr.P_IP6 {
			continue
		}
		if m := a[:1].String(); !slices.Contains(machines, m) {
			machines = append(machines, m)
		}
		if p := a[1:].String(); !slices.Contains(ports, p) {
			ports = append(ports, p)
		}
	}
	return machines, ports
}
