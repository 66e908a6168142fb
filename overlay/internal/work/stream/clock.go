package stream

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	clockPeers = 7                // others that are asked for their time
	clockTime  = time.Second      // for their answers
	clockOff   = time.Second      // a smaller difference is left alone: the answers are not exact either
	clockEvery = 10 * time.Minute // between two comparisons
	clockSoon  = 10 * time.Second // the same after one that too few have answered
)

// clock is this machine's clock, corrected by those of other peers. A clock that is ahead would close windows early.
type clock struct {
	mesh *mesh.Peer

	mu        sync.Mutex
	comparing chan struct{} // closed when the comparison that is under way ends; nil if there is none
	asked     time.Time     // when the clocks were last compared
	wall      time.Time     // what this clock said then
	sure      bool          // enough others have answered
	ahead     time.Duration // of this clock
}

// now returns the time. From time to time it compares the clocks first, and at once if this clock was set meanwhile.
func (c *clock) now() time.Time { return c.at(c.mesh.Now, c.compare) }

// at is now for a clock and a comparison.
func (c *clock) at(clock func() time.Time, compare func() (ahead time.Duration, sure bool)) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		if done := c.comparing; done != nil {
			c.mu.Unlock()
			<-done
			c.mu.Lock()
			continue
		}
		first, since := c.asked.IsZero(), time.Since(c.asked)
		wasSet := !first && (clock().Round(0).Sub(c.wall)-since).Abs() >= clockOff
		if !first && !wasSet && since <= clockEvery && (c.sure || since <= clockSoon) {
			return clock().Add(-c.ahead)
		}
		c.asked, c.wall = time.Now(), clock().Round(0) // so that the next round sees if the clock is set meanwhile
		ahead, sure := c.unlocked(compare)
		if first || wasSet || sure {
			c.ahead = ahead
		}
		c.sure = sure
	}
}

// unlocked calls compare without the lock, which the caller holds. Other callers of at wait for the result meanwhile.
func (c *clock) unlocked(compare func() (time.Duration, bool)) (ahead time.Duration, sure bool) {
	c.comparing = make(chan struct{})
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		close(c.comparing)
		c.comparing = nil
	}()
	return compare()
}

// compare returns how far this clock is ahead of most others, and whether enough have answered to tell. This one counts as well.
func (c *clock) compare() (ahead time.Duration, sure bool) {
	ctx, cancel := context.WithTimeout(c.mesh.Ctx, clockTime)
	defer cancel()
	ids := c.mesh.Others()
	ids = ids[:min(len(ids), clockPeers)]
	differences := make([]time.Duration, 1, len(ids)+1)
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, id := range ids {
		all.Go(func() {
			sent := c.mesh.Now()
			at, err := mesh.Call(ctx, c.mesh, id, rpc.Header{Method: wire.MethodClock}, nil, wire.ParseClock)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			differences = append(differences, sent.Add(c.mesh.Now().Sub(sent)/2).Sub(at))
		})
	}
	all.Wait()
	slices.Sort(differences)
	if sure = len(differences) > 2; !sure {
		return 0, false
	}
	if ahead = differences[len(differences)/2]; ahead.Abs() < clockOff {
		ahead = 0
	}
	return ahead, true
}
