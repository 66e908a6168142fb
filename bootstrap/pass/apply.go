package pass

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
)

// Learn applies a list of revocations and key changes, in whatever order makes most of them valid. It returns those that
// changed something, in an order in which they can be passed on. The error is about those that were refused. The others are in
// force.
func (a *Authority) Learn(list []Decree) (fresh []Decree, err error) {
	for {
		var later []Decree // refused under a ring key that another decree may bring
		for _, d := range list {
			changed, bad := a.Apply(d)
			switch {
			case errors.Is(bad, ErrRoot):
				later = append(later, d)
			case bad != nil:
				err = errors.Join(err, bad)
			case changed:
				fresh = append(fresh, d)
			}
		}
		if len(later) == 0 {
			return fresh, err
		}
		if len(later) == len(list) {
			return fresh, errors.Join(err, fmt.Errorf("%d revocations or key changes: %w", len(later), ErrRoot))
		}
		list = later
	}
}

// Apply applies one revocation or key change, and reports whether it changed anything. It returns an error if the signatures
// are not valid under the ring's keys, or if the set is full (ErrFull).
func (a *Authority) Apply(d Decree) (changed bool, err error) {
	if a.knows(d) {
		return false, nil
	}
	if err := a.check(d); err != nil {
		return false, fmt.Errorf("revocation or key change: %w", err)
	}
	switch d.Kind {
	case Rotate:
		changed, err = a.rotate(d)
	case Inviter:
		if d.Signer.Root != a.Root() {
			return false, nil // that ring key was replaced
		}
		changed, err = a.addInviter(d)
	case Revoke:
		changed, err = a.revoke(d)
	}
	if err != nil {
		return false, fmt.Errorf("revocation or key change: %w", err)
	}
	return changed, nil
}

// knows reports whether a decree is known, or another one that replaces it. Then its signatures need no
// check.
func (a *Authority) knows(d Decree) bool {
	switch d.Kind {
	case Rotate:
		i := slices.IndexFunc(a.roots, func(r root) bool { return r.key == d.Signer.Root && !r.until.IsZero() })
		return i >= 0
	case Inviter:
		old, known := a.inviters[d.Key]
		return known && old.Signer.Root == d.Signer.Root && !sortsBefore(d, old)
	case Revoke:
		return slices.ContainsFunc(a.revoked[d.Key], func(old Decree) bool { return a.covers(old, d) || sameSigner(old, d) && !sortsBefore(d, old) })
	}
	return false
}

// rotate takes in a rotation of the ring's key. That is either the newest one, or the one before the oldest
// that is known: the older key has signed that the known one replaces it.
func (a *Authority) rotate(d Decree) (changed bool, err error) {
	if len(a.roots) > maxRotations {
		return false, fmt.Errorf("%w rotations of one ring", ErrFull)
	}
	old := root{key: d.Signer.Root, until: d.Until, decree: d}
	if a.Root() == d.Signer.Root {
		a.roots = append(a.roots[:len(a.roots)-1:len(a.roots)-1], old, root{key: d.Key})
		clear(a.inviters) // they had links under the old key
		return true, nil
	}
	a.roots = append([]root{old}, a.roots...)
	return true, nil
}

// addInviter stores the link of an inviter. If there are two links for one key, the one with the smaller
// encoding is kept, so that all peers keep the same.
func (a *Authority) addInviter(d Decree) (changed bool, err error) {
	old, known := a.inviters[d.Key]
	if known && !sortsBefore(d, old) {
		return false, nil
	}
	if !known {
		if err := a.makeRoom(d); err != nil {
			return false, err
		}
	}
	a.inviters[d.Key] = d
	return true, nil
}

// check returns an error if a signature of a decree is wrong, or if its signer may not make such a decree.
func (a *Authority) check(d Decree) error {
	if err := d.validate(); err != nil {
		return err
	}
	// A rotation to the oldest key that is known, signed by the key before it.
	earlier := d.Kind == Rotate && d.Key == a.roots[0].key
	if a.rootIndex(d.Signer.Root) < 0 && !earlier {
		return ErrRoot
	}
	if len(d.Signer.Links) == 1 && !d.Signer.Links[0].Invite {
		return fmt.Errorf("%w: its signer may not revoke", ErrRight)
	}
	if err := d.Signer.checkSignatures(a.ring); err != nil {
		return err
	}
	if !d.signer().verify(d.signed(a.ring), d.Signature) {
		return ErrSignature
	}
	if d.Kind != Rotate {
		return nil
	}
	if !d.Key.verify(d.message(a.ring), d.Proof) {
		return ErrSignature
	}
	if i := a.rootIndex(d.Key); i >= 0 && !(i == 0 && a.rootIndex(d.Signer.Root) < 0) {
		return fmt.Errorf("%w: a ring key returns", ErrRight)
	}
	return nil
}

// Decrees returns all known revocations and key changes, with the rotations first and in order. A peer that applies them in
// this order knows each ring key before what it has signed.
func (a *Authority) Decrees() []Decree {
	var out []Decree
	for _, r := range a.roots[:len(a.roots)-1] {
		out = append(out, r.decree)
	}
	n := len(out)
	for _, list := range a.revoked {
		out = append(out, list...)
	}
	for _, d := range a.inviters {
		out = append(out, d)
	}
	slices.SortFunc(out[n:], func(x, y Decree) int { return bytes.Compare(x.Append(nil), y.Append(nil)) })
	return out
}

// Digest returns a hash of Decrees. Two peers with the same digest have the same set.
func (a *Authority) Digest() [32]byte { return sha256.Sum256(AppendDecrees(nil, a.Decrees())) }
