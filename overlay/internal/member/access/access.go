package access

import (
	"time"

	"github.com/libp2p/go-libp2p/core/host"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Config says which ring this peer is to be in, and how it gets there. It is the part of
// overlay.Config that this package needs.
type Config struct {
	Peers []string // tokens, or multiaddrs of peers
	Name  string   // the peer's name, which an inviter shows in its list of guests

	// Create makes a new ring if there is none to join, and Open one that everybody may join.
	Create, Open bool
	// Ring is the name of a new ring. A ring that the peer joins must have that name, if it is not
	// empty.
	Ring string
	// Shards, Replicas and Successors are the sizes of a new ring (overlay.Config says what they mean).
	Shards, Replicas, Successors int

	Host    host.Host   // the libp2p host that the program gives; nil: the peer makes one
	Network p2p.Network // nil: the system's

	GossipEvery time.Duration // set by tests: the time between two comparisons; 0: gossipEvery
	GossipWith  chord.PeerID  // set by tests: the peer to compare with; "": a random one
}

// Access knows who may be in the ring, and finds the ring that this peer is to be in.
type Access struct {
	mesh    *mesh.Peer
	replica *replica.Local

	Config Config
	Gate   *Gate   // nil in an open ring
	Gossip *Gossip // nil in an open ring

	Servers *Servers // of use after OpenServers; a guest does not open it
}

// New returns the access control of a peer. FindRing tells it which ring it is about.
func New(mesh *mesh.Peer, replica *replica.Local, wants Config) *Access {
	a := &Access{mesh: mesh, replica: replica, Config: wants}
	a.Servers = &Servers{access: a, Changed: func() {}, wake: make(chan struct{}, 1), saving: make(chan struct{}, 1)}
	return a
}

// Start begins to spread who is a server. In a closed ring it also spreads revocations, and keeps the list of guests.
func (a *Access) Start() {
	a.mesh.Loop(a.Servers.run)
	if a.Gossip != nil {
		a.mesh.Loop(a.Gossip.Run, a.Gate.keepGuests)
	}
}

// IsGuest reports whether this peer's pass has a role below member.
func (a *Access) IsGuest() bool { return a.Gate != nil && a.Gate.Role() < passes.Member }
