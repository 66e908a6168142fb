package rpc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// run is the goroutine that reads the connection. It handles one frame after the other until the stream
// ends.
func (c *Conn) run() {
	defer close(c.done)
	err := c.greet()
	for err == nil {
		err = c.readFrame()
	}
	c.mu.Lock()
	reason := c.broken
	c.mu.Unlock()
	// If nothing could be written any more, that is the reason. But if the read did not just time out, its
	// error says more: it may be the other side's refusal.
	if reason == nil || !timedOut(err) && !errors.Is(reason, ErrClosed) {
		reason = lost(err)
	}
	c.fail(reason)
	c.mu.Lock()
	err = c.err
	// Whoever writes must have finished before the queue is dropped.
	for c.flushing {
		c.space.Wait()
	}
	c.dropQueue()
	c.mu.Unlock()
	if c.cfg.OnClose != nil {
		c.cfg.OnClose(err)
	}
}

// lost turns the end of a stream into the error with which calls fail.
func lost(err error) error {
	var e *Error
	switch {
	case errors.As(err, &e):
		return e
	case errors.Is(err, io.EOF):
		return &Error{Code: CodeConnLost, Message: "the other side closed the connection"}
	default:
		return &Error{Code: CodeConnLost, Message: err.Error()}
	}
}

// readFrame handles the next frame. An error ends the connection: the stream has ended, or the other side
// does not follow the protocol.
func (c *Conn) readFrame() error {
	body, owned, err := c.in.next()
	if err != nil {
		return err
	}
	switch body[0] {
	case formatHello: // the first one was read before this loop began
		return c.lateHello(body)
	case formatPiece:
		return c.readPiece(body, owned)
	}
	return c.handleFrame(body, owned)
}

// handleFrame handles the body of a frame of formatCall. owned says that it need not be copied.
func (c *Conn) handleFrame(body []byte, owned bool) error {
	env := &c.inEnv
	payload, err := parseFrame(body, env)
	if err != nil {
		return err
	}
	switch env.Kind {
	case pb.Kind_KIND_REPLY:
		c.settle(env.Call, payload, owned, nil)
	case pb.Kind_KIND_ERROR:
		e, err := parseFailure(payload)
		if err != nil {
			return err
		}
		c.settle(env.Call, nil, false, e)
	case pb.Kind_KIND_REQUEST, pb.Kind_KIND_CAST:
		err := c.serve(env, payload, owned)
		c.account(len(body))
		return err
	case pb.Kind_KIND_CANCEL:
		c.cancelServed(env.Call)
		c.account(len(body))
	case pb.Kind_KIND_ACK:
		if !c.acknowledged(env) {
			c.account(len(body))
		}
	case pb.Kind_KIND_PROGRESS:
		c.mu.Lock()
		c.renew(env.Call, time.Now())
		c.mu.Unlock()
		c.account(len(body))
	case pb.Kind_KIND_UNSPECIFIED:
		return fmt.Errorf("%w: no kind", errFrame)
	default:
		// This kind belongs to a later version of the protocol, which does not depend on an answer.
		c.account(len(body))
	}
	return nil
}

// parseFailure reads the error that answers a call.
func parseFailure(payload []byte) (*Error, error) {
	var f pb.Failure
	if err := f.UnmarshalVTUnsafe(bytes.Clone(payload)); err != nil {
		return nil, fmt.Errorf("%w: %w", errFrame, err)
	}
	return &Error{Code: f.Code, Message: f.Message, Detail: f.Detail, Late: f.Late}, nil
}

// reader reads the stream of a connection, and notes when bytes came.
type reader struct{ c *Conn }

// Read reads from the stream. If it ends at a deadline that was meant for an earlier frame, it reads on.
func (r reader) Read(b []byte) (int, error) {
	for {
		n, err := r.c.stream.Read(b)
		if n > 0 {
			r.c.heard.Store(int64(time.Since(r.c.began)))
		}
		if n > 0 || !timedOut(err) || !r.c.readAgain() {
			return n, err
		}
	}
}

// slowest is the number of bytes a second at which a frame that has begun must travel once WriteTimeout is
// over. A frame that trickles in, or out, would otherwise hold its memory for ever.
const slowest = 16 << 10

// frameTime returns how long a frame of n bytes may take on its way.
func (c *Conn) frameTime(n int) time.Duration {
	return c.cfg.WriteTimeout + TravelTime(n)
}

// TravelTime returns how long n bytes take over the slowest line that a connection bears.
func TravelTime(n int) time.Duration { return time.Duration(n) * time.Second / slowest }

// frameBy sets a deadline for the rest of a frame of n bytes, which has begun to arrive. Setting the
// stream's deadline costs a timer. So it is only moved if it is too early, or too late by more than half of
// WriteTimeout, and it stays set when the frame is complete. readAgain lets a read go on that ends at such
// an old deadline.
func (c *Conn) frameBy(n int) {
	now := time.Now()
	budget, slack := c.frameTime(n), c.cfg.WriteTimeout/2
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broken != nil {
		return // endFlush has set an earlier deadline
	}
	if left := c.readEnd.Sub(now); left < budget || left > budget+slack {
		// A stream that refuses this is closed, as the next read finds by itself.
		_ = c.readBy(now.Add(budget + slack))
	}
}

// readAgain reports whether a read that timed out may go on. It may if the deadline belonged to an earlier
// frame, which is complete: between frames the other side may be silent for as long as it likes. If no deadline
// has passed, the stream itself has timed out, as QUIC does if the other side is silent for long. Each further
// read would then fail at once.
func (c *Conn) readAgain() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readEnd.IsZero() || time.Now().Before(c.readEnd) {
		return false
	}
	return !c.in.partial && c.broken == nil && c.in.onPartial != nil && c.readBy(time.Time{}) == nil
}

// readBy sets the deadline of reads. The caller holds the lock. If the connection has ended, the deadline
// that fail has set must stay, or nothing would end a read that is under way.
func (c *Conn) readBy(end time.Time) error {
	if c.err != nil {
		return c.err
	}
	c.readEnd = end
	return c.stream.SetReadDeadline(end)
}
