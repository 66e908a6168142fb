package access

import (
	"context"
	"errors"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
)

// Learn applies revocations, key changes and links of inviters. Valid ones take effect at once. Learn returns the new ones when
// they are saved. It also saves what an earlier call could not.
func (d *Gate) Learn(ctx context.Context, list []passes.Decree) (fresh []passes.Decree, err error) {
	return d.learnFor(ctx, list, func() {})
}

// learnFor is Learn for a handler. It calls wait before it blocks, so that the handler can release its worker.
func (d *Gate) learnFor(ctx context.Context, list []passes.Decree, wait func()) (fresh []passes.Decree, err error) {
	select {
	case d.saving <- struct{}{}:
	default:
		wait()
		select {
		case d.saving <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer func() { <-d.saving }()
	// They apply to the next check of a pass, even if they cannot be saved.
	d.Mu.Lock()
	before := d.Authority.Root()
	fresh, err = d.Authority.Learn(list)
	if len(fresh) > 0 {
		d.cacheDecrees()
	}
	all, root := d.decrees, d.Authority.Root()
	d.Mu.Unlock()
	// Save the whole set, including what an earlier call could not.
	again := d.decreesUnsaved
	d.decreesUnsaved = again || len(fresh) > 0
	if !d.decreesUnsaved || d.home == nil {
		return fresh, err
	}
	wait()
	if bad := d.home.SaveDecrees(all); bad != nil {
		return fresh, errors.Join(err, bad)
	}
	d.decreesUnsaved = false
	// A new ring key may be one that this peer made itself, in a rotation that failed halfway.
	if again || root != before {
		err = errors.Join(err, d.adoptRingKey(root))
	}
	return fresh, err
}

// cacheDecrees caches the results of Decrees and Digest, which other peers may ask for at any rate. The caller holds the lock.
func (d *Gate) cacheDecrees() { d.decrees, d.digest = d.Authority.Decrees(), d.Authority.Digest() }

// Decrees returns all known revocations and key changes, and their digest. The caller must not change the list.
func (d *Gate) Decrees() ([]passes.Decree, [32]byte) {
	d.Mu.RLock()
	defer d.Mu.RUnlock()
	return d.decrees, d.digest
}

// Digest returns the digest of Decrees. Two peers with the same digest know the same.
func (d *Gate) Digest() [32]byte {
	d.Mu.RLock()
	defer d.Mu.RUnlock()
	return d.digest
}

// decreesFor returns the key changes that a peer with a pass needs to connect to others.
func (d *Gate) decreesFor(c passes.Chain) []passes.Decree {
	d.Mu.RLock()
	defer d.Mu.RUnlock()
	return d.Authority.Introduce(c)
}

// noteUnknownKey notes that a pass was refused for the ring key that it is under.
func (d *Gate) noteUnknownKey(err error) {
	if errors.Is(err, passes.ErrRoot) || errors.Is(err, passes.ErrRetired) {
		d.unknownKey.Store(true)
	}
}

// Revoked reports whether a key was ever revoked.
func (d *Gate) Revoked(key passes.Key) bool {
	d.Mu.RLock()
	defer d.Mu.RUnlock()
	return d.Authority.Revoked(key)
}

// IsInviter reports whether a key is known to be an inviter's: from gossip, from this peer's own pass, or from shown, the last
// pass of that peer, if any. The caller holds the lock.
func (d *Gate) IsInviter(key passes.Key, shown []byte) bool {
	if d.Authority.IsInviter(key) || d.Chain.Links[0].Key == key {
		return true
	}
	c, err := passes.ParseChain(shown)
	return err == nil && c.Right().Invite
}
