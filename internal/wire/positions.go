package wire

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/chord"
)

// PositionsRequest is the request of MethodPositions: one byte with Count, and then Zone.
type PositionsRequest struct {
	Count int    // of positions, 1 to chord.MaxIndexes
	Zone  string // of the caller
}

// AppendPositionsRequest appends a request to b.
func AppendPositionsRequest(b []byte, r PositionsRequest) []byte {
	return append(append(b, byte(r.Count)), r.Zone...)
}

// ParsePositionsRequest reads what AppendPositionsRequest wrote.
func ParsePositionsRequest(b []byte) (PositionsRequest, error) {
	if len(b) == 0 || b[0] == 0 || b[0] > chord.MaxIndexes {
		return PositionsRequest{}, malformed("positions", errors.New("an impossible count"))
	}
	r := PositionsRequest{Count: int(b[0]), Zone: string(b[1:])}
	if err := CheckName(r.Zone); err != nil {
		return PositionsRequest{}, malformed("positions", err)
	}
	return r, nil
}

// AppendIndexes appends the answer of MethodPositions to b: the indexes of positions, in two bytes each.
func AppendIndexes(b []byte, indexes []uint32) []byte {
	for _, i := range indexes {
		b = binary.BigEndian.AppendUint16(b, uint16(i))
	}
	return b
}

// ParseIndexes reads what AppendIndexes wrote. The indexes are fit for a peer record.
func ParseIndexes(b []byte) (indexes []uint32, err error) {
	if len(b) == 0 || len(b)%2 != 0 || len(b) > 2*chord.MaxIndexes {
		return nil, malformed("indexes", fmt.Errorf("%d bytes", len(b)))
	}
	for ; len(b) > 0; b = b[2:] {
		i := uint32(binary.BigEndian.Uint16(b))
		if i >= chord.MaxIndex || len(indexes) > 0 && i <= indexes[len(indexes)-1] {
			return nil, malformed("indexes", fmt.Errorf("%d is out of range or order", i))
		}
		indexes = append(indexes, i)
	}
	return indexes, nil
}
