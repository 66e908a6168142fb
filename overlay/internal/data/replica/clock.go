package replica

import (
	"context"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Clock is the peer's hybrid logical clock (package store, Clock), for any goroutine. It issues the
// versions of this peer's writes.
//
// No version may repeat, even if the peer restarts and its wall clock was set back. So the clock
// first saves a ceiling, which lies a little ahead, and issues no version above it. After a
// restart it goes on from the saved ceiling.
type Clock struct {
	// save returns when a ceiling is synced.
	save func(ctx context.Context, ceiling uint64) error

	saving chan struct{} // a token: its holder raises the ceiling
	mu     sync.Mutex
	core   *store.Clock
	raised int // how often the ceiling was raised
}

// NewClock returns a clock whose versions are all above floor, the ceiling that was saved last.
func NewClock(floor uint64, save func(context.Context, uint64) error) *Clock {
	return &Clock{save: save, saving: make(chan struct{}, 1), core: store.NewClock(store.DefaultSkew, floor)}
}

// Next returns the clock of a new version. Now and then it waits for a new ceiling to be saved.
func (c *Clock) Next(ctx context.Context) (uint64, error) {
	for {
		c.mu.Lock()
		t, err := c.core.Next(time.Now())
		c.mu.Unlock()
		if err == nil {
			return t, nil
		}
		if err := c.reserve(ctx); err != nil {
			return 0, err
		}
	}
}

// reserve saves a higher ceiling. If another goroutine is doing that, it waits for it instead.
func (c *Clock) reserve(ctx context.Context) error {
	c.mu.Lock()
	seen := c.raised
	c.mu.Unlock()
	select {
	case c.saving <- struct{}{}:
		defer func() { <-c.saving }()
	case <-ctx.Done():
		return ctx.Err()
	}
	c.mu.Lock()
	done := c.raised != seen // by whoever had the token before
	ceiling := c.core.Reserve(time.Now())
	c.mu.Unlock()
	if done {
		return nil
	}
	if err := c.save(ctx, ceiling); err != nil {
		return mesh.DiskError(err)
	}
	c.mu.Lock()
	c.core.Reserved(ceiling)
	c.raised++
	c.mu.Unlock()
	return nil
}

// Observe moves the clock past a version that another peer issued, so that this peer's next version
// is newer. The error is store.ErrSkew if the version is too far ahead of the wall clock.
func (c *Clock) Observe(v store.Version) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.core.Observe(time.Now(), v)
}
