package access

import (
	"context"
	"errors"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
)

// Learn applies revocations, key changes and links of inviters. Valid ones take effect at once. Learn returns the new ones when
// they are saved. It also saves what an earlier call could not.
func (g *Gate) Learn(ctx context.Context, list []passes.Decree) (fresh []passes.Decree, err error) {
	return g.learnFor(ctx, list, func() {})
}

// learnFor is Learn for a handler. It calls wait before it blocks, so that the handler can release its worker.
func (g *Gate) learnFor(ctx context.Context, list []passes.Decree, wait func()) (fresh []passes.Decree, err error) {
	select {
	case g.saving <- struct{}{}:
	default:
		wait()
		select {
		case g.saving <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer func() { <-g.saving }()
	// They apply to the next check of a pass, even if they cannot be saved.
	g.Mu.Lock()
	before := g.Authority.Root()
	fresh, err = g.Authority.Learn(list)
	if len(fresh) > 0 {
		g.cacheDecrees()
		g.adoptInviterPass()
	}
	all, root := g.decrees, g.Authority.Root()
	g.Mu.Unlock()
	// Save the whole set, including what an earlier call could not.
	again := g.decreesUnsaved
	g.decreesUnsaved = again || len(fresh) > 0
	if !g.decreesUnsaved || g.home == nil {
		return fresh, err
	}
	wait()
	if bad := g.home.SaveDecrees(all); bad != nil {
		return fresh, errors.Join(err, bad)
	}
	g.decreesUnsaved = false
	// A new ring key may be one that this peer made itself, in a rotation that failed halfway.
	if again || root != before {
		err = errors.Join(err, g.adoptRingKey(root))
	}
	return fresh, err
}

// cacheDecrees caches the results of Decrees and Digest, which other peers may ask for at any rate. The caller holds the lock.
func (g *Gate) cacheDecrees() { g.decrees, g.digest = g.Authority.Decrees(), g.Authority.Digest() }

// Decrees returns all known revocations and key changes, and their digest. The caller must not change the list.
func (g *Gate) Decrees() ([]passes.Decree, [32]byte) {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.decrees, g.digest
}

// Digest returns the digest of Decrees. Two peers with the same digest know the same.
func (g *Gate) Digest() [32]byte {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.digest
}

// decreesFor returns the key changes that a peer with a pass needs to connect to others.
func (g *Gate) decreesFor(c passes.Chain) []passes.Decree {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.Authority.Introduce(c)
}

// noteUnknownKey notes that a pass was refused for the ring key that it is under.
func (g *Gate) noteUnknownKey(err error) {
	if errors.Is(err, passes.ErrRoot) || errors.Is(err, passes.ErrRetired) {
		g.unknownKey.Store(true)
	}
}

// Revoked reports whether a key was ever revoked.
func (g *Gate) Revoked(key passes.Key) bool {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.Authority.Revoked(key)
}

// IsInviter reports whether a key is known to be an inviter's: from gossip, from this peer's own pass, or from shown, the last
// pass of that peer, if any. The caller holds the lock.
func (g *Gate) IsInviter(key passes.Key, shown []byte) bool {
	if g.Authority.IsInviter(key) || g.Chain.Links[0].Key == key {
		return true
	}
	c, err := passes.ParseChain(shown)
	return err == nil && c.Right().Invite
}
