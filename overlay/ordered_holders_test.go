package overlay

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

var holders = flag.Int("holders", tier.Size(10, 30), "how many holders of locks TestPausedHolders stops")

// Programs stand still while they hold a lock, and go on to write after it has passed on. The lock never passes on early, and
// no write with an old token is taken once another program holds the lock. Some programs write without a token. What those
// destroy shows that the test looks at the right moment.
func TestPausedHolders(t *testing.T) { virtual(t, testPausedHolders) }

func testPausedHolders(t *testing.T) {
	withDelay(t, 5*time.Millisecond)
	if testing.Short() {
		t.Skip("takes seconds")
	}
	nodes := orderedRing(t, 3)
	var destroyed atomic.Int64
	var wg sync.WaitGroup
	slots := make(chan struct{}, 15)
	for i := range *holders {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			h := &pausedHolder{nodes: nodes, number: i, careless: i%10 == 0}
			lost, err := h.run(t.Context())
			switch {
			case err != nil:
				t.Errorf("holder %d: %v", i, err)
			case lost && !h.careless:
				t.Errorf("holder %d destroyed what the next one wrote, although it had a token", i)
			case lost:
				destroyed.Add(1)
			}
		})
	}
	wg.Wait()
	t.Logf("%d of %d holders without a token destroyed what the next one wrote", destroyed.Load(), (*holders+9)/10)
	if destroyed.Load() == 0 {
		t.Error("tokens are not needed here, so the test shows nothing")
	}
}

// pausedHolder is a program that stands still for longer than its lock.
type pausedHolder struct {
	nodes    []*Node
	number   int
	careless bool // it writes without its token
}

// run has the program take a lock, stand still, and write after another one has taken the lock. lost reports whether that
// destroyed what the other one wrote.
func (h *pausedHolder) run(ctx context.Context) (lost bool, err error) {
	node := func(i int) *Node { return h.nodes[(h.number+i)%len(h.nodes)] }
	door, safe := fmt.Sprint("bank/door", h.number), fmt.Sprint("bank/safe", h.number)
	stop := frozen{node(0).control.Conn(), make(chan struct{})}
	stale, err := client.New(stop).Lock(ctx, door, WithTTL(time.Second))
	if err != nil {
		return false, err
	}
	var opts []PutOption
	if !h.careless {
		opts = append(opts, WithToken(stale.Token()))
	}
	// It writes all the time, so that some of its writes are on their way when the lock passes on.
	writing, end := context.WithCancel(ctx)
	defer end()
	var taken atomic.Bool // the next program has the lock
	var late atomic.Int64 // writes that began after that
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for writing.Err() == nil {
			after := taken.Load()
			_, err := node(1).Put(writing, safe, []byte("old"), opts...)
			if after && (err == nil || errors.Is(err, ErrTokenLost)) {
				late.Add(1)
			}
			time.Sleep(time.Millisecond)
		}
	}()
	defer func() { end(); <-ended }()
	time.Sleep(seeded.Duration(500 * time.Millisecond)) // it renews its lock, or not yet
	close(stop.now)
	next, err := node(2).Lock(ctx, door, WithTTL(time.Hour))
	if err != nil {
		return false, err
	}
	if early := time.Until(stale.Until()); early > 0 {
		return false, fmt.Errorf("its lock passed on %v early", early)
	}
	if _, err := node(2).Put(ctx, safe, []byte("new"), WithToken(next.Token())); err != nil {
		return false, err
	}
	for taken.Store(true); late.Load() < 3; {
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-time.After(time.Millisecond):
		}
	}
	rec, err := node(0).Get(ctx, safe)
	if err != nil {
		return false, err
	}
	_ = next.Unlock(ctx) // nobody waits for it
	return string(rec.Value) != "new", nil
}
