package rpc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

const (
	// maxDeadline bounds the time that a caller can give a handler.
	maxDeadline = time.Hour
	// earlyFlush is the number of bytes up to which the reader gathers replies while it has further
	// requests at hand.
	earlyFlush = 32 << 10
)

// serve runs the handler of a request or a cast, or has a worker run it. An error ends the connection.
func (c *Conn) serve(env *pb.Envelope, payload []byte, owned bool) error {
	if env.Method > 1<<16-1 {
		return fmt.Errorf("%w: method %d", errFrame, env.Method)
	}
	// The other side does not read its replies. Give it no more work, and read it slowly.
	if env.Kind == pb.Kind_KIND_REQUEST {
		if full, err := c.repliesFull(); full {
			c.turnAway(env, ErrBusy)
			if err == nil {
				c.lineUp(unreadDelay(len(payload)))
			}
			return err
		}
	}
	// A caller may give up rights, and never gain any.
	role := c.role
	if env.Role != 0 && env.Role < uint32(role) {
		role = Role(env.Role)
	}
	entry, refusal := c.cfg.Registry.admit(Method(env.Method), role, len(payload))
	if refusal != nil {
		c.turnAway(env, refusal)
		return nil
	}
	if !entry.Inline {
		return c.serveLater(entry, env, role, payload, owned)
	}
	req := &c.inReq
	*req = Request{From: c.cfg.Peer, Header: header(env, role), Payload: payload, lent: !owned}
	reply, err := entry.handle(c.ctx, req)
	if errors.Is(err, ErrWouldBlock) {
		return c.serveLater(entry, env, role, payload, owned)
	}
	c.answer(env.Kind, env.Call, reply, err, true)
	return nil
}

// header returns the part of the envelope that a handler sees.
func header(env *pb.Envelope, role Role) Header {
	h := Header{
		Method: Method(env.Method),
		Shard:  env.Shard,
		Epoch:  env.Epoch,
		Role:   role,
	}
	if env.DeadlineMs != 0 {
		left := time.Duration(env.DeadlineMs) * time.Millisecond
		h.Deadline = time.Now().Add(min(left, maxDeadline))
	}
	return h
}

// turnAway refuses a request before it reaches a handler.
func (c *Conn) turnAway(env *pb.Envelope, refusal *Error) {
	c.mu.Lock()
	c.stats.Refused++
	c.mu.Unlock()
	c.answer(env.Kind, env.Call, nil, refusal, true)
}

// answer queues the outcome of a request. The outcome of a cast is dropped.
//
// A worker that finds the queue full waits for room. The other side must then read its replies, or the
// connection ends after WriteTimeout. With gather the caller is the reader, which writes the outcome together
// with others when it has handled what it has read. It must not wait: if the reader at the other end did the
// same, neither side would read what the other has to get rid of. MaxReplies bounds what it adds.
func (c *Conn) answer(kind pb.Kind, id uint64, reply []byte, err error, gather bool) {
	out := pb.Kind_KIND_REPLY
	if err == nil && len(reply)+maxEnvelope+2 > c.maxFrame { // greet has set it, before the first request was read
		err = ErrTooLarge
	}
	if err != nil && kind == pb.Kind_KIND_REQUEST {
		out, reply = pb.Kind_KIND_ERROR, marshalFailure(Travelling(err))
	}
	c.mu.Lock()
	c.stats.Served++
	if kind != pb.Kind_KIND_REQUEST || !gather && !c.awaitSpace(len(reply)) || c.usable() != nil {
		c.mu.Unlock()
		return
	}
	c.outEnv.Reset()
	c.outEnv.Kind, c.outEnv.Call = out, id
	if gather && c.queued+len(reply) < earlyFlush {
		c.enqueue(reply, nil)
		c.mu.Unlock()
		return
	}
	lone := !gather && c.inHand == 0
	var now time.Time
	if lone {
		now = time.Now()
	}
	c.send(reply, lone, now)
}

// awaitSpace waits until there is room for a reply of n bytes, and reports whether the connection can still be used. While the other side
// leaves too much unread over all its connections, each takes one reply at a time. The caller holds the lock.
func (c *Conn) awaitSpace(n int) bool {
	full := func() bool {
		ahead := c.ahead(n)
		return ahead >= c.cfg.MaxQueue || ahead > 0 && int(c.cfg.Budget.replies.Load()) >= c.cfg.MaxReplies
	}
	for c.usable() == nil && full() {
		c.startFlush()
		c.space.Wait()
	}
	return c.usable() == nil
}

// maxMessage bounds the text of an error that travels, in bytes.
const maxMessage = 4 << 10

