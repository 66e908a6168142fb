package tablefmt

import (
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// EventSum is a checksum of events in their order. The zero value is that of no events.
type EventSum uint64

// With returns the checksum of the same events and one more.
func (s EventSum) With(event []byte) EventSum {
	const odd = 0x9e3779b97f4a7c15 // multiplying by an odd number loses no bit
	return EventSum(bits.RotateLeft64(uint64(s), 31)*odd + xxhash.Sum64(event))
}
