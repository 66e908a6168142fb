package access

import (
	"context"
	"errors"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
)

// Learn takes in decrees that others made: revocations, keys of the ring, and links of inviters.
// Valid ones are in force at once. Learn returns those that were new once they are saved. It also
// saves what an earlier call could not.
func (d *Gate) Learn(ctx context.Context, list []passes.Decree) (fresh []passes.Decree, err error) {
	return d.learnFor(ctx, list, func() {})
}

// learnFor is Learn for a handler. It calls wait before it waits for another caller or for the
// disk, so that the handler can give its worker back.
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
	// In force: the next check of a pass sees the decrees, whether they can be saved or not.
	d.Mu.Lock()
	before := d.Authority.Root()
	fresh, err = d.Authority.Learn(list)
	if len(fresh) > 0 {
		d.cacheDecrees()
	}
	all, root := d.decrees, d.Authority.Root()
	d.Mu.Unlock()
	// On disk: all of them are written, and so are those that an earlier call could not write.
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

// cacheDecrees keeps the list of decrees and its digest for Decrees and Digest, which other peers
// may ask for at any rate. The caller holds the lock.
func (d *Gate) cacheDecrees() { d.decrees, d.digest = d.Authority.Decrees(), d.Authority.Digest() }

// Decrees returns all decrees that this peer knows, and their digest. The caller must not change
// the list.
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

// decreesFor returns the decrees that a peer with a pass has to know before it can meet others.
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

// IsInviter reports whether a key is known as that of an inviter, by the decrees, by this peer's
// own pass, or by the pass that the peer showed last, if there is one. The caller holds the lock.
func (d *Gate) IsInviter(key passes.Key, shown []byte) bool {
	if d.Authority.IsInviter(key) || d.Chain.Links[0].Key == key {
		return true
	}
	c, err := passes.ParseChain(shown)
	return err == nil && c.Right().Invite
}
