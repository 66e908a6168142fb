package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// startPoll is the time between two attempts to reach a peer that is starting.
	startPoll = 50 * time.Millisecond
	// startGrace is how long a peer that was started just before the command may take to lock its home.
	startGrace = 300 * time.Millisecond
)

// dial connects to the peer of the home. A peer locks its home first and opens its socket last, so dial waits while the
// home is locked.
func (c *console) dial(ctx context.Context) (*client.Client, error) {
	cl, err := client.Dial(ctx, c.home)
	if !errors.Is(err, client.ErrNoPeer) {
		return cl, err
	}
	if _, missing := os.Stat(c.home); missing != nil {
		return nil, err
	}
	defer c.waiter.waitFor("the peer in " + c.home + ", which is still starting")()
	for began := time.Now(); ; {
		held := bootstrap.HomeInUse(c.home)
		if !held && time.Since(began) >= startGrace {
			return nil, err
		}
		select {
		case <-time.After(startPoll):
		case <-ctx.Done():
		}
		switch late := errors.Is(ctx.Err(), context.DeadlineExceeded); {
		case late && !held:
			return nil, err
		case late:
			return nil, &client.Error{
				Code: client.CodeTimeout, Message: fmt.Sprintf("the peer in %s is still starting after %v", c.home, c.timeout),
				Fix: fmt.Sprintf("the same command with --timeout %v; the peer's log says what it waits for", 2*c.timeout),
			}
		}
		cl, again := client.Dial(ctx, c.home)
		if !errors.Is(again, client.ErrNoPeer) && !errors.Is(again, context.DeadlineExceeded) {
			return cl, again
		}
	}
}
