package chord

import (
	"errors"
	"fmt"
	"slices"
)

// Limits of what a peer may claim in its record.
const (
	// MaxIndexes bounds the positions of one peer.
	MaxIndexes = 64
	// MaxIndex is the number of candidates from which a peer chooses its positions. All indexes are
	// below it.
	MaxIndex = 1024

	maxPeerID  = 128 // bytes
	maxAddrs   = 32
	maxAddrLen = 512      // bytes
	maxRecord  = 16 << 10 // bytes
	maxWeight  = 1 << 20
	maxName    = 64 // bytes
)

// PeerID names a peer. It is the raw bytes of its libp2p peer ID, which the cores do not
// interpret.
type PeerID string

// Peer is what the ring knows of a peer: the content of a signed peer record. Signatures are made and
// checked outside of the cores.
type Peer struct {
	ID PeerID
	// Incarnation is drawn at random when the peer's disk is created. A peer that has lost its disk
	// comes back with the same ID and another incarnation, and so without its keys.
	Incarnation uint64
	// Seq is at least 1 and grows with each change of the record, also from one incarnation to the
	// next. It must be the time of the change in milliseconds since 1970: a Seq of the future is
	// refused.
	Seq uint64
	// Indexes are the indexes of the peer's positions, ascending, at least one. The positions are
	// Position(ID, i).
	Indexes []uint32
	// Weight is the share of keys for which the peer has chosen its number of positions
	// (WeightedPositions). DefaultWeight, 100, is that of an ordinary peer. The core does not use it;
	// drivers take 0 to mean that the peer is leaving.
	Weight uint32
	// Name is what people call the peer. The core does not interpret it, and it need not be unique.
	Name string
	// Zone names what the peer may fail together with: a host, a rack or a site. A peer without one shares
	// a zone with nobody. The core does not interpret it.
	Zone string
	// Level says which additions to the protocol the peer's release knows; 0 for the first releases. The core does
	// not interpret it.
	Level uint32
	// Short says that the peer is short of room, and should get no further shards. The core does not interpret it.
	Short bool
	// Ports says where the peer serves the clients of other systems, in an encoding that the core does not interpret.
	Ports string
	// Addrs are the peer's addresses as multiaddr strings. The core does not interpret them.
	Addrs []string
	// Record is the signed record from which this Peer was read, so that it can be passed on. It is
	// nil in simulations.
	Record []byte
}

// Positions returns the peer's ring positions, in the order of Indexes.
func (p Peer) Positions() []ID {
	ids := make([]ID, len(p.Indexes))
	for i, x := range p.Indexes {
		ids[i] = Position(p.ID, x)
	}
	return ids
}

// Arc is the half-open interval (From, To] of the circle. If From equals To it is the whole circle.
type Arc struct{ From, To ID }

// Place is a position on the circle and the peer that holds it.
type Place struct {
	ID    ID
	Peer  PeerID
	Index uint32 // ID is Position(Peer, Index)
}

// ErrPeer marks a peer record that claims what no record may.
var ErrPeer = errors.New("impossible peer record")

// validate reports why no peer may claim to be p.
func (p *Peer) validate() error {
	switch {
	case len(p.ID) == 0 || len(p.ID) > maxPeerID:
		return fmt.Errorf("%w: an ID of %d bytes", ErrPeer, len(p.ID))
	case p.Seq == 0:
		return fmt.Errorf("%w: sequence number 0", ErrPeer)
	case len(p.Indexes) == 0 || len(p.Indexes) > MaxIndexes:
		return fmt.Errorf("%w: %d positions, want 1 to %d", ErrPeer, len(p.Indexes), MaxIndexes)
	case p.Weight > maxWeight:
		return fmt.Errorf("%w: weight %d", ErrPeer, p.Weight)
	case len(p.Addrs) > maxAddrs:
		return fmt.Errorf("%w: %d addresses", ErrPeer, len(p.Addrs))
	case len(p.Name) > maxName:
		return fmt.Errorf("%w: a name of %d bytes", ErrPeer, len(p.Name))
	case len(p.Record) > maxRecord:
		return fmt.Errorf("%w: %d signed bytes", ErrPeer, len(p.Record))
	}
	for i, x := range p.Indexes {
		if x >= MaxIndex || i > 0 && x <= p.Indexes[i-1] {
			return fmt.Errorf("%w: index %d out of range or order", ErrPeer, x)
		}
	}
	for _, a := range p.Addrs {
		if len(a) > maxAddrLen {
			return fmt.Errorf("%w: an address of %d bytes", ErrPeer, len(a))
		}
	}
	return nil
}

// same reports whether p and q are the same version of a peer's record.
func (p *Peer) same(q *Peer) bool {
	return p.Incarnation == q.Incarnation && p.Seq == q.Seq && slices.Equal(p.Indexes, q.Indexes)
}
