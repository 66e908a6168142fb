package port

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// Piece is how many bytes a client must read or send within Limits.Patience.
const Piece = 64 << 10

// Claim is the memory of one call, stream or connection. Its methods may be called from any goroutine. A nil Claim counts nothing,
// and never waits.
type Claim struct {
	budget *Budget
	cut    func()
	began  time.Time
	// These say since when the server waits for the client to send and to read, as the time after began. 0: it does not.
	reading, writing atomic.Int64

	size  int // guarded by budget.mu, as ended
	ended bool
}

// Claim returns an empty claim, which the caller ends. If its client is stuck while others need the memory, the budget ends the
// claim, and calls cut in a goroutine. cut must free the memory, by closing the connection.
func (b *Budget) Claim(cut func()) *Claim { return &Claim{budget: b, cut: cut, began: time.Now()} }

// Grow adds n bytes, and waits until the budget has them. It returns net.ErrClosed if the claim has ended.
//
// The caller must not wait here while another claim waits for it, or both may wait for ever.
func (c *Claim) Grow(ctx context.Context, n int) error {
	if c == nil {
		return nil
	}
	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case c.ended:
		return net.ErrClosed
	case c.tryGrow(n):
		return nil
	}
	return b.await(ctx, &waiter{c, n, make(chan struct{})})
}

// TryGrow is Grow, and reports false instead of waiting. It is for memory that the caller has already, and can drop before it waits.
func (c *Claim) TryGrow(n int) bool {
	if c == nil {
		return true
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	return !c.ended && c.tryGrow(n)
}

func (c *Claim) tryGrow(n int) bool {
	b, over := c.budget, c.budget.over
	grown := b.grow(c, n)
	if n < 0 || b.over != over {
		b.wake()
	}
	return grown
}

// Fits reports whether the budget has room for n more bytes, without a claim that exceeds it.
func (c *Claim) Fits(n int) bool {
	if c == nil {
		return true
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	return c.budget.fits(c, c.size+n)
}

// Add counts n more bytes that are in use already, or gives bytes back if n is negative. It never waits. If the budget is then
// exceeded and the client is stuck, the client is cut.
func (c *Claim) Add(n int) {
	if c == nil || n == 0 {
		return
	}
	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.ended {
		return
	}
	was := c.size
	b.resize(c, was+n)
	switch {
	case n < 0 && was > Small:
		b.wake()
	case n > 0 && c.size > Small && b.used > b.Size && c.isStuck():
		b.cut(c)
	}
}

// Size returns the bytes of the claim.
func (c *Claim) Size() int {
	if c == nil {
		return 0
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	return c.size
}

// End gives all bytes back. It may be called repeatedly.
func (c *Claim) End() {
	if c == nil {
		return
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	if c.size > Small || len(c.budget.waiting) > 0 {
		c.budget.end(c)
	}
	c.size, c.ended = 0, true
}

// Reading says whether the server waits for the client to send. Each call with true means that the client has made progress.
func (c *Claim) Reading(waits bool) {
	if c != nil {
		c.mark(&c.reading, waits)
	}
}

// Writing is Reading for the client to read.
func (c *Claim) Writing(waits bool) {
	if c != nil {
		c.mark(&c.writing, waits)
	}
}

func (c *Claim) mark(since *atomic.Int64, waits bool) {
	var at time.Duration
	if waits {
		at = max(time.Since(c.began), 1)
	}
	since.Store(int64(at))
}

// isStuck reports whether the client has kept the server waiting for Limits.Patience.
func (c *Claim) isStuck() bool {
	limit := int64(time.Since(c.began) - c.budget.Patience)
	reading, writing := c.reading.Load(), c.writing.Load()
	return reading != 0 && reading <= limit || writing != 0 && writing <= limit
}

// ReadFull fills b from the client, and notes its progress.
func (c *Claim) ReadFull(r io.Reader, b []byte) (err error) {
	defer c.Reading(false)
	for done := 0; done < len(b) && err == nil; done += Piece {
		c.Reading(true)
		_, err = io.ReadFull(r, b[done:min(done+Piece, len(b))])
	}
	return err
}

// Writer returns a writer to the client that notes its progress.
func (c *Claim) Writer(w io.Writer) io.Writer { return writer{c, w} }

type writer struct {
	claim *Claim
	to    io.Writer
}

func (w writer) Write(b []byte) (done int, err error) {
	defer w.claim.Writing(false)
	for done < len(b) && err == nil {
		w.claim.Writing(true)
		var n int
		n, err = w.to.Write(b[done:min(done+Piece, len(b))])
		done += n
	}
	return done, err
}

// Claim returns a claim for a client of the guard's port. If the client gets stuck, it logs that and calls disconnect.
func (g *Guard) Claim(b *Budget, from net.Addr, disconnect func()) *Claim {
	return b.Claim(func() {
		g.Warn("disconnected a client that held memory", from,
			"it has stopped reading its answers or sending its request, while others needed the memory",
			"see why the client is stuck or its line is slow, or raise --memory")
		disconnect()
	})
}
