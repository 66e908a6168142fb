package pass

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"time"
)

// These bound the decrees, beside MaxDecrees. Decrees of inviters never take room from those of ring keys,
// and one inviter leaves room for others.
const (
	maxRotations  = 64             // rotations of the ring's key
	maxByInviter  = 256            // revocations by one inviter
	maxByInviters = MaxDecrees / 2 // revocations by all inviters together
)

// sortsBefore is an order of decrees that is the same at all peers.
func sortsBefore(x, y Decree) bool { return bytes.Compare(x.Append(nil), y.Append(nil)) < 0 }

// byRing reports whether a ring key signed the decree, and not an inviter.
func (d Decree) byRing() bool { return len(d.Signer.Links) == 0 }

// sameSigner reports whether two revocations of a key have the same signer, under the same ring key. Only
// one of them is kept.
func sameSigner(x, y Decree) bool { return x.signer() == y.signer() && x.Signer.Root == y.Signer.Root }

// covers reports whether the revocation x makes the revocation y of the same key superfluous. That is so if
// x is under a newer ring key, or is signed by the same ring key under which an inviter signed y. What an
// inviter signed never covers what a ring key signed.
func (a *Authority) covers(x, y Decree) bool {
	if !x.byRing() && y.byRing() {
		return false
	}
	i, j := a.rootIndex(x.Signer.Root), a.rootIndex(y.Signer.Root)
	return j >= 0 && (i > j || i == j && x.byRing() && !y.byRing()) // if y's ring key is not known yet, neither is the order
}

// revoke takes in a revocation that is not known.
func (a *Authority) revoke(d Decree) (changed bool, err error) {
	kept := slices.DeleteFunc(slices.Clone(a.revoked[d.Key]), func(old Decree) bool { return a.covers(d, old) || sameSigner(d, old) })
	was := a.revoked[d.Key]
	a.setRevoked(d.Key, kept) // those that the new one replaces make room
	if err := a.makeRoom(d); err != nil {
		a.setRevoked(d.Key, was)
		return false, err
	}
	a.setRevoked(d.Key, append(slices.Clip(a.revoked[d.Key]), d))
	return true, nil
}

// setRevoked sets the revocations of a key, and updates the counts.
func (a *Authority) setRevoked(key Key, list []Decree) {
	a.addToCounts(a.revoked[key], -1)
	a.addToCounts(list, 1)
	if len(list) == 0 {
		delete(a.revoked, key)
		return
	}
	a.revoked[key] = list
}

// addToCounts adds n to the counts for each revocation in a list.
func (a *Authority) addToCounts(list []Decree, n int) {
	for _, d := range list {
		if d.byRing() {
			a.byRings += n
			continue
		}
		a.byInviters += n
		if a.byInviter[d.signer()] += n; a.byInviter[d.signer()] == 0 {
			delete(a.byInviter, d.signer())
		}
	}
}

// makeRoom makes room for one more decree, or returns ErrFull. If an inviter, or all of them together, have
// too many revocations, those that were issued first are kept. So all peers keep the same ones, in whatever
// order they arrive.
func (a *Authority) makeRoom(d Decree) error {
	const most = MaxDecrees - maxRotations
	rings := a.byRings + len(a.inviters)
	switch {
	case d.byRing() && rings >= most:
		return fmt.Errorf("%w revocations and key changes signed by the ring's key", ErrFull)
	case d.byRing() && rings+a.byInviters >= most:
		a.drop(a.newest(func(Decree) bool { return true }))
	case d.byRing():
	case a.byInviter[d.signer()] >= maxByInviter:
		last := a.newest(func(old Decree) bool { return old.signer() == d.signer() })
		if !issuedBefore(d, last) {
			return fmt.Errorf("%w revocations by one inviter", ErrFull)
		}
		a.drop(last)
	case a.byInviters >= min(maxByInviters, most-rings):
		if a.byInviters == 0 {
			return fmt.Errorf("%w revocations and key changes signed by the ring's key", ErrFull)
		}
		last := a.newest(func(Decree) bool { return true })
		if !issuedBefore(d, last) {
			return fmt.Errorf("%w revocations by inviters", ErrFull)
		}
		a.drop(last)
	}
	return nil
}

// newest returns the latest revocation by an inviter for which counts returns true. There has to be one.
func (a *Authority) newest(counts func(Decree) bool) (last Decree) {
	for _, list := range a.revoked {
		for _, d := range list {
			if !d.byRing() && counts(d) && (last.Kind == 0 || issuedBefore(last, d)) {
				last = d
			}
		}
	}
	return last
}

// issuedBefore orders revocations by the time when they were issued.
func issuedBefore(x, y Decree) bool {
	if !x.Issued.Equal(y.Issued) {
		return x.Issued.Before(y.Issued)
	}
	return sortsBefore(x, y)
}

// drop removes a revocation.
func (a *Authority) drop(d Decree) {
	a.setRevoked(d.Key, slices.DeleteFunc(slices.Clone(a.revoked[d.Key]), func(old Decree) bool { return sameSigner(old, d) }))
}

// isRevoked reports whether a key is revoked in a pass under the ring key with the index generation. direct
// says that this ring key signed the link of the key itself, and not an inviter. Only a ring key can revoke
// such a link. A revocation is valid for passes under its own ring key and under older ones.
func (a *Authority) isRevoked(key Key, generation int, direct bool) bool {
	return slices.ContainsFunc(a.revoked[key], func(d Decree) bool {
		return a.rootIndex(d.Signer.Root) >= generation && (d.byRing() || !direct)
	})
}

// Revoked reports whether the key was ever revoked.
func (a *Authority) Revoked(key Key) bool { return len(a.revoked[key]) > 0 }

// LastRevoked returns when the last revocation was issued, or zero if there is none. A token contains this
// time, and later revocations void it.
func (a *Authority) LastRevoked(now time.Time) time.Time { return a.lastRevoked(0, now) }

// NextRevocation returns the time to issue a new revocation at. That is now, or later if another revocation
// has a later time. So it voids all tokens whose makers knew only the others, whatever their clocks say.
func (a *Authority) NextRevocation(now time.Time) time.Time {
	if last := a.LastRevoked(now); !whole(now).After(last) {
		return last.Add(time.Second)
	}
	return now
}

// lastRevoked is LastRevoked for passes under the ring key with the index generation.
func (a *Authority) lastRevoked(generation int, now time.Time) (last time.Time) {
	for _, list := range a.revoked {
		for _, d := range list {
			if a.rootIndex(d.Signer.Root) >= generation && a.isTimely(d, now) && d.Issued.After(last) {
				last = d.Issued
			}
		}
	}
	return last
}

// isTimely reports whether the time of a revocation can be trusted: it is not in the future, or the ring's
// key signed it. Otherwise an inviter could issue one so late that no other comes after it.
func (a *Authority) isTimely(d Decree, now time.Time) bool {
	return d.Issued.Sub(now) <= Skew || d.byRing() && d.Signer.Root == a.Root()
}

// revokedAt returns when a key was revoked, as far as that can be trusted. A revocation that is signed
// again keeps this time, so that it voids no further tokens.
func (a *Authority) revokedAt(key Key, now time.Time) time.Time {
	var last time.Time
	for _, d := range a.revoked[key] {
		if a.isTimely(d, now) && d.Issued.After(last) {
			last = d.Issued
		}
	}
	if last.IsZero() {
		return now
	}
	return last
}

// revokedKeys returns all keys that were ever revoked, in order.
func (a *Authority) revokedKeys() []Key {
	return slices.SortedFunc(maps.Keys(a.revoked), Key.compare)
}
