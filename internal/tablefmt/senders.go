package tablefmt

import (
	"fmt"
	"hash/fnv"
)

// Sender is what a table remembers of a sender. The value of a slot is a list of them, in JSON.
type Sender struct {
	Name   string `json:"name"`
	Number uint64 `json:"number"` // of its last append
	First  int64  `json:"first"`  // where that is
	Next   int64  `json:"next"`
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
