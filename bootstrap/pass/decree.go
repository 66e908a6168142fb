package pass

import (
	"errors"
	"fmt"
	"time"
)

// Kind says what a Decree does.
type Kind uint8

// The kinds.
const (
	Revoke  Kind = 1 // Key is out of the ring for good
	Rotate  Kind = 2 // Key replaces the ring's key
	Inviter Kind = 3 // Key belongs to an inviter; the ring's key Signer.Root signed its link
)

// MaxDecrees is how many revocations and key changes a ring can have.
const MaxDecrees = 4096

// maxDecree is the size of the largest encoded decree, in bytes.
const maxDecree = 1 + 1 + 32 + 8 + 34 + linkSize + 2*64

// Decree is a revocation, a key change, or the announcement of an inviter: a signed statement about who may be in the ring,
// which all peers obey.
type Decree struct {
	Kind   Kind
	Key    Key
	Issued time.Time
	// Until is when passes under the old ring key end, for a rotation, or when the link of an inviter ends.
	// It is zero otherwise, and for a link that does not end.
	Until time.Time
	// Signer says who signed the decree. Without links that is the ring key Signer.Root. Otherwise it has
	// the link of an inviter.
	Signer    Chain
	Signature Signature // by Signer; for an inviter, the signature of its link
	Proof     Signature // by Key, to prove that somebody has it; only for a rotation
}

// RevokeByRing returns the revocation of key by the ring's key root. sign signs with root.
func RevokeByRing(ring [32]byte, root, key Key, now time.Time, sign Sign) (Decree, error) {
	return Decree{Kind: Revoke, Key: key, Issued: whole(now), Signer: Chain{Root: root}}.sign(ring, sign)
}

// RevokeByInviter returns the revocation of key by an inviter. sign signs with the inviter's key.
func RevokeByInviter(ring [32]byte, inviter Chain, key Key, now time.Time, sign Sign) (Decree, error) {
	return Decree{Kind: Revoke, Key: key, Issued: whole(now), Signer: inviter}.sign(ring, sign)
}

// RotateTo returns the key change by which next replaces the ring's key root. old signs with root, and fresh with next. Passes
// under root stay valid until the given time.
func RotateTo(ring [32]byte, root, next Key, now, until time.Time, old, fresh Sign) (Decree, error) {
	d := Decree{Kind: Rotate, Key: next, Issued: whole(now), Until: whole(until), Signer: Chain{Root: root}}
	d, err := d.sign(ring, old)
	if err != nil {
		return Decree{}, err
	}
	if d.Proof, err = fresh.make(d.message(ring)); err != nil {
		return Decree{}, fmt.Errorf("sign revocation or key change: %w", err)
	}
	return d, nil
}

// sign checks the fields of the decree, and signs it.
func (d Decree) sign(ring [32]byte, sign Sign) (Decree, error) {
	err := errors.Join(d.validate(), checkTime("issued", d.Issued), checkTime("until", d.Until))
	if err == nil {
		d.Signature, err = sign.make(d.message(ring))
	}
	if err != nil {
		return Decree{}, fmt.Errorf("sign revocation or key change: %w", err)
	}
	return d, nil
}

// message returns the bytes of the decree that are signed: everything but the signatures.
func (d Decree) message(ring [32]byte) []byte {
	b := d.Append(nil)
	return message("decree/1", ring, b[:len(b)-d.tail()])
}

// tail returns the size of the signatures at the end of the encoding.
func (d Decree) tail() int {
	if d.Kind == Rotate {
		return 2 * len(Signature{})
	}
	return len(Signature{})
}

// signer returns the key that signed the decree.
func (d Decree) signer() Key {
	if len(d.Signer.Links) == 0 {
		return d.Signer.Root
	}
	return d.Signer.last().Key
}

// validate returns an error if the fields do not fit the kind of the decree.
func (d Decree) validate() error {
	switch {
	case d.Kind == Revoke && d.Until.IsZero() && len(d.Signer.Links) <= 1:
		return nil
	case d.Kind == Inviter && len(d.Signer.Links) == 0:
		return nil
	case d.Kind == Rotate && d.Until.After(d.Issued) && len(d.Signer.Links) == 0 && d.Key != d.Signer.Root:
		return nil
	default:
		return fmt.Errorf("%w: a revocation or key change of kind %d with these fields", ErrMalformed, d.Kind)
	}
}

// Append appends the decree's encoding to b.
func (d Decree) Append(b []byte) []byte {
	b = append(b, format, byte(d.Kind))
	b = append(b, d.Key[:]...)
	b = appendTime(b, d.Issued)
	b = appendTime(b, d.Until)
	b = d.Signer.Append(b)
	b = append(b, d.Signature[:]...)
	if d.Kind == Rotate {
		b = append(b, d.Proof[:]...)
	}
	return b
}

// ParseDecree undoes Append. Nothing in the result is verified. Its errors wrap ErrMalformed.
func ParseDecree(b []byte) (Decree, error) {
	in := decoder{b: b}
	in.format("revocation or key change")
	d := Decree{Kind: Kind(in.byte()), Key: in.key(), Issued: in.time(), Until: in.time(), Signer: in.chain(), Signature: in.signature()}
	if d.Kind == Rotate {
		d.Proof = in.signature()
	}
	err := in.end()
	if err == nil {
		err = d.validate()
	}
	if err != nil {
		return Decree{}, fmt.Errorf("parse revocation or key change: %w", err)
	}
	return d, nil
}

// MaxDecreesBytes is how many bytes AppendDecrees appends at most.
const MaxDecreesBytes = MaxDecrees * (2 + maxDecree)

// AppendDecrees appends the encoding of a list to b. Each item has its length in two bytes in front.
func AppendDecrees(b []byte, list []Decree) []byte {
	for _, d := range list {
		at := len(b)
		b = d.Append(append(b, 0, 0))
		n := len(b) - at - 2
		b[at], b[at+1] = byte(n>>8), byte(n)
	}
	return b
}

// ParseDecrees undoes AppendDecrees. More than MaxDecrees are an error.
func ParseDecrees(b []byte) ([]Decree, error) {
	var list []Decree
	for len(b) > 0 {
		if len(list) == MaxDecrees {
			return nil, fmt.Errorf("parse revocations and key changes: %w", ErrFull)
		}
		if len(b) < 2 || len(b)-2 < int(b[0])<<8|int(b[1]) {
			return nil, fmt.Errorf("parse revocations and key changes: %w: ends early", ErrMalformed)
		}
		n := int(b[0])<<8 | int(b[1])
		d, err := ParseDecree(b[2 : 2+n])
		if err != nil {
			return nil, err
		}
		list = append(list, d)
		b = b[2+n:]
	}
	return list, nil
}
