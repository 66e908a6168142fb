package rollback

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
)

// domain tells the signatures of marks from others that peers make.
const domain = "chorus/disk-mark/1"

// mark is how far a disk has come.
type mark struct {
	incarnation uint64
	commits     uint64 // the number of the last commit that was synced
}

// encode returns the mark with its signature, as it is stored.
func (m mark) encode(sign func(domain string, data []byte) ([]byte, error)) ([]byte, error) {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 16+64), m.incarnation)
	b = binary.BigEndian.AppendUint64(b, m.commits)
	sig, err := sign(domain, b)
	return append(b, sig...), err
}

// decode returns the mark that a peer has signed.
func decode(by chord.PeerID, b []byte) (m mark, err error) {
	if len(b) < 16 {
		return m, errors.New("mark of a disk: too short")
	}
	if err := p2p.Verify(by, domain, b[:16], b[16:]); err != nil {
		return m, fmt.Errorf("mark of a disk: %w", err)
	}
	return mark{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}, nil
}
