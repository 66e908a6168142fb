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
func (a *Access) IsClosed() bool { return a.Gate != nil }

// Role returns the role of this peer's pass. The ring must be closed.
func (a *Access) Role() passes.Role { return a.Gate.Role() }

// Right returns what this peer's pass allows, and when it ends; zero: never. The ring must be closed.
func (a *Access) Right() (right passes.Right, expires time.Time) { return a.Gate.Right() }

// CanInvite reports whether this peer can invite others to a closed ring.
func (a *Access) CanInvite() bool { return a.IsClosed() && a.Gate.CanInvite() }

// IsInviter reports whether a peer is known to be an inviter of a closed ring.
func (a *Access) IsInviter(id chord.PeerID) bool {
	key, err := passes.KeyOf(id)
	if err != nil || !a.IsClosed() {
		return false
	}
	shown := a.mesh.Host.PassOf(id)
	a.Gate.Mu.RLock()
	defer a.Gate.Mu.RUnlock()
	return a.Gate.IsInviter(key, shown)
}

// HasRingKey reports whether this peer has the key of a closed ring.
func (a *Access) HasRingKey() bool { return a.IsClosed() && a.Gate.HasRingKey() }

// Revoked reports whether a key was revoked in a closed ring.
func (a *Access) Revoked(key passes.Key) bool { return a.IsClosed() && a.Gate.Revoked(key) }

// Guests returns this peer's list of guests. An open ring has none.
func (a *Access) Guests() []client.Guest {
	if !a.IsClosed() {
		return nil
	}
	return a.Gate.Guests()
}

// Standing says whether this peer's closed ring accepts it.
type Standing struct {
	Invalid error            // why the pass is invalid; nil if it is valid
	Refusal *bootstrap.Error // why the others do not let this peer in; nil if they do
	Decrees int              // how many revocations and key changes this peer knows
	At      time.Time        // now, by the clock that passes are judged by
}

// Standing checks this peer's pass. The ring must be closed.
func (a *Access) Standing() Standing {
	decrees, _ := a.Gate.Decrees()
	return Standing{Invalid: a.Gate.CheckSelf(), Refusal: a.Gate.Refusal.Load(), Decrees: len(decrees), At: a.Gate.Now()}
}

// DecreesDiffer asks a peer whether it has other revocations or key changes than this one. It reports false in an open ring,
// and if the peer does not answer.
func (a *Access) DecreesDiffer(ctx context.Context, peer chord.PeerID) bool {
	if a.Gossip == nil {
		return false
	}
	digest := a.Gate.Digest()
	// The index is past the end of any set, so the reply has only the digest.
	reply, err := a.Gossip.Exchange(ctx, peer, 1<<16, nil)
	return err == nil && reply.Digest != digest
}
