package promotion

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/bootstrap/pass"
)

const (
	format   = 1
	headSize = 1 + 32 + 1 + 8 + 32 + 1 // bytes before the pass
)

// ErrInvalid is the error of a statement that is malformed, or has a wrong signature.
var ErrInvalid = errors.New("invalid promotion")

// Statement says whether a peer is a server.
type Statement struct {
	Peer      pass.Key
	Server    bool
	Issued    int64 // milliseconds since 1970
	Signer    pass.Key
	Pass      []byte // the signer's, encoded; empty in an open ring
	Signature pass.Signature
}

// Sign returns s with its signature. sign signs with the key s.Signer.
func (s Statement) Sign(ring [32]byte, sign pass.Sign) (Statement, error) {
	b, err := sign(s.message(ring))
	if err != nil {
		return Statement{}, fmt.Errorf("sign promotion: %w", err)
	}
	copy(s.Signature[:], b)
	return s, s.verify(ring)
}

// verify returns an error if no peer may accept s, whatever it knows.
func (s Statement) verify(ring [32]byte) error {
	switch {
	case s.Server && s.Signer == s.Peer:
		return fmt.Errorf("%w: a peer says it of itself", ErrInvalid)
	case !ed25519.Verify(s.Signer[:], s.message(ring), s.Signature[:]):
		return fmt.Errorf("%w: its signature is wrong", ErrInvalid)
	}
	return nil
}

// message returns the bytes that are signed.
func (s Statement) message(ring [32]byte) []byte {
	b := Append(nil, s)
	return slices.Concat([]byte("chorus/promotion/1\x00"), ring[:], b[:len(b)-len(s.Signature)])
}

// compare orders statements from the earliest to the latest, in the same way at all peers.
func compare(a, b Statement) int {
	switch {
	case a.Issued < b.Issued:
		return -1
	case a.Issued > b.Issued:
		return 1
	}
	return bytes.Compare(a.Signature[:], b.Signature[:])
}

// Judge returns a function that reports whether a closed ring accepts a statement's signer, and has not revoked its peer. The
// function checks each pass once, so it is only good for the moment.
func Judge(a *pass.Authority, now time.Time) func(Statement) bool {
	invites := make(map[string]bool)
	return func(s Statement) bool {
		signer := string(s.Signer[:]) + string(s.Pass)
		ok, known := invites[signer]
		if !known {
			if c, err := pass.ParseChain(s.Pass); err == nil {
				right, err := a.Verify(c, s.Signer, now)
				ok = err == nil && right.Invite
			}
			invites[signer] = ok
		}
		return ok && !a.Revoked(s.Peer)
	}
}

// Append appends the encoding of statements to b.
func Append(b []byte, list ...Statement) []byte {
	for _, s := range list {
		server := byte(0)
		if s.Server {
			server = 1
		}
		b = append(append(append(b, format), s.Peer[:]...), server)
		b = binary.BigEndian.AppendUint64(b, uint64(s.Issued))
		b = append(append(b, s.Signer[:]...), byte(len(s.Pass)))
		b = append(append(b, s.Pass...), s.Signature[:]...)
	}
	return b
}

// Parse undoes Append, for up to Max statements. Nothing in the result is verified.
func Parse(b []byte) (list []Statement, err error) {
	for len(b) > 0 {
		switch {
		case len(list) == Max:
			return nil, fmt.Errorf("%w: more than %d", ErrInvalid, Max)
		case b[0] != format:
			return nil, fmt.Errorf("%w: format %d, this version knows format %d", ErrInvalid, b[0], format)
		case len(b) < headSize || len(b) < headSize+int(b[headSize-1])+ed25519.SignatureSize:
			return nil, fmt.Errorf("%w: it ends early", ErrInvalid)
		case b[33] > 1 || b[headSize-1] > maxPass:
			return nil, fmt.Errorf("%w: a field is out of range", ErrInvalid)
		}
		end := headSize + int(b[headSize-1])
		list = append(list, Statement{
			Peer: pass.Key(b[1:33]), Server: b[33] == 1, Issued: int64(binary.BigEndian.Uint64(b[34:42])), Signer: pass.Key(b[42:74]),
			Pass: bytes.Clone(b[headSize:end]), Signature: pass.Signature(b[end:]),
		})
		b = b[end+ed25519.SignatureSize:]
	}
	return list, nil
}

// maxPass bounds the bytes of a signer's pass.
const maxPass = byte(pass.MaxChain)
