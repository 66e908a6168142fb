package rpc

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// call is a request of this side that waits for its answer. Whoever removes it from Conn.pending must
// finish it, exactly once.
type call struct {
	wake chan bool // gets true when the call is finished, and before that false for progress
	limits
	dst []byte // the reply is appended to it
	err error  // why it failed
}

// limits says when a call ends without an answer.
type limits struct {
	deadline time.Time
	last     time.Time     // progress moves the deadline up to this time
	renewal  time.Duration // how far the deadline lies after progress
	progress Progress      // nil: nobody wants to know
	patient  bool          // the deadline is that of a patient context, and so is the handler's
}

// finish hands the outcome to the goroutine that waits in Call.
func (k *call) finish(reply []byte, err error) {
	k.dst, k.err = reply, err
	k.wake <- true
}

// Call sends a request and waits for the answer. It ends earlier if the context ends, at the deadline, or
// if the connection is lost. The payload may be reused as soon as Call returns, and the reply belongs to
// the caller.
//
// The error is one of these:
//
//   - an *Error that the handler has returned
//   - context.DeadlineExceeded at the deadline, or the error of the context
//   - ErrBusy if too much is under way, ErrTooLarge if the payload is
//   - ErrConnLost, ErrClosed, or the reason for which the other side has refused this one
func (c *Conn) Call(ctx context.Context, h Header, payload []byte) ([]byte, error) {
	return c.CallAppend(ctx, nil, h, payload)
}

// CallAppend is Call with the reply appended to dst, so that a caller in a loop can reuse its memory.
func (c *Conn) CallAppend(ctx context.Context, dst []byte, h Header, payload []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return dst, err
	}
	now := time.Now()
	l := c.limitsOf(ctx, h, now)
	if !now.Before(l.deadline) {
		return dst, context.DeadlineExceeded
	}
	id, k, err := c.request(dst, h, payload, now, l)
	if err != nil {
		return dst, err
	}
	err = c.await(ctx, id, k)
	reply := k.dst
	c.recycle(k)
	if err != nil {
		return dst, err
	}
	return reply, nil
}

// limitsOf returns when a call ends: at its own deadline or that of its context, whichever is earlier.
func (c *Conn) limitsOf(ctx context.Context, h Header, now time.Time) limits {
	end, bounded := ctx.Deadline()
	l := limits{deadline: end, last: end, progress: h.Progress}
	if !bounded {
		l.deadline = cmp.Or(h.Deadline, now.Add(c.cfg.CallTimeout))
		l.last = l.deadline.Add(maxPatience)
	} else if p := patienceOf(ctx); p != nil && h.Progress == nil {
		if l.progress = p; p.governs(end) {
			l.deadline = p.end()
			l.patient = l.deadline.Before(end) && h.Deadline.IsZero()
		}
	}
	if !h.Deadline.IsZero() {
		l.deadline = earlier(l.deadline, h.Deadline)
	}
	if !l.patient && h.Progress == nil {
		l.last = l.deadline
	}
	l.renewal = max(l.deadline.Sub(now), Grace)
	return l
}

// renew notes that a call makes progress. The caller holds the lock.
func (c *Conn) renew(id uint64, now time.Time) {
	k := c.pending[id]
	if k == nil || k.progress == nil {
		return
	}
	k.deadline = earlier(now.Add(k.renewal), k.last)
	if len(k.wake) == 0 { // so that there is room for finish
		k.wake <- false
	}
}

// request queues the frame of a call, and makes sure that it is written.
func (c *Conn) request(dst []byte, h Header, payload []byte, now time.Time, l limits) (uint64, *call, error) {
	c.mu.Lock()
	err := c.refuseSend(len(payload), pb.Kind_KIND_REQUEST)
	if err == nil && len(c.pending) >= c.cfg.MaxPending {
		err = ErrBusy
	}
	if err != nil {
		c.mu.Unlock()
		return 0, nil, err
	}
	k := c.newCall()
	k.dst, k.limits = dst, l
	c.lastCall++
	id := c.lastCall
	c.pending[id] = k
	c.expireBy(l.deadline, now)
	c.stats.Calls++
	lone := len(c.pending) == 1 // no other call is under way, so this goroutine may write the frame itself
	c.address(pb.Kind_KIND_REQUEST, id, h, now, l.deadline)
	c.outEnv.Patient = l.patient
	c.send(payload, lone, now)
	return id, k, nil
}

// newCall returns a call, one that was used before if possible. The caller holds the lock. Used calls are
// kept with the connection and not in a sync.Pool: package synctest does not allow a channel to pass from
// one bubble to another.
func (c *Conn) newCall() *call {
	if last := len(c.free) - 1; last >= 0 {
		k := c.free[last]
		c.free = c.free[:last]
		return k
	}
	return &call{wake: make(chan bool, 2)}
}

// maxFree bounds the used calls that a connection keeps.
const maxFree = 64

// recycle keeps a finished call for reuse.
func (c *Conn) recycle(k *call) {
	k.dst, k.err, k.progress = nil, nil, nil
	c.mu.Lock()
	if len(c.free) < maxFree {
		c.free = append(c.free, k)
	}
	c.mu.Unlock()
}

