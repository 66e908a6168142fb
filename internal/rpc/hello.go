package rpc

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// Version is the version of the protocol that this package speaks.
const Version = 1

// newHello returns the message by which a side introduces itself. With a refusal it says why this side ends
// the stream.
func newHello(ring []byte, maxFrame int, refusal *Error) *pb.Hello {
	m := &pb.Hello{Version: Version, Ring: ring, MaxFrame: uint32(maxFrame)}
	if refusal != nil {
		m.Refusal = &pb.Failure{Code: refusal.Code, Message: refusal.Message, Detail: refusal.Detail}
	}
	return m
}

// minFrame is the smallest bound for frames that a side may announce.
const minFrame = 64 << 10

// checkHello returns why this side does not talk with the sender of a hello, nil if it does.
func checkHello(ring []byte, m *pb.Hello) *Error {
	if m.Refusal != nil {
		return refusalOf(m.Refusal)
	}
	if m.Version != Version {
		return &Error{Code: CodeWrongVersion, Message: fmt.Sprintf("protocol version %d, want %d", m.Version, Version)}
	}
	if !bytes.Equal(m.Ring, ring) {
		return &Error{Code: CodeWrongRing, Message: fmt.Sprintf("ring %x, want %x", m.Ring, ring)}
	}
	if m.MaxFrame < minFrame {
		return &Error{Code: CodeRefused, Message: fmt.Sprintf("hello asks for frames of %d bytes", m.MaxFrame)}
	}
	return nil
}

// refusalOf returns the error of a hello that refuses this side. parseHello has copied its memory.
func refusalOf(f *pb.Failure) *Error {
	return &Error{Code: f.Code, Message: f.Message, Detail: f.Detail}
}

// greet waits for the other side's hello, and decides whether to talk with it.
func (c *Conn) greet() error {
	c.mu.Lock()
	err := c.readBy(time.Now().Add(c.cfg.WriteTimeout))
	c.mu.Unlock()
	if err != nil {
		return fmt.Errorf("await hello: %w", err)
	}
	body, _, err := c.in.next()
	if err != nil {
		return fmt.Errorf("await hello: %w", err)
	}
	m, err := parseHello(body)
	if err != nil {
		return err
	}
	refusal := checkHello(c.cfg.Ring, m)
	if refusal == nil {
		refusal = c.admit()
	}
	if refusal != nil {
		if m.Refusal == nil {
			c.refuse(refusal) // it has not refused us, so it wants to know why we refuse it
		}
		return refusal
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.maxFrame = min(c.maxFrame, int(m.MaxFrame))
	if m.Pieces {
		c.setMode(modePieces)
	} else {
		c.setMode(modeWhole)
	}
	var end time.Time // none
	if c.broken != nil {
		end = time.Now().Add(linger) // the other side may have sent its reason behind its hello
	}
	// A stream that refuses the deadline is closed. The next read finds that out.
	_ = c.readBy(end)
	c.in.onPartial = c.frameBy
	return nil
}

// admit asks Config.Admit for the other side's role, and returns the refusal if there is one.
func (c *Conn) admit() *Error {
	if c.cfg.Admit == nil {
		return nil
	}
	role, err := c.cfg.Admit()
	if err == nil {
		c.role = role
		return nil
	}
	var e *Error
	if errors.As(err, &e) {
		return e
	}
	return &Error{Code: CodeRefused, Message: err.Error()}
}

// refuse tells the other side why the stream ends. The reason goes behind whatever is queued already.
func (c *Conn) refuse(refusal *Error) {
	c.mu.Lock()
	c.enqueueHello(refusal)
	c.mu.Unlock()
	c.drain(linger)
}

// enqueueHello queues this side's hello. The caller holds the lock.
func (c *Conn) enqueueHello(refusal *Error) {
	m := newHello(c.cfg.Ring, c.cfg.MaxFrame, refusal)
	m.Pieces = c.cfg.Peer != ""
	chunk := c.openChunk(lengthBytes + 1 + m.SizeVT())
	before := len(*chunk)
	*chunk = appendHello(*chunk, m)
	c.queued += len(*chunk) - before
}

// lateHello handles a second hello. It can only be a refusal: the other side had sent its own hello before
// it read ours.
func (c *Conn) lateHello(body []byte) error {
	m, err := parseHello(body)
	if err != nil {
		return err
	}
	if m.Refusal == nil {
		return fmt.Errorf("%w: a second hello", errFrame)
	}
	return refusalOf(m.Refusal)
}
