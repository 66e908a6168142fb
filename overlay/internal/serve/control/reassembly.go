package control

import (
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/internal/serve/guest"
)

const (
	// maxPartialBytes is how many bytes of incomplete messages are kept for all guests together.
	maxPartialBytes = 64 << 20
	// maxPartialBytesEach is how many of these bytes may belong to one guest.
	maxPartialBytesEach = 32 << 20
	// maxPartialEach is how many incomplete messages one guest may have.
	maxPartialEach = 64
	// partialIdle is when a message is dropped for which nobody asks, if it is the only one of its guest.
	partialIdle = 30 * time.Second
)

// reassembly keeps the messages of guests that are too large for one frame and travel in parts. A
// message is the part of a request that has come so far, or an answer of which the guest has not fetched
// all. The zero value is ready.
type reassembly struct {
	mu       sync.Mutex
	messages map[messageKey]*partial
	guests   map[chord.PeerID]guestShare // those that have messages
	bytes    int                         // of all messages
}

// guestShare counts the messages of one guest, and their bytes.
type guestShare struct{ messages, bytes int }

// idle returns how long a message is kept for which nobody asks. Over a slow line its part waits behind those of the guest's other
// messages.
func (g guestShare) idle() time.Duration { return partialIdle * time.Duration(min(g.messages, 8)) }

// messageKey names a message. The guest is part of it, so that no guest gets at another's message.
type messageKey struct {
	guest chord.PeerID
	id    [16]byte
}

// partial is a message that is here in part.
type partial struct {
	data []byte
	idle *time.Timer // drops the message
}

// errReassemblyFull is the answer when there is no room for another part.
var errReassemblyFull = &rpc.Error{Code: rpc.CodeBusy, Message: "too much of guests' messages is under way"}

// add appends a part to a message. The part begins at a position of the message, which must be where
// the parts before it end.
func (s *reassembly) add(k messageKey, at uint32, part []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.messages[k]
	have := 0
	if h != nil {
		have = len(h.data)
	}
	if int(at) != have {
		return guest.ErrPartsGone
	}
	own := s.guests[k.guest]
	if s.bytes+len(part) > maxPartialBytes || own.bytes+len(part) > maxPartialBytesEach || h == nil && own.messages >= maxPartialEach {
		return errReassemblyFull
	}
	if h == nil {
		if s.messages == nil {
			s.messages, s.guests = make(map[messageKey]*partial), make(map[chord.PeerID]guestShare)
		}
		h = &partial{idle: time.AfterFunc(partialIdle, func() { s.take(k) })}
		s.messages[k] = h
		own.messages++
	}
	h.idle.Reset(own.idle())
	h.data = append(h.data, part...)
	s.bytes += len(part)
	own.bytes += len(part)
	s.guests[k.guest] = own
	return nil
}

// take returns a message and forgets it.
func (s *reassembly) take(k messageKey) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, ok := s.messages[k]
	if !ok {
		return nil, false
	}
	h.idle.Stop()
	delete(s.messages, k)
	s.bytes -= len(h.data)
	own := s.guests[k.guest]
	own.messages--
	own.bytes -= len(h.data)
	if s.guests[k.guest] = own; own.messages == 0 {
		delete(s.guests, k.guest)
	}
	return h.data, true
}

// part returns up to n bytes of a message from a position on. It forgets the message when it returns
// the last bytes.
func (s *reassembly) part(k messageKey, at uint32, n int) ([]byte, error) {
	s.mu.Lock()
	h, ok := s.messages[k]
	if !ok || int(at) >= len(h.data) {
		s.mu.Unlock()
		return nil, guest.ErrPartsGone
	}
	h.idle.Reset(s.guests[k.guest].idle())
	end := min(int(at)+n, len(h.data))
	last, part := end == len(h.data), h.data[at:end]
	s.mu.Unlock()
	if last {
		s.take(k)
	}
	return part, nil
}
