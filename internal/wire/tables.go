package wire

import (
	"encoding/binary"
	"errors"
	"slices"
)

// Documents of the control socket about tables.
type (
	// ControlAppend appends the events in the body, see AppendEvents. The fields are those of client.AppendSpec.
	ControlAppend struct {
		Table   string `json:"table"`
		Sender  string `json:"sender,omitempty"`
		Number  uint64 `json:"number,omitempty"`
		Counted bool   `json:"counted,omitempty"`
	}
	// ControlReadTable asks for the events from a position on. The document of the answer is the position of the first, and the
	// body has the events. At the end of the table there are none, after up to 30 s if Wait is set.
	ControlReadTable struct {
		Table string `json:"table"`
		From  int64  `json:"from,omitempty"` // 0: the first that the table keeps
		Wait  bool   `json:"wait,omitempty"`
	}
	// ControlMakeRows begins a version of a table that a query makes. The answer is a ControlTableVersion.
	ControlMakeRows struct {
		Table string `json:"table"`
		Anew  bool   `json:"anew,omitempty"` // the table must not exist yet
	}
	// ControlTableVersion describes a version of such a table while a client stores it.
	ControlTableVersion struct {
		Follows string   `json:"follows,omitempty"` // the version that it replaces; "": none
		Prefix  string   `json:"prefix,omitempty"`  // of the keys under which the client stores rows
		Parts   []string `json:"parts,omitempty"`   // keys with the answers of parts of the query
	}
	// ControlPublish makes a version visible. T is client.MadeTable.
	ControlPublish[T any] struct {
		Table   T                   `json:"table"`
		Version ControlTableVersion `json:"version"`
	}
)

// Documents of MethodAppend. Its messages have the form of those of the control socket.
type (
	// ForwardedAppend is one append of a request, whose document is a list of them. The body has the events of all, in that order.
	ForwardedAppend struct {
		ControlAppend
		Events int `json:"events"` // how many are its own
	}
	// Appended is the answer.
	Appended struct {
		Results []AppendResult `json:"results"`           // one for each append
		Unknown bool           `json:"unknown,omitempty"` // an append that is not done may still come into effect
		Leads   bool           `json:"leads,omitempty"`   // the peer that answers leads the table's log
	}
	// AppendResult is a client.AppendResult if Done is set.
	AppendResult struct {
		Done     bool  `json:"done,omitempty"`
		First    int64 `json:"first,omitempty"`
		Next     int64 `json:"next,omitempty"`
		Repeated bool  `json:"repeated,omitempty"`
	}
)

// AppendEvents appends events to b, each behind its length as a varint.
func AppendEvents(b []byte, events [][]byte) []byte {
	size := 0
	for _, e := range events {
		size += binary.MaxVarintLen16 + len(e)
	}
	b = slices.Grow(b, size)
	for _, e := range events {
		b = append(binary.AppendUvarint(b, uint64(len(e))), e...)
	}
	return b
}

// ParseEvents reads what AppendEvents wrote. The events refer to b.
func ParseEvents(b []byte) (events [][]byte, err error) {
	for len(b) > 0 {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return nil, errors.New("parse events: cut short")
		}
		end := n + int(size)
		events, b = append(events, b[n:end:end]), b[end:]
	}
	return events, nil
}
