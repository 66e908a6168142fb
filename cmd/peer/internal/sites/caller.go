package sites

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/overlay"
)

// retryPause follows a call that failed.
const retryPause = 100 * time.Millisecond

// caller is a program at one site that writes and reads the items of one kind, each at the next peer of the site.
type caller struct {
	kind
	site     int
	peers    []*overlay.Node
	pause    time.Duration // between two items
	callTime time.Duration // after which a call has failed
	done     atomic.Int64  // items that have been through all operations

	acked int // the caller's goroutine owns it until run returns

	mu       sync.Mutex
	outcomes []outcome
	lost     map[int]error // by item
	unread   map[int]error
}

// outcome covers an operation from its first attempt until it succeeded, or the run ended.
type outcome struct {
	operation    string
	began, ended time.Time
	succeeded    bool
	failures     int
	err          error // of the first failure
}

// run goes through one item after the other until ctx ends.
func (c *caller) run(ctx context.Context) {
	for n := 1; ; n++ {
		for _, op := range c.operations {
			at := c.peers[n%len(c.peers)]
			stop := c.readBeside(ctx, op, at, c.acked)
			succeeded := c.measure(ctx, op, at, n)
			if stop(); !succeeded {
				return
			}
			c.acked = n
		}
		c.done.Add(1)
		if sleep(ctx, c.pause) != nil {
			return
		}
	}
}

// readBeside keeps an operation that is held up from hiding what the reads do. After a fifth of the call time, each other read
// of the kind asks for item n, again and again. stop ends that, and waits for the reads that have begun.
func (c *caller) readBeside(ctx context.Context, held operation, at *overlay.Node, n int) (stop func()) {
	holding, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, op := range c.operations[1:] {
		if op.name == held.name || n == 0 {
			continue
		}
		wg.Go(func() {
			for pause := c.callTime / 5; sleep(holding, pause) == nil; pause = c.pause {
				c.measure(ctx, op, at, n)
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// measure repeats a call, notes its outcome, and reports whether it succeeded.
func (c *caller) measure(ctx context.Context, op operation, at *overlay.Node, n int) bool {
	o := c.repeat(ctx, op, at, n)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outcomes = append(c.outcomes, o)
	return o.succeeded
}

// repeat makes a call until it is answered or ctx ends. It notes a wrong answer.
func (c *caller) repeat(ctx context.Context, op operation, at *overlay.Node, n int) outcome {
	o := outcome{operation: op.name, began: time.Now()}
	for ctx.Err() == nil && !o.succeeded {
		bounded, cancel := context.WithTimeout(ctx, c.callTime)
		err := op.call(bounded, at, n)
		cancel()
		switch {
		case acked.Wrong(err):
			c.note(c.lost, op, at, n, err)
			o.succeeded = true
		case err == nil:
			o.succeeded = true
		case ctx.Err() == nil:
			if o.failures++; o.err == nil {
				o.err = err
			}
			_ = sleep(ctx, retryPause) // the loop looks at ctx
		}
	}
	o.ended = time.Now()
	return o
}

func (c *caller) note(faults map[int]error, op operation, at *overlay.Node, n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	faults[n] = fmt.Errorf("%s, item %d of site %s, at %s: %w", op.name, n, Name(c.site), at.Name(), err)
}

// check reads all acknowledged items at a peer. It is called after run has returned.
func (c *caller) check(ctx context.Context, at *overlay.Node) {
	if len(c.operations) < 2 {
		return
	}
	readers := 32
	if c.large {
		readers = 4
	}
	var wg sync.WaitGroup
	for first := range readers {
		wg.Go(func() {
			for n := first + 1; n <= c.acked; n += readers {
				bounded, cancel := context.WithTimeout(ctx, 4*c.callTime)
				o := c.repeat(bounded, c.operations[1], at, n)
				cancel()
				if !o.succeeded { // the later items would take as long, and one is enough to fail the run
					c.note(c.unread, c.operations[1], at, n, fmt.Errorf("no answer in the end: %w", cmp.Or(o.err, context.DeadlineExceeded)))
					return
				}
			}
		})
	}
	wg.Wait()
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
