package rpc

import (
	"time"

	"github.com/chorus-net/chorus/chord"
)

// Config configures a connection. With the zero value the connection can make calls, and serves none.
type Config struct {
	// Peer is the other side, as the transport has authenticated it. Handlers see it as Request.From. Empty
	// means that this is a control socket, where large frames are sent whole.
	Peer chord.PeerID
	// Ring is the ID of the ring to which this side belongs. Both sides must name the same one. It is empty
	// on a control socket.
	Ring []byte
	// Admit decides which role the other side gets. An error refuses it. Nil gives everybody RoleNone.
	Admit func() (Role, error)
	// Registry holds the handlers that the other side may call. Nil means none.
	Registry *Registry
	// Workers runs the handlers that are not inline. If it is nil, calls of those are refused as busy.
	Workers *Workers
	// RoundTrip returns the shortest round trip to the other side that is known, or 0. By it the first pieces tell whether they
	// have waited in a queue. It is called under the connection's lock. Nil means that none is known.
	RoundTrip func() time.Duration
	// OnClose, if not nil, is called once when the connection has ended, with the reason. It runs on a
	// goroutine of the connection.
	OnClose func(error)

	// MaxFrame bounds a frame in bytes, in both directions. Zero: 1 MiB.
	MaxFrame int
	// MaxPending bounds the calls under way in each direction. Zero: 4096.
	MaxPending int
	// MaxServing bounds the requests of the other side that workers run, or will run. It counts all
	// connections that share the Budget, so that one peer cannot take all workers. Zero means MaxPending.
	MaxServing int
	// MaxRunning bounds the requests of the other side that run at the same time, without those whose
	// handler waits for something (Request.Park). It counts all connections that share the Budget, so that
	// one peer cannot take all processors. Zero means MaxServing.
	MaxRunning int
	// Budget bounds how much the other side may ask for. All connections to one peer share it. Nil gives
	// the connection one of its own, without a bound.
	Budget *Budget
	// MaxReplies bounds the bytes of replies that the other side has not read yet, over all connections
	// that share the Budget. Beyond it the other side's requests are refused as busy. Zero means MaxQueue.
	MaxReplies int
	// MaxQueue bounds the bytes queued for writing, and as well those of large casts and replies that wait to be sent in
	// pieces. Zero: 16 MiB.
	MaxQueue int
	// CallTimeout is the deadline of calls that have none. Zero means 10 s.
	CallTimeout time.Duration
	// WriteTimeout is the time after which the connection is closed if the other side reads nothing. It
	// also bounds the wait for the other side's hello. A frame that has begun to arrive must be complete
	// within this time and a second for each 16 KiB; it may take up to half of WriteTimeout longer. Zero
	// means 10 s.
	WriteTimeout time.Duration
}

// withDefaults returns a copy in which each zero field has its default.
func (c Config) withDefaults() Config {
	if c.Registry == nil {
		c.Registry = NewRegistry()
	}
	if c.MaxFrame == 0 {
		c.MaxFrame = 1 << 20
	}
	if c.MaxPending == 0 {
		c.MaxPending = 4096
	}
	if c.MaxServing == 0 {
		c.MaxServing = c.MaxPending
	}
	if c.MaxRunning == 0 {
		c.MaxRunning = c.MaxServing
	}
	if c.MaxQueue == 0 {
		c.MaxQueue = 16 << 20
	}
	if c.MaxReplies == 0 {
		c.MaxReplies = c.MaxQueue
	}
	if c.Budget == nil {
		c.Budget = &Budget{}
	}
	if c.CallTimeout == 0 {
		c.CallTimeout = 10 * time.Second
	}
	if c.WriteTimeout == 0 {
		c.WriteTimeout = 10 * time.Second
	}
	return c
}
