package bootstrap

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
)

// KeyOf returns the public key that belongs to an Ed25519 private key.
func KeyOf(key crypto.PrivKey) (pass.Key, error) {
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return pass.Key{}, fmt.Errorf("derive key: %w", err)
	}
	return pass.KeyOf(chord.PeerID(id))
}

// NewClosedRing makes a closed ring with a new ID. It also returns the ring's private key, by which members
// are admitted and revoked.
func NewClosedRing(name string, shards, replicas, successors int, now time.Time) (Ring, crypto.PrivKey, error) {
	private, err := NewIdentity(nil)
	if err != nil {
		return Ring{}, nil, err
	}
	key, err := KeyOf(private)
	if err != nil {
		return Ring{}, nil, err
	}
	r, err := NewRing(name, key, shards, replicas, successors, now)
	return r, private, err
}

// NewPass returns the pass of a ring's first peer. It is signed with the ring's key, and allows the peer to
// invite others.
func NewPass(ring Ring, ringKey, identity crypto.PrivKey, now time.Time) (pass.Chain, error) {
	self, err := KeyOf(identity)
	if err != nil {
		return pass.Chain{}, err
	}
	root, err := KeyOf(ringKey)
	if err != nil {
		return pass.Chain{}, err
	}
	return pass.NewChain(ring.ID, root, pass.Link{Key: self, Right: pass.Right{Role: pass.Member, Invite: true}, Issued: now}, ringKey.Sign)
}

// CreateClosed makes the home that of the first peer of a closed ring r. It stores the ring's key, the
// peer's pass, and the description of the ring.
func (h *Home) CreateClosed(r Ring, ringKey crypto.PrivKey, now time.Time) error {
	if err := h.vacant(); err != nil {
		return err
	}
	if err := h.clear(); err != nil {
		return err
	}
	identity, err := h.Identity()
	if err != nil {
		return err
	}
	chain, err := NewPass(r, ringKey, identity, now)
	if err != nil {
		return err
	}
	// The key gets its final name last. If this breaks off, the home either has neither a ring nor a ring's
	// key, or RingKey finishes the work.
	if err := h.SaveNextRingKey(ringKey); err != nil {
		return err
	}
	if err := h.SavePass(chain); err != nil {
		return err
	}
	if err := h.saveRing(r); err != nil {
		return err
	}
	return h.replaceRingKey()
}

