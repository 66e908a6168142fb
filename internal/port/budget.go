package port

import (
	"context"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/machine"
)

// Small is the size in bytes up to which a claim is not counted, and never waits.
const Small = 256 << 10

const (
	// defaultSize bounds Limits.Size if the process has no memory limit.
	defaultSize = 32 << 20
	// defaultPatience is Limits.Patience of a peer.
	defaultPatience = 5 * time.Second
)

// Limits are those of a Budget.
type Limits struct {
	Size    int // bytes that all claims may have together, beside one that did not fit
	Largest int // bytes of the largest list that a server should put together
	// Patience is how long a client may keep a claim waiting without progress, while others need the memory.
	Patience time.Duration
}

// PeerLimits returns the limits for this process: an eighth of its memory, and half for one list.
func PeerLimits() Limits {
	memory, limited := machine.Usable()
	l := Limits{Size: int(min(memory/8, math.MaxInt32)), Largest: int(min(memory/2, math.MaxInt32)), Patience: defaultPatience}
	if !limited {
		l.Size = min(l.Size, defaultSize)
	}
	return l
}

// Budget bounds the memory that the ports of a peer hold for their clients. See Memory in the package's documentation.
type Budget struct {
	Limits // must not be changed

	mu      sync.Mutex
	used    int                 // by all claims above Small, except for over
	over    *Claim              // the one claim that may exceed Size, or nil
	holders map[*Claim]struct{} // all claims above Small
	waiting []*waiter           // oldest first
	use     Use
}

// Use is what a Budget has counted.
type Use struct {
	Bytes, Peak int // in claims above Small: now, and at most so far
	Waiting     int // calls that wait for memory
	Cut         int // claims that were ended because their clients were stuck
}

// waiter is a call of Claim.Grow.
type waiter struct {
	claim *Claim
	bytes int
	done  chan struct{} // closed when the claim has grown or ended
}

// NewBudget returns a budget of which nothing is claimed.
func NewBudget(l Limits) *Budget { return &Budget{Limits: l, holders: map[*Claim]struct{}{}} }

// Use returns the present figures.
func (b *Budget) Use() Use {
	b.mu.Lock()
	defer b.mu.Unlock()
	use := b.use
	use.Waiting = len(b.waiting)
	return use
}

// counted returns how much of a claim's size counts.
func counted(size int) int {
	if size <= Small {
		return 0
	}
	return size
}

// others returns what all claims but c use of Size.
func (b *Budget) others(c *Claim) int {
	if c == b.over {
		return b.used
	}
	return b.used - counted(c.size)
}

// fits reports whether c may have a size without being the claim that exceeds the budget.
func (b *Budget) fits(c *Claim, size int) bool { return size <= Small || b.others(c)+size <= b.Size }

// grow adds n bytes to c if they fit, or if no other claim exceeds the budget.
func (b *Budget) grow(c *Claim, n int) bool {
	if n > 0 && !b.fits(c, c.size+n) {
		if b.over != nil && b.over != c {
			return false
		}
		b.used, b.over = b.others(c), c
	}
	b.resize(c, c.size+n)
	return true
}

// resize sets the size of c, whether it fits or not.
func (b *Budget) resize(c *Claim, size int) {
	if b.used = b.others(c); b.over == c && b.fits(c, size) {
		b.over = nil
	}
	if b.over != c {
		b.used += counted(size)
	}
	b.use.Bytes += counted(size) - counted(c.size)
	b.use.Peak = max(b.use.Peak, b.use.Bytes)
	if c.size = size; size > Small {
		b.holders[c] = struct{}{}
	} else {
		delete(b.holders, c)
	}
}

// wake lets the waiters go on that can. A later one may pass one that needs more. The oldest still gets its turn, since it is the
// next to exceed the budget.
func (b *Budget) wake() {
	b.waiting = slices.DeleteFunc(b.waiting, func(w *waiter) bool {
		goes := w.claim.ended || b.grow(w.claim, w.bytes)
		if goes {
			close(w.done)
		}
		return goes
	})
}

// end takes all memory from c, for good.
func (b *Budget) end(c *Claim) {
	b.resize(c, 0)
	c.ended = true
	b.wake()
}

// cut ends a claim whose client is stuck, and has the client disconnected.
func (b *Budget) cut(c *Claim) {
	b.use.Cut++
	b.end(c)
	go c.cut() // callers may hold locks
}

// await waits until w is done, and meanwhile cuts the stuck clients that are in its way. The caller holds the lock, which await
// releases while it waits.
func (b *Budget) await(ctx context.Context, w *waiter) error {
	b.waiting = append(b.waiting, w)
	check := time.NewTicker(b.Patience / 4)
	defer check.Stop()
	for {
		i := slices.Index(b.waiting, w)
		switch {
		case w.claim.ended:
			return net.ErrClosed
		case i < 0:
			return nil
		case ctx.Err() != nil:
			b.waiting = slices.Delete(b.waiting, i, i+1)
			return ctx.Err()
		}
		if c := b.obstacle(w); c != nil {
			b.cut(c)
			continue
		}
		b.mu.Unlock()
		select {
		case <-w.done:
		case <-check.C:
		case <-ctx.Done():
		}
		b.mu.Lock()
	}
}

// obstacle returns the largest claim of a stuck client whose end would help w, or nil.
func (b *Budget) obstacle(w *waiter) (largest *Claim) {
	for c := range b.holders {
		helps := c == b.over || w.claim.size+w.bytes <= b.Size
		if helps && c.isStuck() && (largest == nil || c.size > largest.size) {
			largest = c
		}
	}
	return largest
}
