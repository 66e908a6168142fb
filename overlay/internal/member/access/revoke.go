package access

import (
	"context"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Revoke does the work of Node.Revoke, where it is documented.
func (a *Access) Revoke(ctx context.Context, peer string) (client.Revoked, error) {
	if a.Gate == nil {
		return client.Revoked{}, a.errOpenRing("revoke")
	}
	id, err := a.mesh.FindPeer(peer, a.Gate.Guests()...)
	if err != nil {
		return client.Revoked{}, err
	}
	key, err := passes.KeyOf(id)
	if err != nil {
		return client.Revoked{}, mesh.Usage("revoke %s: %w", peer, err)
	}
	decree, err := a.Gate.Revoke(key, a.mesh.Host.PassOf(id))
	if err != nil {
		return client.Revoked{}, HomeError(err)
	}
	told, err := a.enforce(ctx, []passes.Decree{decree})
	if errors.Is(err, passes.ErrFull) {
		return client.Revoked{}, &client.Error{
			Code: client.CodeRefused, Message: fmt.Sprintf("revoke %s: %v", peer, err),
			Fix: "peer revoke (at the peer with the ring's key, whose revocations always find room); peer rotate there makes room for inviters",
		}
	}
	if err != nil {
		return client.Revoked{}, fmt.Errorf("revoke %s: %w", peer, err)
	}
	a.mesh.Log.Warn("peer revoked", "peer", a.mesh.FormatID(id))
	return client.Revoked{ID: p2p.FormatPeerID(id), Told: told, Of: a.mesh.View().Len(), Stranded: a.stranded()}, nil
}

// Revoke signs the revocation of a key, which also voids earlier tokens, but does not apply it. shown is the last pass of the
// peer with that key, if any. It matters because an inviter cannot revoke an inviter.
func (g *Gate) Revoke(key passes.Key, shown []byte) (passes.Decree, error) {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	// The authority picks the time, so that each revocation is later than those before.
	now := g.Authority.NextRevocation(g.Now())
	own := g.Authority.Renew(g.Chain)
	switch {
	case key == g.Key:
		return passes.Decree{}, &bootstrap.Error{
			Code: bootstrap.CodeRefused, Message: "a peer does not revoke itself", Fix: "peer leave (hands its keys over, and stops)",
		}
	case g.ringKey != nil:
		return passes.RevokeByRing(g.ring.ID, g.Authority.Root(), key, now, g.ringKey.Sign)
	case !own.Right().Invite:
		return passes.Decree{}, &bootstrap.Error{
			Code: bootstrap.CodeRefused, Message: "this peer may not revoke: it was not made an inviter",
			Fix: "peer revoke (at an inviter of the ring)",
		}
	case g.IsInviter(key, shown):
		return passes.Decree{}, &bootstrap.Error{
			Code: bootstrap.CodeRefused, Message: "that peer is an inviter, and only the ring's key can revoke an inviter",
			Fix: "peer revoke (at the peer that made the ring)",
		}
	}
	return passes.RevokeByInviter(g.ring.ID, own, key, now, g.Sign)
}

// enforce applies this peer's revocations: it closes the connections that they forbid, and tells other peers. It returns how
// many peers know them, including this one.
func (a *Access) enforce(ctx context.Context, list []passes.Decree) (told int, err error) {
	fresh, err := a.Gate.Learn(ctx, list)
	if err != nil {
		return 0, err
	}
	a.mesh.Host.Recheck()
	a.Gossip.Spread(fresh)
	return a.Gossip.pushNow(ctx, list), nil
}

// stranded counts the shards that have lost half of their voters or more by revocations, as far as
// this peer knows. No quorum of them is left.
func (a *Access) stranded() (shards int) {
	for id := range a.replica.Shards.All() {
		c := a.replica.Shards.Config(id)
		out := 0
		for _, v := range c.Voters {
			if key, err := passes.KeyOf(v.Peer); err == nil && a.Gate.Revoked(key) {
				out++
			}
		}
		// Half of an even number of voters is no majority either.
		if out > 0 && 2*out >= len(c.Voters) {
			shards++
		}
	}
	return shards
}

// errOpenRing returns the error of a verb that only closed rings have.
func (a *Access) errOpenRing(verb string) error {
	return &client.Error{
		Code: client.CodeUsage, Message: fmt.Sprintf("%s: ring %q is open, so it has no key and no passes", verb, a.mesh.Ring.Name),
		Fix: "peer init (makes a closed ring)",
	}
}
