package access

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// For how long the old key of a ring stays valid beside the new one.
const (
	// defaultOverlap is how long the old key of a ring is valid beside the new one.
	defaultOverlap = 24 * time.Hour
	// minOverlap is the least overlap: within that time all peers hear of the new key.
	minOverlap = 2 * time.Minute
	maxOverlap = 365 * 24 * time.Hour
)

// RotateKey does the work of Node.RotateKey, where it is documented.
func (a *Access) RotateKey(ctx context.Context, overlap time.Duration) (client.Rotation, error) {
	if a.Gate == nil {
		return client.Rotation{}, a.errOpenRing("rotate")
	}
	if overlap == 0 {
		overlap = defaultOverlap
	}
	if overlap < minOverlap || overlap > maxOverlap {
		return client.Rotation{}, mesh.Usage("rotate: an overlap of %v: want %v to a year", overlap, minOverlap)
	}
	fresh, err := a.Gate.rotate(ctx, overlap)
	if err != nil {
		return client.Rotation{}, HomeError(err)
	}
	a.Gossip.Spread(fresh)
	r := client.Rotation{Ring: a.mesh.Ring.Name, Told: a.Gossip.pushNow(ctx, fresh), Of: a.mesh.View().Len()}
	if a.mesh.IsServer(a.mesh.Self.Peer) { // the old key may have signed that, and its word ends with the overlap
		if _, err := a.Servers.issue([]passes.Key{a.Gate.Key}, true); err != nil {
			a.mesh.Log.Warn("promote this peer under the ring's new key", "err", err)
		}
	}
	a.Gate.Mu.RLock()
	defer a.Gate.Mu.RUnlock()
	_, r.Until = a.Gate.Authority.Rotated()
	r.Inviters = len(a.Gate.Authority.Inviters())
	a.mesh.Log.Warn("the ring's key was replaced", "until", r.Until)
	return r, nil
}

// rotate replaces the ring's key, and returns the key change for other peers. The new key is on disk first, so that no crash
// can leave a ring whose key nobody has.
func (g *Gate) rotate(ctx context.Context, overlap time.Duration) ([]passes.Decree, error) {
	select {
	case g.rotating <- struct{}{}:
		defer func() { <-g.rotating }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if _, err := g.Learn(ctx, nil); err != nil { // an earlier rotation may not be saved yet
		return nil, err
	}
	g.Mu.RLock()
	old, root := g.ringKey, g.Authority.Root()
	g.Mu.RUnlock()
	if old == nil {
		return nil, &bootstrap.Error{
			Code: bootstrap.CodeRefused, Message: "this peer does not have the ring's key", Fix: "peer rotate (at the peer that made the ring)",
		}
	}
	next, err := g.nextKey(root)
	if err != nil {
		return nil, err
	}
	key, err := bootstrap.KeyOf(next)
	if err != nil {
		return nil, err
	}
	now := g.Now()
	// Both keys sign the rotation. The inviters' links are signed again, including this peer's own, which may never have been
	// announced.
	g.Mu.RLock()
	inviters := g.Authority.Inviters()
	if c := g.Chain.Links[0].Key; !g.Authority.IsInviter(c) {
		inviters = append(inviters, c)
	}
	list, err := g.Authority.Rotation(key, inviters, now, now.Add(overlap), old.Sign, next.Sign)
	g.Mu.RUnlock()
	if err != nil {
		return nil, err
	}
	fresh, err := g.Learn(ctx, list)
	g.Mu.Lock()
	if g.Authority.Root() == key { // no rotation of another peer came first
		g.ringKey = next
	}
	g.Mu.Unlock()
	return fresh, err
}

// nextKey returns the ring's next key, after saving it. If an earlier rotation failed halfway, it returns that rotation's key,
// which other peers may have accepted.
func (g *Gate) nextKey(root passes.Key) (crypto.PrivKey, error) {
	if g.home != nil {
		// A rotation may have come into force through other peers, though it failed here.
		if err := g.adoptRingKey(root); err != nil {
			return nil, err
		}
		if next, err := g.home.NextRingKey(); err != nil || next != nil {
			return next, err
		}
	}
	next, err := bootstrap.NewIdentity(nil)
	if err != nil || g.home == nil {
		return next, err
	}
	return next, g.home.SaveNextRingKey(next)
}

// adoptRingKey loads the private key of the ring's present public key root, if the home has it.
// That matters after a rotation of this peer that failed halfway, and came into force through other
// peers.
func (g *Gate) adoptRingKey(root passes.Key) error {
	key, err := g.home.RingKey(root)
	if err != nil || key == nil {
		return err
	}
	if public, err := bootstrap.KeyOf(key); err != nil || public != root {
		return err
	}
	g.Mu.Lock()
	g.ringKey = key
	g.Mu.Unlock()
	return nil
}

// renewPass switches to a pass under the ring's newest key. It waits until halfway through the overlap, since a peer that does
// not know the new key yet would refuse this pass, and those issued with it.
func (g *Gate) renewPass() error {
	now := g.Now()
	g.Mu.Lock()
	issued, until := g.Authority.Rotated()
	c := g.Authority.Renew(g.Chain)
	// The pass is under the newest key already, or it is too early.
	if c.Root == g.Chain.Root || now.Before(issued.Add(until.Sub(issued)/2)) {
		g.Mu.Unlock()
		return nil
	}
	g.Chain = c
	g.Mu.Unlock()
	if g.home == nil {
		return nil
	}
	return g.home.SavePass(c)
}

// reissueRevocations signs this peer's revocations again under the ring's newest key, since the rotating peer may not have
// known them. It returns none if this peer is not an inviter, or has done so already.
func (g *Gate) reissueRevocations() ([]passes.Decree, error) {
	now := g.Now()
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	c := g.Authority.Renew(g.Chain)
	if c.Root != g.Authority.Root() || !c.Right().Invite {
		return nil, nil
	}
	return g.Authority.Repeat(c, now, g.Sign)
}
