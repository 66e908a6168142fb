package pass

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Bounds of a token.
const (
	// maxTokenAddrs is how many addresses a token may have.
	maxTokenAddrs = 8
	// maxTokenAddr is how many bytes an address may have.
	maxTokenAddr = 255
	// MaxToken is the size of the longest token as text, in bytes.
	MaxToken = len(tokenPrefix) + (maxTokenBytes*8+5)/6

	// maxTokenBytes is the same before it is encoded as text.
	maxTokenBytes = 1 + 16 + linkSize + 1 + 4 + 4 + 8 + 32 + 1 + maxTokenAddrs*(1+maxTokenAddr) + 64 + checksumSize
	// checksumSize is the size of the checksum at the end, which finds typing errors.
	checksumSize = 4
	// tokenPrefix begins the text of a token.
	tokenPrefix = "chorus1_"

	// tokenFormat is the first byte of an encoded token. Format 1 had no Known.
	tokenFormat = 2
	// serverFormat is the first byte of a token for servers, and of no other. So earlier releases read the others.
	serverFormat = 3
)

// Nonce is a random number that tells the tokens of an inviter apart.
type Nonce [8]byte

// Token is an invitation: whoever shows it to an inviter gets a pass.
type Token struct {
	Ring    [16]byte // first half of the ring's ID
	Inviter Link     // link of the inviter that made the token, signed by the ring's key
	Right   Right    // what the pass will grant
	Once    bool     // only one peer can use it
	Bound   bool     // only the peer For can use it
	For     Key
	// Server has the inviter that redeems the token promote the peer: it is meant to stay. That is no part of the pass.
	Server  bool
	Expires time.Time
	// Known is the time of the last revocation that the inviter knew when it made the token, see
	// Authority.LastRevoked. A later revocation voids the token, unless it is Bound.
	Known time.Time
	Nonce Nonce
	// Addrs are the addresses of the inviter, as binary multiaddrs.
	Addrs     [][]byte
	Signature Signature // by the inviter
}

// Sign completes and signs a token. sign signs with the key of t.Inviter. It is an error if Redeem would
// refuse the token at any time, or if it has too many addresses.
func (t Token) Sign(ring [32]byte, sign Sign) (Token, error) {
	copy(t.Ring[:], ring[:])
	t.Expires, t.Known = whole(t.Expires), whole(t.Known)
	err := errors.Join(t.validate(), t.Right.validate(), checkTime("expires", t.Expires), checkTime("known", t.Known))
	if err == nil {
		t.Signature, err = sign.make(t.message(ring))
	}
	if err != nil {
		return Token{}, fmt.Errorf("sign token: %w", err)
	}
	return t, nil
}

// validate returns an error if Redeem would refuse the token at any time.
func (t Token) validate() error {
	if !t.Inviter.Invite {
		return fmt.Errorf("%w: its signer may not invite", ErrRight)
	}
	if t.Server && t.Right.Role != Member {
		return fmt.Errorf("%w: a server is a member", ErrMalformed)
	}
	if t.Expires.IsZero() {
		return fmt.Errorf("%w: a token without an end", ErrMalformed)
	}
	if len(t.Addrs) > maxTokenAddrs {
		return fmt.Errorf("%w: %d addresses, at most %d", ErrMalformed, len(t.Addrs), maxTokenAddrs)
	}
	for _, a := range t.Addrs {
		if len(a) == 0 || len(a) > maxTokenAddr {
			return fmt.Errorf("%w: an address of %d bytes", ErrMalformed, len(a))
		}
	}
	return nil
}

// AtInviter reports whether only the inviter that made the token may redeem it. That is so if it is for one
// use or for one peer, because no other inviter knows whether it was used, and if it makes another inviter,
// which needs the ring's key.
func (t Token) AtInviter() bool { return t.Once || t.Bound || t.Right.Invite }

// message returns the bytes of the token that are signed.
func (t Token) message(ring [32]byte) []byte {
	b := t.encode()
	return message("token/1", ring, b[:len(b)-len(t.Signature)])
}

