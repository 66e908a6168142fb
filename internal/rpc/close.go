package rpc

import (
	"math"
	"time"
)

// Close ends the connection. It first writes out what is queued, and waits until the other side has read
// it. It goes on waiting as long as the other side reads something, for some seconds at most. Calls that
// are under way fail with ErrClosed. Close returns when the connection's goroutines have ended, so an
// inline handler must not call it.
func (c *Conn) Close() error {
	c.mu.Lock()
	c.setMode(modeWhole)
	c.mu.Unlock()
	if c.drainAll() {
		c.closeHalf()
	}
	c.fail(ErrClosed)
	<-c.done
	return nil
}

// closePatience is how long Close waits for the other side to read some bytes, and then to close its end.
// It waits for bytes up to closeDrains times.
const (
	closePatience = time.Second // for the other side to take some bytes, and to close its end
	closeDrains   = 4           // of the former, one after another
)

// drainAll waits until the queue was written, as long as the other side goes on reading. It reports whether
// everything was written.
func (c *Conn) drainAll() bool {
	for left, i := math.MaxInt, 0; i < closeDrains; i++ {
		c.drain(closePatience)
		c.mu.Lock()
		queued, written := c.queued, len(c.queue) == 0 && !c.flushing
		c.mu.Unlock()
		if written || queued >= left {
			return written
		}
		left = queued
	}
	return false
}

// closeHalf closes this side's half of the stream. The other side then reads everything that was sent, and
// closes its own half. closeHalf waits for that. Without it the transport below could be closed while it
// still has bytes to send, and would drop them.
func (c *Conn) closeHalf() {
	half, ok := c.stream.(interface{ CloseWrite() error })
	c.mu.Lock()
	if c.usable() != nil || !ok {
		c.mu.Unlock()
		return
	}
	c.broken = ErrClosed // nothing can be written any more
	c.mu.Unlock()
	if half.CloseWrite() != nil {
		return
	}
	t := time.NewTimer(closePatience)
	defer t.Stop()
	select {
	case <-c.done:
	case <-t.C:
	}
}

// Abort ends the connection at once. It does not write out what is queued, and does not wait for the
// connection's goroutines.
func (c *Conn) Abort() { c.fail(ErrClosed) }

// fail ends the connection for a reason, unless it has ended before. All calls that wait fail with that
// reason.
func (c *Conn) fail(reason error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	c.err = reason
	if c.sweep != nil {
		c.sweep.Stop()
	}
	if c.watchdog != nil {
		c.watchdog.Stop()
	}
	c.dropLanes()
	for id, call := range c.pending {
		delete(c.pending, id)
		call.finish(nil, reason)
	}
	c.space.Broadcast()
	c.mu.Unlock()

	c.cancel()
	// If the other side has not confirmed the protocol of a libp2p stream, Close waits for a read that
	// waits for the confirmation, perhaps for ever. The deadline ends that read.
	_ = c.stream.SetReadDeadline(longAgo)
	// A QUIC stream does not end a write under way when it is closed. The deadline does.
	_ = c.stream.SetWriteDeadline(longAgo)
	// An error of Close says nothing that the reason does not.
	_ = c.stream.Close()
}

// longAgo is a deadline that ends reads and writes at once.
var longAgo = time.Unix(1, 0)

// drain waits until the queue was written, but for no longer than timeout.
func (c *Conn) drain(timeout time.Duration) {
	expired := false
	t := time.AfterFunc(timeout, func() {
		c.mu.Lock()
		expired = true
		c.space.Broadcast()
		c.mu.Unlock()
	})
	defer t.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startFlush()
	for (len(c.queue) > 0 || c.flushing) && c.usable() == nil && !expired {
		c.space.Wait()
	}
}
