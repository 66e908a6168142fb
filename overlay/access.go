package overlay

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// Invite makes a token with which others join this peer's closed ring: they pass it as Config.Peers. Whoever has the
// token can use it, as far as spec allows, so keep it like a password. Only inviters can make one: the peer that made
// the ring, and peers that were invited as inviters.
//
// Errors: code "refused" for a peer that is no inviter, and "usage" for a spec that makes no sense or in an open ring.
func (n *Node) Invite(ctx context.Context, spec client.InviteSpec) (client.Invitation, error) {
	return n.access.Invite(ctx, spec)
}

// Revoke removes a peer or a guest from this peer's closed ring for good, together with everybody whom it invited. The
// peer is named by its ID. For peers of the ring, and guests that were let in here, the beginning or end of the ID or
// the name is enough. Its connections to this peer end at once, and those to others within a minute.
//
// Only an inviter can revoke a peer, and only the owner of the ring's key can revoke an inviter. Tokens that any
// inviter made before are void from then on, except those for a single peer. The removed peer's keys are still at their
// other replicas, so Forget is only needed if a shard has lost the majority of its voters, which the answer tells.
//
// Errors: code "refused" for a peer that may not revoke, or if there are too many revocations; "not-found" if no peer
// has the ID or name; "usage" if several have it, and in an open ring.
func (n *Node) Revoke(ctx context.Context, peer string) (client.Revoked, error) {
	return n.access.Revoke(ctx, peer)
}

// RotateKey replaces the key of this peer's closed ring by a new one. It needs the present key, and stores the new one
// in the home in its place. Passes that the old key signed stay valid for overlap (0: 24 hours, at least 2 minutes).
// Passes that inviters made stay valid for good, since the new key confirms the inviters. Copies of the old key
// elsewhere are worth nothing afterwards.
//
// Errors: code "refused" without the ring's key, and "usage" for an overlap out of bounds or in an open ring.
func (n *Node) RotateKey(ctx context.Context, overlap time.Duration) (client.Rotation, error) {
	return n.access.RotateKey(ctx, overlap)
}

// Promote says that peers of the ring are servers: they are meant to stay, and so get votes as soon as they have their
// copies, and not after up to a day (Config.SeatAfter). If a majority of a key's voters vanishes together, the key is
// unavailable, so promote only peers that will stay. All peers hear of it within about a second, and keep it. It ends
// with Demote, and when the peer or its promoter is revoked. InviteSpec.Server says the same of peers that join.
//
// In a closed ring only an inviter can promote, and in an open ring any peer. No peer can promote itself, except the one
// with the ring's key.
//
// Errors: code "refused" for a peer that may not do it, "not-found" for one that is not in the ring, "not-available" for one
// of an earlier release, and "usage" for spec.Inviter in an open ring. No peer is promoted then.
func (n *Node) Promote(ctx context.Context, spec client.PromoteSpec) (client.Promotion, error) {
	return n.control.Client().Promote(ctx, spec)
}

// Demote takes back that peers are servers. They may be away. They keep the votes that no elder can take over, and an
// inviter stays one.
//
// Errors: code "refused" in a closed ring if this peer is no inviter, and "not-found" if no peer has a name.
func (n *Node) Demote(ctx context.Context, peers ...string) (client.Promotion, error) {
	return n.control.Client().Demote(ctx, peers...)
}

// Risks returns warnings while a ring of three or more depends on one peer, for its keys or to invite, and while no
// inviter of a closed ring runs. Each says until when, and has the command that ends it. Doctor includes them. Before
// Leave, spec.Leaving tells who can invite afterwards, and whether too few peers, zones or hosts remain.
// It takes 2 seconds at the most.
func (n *Node) Risks(ctx context.Context, spec client.RiskSpec) ([]client.Check, error) {
	return n.control.Client().Risks(ctx, spec)
}
