package mesh

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// group runs the short tasks of a peer on goroutines that no part owns. They end by themselves soon after
// the peer's context has ended, and Close waits for them.
//
// A goroutine that is done waits for another task. Its stack has grown to the size that calls need, which a new
// goroutine would have to repeat. Those that were not needed for a second end.
type group struct {
	mu     sync.Mutex
	wg     sync.WaitGroup
	closed bool
	idle   []chan func() // channels of the goroutines that wait; the last one came last
	unused int           // how many of the first have waited since the last trim
	trims  *time.Timer   // runs trim; nil: not yet
	armed  bool          // trims is running
}

// idleGoroutine is how long a goroutine without a task waits for one, at least. It may be twice as long. One timer for
// all of them costs less than one for each task.
const idleGoroutine = time.Second

// Start runs fn on a goroutine. It returns false and runs nothing once the group is closed.
func (g *group) Start(fn func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	if last := len(g.idle) - 1; last >= 0 {
		more := g.idle[last]
		g.idle, g.unused = g.idle[:last], min(g.unused, last)
		more <- fn // never blocks: the channel has room for one
		return true
	}
	g.wg.Go(func() { g.run(fn) })
	return true
}

// run runs fn, and then the tasks that come while the goroutine waits.
func (g *group) run(fn func()) {
	more := make(chan func(), 1)
	for fn != nil {
		fn()
		fn = g.next(more)
	}
}

// next waits for the next task. It returns nil if there is none for long, or the group is closed: then the goroutine
// ends.
func (g *group) next(more chan func()) func() {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return nil
	}
	g.idle = append(g.idle, more)
	g.arm()
	g.mu.Unlock()
	return <-more
}

// arm has trim run after idleGoroutine, unless it will anyway. The caller holds the lock.
func (g *group) arm() {
	switch {
	case g.armed:
		return
	case g.trims == nil:
		g.trims = time.AfterFunc(idleGoroutine, g.trim)
	default:
		g.trims.Reset(idleGoroutine)
	}
	g.armed = true
}

// trim ends the goroutines that have waited since it last ran.
func (g *group) trim() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, more := range g.idle[:g.unused] {
		more <- nil
	}
	g.idle = slices.Delete(g.idle, 0, g.unused)
	g.unused, g.armed = len(g.idle), false
	if g.unused > 0 {
		g.arm()
	}
}

// Close refuses new tasks and waits for those that run.
func (g *group) Close() {
	g.mu.Lock()
	g.closed = true
	for _, more := range g.idle {
		more <- nil
	}
	g.idle, g.unused = nil, 0
	if g.trims != nil {
		g.trims.Stop()
	}
	g.mu.Unlock()
	g.wg.Wait()
}

// MaxParallel bounds the calls that one Each has under way.
const MaxParallel = 32

// Each calls do with 0 to count-1, up to MaxParallel of them at a time. It returns when all calls have
// returned. After the first error, which it returns, no more calls begin.
func (m *Peer) Each(ctx context.Context, count int, do func(context.Context, int) error) error {
	return m.EachAbreast(ctx, count, MaxParallel, do)
}

// EachAbreast is Each with another bound than MaxParallel. It is for calls that share what they send.
func (m *Peer) EachAbreast(ctx context.Context, count, abreast int, do func(context.Context, int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	slots := make(chan struct{}, abreast)
	for i := 0; i < count && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		started := m.Group.Start(func() {
			defer func() { <-slots }()
			if ctx.Err() != nil {
				return
			}
			if err := m.caught(ctx, i, do); err != nil {
				cancel(err)
			}
		})
		if !started {
			<-slots
			cancel(client.ErrClosed)
		}
	}
	// All slots are free once every call has returned.
	for range cap(slots) {
		slots <- struct{}{}
	}
	return context.Cause(ctx)
}

// caught calls do, and returns its panic as an error. The request that it works for cannot catch that on another goroutine.
func (m *Peer) caught(ctx context.Context, i int, do func(context.Context, int) error) (err error) {
	defer m.Panics.Catch("part of a call", &err)
	return do(ctx, i)
}

// Paced calls do for each token. After a call it waits for the pause that the call returned. When the
// context ends, it calls do once more if there is a token, so that the last change is not lost.
func Paced(ctx context.Context, tokens <-chan struct{}, do func() (pause time.Duration)) {
	for ctx.Err() == nil {
		select {
		case <-tokens:
			Sleep(ctx, do())
		case <-ctx.Done():
		}
	}
	select {
	case <-tokens:
		do()
	default:
	}
}

// Signal puts a token into a channel with room for one, unless it has one already.
func Signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Sleep waits for d. It returns false if the context ended before.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