// await waits until the call is finished, or until the context ends.
func (c *Conn) await(ctx context.Context, id uint64, k *call) error {
	for ended := ctx.Done(); ; {
		var finished bool
		if ended == nil { // a plain receive costs less
			finished = <-k.wake
		} else {
			select {
			case finished = <-k.wake:
			case <-ended:
				if !c.abandon(id) {
					ended = nil // it was finished meanwhile
					continue
				}
				if len(k.wake) > 0 {
					<-k.wake
				}
				return ctx.Err()
			}
		}
		if finished {
			return k.err
		}
		k.progress.Moved()
	}
}

// abandon gives up on a call, and tells the other side that nobody waits for the answer. It reports false
// if the call has finished in the meantime.
func (c *Conn) abandon(id uint64) bool {
	c.mu.Lock()
	if _, ok := c.pending[id]; !ok {
		c.mu.Unlock()
		return false
	}
	delete(c.pending, id)
	if c.withdraw(id, false) || c.usable() != nil || c.queued >= c.cfg.MaxQueue {
		c.mu.Unlock() // if the other side has the request, it stops at the deadline that came with it
		return true
	}
	c.outEnv.Reset()
	c.outEnv.Kind, c.outEnv.Call = pb.Kind_KIND_CANCEL, id
	c.send(nil, false, time.Time{})
	return true
}

// settle finishes a call with its answer, or with its error e. owned says that the payload need not be
// copied. An answer for which nobody waits counts against what the other side may ask for, since it could
// send any number of them.
func (c *Conn) settle(id uint64, payload []byte, owned bool, e *Error) {
	c.mu.Lock()
	k := c.pending[id]
	delete(c.pending, id)
	c.withdraw(id, false) // in case the other side answers what it has not got yet
	c.mu.Unlock()
	switch {
	case k == nil:
		c.account(len(payload))
	case e != nil:
		k.finish(nil, e)
	case owned && k.dst == nil:
		k.finish(payload, nil)
	default:
		k.finish(append(k.dst, payload...), nil)
	}
}

// Cast sends a request that has no answer, and returns once it is queued. The error is ErrBusy,
// ErrTooLarge, or the reason why the connection cannot be used any more.
func (c *Conn) Cast(ctx context.Context, h Header, payload []byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	now := time.Now()
	c.mu.Lock()
	if err := c.refuseSend(len(payload), pb.Kind_KIND_CAST); err != nil {
		c.mu.Unlock()
		return err
	}
	c.stats.Casts++
	c.address(pb.Kind_KIND_CAST, 0, h, now, h.Deadline)
	c.enqueue(payload, h.Progress)
	c.startFlush()
	c.mu.Unlock()
	return nil
}

// refuseSend reports why a payload of n bytes cannot be queued now, nil if it can. The caller holds the
// lock.
func (c *Conn) refuseSend(n int, kind pb.Kind) error {
	if err := c.usable(); err != nil {
		return err
	}
	switch {
	case n+maxEnvelope+2 > c.maxFrame:
		return ErrTooLarge
	case kind == pb.Kind_KIND_REQUEST && n > LargePayload && c.mode != modeWhole:
		return nil // it waits in the caller's memory
	case c.ahead(n)+n > c.cfg.MaxQueue, kind == pb.Kind_KIND_CAST && c.held > c.cfg.MaxQueue+c.cfg.MaxQueue/4:
		return ErrBusy // small casts may wait in a lane too
	}
	return nil
}

// ahead returns how many bytes wait before a payload of n bytes, as far as they count towards MaxQueue. The caller holds the lock.
func (c *Conn) ahead(n int) int {
	if n > LargePayload {
		return c.queued + c.held
	}
	return c.queued
}

// address fills the envelope for a request or a cast. The caller holds the lock. The deadline travels as
// the time that is left, so that clocks need not agree.
func (c *Conn) address(kind pb.Kind, id uint64, h Header, now, deadline time.Time) {
	env := &c.outEnv
	env.Reset()
	env.Kind = kind
	env.Call = id
	env.Method = uint32(h.Method)
	env.Shard = h.Shard
	env.Epoch = h.Epoch
	env.Role = uint32(h.Role)
	if !deadline.IsZero() {
		env.DeadlineMs = milliseconds(deadline.Sub(now))
	}
}

// milliseconds converts a duration for the envelope, rounded up. It is at least 1, since 0 would mean that
// there is no deadline.
func milliseconds(d time.Duration) uint32 {
	ms := min(d, math.MaxUint32*time.Millisecond) + time.Millisecond - 1 // the bound keeps the sum from overflowing
	return uint32(max(ms/time.Millisecond, 1))
}

// expireBy makes sure that expire runs at the given time, or earlier. The caller holds the lock.
func (c *Conn) expireBy(t, now time.Time) {
	switch {
	case c.sweep == nil:
		c.sweep = time.AfterFunc(t.Sub(now), c.expire)
	case c.sweepAt.IsZero() || t.Before(c.sweepAt):
		c.sweep.Reset(t.Sub(now))
	default:
		return
	}
	c.sweepAt = t
}

// expire ends the calls whose deadline has come. One timer serves all calls of a connection. It is set for
// the earliest deadline of the calls that were under way when it last fired, so it fires rarely however
// many calls there are.
func (c *Conn) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	var next time.Time
	for id, k := range c.pending {
		switch {
		case !now.Before(k.deadline):
			delete(c.pending, id)
			c.withdraw(id, false)
			k.finish(nil, context.DeadlineExceeded)
		case next.IsZero() || k.deadline.Before(next):
			next = k.deadline
		}
	}
	c.sweepAt = next
	if !next.IsZero() && c.err == nil {
		c.sweep.Reset(next.Sub(now))
	}
}
