package rpc

import (
	"errors"
	"net"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// How frames are written.
//
// Frames are appended to one queue, large ones in pieces (lanes.go). One goroutine at a time writes the queue to the stream: the one that
// has set Conn.flushing. Usually it is started when there is something to write, and ends when the queue is
// empty.
//
// If no other call is under way, the caller's own goroutine writes its frame. That saves switching to
// another one. It has a short deadline. If the stream does not take the frame by then, another goroutine
// writes the rest.
const (
	// directBudget bounds the time for which writing its own frame may hold up a caller.
	directBudget = 20 * time.Millisecond
	// coalesceBelow is the number of queued bytes below which the writer first lets other goroutines add
	// their frames. Fewer and larger writes cost less.
	coalesceBelow = 8 << 10
	// maxYields is how often it waits for further frames, as long as some are added.
	maxYields = 3
	// writeSize is how much of a large frame is written at a time, in bytes, so that progress shows (Conn.Unsent). At
	// the rate slowest that takes 4 s.
	writeSize = 64 << 10
)

// send queues a frame that consists of outEnv and the payload, and makes sure that it is written. With lone
// this goroutine may write the frame itself. The caller holds the lock, and send releases it.
func (c *Conn) send(payload []byte, lone bool, now time.Time) {
	if c.enqueue(payload, nil); c.flushing || len(c.queue) == 0 {
		c.mu.Unlock()
		return
	}
	c.flushing = true
	if !lone {
		c.mu.Unlock()
		go c.flush(nil)
		return
	}
	chunk := c.takeChunk()
	c.mu.Unlock()
	c.flushDirect(chunk, now)
}

// startFlush has another goroutine write the queue, unless one does. The caller holds the lock.
func (c *Conn) startFlush() {
	if !c.flushing && len(c.queue) > 0 {
		c.flushing = true
		go c.flush(nil)
	}
}

// enqueue puts a frame that consists of outEnv and the payload into the queue, or into a lane. progress is that of a cast. The
// caller holds the lock.
func (c *Conn) enqueue(payload []byte, progress Progress) {
	if lane := c.laneFor(len(payload)); lane >= 0 {
		c.enterLane(lane, payload, progress)
		return
	}
	c.enqueueFrame(&c.outEnv, payload)
}

// enqueueFrame puts a frame into the queue. The caller holds the lock.
func (c *Conn) enqueueFrame(env *pb.Envelope, payload []byte) {
	chunk := c.openChunk(frameOverhead + maxEnvelope + len(payload))
	before := len(*chunk)
	*chunk = appendFrame(*chunk, env, payload)
	c.count(env.Kind, len(*chunk)-before)
}

// count notes that n bytes of a frame were appended to the last chunk of the queue. The caller holds the lock.
func (c *Conn) count(kind pb.Kind, n int) {
	c.queued += n
	if isAnswer(kind) {
		c.replies[len(c.replies)-1] += n
		c.cfg.Budget.replies.Add(int64(n))
	}
}

// usable returns why no more frames can be queued, nil if they can. The caller holds the lock.
func (c *Conn) usable() error {
	if c.err != nil {
		return c.err
	}
	return c.broken
}

// openChunk returns the last chunk of the queue if it has room for n bytes, and else a new one. The caller
// holds the lock.
func (c *Conn) openChunk(n int) *[]byte {
	if last := len(c.queue) - 1; last >= 0 {
		if chunk := c.queue[last]; cap(*chunk)-len(*chunk) >= n {
			return chunk
		}
	}
	return c.addChunk(n)
}

// addChunk appends an empty chunk with room for n bytes to the queue. The caller holds the lock.
func (c *Conn) addChunk(n int) *[]byte {
	chunk := getChunk(n)
	c.queue, c.replies = append(c.queue, chunk), append(c.replies, 0)
	return chunk
}

// takeChunk takes the first chunk out of the queue, nil if there is none. The caller holds the lock.
func (c *Conn) takeChunk() *[]byte {
	if len(c.queue) == 0 {
		return nil
	}
	chunk := c.queue[0]
	c.cfg.Budget.replies.Add(int64(-c.replies[0]))
	c.queue, c.replies = slices.Delete(c.queue, 0, 1), slices.Delete(c.replies, 0, 1)
	c.queued -= len(*chunk)
	return chunk
}

// dropQueue drops everything that is queued. The caller holds the lock.
func (c *Conn) dropQueue() {
	for _, n := range c.replies {
		c.cfg.Budget.replies.Add(int64(-n))
	}
	c.queue, c.replies, c.queued = nil, nil, 0
	c.dropLanes()
}

// flushReplies writes the replies that the reader has gathered. It is called before the reader waits for
// more input.
func (c *Conn) flushReplies() {
	c.mu.Lock()
	if c.flushing || len(c.queue) == 0 {
		c.mu.Unlock()
		return
	}
	c.flushing = true
	chunk := c.takeChunk()
	c.mu.Unlock()
	c.flushDirect(chunk, time.Now())
}

// flushDirect writes one chunk on the caller's goroutine. If that takes too long, or if more was queued
// meanwhile, another goroutine goes on. The caller has set flushing.
func (c *Conn) flushDirect(chunk *[]byte, now time.Time) {
	n, err := c.write(*chunk, now, directBudget)
	if timedOut(err) {
		rest := (*chunk)[n:]
		go c.flush(&rest)
		return
	}
	putChunk(chunk)
	if err != nil {
		c.endFlush(err)
		return
	}
	c.mu.Lock()
	if len(c.queue) == 0 || c.usable() != nil {
		c.flushing = false
		c.space.Broadcast()
		c.mu.Unlock()
		return
	}
	c.mu.Unlock()
	go c.flush(nil)
}

// flush writes a chunk, and then the queue until it is empty. The caller has set flushing.
func (c *Conn) flush(chunk *[]byte) {
	for {
		if chunk == nil {
			if chunk = c.nextChunk(); chunk == nil {
				return
			}
		}
		if err := c.writeAll(*chunk); err != nil {
			c.endFlush(err)
			return
		}
		putChunk(chunk)
		chunk = nil
	}
}

// writeAll writes a chunk. It gives up if the other side takes nothing for WriteTimeout. A slow connection
// has as long for a large frame as the reader at its other end grants it (frameBy).
func (c *Conn) writeAll(b []byte) error {
	now := time.Now()
	for end := now.Add(c.frameTime(len(b))); len(b) > 0; now = time.Now() {
		if !now.Before(end) {
			return os.ErrDeadlineExceeded
		}
		c.writing.Store(int64(now.Sub(c.began)))
		n, err := c.write(b[:min(len(b), writeSize)], now, c.cfg.WriteTimeout)
		if err != nil && (!timedOut(err) || n == 0) {
			return err
		}
		b = b[n:]
	}
	return nil
}

// nextChunk takes the next chunk out of the queue. If there is none, it ends the flush and returns nil.
func (c *Conn) nextChunk() *[]byte {
	c.mu.Lock()
	for before, i := 0, 0; before < c.queued && c.queued < coalesceBelow && i < maxYields; i++ {
		before = c.queued
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	c.space.Broadcast()
	if len(c.queue) == 0 || c.usable() != nil {
		c.flushing = false
		return nil
	}
	return c.takeChunk()
}

// linger is how long a connection is still read after writing to it has failed. Answers may be on their
// way, or the reason for which the other side has closed it.
const linger = 250 * time.Millisecond

// timedOut reports whether err means that a deadline has passed. Not every stream uses
// os.ErrDeadlineExceeded for that.
func timedOut(err error) bool {
	if err == nil {
		return false
	}
	var e net.Error
	return errors.As(err, &e) && e.Timeout()
}

// endFlush notes that nothing can be written any more, and lets the reader go on for a moment.
func (c *Conn) endFlush(err error) {
	if timedOut(err) {
		c.fail(&Error{Code: CodeConnLost, Message: "the other side takes no bytes"})
	}
	c.mu.Lock()
	c.broken = lost(err)
	c.dropQueue()
	c.flushing = false
	c.space.Broadcast()
	// A stream that refuses this is closed, as the next read finds by itself.
	_ = c.readBy(time.Now().Add(linger))
	c.mu.Unlock()
}

// write writes b. It has at least half of budget to do so, and at most all of it. Setting the stream's
// deadline costs a timer, so a deadline that is good enough stays.
func (c *Conn) write(b []byte, now time.Time, budget time.Duration) (int, error) {
	if left := c.writeBy.Sub(now); left < budget/2 || left > budget {
		c.writeBy = now.Add(budget)
		if err := c.endWritesBy(c.writeBy); err != nil {
			return 0, err
		}
	}
	return c.stream.Write(b)
}

// endWritesBy sets the deadline of writes. If the connection has ended, the deadline that fail has set must
// stay.
func (c *Conn) endWritesBy(end time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	return c.stream.SetWriteDeadline(end)
}