// encode returns the token in binary form.
func (t Token) encode() []byte {
	b := []byte{tokenFormat}
	b = append(b, t.Ring[:]...)
	b = t.Inviter.append(b)
	right := t.Right.encode()
	if t.Once {
		right |= flagOnce
	}
	if t.Bound {
		right |= flagBound
	}
	if t.Server {
		b[0], right = serverFormat, right|flagServer
	}
	b = append(b, right)
	b = appendTime(b, t.Expires)
	b = appendTime(b, t.Known)
	b = append(b, t.Nonce[:]...)
	if t.Bound {
		b = append(b, t.For[:]...)
	}
	b = append(b, byte(len(t.Addrs)))
	for _, a := range t.Addrs {
		b = append(append(b, byte(len(a))), a...)
	}
	return append(b, t.Signature[:]...)
}

// String returns the token as text, of letters, digits, '-' and '_'.
func (t Token) String() string {
	b := t.encode()
	sum := sha256.Sum256(b)
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(b, sum[:checksumSize]...))
}

// IsToken reports whether s is meant to be a token. It may have typing errors.
func IsToken(s string) bool { return strings.HasPrefix(s, "chorus1") }

// ParseToken undoes String. It checks the form and the checksum. Nothing else in the result is verified.
// Its errors wrap ErrMalformed.
func ParseToken(s string) (Token, error) {
	t, err := parseToken(s)
	if err != nil {
		return Token{}, fmt.Errorf("parse token: %w", err)
	}
	return t, nil
}

// parseToken is ParseToken without the beginning of the error.
func parseToken(s string) (Token, error) {
	text, ok := strings.CutPrefix(s, tokenPrefix)
	if !ok || len(s) > MaxToken {
		return Token{}, fmt.Errorf("%w: not a token, or not all of one", ErrMalformed)
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) < checksumSize {
		return Token{}, fmt.Errorf("%w: not a token, or not all of one", ErrMalformed)
	}
	body := b[:len(b)-checksumSize]
	if sum := sha256.Sum256(body); !bytes.Equal(sum[:checksumSize], b[len(body):]) {
		return Token{}, fmt.Errorf("%w: its checksum does not match: part of it is missing or was changed", ErrMalformed)
	}
	return decodeToken(body)
}

// decodeToken undoes encode.
func decodeToken(b []byte) (Token, error) {
	d := decoder{b: b}
	f := d.byte()
	if f != tokenFormat && f != serverFormat {
		return Token{}, fmt.Errorf("%w: a token of format %d, this version knows formats %d and %d: the inviter's version is another one", ErrMalformed, f, tokenFormat, serverFormat)
	}
	t := Token{Ring: [16]byte(d.take(16)), Inviter: d.link()}
	flags := d.byte()
	right, err := decodeRight(flags, flagOnce|flagBound|flagServer)
	if d.err == nil {
		d.err = err
	}
	t.Right, t.Once, t.Bound = right, flags&flagOnce != 0, flags&flagBound != 0
	if t.Server = flags&flagServer != 0; t.Server != (f == serverFormat) {
		d.fail("flags %#x in a token of format %d", flags, f)
	}
	t.Expires, t.Known = d.time(), d.time()
	t.Nonce = Nonce(d.take(len(Nonce{})))
	if t.Bound {
		t.For = d.key()
	}
	n := int(d.byte())
	if n > maxTokenAddrs {
		d.fail("%d addresses", n)
		n = 0
	}
	for range n {
		t.Addrs = append(t.Addrs, bytes.Clone(d.take(int(d.byte()))))
	}
	t.Signature = d.signature()
	if err := d.end(); err != nil {
		return Token{}, err
	}
	return t, t.validate()
}

// CheckClock returns ErrClock if the token was issued in the future. Then this peer's clock is wrong, or
// the inviter's.
func (t Token) CheckClock(now time.Time) error {
	l := t.Inviter
	l.Expires = time.Time{}
	return l.checkTimes(now)
}