// RingKey returns the private key of the ring, nil if the home does not have it. root is the public key
// that is valid now. If the ring's key was being replaced when the peer stopped, root decides which of the
// two keys counts.
func (h *Home) RingKey(root pass.Key) (crypto.PrivKey, error) {
	const fix = "restore it from a backup, or remove it: the peer runs without it"
	next, err := h.readKey(nextKeyFile, fix)
	if err == nil {
		if key, err := KeyOf(next); err == nil && key == root {
			return next, h.replaceRingKey()
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	key, err := h.readKey(RingKeyFile, fix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if public, err := KeyOf(key); err != nil || public != root {
		return nil, err // the key was replaced at another peer, or belongs to another ring
	}
	return key, nil
}

// NextRingKey returns the key that SaveNextRingKey has stored, nil if there is none.
func (h *Home) NextRingKey() (crypto.PrivKey, error) {
	key, err := h.readKey(nextKeyFile, "restore it from a backup, or remove it: it is no ring's key yet")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return key, err
}

// SaveNextRingKey stores the key that will replace the ring's key. Both exist until replaceRingKey.
func (h *Home) SaveNextRingKey(key crypto.PrivKey) error { return h.writeKey(nextKeyFile, key) }

// replaceRingKey makes the key of SaveNextRingKey the ring's key.
func (h *Home) replaceRingKey() error { return h.rename(nextKeyFile, RingKeyFile) }

// Pass returns the pass by which this peer is let into its closed ring.
func (h *Home) Pass() (pass.Chain, error) {
	b, err := h.read(PassFile, pass.MaxChain)
	var c pass.Chain
	if err == nil {
		c, err = pass.ParseChain(b)
	}
	if err != nil {
		return pass.Chain{}, &Error{
			Code: CodeBadHome, Message: fmt.Sprintf("read %s: %v", h.Path(PassFile), withoutPath(err)), Err: err,
			Fix: "restore it from a backup; or remove ring.json beside it and join again with a token",
		}
	}
	return c, nil
}

// SavePass stores the pass by which this peer is let in.
func (h *Home) SavePass(c pass.Chain) error { return h.write(PassFile, c.Append(nil)) }

// Authority returns what the home knows about who may be in ring r: the ring's key, the revocations and the
// key changes.
func (h *Home) Authority(r Ring) (*pass.Authority, error) {
	a := pass.NewAuthority(r.ID, r.Key)
	b, err := h.read(DecreesFile, pass.MaxDecreesBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	var list []pass.Decree
	if err == nil {
		list, err = pass.ParseDecrees(b)
	}
	if err == nil {
		_, err = a.Learn(list)
	}
	if err != nil {
		return nil, &Error{
			Code: CodeBadHome, Message: fmt.Sprintf("read %s: %v", h.Path(DecreesFile), withoutPath(err)), Err: err,
			Fix: "copy it from the home of another peer of the ring, or remove it: the other peers tell it anew",
		}
	}
	return a, nil
}

// SaveDecrees stores the revocations and key changes that are known.
func (h *Home) SaveDecrees(list []pass.Decree) error {
	return h.write(DecreesFile, pass.AppendDecrees(nil, list))
}

// DropDecrees removes what SaveDecrees has stored. In a home that belongs to no ring yet, that comes from a ring which the peer
// failed to join. It must not apply to the next one.
func (h *Home) DropDecrees() error { return h.remove(DecreesFile) }

// Spent returns the tokens that could be used once and were used at this peer.
func (h *Home) Spent() (*pass.Spent, error) {
	b, err := h.read(SpentFile, 1<<20)
	if errors.Is(err, fs.ErrNotExist) {
		return &pass.Spent{}, nil
	}
	var s *pass.Spent
	if err == nil {
		s, err = pass.ParseSpent(b)
	}
	if err != nil {
		return nil, &Error{
			Code: CodeBadHome, Message: fmt.Sprintf("read %s: %v", h.Path(SpentFile), withoutPath(err)), Err: err,
			Fix: "restore it from a backup; without it, tokens for one use could be used again",
		}
	}
	return s, nil
}

// SaveSpent stores the list of used tokens.
func (h *Home) SaveSpent(s *pass.Spent) error { return h.write(SpentFile, s.Append(nil)) }

// PassError returns an error that explains to people why a pass or token is refused. what names the pass or
// token.
func PassError(what string, err error) *Error {
	e := &Error{Code: CodeRefused, Message: fmt.Sprintf("%s: %v", what, err), Err: err}
	const again = "peer invite (at an inviter of the ring), for a new token"
	switch {
	case errors.Is(err, pass.ErrClock):
		e.Code, e.Fix = CodeBadClock, "set the clock of this machine (date -u shows it), and of the other if that one is wrong"
	case errors.Is(err, pass.ErrExpired), errors.Is(err, pass.ErrRetired):
		e.Code, e.Fix = CodeExpired, again
	case errors.Is(err, pass.ErrSpent):
		e.Code, e.Fix = CodeTokenUsed, again
	case errors.Is(err, pass.ErrVoid):
		e.Code, e.Fix = CodeTokenVoid, again
	case errors.Is(err, pass.ErrRevoked):
		e.Code, e.Fix = CodeRevoked, "who was revoked stays out: join under a new identity (--home DIR) with a new token"
	case errors.Is(err, pass.ErrInviter):
		e.Fix = "use the addresses in the token alone: only the peer that made it redeems it"
	case errors.Is(err, pass.ErrSubject):
		e.Fix = "peer invite --for PEER (at an inviter of the ring), with the ID of the peer that joins"
	}
	return e
}
