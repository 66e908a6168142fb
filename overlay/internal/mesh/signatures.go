package mesh

import (
	"crypto/sha256"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/wire"
)

// maxSignatures bounds the records that are remembered.
const maxSignatures = 8192

// signatureCache remembers signed records that were checked, by their SHA-256. The same ones come with every
// other message of the ring, and a check takes 60 microseconds. Records may have up to 16 KiB, which is why the
// cache does not keep them.
type signatureCache struct {
	good Cache[[sha256.Size]byte, struct{}]
}

// Valid reports whether the signature of a peer's record is valid.
func (s *signatureCache) Valid(record []byte) bool {
	key := sha256.Sum256(record)
	if _, known := s.good.Get(key); known {
		return true
	}
	if wire.VerifyPeer(record, p2p.Verify) != nil {
		return false
	}
	s.good.Put(key, struct{}{}, maxSignatures)
	return true
}

// VerifiedPeers returns the peers whose records have valid signatures. It reuses the slice.
func (m *Peer) VerifiedPeers(peers []chord.Peer) []chord.Peer {
	return slices.DeleteFunc(peers, func(p chord.Peer) bool { return !m.Signatures.Valid(p.Record) })
}
