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
	First  int64  `json:"first"`  // where that is
	Next   int64  `json:"next"`
	// Input is set for a sender that counts its events. A peer of an earlier release drops it, and then it stays nil.
	Input *Input `json:"input,omitempty"`
}

// Input describes all events of a sender, so that the same input can be told from another one that begins alike.
type Input struct {
	Start int64      `json:"start"` // position of the first event
	Sum   EventSum   `json:"sum"`   // of all events
	Marks []EventSum `json:"marks"` // of the first 1, 2, 4, 8, ... events
}

// InputWith returns the Input of the sender after more events, the first of which has the position at. It is nil if the events
// before them are not described.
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

// SlotOf returns the key that holds a sender, behind the name of the table.
func SlotOf(name string) string {
	h := fnv.New32a()
	h.Write([]byte(name))
	return SenderKey + fmt.Sprintf("%02x", h.Sum32()%SenderSlots)
}

// StepAppends bounds the appends of one step of a stream. The number of an append is that of the step times StepAppends, plus
// how many the step has made before.
const StepAppends = 1 << 20

// StreamSender returns the name by which the stream with an ID appends.
func StreamSender(id string) string { return "stream " + id }

// FailedWindows returns the table in which a stream lists the windows that it has set aside. A long name of the stream is cut, since the name
// of a table has 200 bytes at most.
func FailedWindows(stream string) string {
	const suffix = "_failed_windows"
	return strings.ToValidUTF8(stream[:min(len(stream), 200-len(suffix))], "") + suffix
}
