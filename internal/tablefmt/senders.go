package tablefmt

import (
	"fmt"
	"hash/fnv"
	"math/bits"
	"slices"
	"strings"
)

// Sender is what a table remembers of a sender. The value of a slot is a list of them, in JSON.
type Sender struct {
	Name   string `json:"name"`
	Number uint64 `json:"number"` // of its last append
	First  int64  `json:"first"`  // positions of that append, from First to Next
	Next   int64  `json:"next"`
	// Input is set for a sender that counts its events. If a peer of an earlier release drops it, it stays nil.
	Input *Input `json:"input,omitempty"`
}

// Input has checksums of all of a sender's events. They tell a repeated input from another one with the same beginning.
type Input struct {
	Start int64      `json:"start"` // position of the first event
	Sum   EventSum   `json:"sum"`   // of all events
	Marks []EventSum `json:"marks"` // of the first 1, 2, 4, 8, ... events
}

// InputWith returns the sender's Input after more events, which begin at position at. It returns nil if the sender has earlier
// events but no Input.
func (s Sender) InputWith(events [][]byte, at int64) *Input {
	in := Input{Start: at}
	if s.Number > 0 {
		if s.Input == nil {
			return nil
		}
		in = *s.Input
		in.Marks = slices.Clip(in.Marks)
	}
	for i, e := range events {
		if in.Sum = in.Sum.With(e); bits.OnesCount64(s.Number+uint64(i)+1) == 1 {
			in.Marks = append(in.Marks, in.Sum)
		}
	}
	return &in
}

// SumOf returns the checksum of the sender's first n events, or false if that is not known.
func (s Sender) SumOf(n uint64) (EventSum, bool) {
	switch mark := bits.TrailingZeros64(n); {
	case s.Input == nil:
		return 0, false
	case n == s.Number:
		return s.Input.Sum, true
	case n == 1<<mark && mark < len(s.Input.Marks):
		return s.Input.Marks[mark], true
	}
	return 0, false
}

// SenderSlots is how many keys hold the senders.
const SenderSlots = 256

// SlotOf returns the key that holds a sender, without the table's name.
func SlotOf(name string) string {
	h := fnv.New32a()
	h.Write([]byte(name))
	return SenderKey + fmt.Sprintf("%02x", h.Sum32()%SenderSlots)
}

// StepAppends bounds the appends in one step of a stream. An append's number is the step's number times StepAppends, plus the
// step's earlier appends.
const StepAppends = 1 << 20

// StreamSender returns the sender name of the stream with an ID.
func StreamSender(id string) string { return "stream " + id }

// FailedWindows returns the table in which a stream lists its failed windows. It cuts a long stream name, since a table's name
// has at most 200 bytes.
func FailedWindows(stream string) string {
	const suffix = "_failed_windows"
	return strings.ToValidUTF8(stream[:min(len(stream), 200-len(suffix))], "") + suffix
}