// marshalFailure encodes an error. A text or detail that is too long is cut or left out, so that the error
// always fits into a frame.
func marshalFailure(e *Error) []byte {
	f := pb.Failure{Code: e.Code, Message: e.Message, Detail: e.Detail, Late: e.Late}
	if len(f.Message) > maxMessage {
		f.Message = strings.ToValidUTF8(f.Message[:maxMessage], "")
	}
	if len(f.Detail) > minFrame/2 {
		f.Detail = nil
	}
	b, err := f.MarshalVT()
	if err != nil {
		panic(fmt.Sprintf("rpc: marshal failure: %v", err)) // it has no required field
	}
	return b
}

// served is a request that a worker runs, or will run.
type served struct {
	conn   *Conn
	entry  *entry
	req    Request
	kind   pb.Kind
	call   uint64 // number of the call
	ctx    context.Context
	cancel context.CancelFunc
	next   *served // in the queue of Workers
	parked bool    // the handler waits for something, see Request.Park; guarded by the lock of Workers

	noticed time.Time // when the caller was last told of progress; guarded by the lock of conn
}

// Moved implements Progress: it tells the caller that the handler makes progress.
func (s *served) Moved() {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.serving[s.call] == s {
		c.notice(s.call, &s.noticed, time.Now())
		c.startFlush()
	}
}

// share returns what the caller has of the workers.
func (s *served) share() *share { return &s.conn.cfg.Budget.share }

// mostActive returns how many requests of the caller may run at the same time.
func (s *served) mostActive() int { return s.conn.cfg.MaxRunning }

// serveLater hands a request to the workers. It refuses the request if they, or this caller, have too many.
func (c *Conn) serveLater(e *entry, env *pb.Envelope, role Role, payload []byte, owned bool) error {
	c.askedFrames += workerFrames - 1
	s := &served{conn: c, entry: e, kind: env.Kind, call: env.Call}
	s.req = Request{From: c.cfg.Peer, Header: header(env, role), Payload: payload, served: s}
	if s.req.Deadline.IsZero() {
		s.req.Deadline = time.Now().Add(c.cfg.CallTimeout)
	}
	// The payload lies in the buffer of the reader, which goes on with the next frame.
	if !owned && len(payload) > 0 {
		s.req.pooled = copyPayload(payload)
		s.req.Payload = *s.req.pooled
	}
	if env.Patient {
		p := newPatience(c.ctx, time.Until(s.req.Deadline), s)
		s.ctx, s.cancel = p, p.stop
	} else {
		s.ctx, s.cancel = context.WithDeadline(c.ctx, s.req.Deadline)
	}

	// Count the request before a worker gets it, as the worker may finish at once.
	c.mu.Lock()
	full := c.cfg.Budget.inHand.Add(1) > int64(c.cfg.MaxServing)
	twice := s.kind == pb.Kind_KIND_REQUEST && c.serving[s.call] != nil
	if full || twice {
		c.cfg.Budget.inHand.Add(-1)
	} else {
		c.inHand++
		if s.kind == pb.Kind_KIND_REQUEST {
			c.serving[s.call] = s
		}
	}
	c.mu.Unlock()
	switch {
	case twice:
		s.release()
		return fmt.Errorf("%w: call %d twice", errFrame, s.call)
	case full:
		s.release()
		c.turnAway(env, ErrBusy)
		return nil
	}
	if refusal := c.cfg.Workers.submit(s); refusal != nil {
		s.leave()
		s.release()
		c.turnAway(env, refusal)
	}
	return nil
}

// run runs the handler and queues its answer. A worker calls it.
func (s *served) run() {
	var reply []byte
	err := s.ctx.Err()
	if err == nil {
		reply, err = s.entry.handle(s.ctx, &s.req)
	}
	s.leave()
	s.conn.answer(s.kind, s.call, reply, err, false)
	s.release()
}

// leave takes the request out of the counts and tables of its connection.
func (s *served) leave() {
	c := s.conn
	c.mu.Lock()
	c.inHand--
	c.cfg.Budget.inHand.Add(-1)
	if s.kind == pb.Kind_KIND_REQUEST {
		delete(c.serving, s.call)
	}
	c.mu.Unlock()
}

// release frees what the request has used.
func (s *served) release() {
	s.cancel()
	if s.req.pooled != nil {
		freePayload(s.req.pooled)
	}
}

// cancelServed ends the context of a request whose caller has given up, or drops what is left of its answer.
func (c *Conn) cancelServed(id uint64) {
	c.mu.Lock()
	s := c.serving[id]
	c.withdraw(id, true)
	c.mu.Unlock()
	if s != nil {
		s.cancel()
	}
}
