package pass

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/chord"
)

// Key is an Ed25519 public key, of a ring or of a peer.
type Key [ed25519.PublicKeySize]byte

// idPrefix is what a libp2p peer ID has before the Ed25519 key: the header of an identity multihash, and
// that of a protobuf with the type of the key.
const idPrefix = "\x00\x24\x08\x01\x12\x20"

// KeyOf returns the key in a peer ID. It is an error if that is not an Ed25519 key.
func KeyOf(id chord.PeerID) (Key, error) {
	if len(id) != len(idPrefix)+len(Key{}) || id[:len(idPrefix)] != idPrefix {
		return Key{}, errors.New("the peer ID holds no Ed25519 key")
	}
	return Key([]byte(id[len(idPrefix):])), nil
}

// PeerID returns the ID of the peer with this key.
func (k Key) PeerID() chord.PeerID { return chord.PeerID(idPrefix + string(k[:])) }

// compare orders keys by their bytes.
func (k Key) compare(other Key) int { return bytes.Compare(k[:], other[:]) }

// Sign signs a message with a private key, like the method Sign of libp2p's keys.
type Sign func(message []byte) ([]byte, error)

// Role is what a peer may do in the ring. Each role includes those before it. The numbers are sent to other
// peers, and are the same as in package rpc.
type Role uint8

// The roles.
const (
	Read   Role = 1 + iota // read keys
	Submit                 // read and write keys, submit tasks
	Member                 // be a peer of the ring: hold keys, run tasks
)

// roleNames are the names of the roles.
var roleNames = [...]string{Read: "read", Submit: "submit", Member: "member"}

// String returns the role's name.
func (r Role) String() string {
	if r < Read || r > Member {
		return "unknown"
	}
	return roleNames[r]
}

// ParseRole returns the role with a name.
func ParseRole(s string) (Role, error) {
	for r := Read; r <= Member; r++ {
		if roleNames[r] == s {
			return r, nil
		}
	}
	return 0, fmt.Errorf("role %.20q is none of member, submit, read", s)
}

// Right is what a link grants: a role, and whether the key may invite others.
type Right struct {
	Role   Role
	Invite bool
}

// These flags are in the same byte as a role.
const (
	// flagInvite is Right.Invite.
	flagInvite = 1 << 4
	// flagOnce is Token.Once.
	flagOnce = 1 << 5
	// flagBound is Token.Bound.
	flagBound = 1 << 6
	// flagServer is Token.Server.
	flagServer = 1 << 7
	roleMask   = 1<<4 - 1
)

// encode returns the right as one byte.
func (r Right) encode() byte {
	b := byte(r.Role)
	if r.Invite {
		b |= flagInvite
	}
	return b
}

// decodeRight undoes encode. Beside the right, only the allowed flags may be set.
func decodeRight(b, allowed byte) (Right, error) {
	r := Right{Role: Role(b & roleMask), Invite: b&flagInvite != 0}
	if b&^(roleMask|flagInvite|allowed) != 0 {
		return Right{}, fmt.Errorf("%w: unknown flags %#x", ErrMalformed, b)
	}
	return r, r.validate()
}

// validate returns an error if there is no such role, or if one that is not a member may invite.
func (r Right) validate() error {
	if r.Role < Read || r.Role > Member {
		return fmt.Errorf("%w: role %d", ErrMalformed, r.Role)
	}
	if r.Invite && r.Role != Member {
		return fmt.Errorf("%w: an inviter is a member", ErrMalformed)
	}
	return nil
}
