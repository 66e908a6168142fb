package rpc

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// Stream is what a connection runs over: a net.Conn or a libp2p stream. A Read or Write that ends at its
// deadline must say how many bytes it has handled, and the next one must go on from there. Both kinds of
// stream do that. A bare tls.Conn does not.
type Stream interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// Conn is one end of a stream of calls. Both ends may call and serve. All methods may be called from any
// goroutine.
//
// A Conn ends in up to two steps. Once broken is set, nothing can be written any more, but answers that are on
// their way are still read. Once err is set, the connection is over: all pending calls have failed with that
// error, and the contexts of all handlers have ended.
type Conn struct {
	cfg    Config
	stream Stream
	// ctx is the parent of the handlers' contexts. It ends with the connection.
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{} // closed when the connection's goroutines have ended
	began  time.Time
	heard  atomic.Int64 // when bytes last came, in nanoseconds since began: a change of the wall clock does not matter

	// writing is when the last write of a queued piece began, in nanoseconds since began.
	writing atomic.Int64

	// pieced is when a piece last came that was not the last of its frame, in nanoseconds since began; 0: never.
	pieced atomic.Int64

	// Only the goroutine that reads the stream uses these.
	in    *frameReader
	inEnv pb.Envelope
	inReq Request // of inline handlers
	role  Role    // the role that the other side was given
	// Requests and casts that the budget was not charged for yet.
	askedFrames, askedBytes int
	arriving                [lanes]inbound
	arrived                 uint64 // pieces

	mu       sync.Mutex         // guards the fields below
	err      error              // why the connection has ended; nil while it goes on
	broken   error              // why nothing can be written any more; what is on its way here is still read
	readEnd  time.Time          // the stream's read deadline
	maxFrame int                // the largest frame that both sides accept
	outEnv   pb.Envelope        // the envelope of the frame that is being queued
	lastCall uint64             // number of the last call
	pending  map[uint64]*call   // calls of this side that wait for an answer, by number
	serving  map[uint64]*served // calls of the other side that workers run, or will run, by number
	inHand   int                // the number of those calls, and of such casts
	free     []*call            // finished calls, for reuse
	sweep    *time.Timer        // runs expire at sweepAt
	sweepAt  time.Time
	stats    Stats

	queue    []*[]byte // chunks of frames to be written
	replies  []int     // how many bytes of each chunk are replies
	queued   int       // bytes in queue
	flushing bool      // some goroutine is writing to the stream; no other one may
	space    sync.Cond // tells those that wait for room in queue, or for the end of writing

	mode     sendMode
	lanes    [lanes][]*outbound // large frames that wait to be sent
	waiting  int                // frames in lanes
	held     int                // bytes of them that were copied
	turn     int                // the lane that sends the next piece
	pacer    pacer
	told     time.Time        // when tell last ran
	due      [lanes]time.Time // see expect
	watchdog *time.Timer      // runs checkPieces; nil while no pieces are in transit
	still    int              // runs of checkPieces since the last acknowledgement

	// Only the goroutine that has set flushing uses this.
	writeBy time.Time // the stream's write deadline
}

// Stats counts what a connection has done.
type Stats struct {
	Calls   uint64 // requests sent
	Casts   uint64 // casts sent
	Served  uint64 // requests and casts handled
	Refused uint64 // requests and casts that were refused by the registry, or since a queue was full
}

// NewConn starts a connection over a stream, which belongs to it from now on. Calls may be made at once.
// They are sent behind the hello. If the other side refuses this one, they fail with its reason.
func NewConn(stream Stream, cfg Config) *Conn {
	c := &Conn{
		cfg:      cfg.withDefaults(),
		stream:   stream,
		done:     make(chan struct{}),
		began:    time.Now(),
		pending:  make(map[uint64]*call),
		serving:  make(map[uint64]*served),
		flushing: true,
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.maxFrame = c.cfg.MaxFrame
	c.space.L = &c.mu
	if c.cfg.Peer == "" {
		c.mode = modeWhole
	}
	c.in = newFrameReader(reader{c}, c.cfg.MaxFrame, c.flushReplies)
	c.enqueueHello(nil)
	go c.flush(nil)
	go c.run()
	return c
}

// Done returns a channel that is closed when the connection has ended and its goroutines are gone.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Err returns why no more calls can be made, nil while they can.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.usable()
}

// Stats returns the connection's counters.
func (c *Conn) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// Busy reports whether calls are under way in either direction.
func (c *Conn) Busy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending) > 0 || c.inHand > 0 || c.queued > 0 || c.inTransit()
}

// Unsent reports whether something is still being written, so that the other side may not know of it yet. It is false
// once the other side has taken next to nothing for half of WriteTimeout: it may be dead.
func (c *Conn) Unsent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.flushing || c.queued > 0) && time.Since(c.began)-time.Duration(c.writing.Load()) < c.cfg.WriteTimeout/2
}

// Receiving reports whether a large frame has been arriving in pieces within the last second.
func (c *Conn) Receiving() bool {
	at := time.Duration(c.pieced.Load())
	return at != 0 && time.Since(c.began)-at < time.Second
}

// Heard returns when the last bytes of the other side came. At first it is the time of NewConn. The wall clock may have
// been set since then: the result is by its present state, so that it can be compared with other times.
func (c *Conn) Heard() time.Time {
	now := time.Now()
	return now.Add(time.Duration(c.heard.Load()) - now.Sub(c.began))
}
