package access

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
)

// IsClosed reports whether the ring lets in only peers with a pass. It is known once FindRing has returned.
func (n *Access) IsClosed() bool { return n.Door != nil }

// Role returns the role of this peer's pass. The ring must be closed.
func (n *Access) Role() passes.Role { return n.Door.Role() }

// Right returns what this peer's pass allows, and when it ends; zero: never. The ring must be closed.
func (n *Access) Right() (right passes.Right, expires time.Time) { return n.Door.Right() }

// CanInvite reports whether this peer can invite others to a closed ring.
func (n *Access) CanInvite() bool { return n.IsClosed() && n.Door.CanInvite() }

// HasRingKey reports whether this peer has the key of a closed ring.
func (n *Access) HasRingKey() bool { return n.IsClosed() && n.Door.HasRingKey() }

// Revoked reports whether a key was put out of a closed ring.
func (n *Access) Revoked(key passes.Key) bool { return n.IsClosed() && n.Door.Revoked(key) }

// Guests returns this peer's list of guests. An open ring has none.
func (n *Access) Guests() []client.Guest {
	if !n.IsClosed() {
		return nil
	}
	return n.Door.Guests()
}

// Standing says whether this peer is welcome in its closed ring.
type Standing struct {
	Invalid error            // why the pass does not hold; nil if it does
	Refusal *bootstrap.Error // why the others do not let this peer in; nil if they do
	Decrees int              // revocations and keys of the ring that this peer knows
	At      time.Time        // now, by the clock that passes are judged by
}

// Standing checks this peer's pass. The ring must be closed.
func (n *Access) Standing() Standing {
	decrees, _ := n.Door.Decrees()
	return Standing{Invalid: n.Door.CheckSelf(), Refusal: n.Door.Refusal.Load(), Decrees: len(decrees), At: n.Door.Now()}
}

// DecreesDiffer asks a peer whether it knows other decrees than this one. It reports false in an open ring, and if
// the peer does not answer.
func (n *Access) DecreesDiffer(ctx context.Context, peer chord.PeerID) bool {
	if n.Gossip == nil {
		return false
	}
	digest := n.Door.Digest()
	// The position is behind all decrees, so the answer has the digest only.
	reply, err := n.Gossip.Exchange(ctx, peer, 1<<16, nil)
	return err == nil && reply.Digest != digest
}
