package pass

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// InviterOf returns the announcement of an inviter, whose pass is c. After a key change, such announcements keep the passes
// valid that the inviter has signed.
func InviterOf(c Chain) (Decree, error) {
	if len(c.Links) != 1 || !c.Links[0].Invite {
		return Decree{}, fmt.Errorf("tell of an inviter: %w: the chain is not an inviter's", ErrRight)
	}
	l := c.Links[0]
	return Decree{
		Kind: Inviter, Key: l.Key, Issued: l.Issued, Until: l.Expires, Signer: Chain{Root: c.Root}, Signature: l.Signature,
	}, nil
}

// inviterLink returns the link of the inviter that the decree tells of.
func (d Decree) inviterLink() Link {
	return Link{Key: d.Key, Right: Right{Role: Member, Invite: true}, Issued: d.Issued, Expires: d.Until, Signature: d.Signature}
}

// signed returns the bytes that Signature signs.
func (d Decree) signed(ring [32]byte) []byte {
	if d.Kind == Inviter {
		return d.inviterLink().message(ring, d.Signer.Root)
	}
	return d.message(ring)
}

// Renew returns the pass c under the ring's present key, if it is under an older one and its inviter has a
// link under the present key. Otherwise it returns c. The links that an inviter signed do not name the
// ring's key, so they stay valid.
func (a *Authority) Renew(c Chain) Chain {
	if c.Root == a.Root() || len(c.Links) == 0 || !c.Links[0].Invite {
		return c
	}
	d, ok := a.inviters[c.Links[0].Key]
	if !ok {
		return c
	}
	out := Chain{Root: a.Root(), Links: slices.Clone(c.Links)}
	out.Links[0] = d.inviterLink()
	return out
}

// InviterPass returns the pass that follows from the announcement of an inviter, and whether there is one. By it a member that the
// ring's key has made an inviter gets its new pass.
func (a *Authority) InviterPass(key Key) (Chain, bool) {
	d, ok := a.inviters[key]
	if !ok {
		return Chain{}, false
	}
	return Chain{Root: a.Root(), Links: []Link{d.inviterLink()}}, true
}

// Inviters returns the keys of all announced inviters, in order.
func (a *Authority) Inviters() []Key {
	return slices.SortedFunc(maps.Keys(a.inviters), Key.compare)
}

// Rotation returns the decrees that replace the ring's key with next. old signs with the present key, and
// fresh with next. The decrees say the following:
//
//   - Passes under the old key stay valid until the given time.
//   - The inviters, except those that were revoked, have links under the new key. That also makes
//     the passes valid that they signed.
//   - Whoever was revoked stays revoked.
func (a *Authority) Rotation(next Key, inviters []Key, now, until time.Time, old, fresh Sign) ([]Decree, error) {
	d, err := RotateTo(a.ring, a.Root(), next, now, until, old, fresh)
	if err != nil {
		return nil, err
	}
	list := []Decree{d}
	generation := len(a.roots) - 1
	for _, key := range inviters {
		if a.isRevoked(key, generation, true) {
			continue
		}
		c, err := NewChain(a.ring, next, Link{Key: key, Right: Right{Role: Member, Invite: true}, Issued: now}, fresh)
		if err != nil {
			return nil, err
		}
		d, err := InviterOf(c)
		if err != nil {
			return nil, err
		}
		list = append(list, d)
	}
	for _, key := range a.revokedKeys() {
		if slices.Contains(inviters, key) && !a.isRevoked(key, generation, true) {
			continue // inviters cannot revoke each other
		}
		d, err := RevokeByRing(a.ring, next, key, a.revokedAt(key, now), fresh)
		if err != nil {
			return nil, err
		}
		list = append(list, d)
	}
	return list, nil
}

// Repeat returns the revocations that an inviter made under older keys of the ring, signed again under the
// present one. Whoever rotated the key may not have known them. inviter is the inviter's pass under the
// present key, and sign signs with the inviter's key.
func (a *Authority) Repeat(inviter Chain, now time.Time, sign Sign) ([]Decree, error) {
	var list []Decree
	generation := len(a.roots) - 1
	for _, key := range a.revokedKeys() {
		mine := slices.ContainsFunc(a.revoked[key], func(d Decree) bool {
			return !d.byRing() && d.signer() == inviter.last().Key
		})
		if !mine || a.isRevoked(key, generation, false) {
			continue
		}
		d, err := RevokeByInviter(a.ring, inviter, key, a.revokedAt(key, now), sign)
		if err != nil {
			return nil, err
		}
		list = append(list, d)
	}
	return list, nil
}

// These bound what Introduce returns, because it has to fit into an answer to a stranger.
const (
	maxIntroducedKeys     = 4
	maxIntroducedInviters = 8
)

// Introduce returns what a peer must know before it can connect to others: the last key changes, and some links of inviters. c
// is the peer's pass, and the link of its own inviter comes first. It learns the rest from other peers.
func (a *Authority) Introduce(c Chain) []Decree {
	var list []Decree
	for _, r := range a.roots[max(0, len(a.roots)-1-maxIntroducedKeys) : len(a.roots)-1] {
		list = append(list, r.decree)
	}
	keys := a.Inviters()
	if len(c.Links) > 0 {
		own := c.Links[0].Key
		slices.SortStableFunc(keys, func(x, y Key) int { return differ(x, own) - differ(y, own) })
	}
	for _, key := range keys[:min(len(keys), maxIntroducedInviters)] {
		list = append(list, a.inviters[key])
	}
	return list
}

// differ returns 0 if both keys are the same, and 1 otherwise. It is for sorting.
func differ(x, y Key) int {
	if x == y {
		return 0
	}
	return 1
}

// IsInviter reports whether the key was announced as an inviter's.
func (a *Authority) IsInviter(key Key) bool {
	_, ok := a.inviters[key]
	return ok
}

// Rotated returns when the ring's key was replaced last, and until when passes under the one before are
// valid. Both are zero if that never happened.
func (a *Authority) Rotated() (issued, until time.Time) {
	if len(a.roots) < 2 {
		return time.Time{}, time.Time{}
	}
	last := a.roots[len(a.roots)-2]
	return last.decree.Issued, last.until
}
