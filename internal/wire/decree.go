package wire

import (
	"fmt"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// MaxDecreesPage bounds the revocations and key changes in one message, in bytes.
const MaxDecreesPage = 256 << 10

// maxDecreeCount bounds the index in a list of them.
const maxDecreeCount = 1 << 16

// Digest identifies a set of revocations and key changes.
type Digest [32]byte

// DecreesRequest tells a peer of revocations and key changes, encoded by package pass. If the peer's own set has another
// digest, it answers with that set from the index From on.
type DecreesRequest struct {
	Digest  Digest
	From    int
	Decrees []byte
}

// DecreesReply is a page of a list of Total items. It is empty if both sets have the same digest.
type DecreesReply struct {
	Digest  Digest
	Total   int
	Decrees []byte
}

// AppendDecreesRequest appends the encoding of r.
func AppendDecreesRequest(b []byte, r *DecreesRequest) []byte {
	return appendMessage(b, &pb.DecreesRequest{Digest: r.Digest[:], From: uint32(r.From), Decrees: r.Decrees})
}

// ParseDecreesRequest reads a request. It does not check the decrees.
func ParseDecreesRequest(b []byte) (DecreesRequest, error) {
	var m pb.DecreesRequest
	if err := parseMessage(b, &m, "decrees"); err != nil {
		return DecreesRequest{}, err
	}
	r := DecreesRequest{From: int(m.From), Decrees: m.Decrees}
	return r, checkDecrees(&r.Digest, m.Digest, m.From, m.Decrees)
}

// AppendDecreesReply appends the encoding of r.
func AppendDecreesReply(b []byte, r *DecreesReply) []byte {
	return appendMessage(b, &pb.DecreesReply{Digest: r.Digest[:], Total: uint32(r.Total), Decrees: r.Decrees})
}

// ParseDecreesReply reads a reply. It does not check the decrees.
func ParseDecreesReply(b []byte) (DecreesReply, error) {
	var m pb.DecreesReply
	if err := parseMessage(b, &m, "decrees"); err != nil {
		return DecreesReply{}, err
	}
	r := DecreesReply{Total: int(m.Total), Decrees: m.Decrees}
	return r, checkDecrees(&r.Digest, m.Digest, m.Total, m.Decrees)
}

// checkDecrees checks the bounds of either message, and copies the digest.
func checkDecrees(to *Digest, digest []byte, index uint32, list []byte) error {
	switch {
	case len(digest) != len(to):
		return malformed("decrees", fmt.Errorf("a digest of %d bytes", len(digest)))
	case index > maxDecreeCount:
		return malformed("decrees", fmt.Errorf("decree %d", index))
	case len(list) > MaxDecreesPage:
		return malformed("decrees", fmt.Errorf("%d bytes of decrees", len(list)))
	}
	*to = Digest(digest)
	return nil
}
