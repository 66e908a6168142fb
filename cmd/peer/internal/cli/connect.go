package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
)

// WithClient connects to the running peer of the home and calls f. Both together have to end within
// --timeout.
func (c *Console) WithClient(ctx context.Context, f func(ctx context.Context, cl *client.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	cl, err := c.Dial(ctx)
	if err != nil {
		return c.ExplainTimeout(err)
	}
	defer cl.Close()
	defer c.Waiter.waitForPeer(c.Home)()
	return c.ExplainTimeout(f(ctx, cl))
}

// WithPatientClient is WithClient for commands that wait as long as some work takes. It has a time limit
// only if --timeout was given.
func (c *Console) WithPatientClient(ctx context.Context, f func(ctx context.Context, cl *client.Client) error) error {
	if c.NoTimeLimit {
		patient := *c
		patient.Timeout = forever
		return patient.WithClient(ctx, f)
	}
	return c.WithClient(ctx, f)
}

// forever is the time limit of commands that have none.
const forever = 365 * 24 * time.Hour

// ExplainTimeout adds to an error of a time-out how long the command waited, and how to wait longer. Other
// errors, and those with a fix of their own, stay as they are.
func (c *Console) ExplainTimeout(err error) error {
	var e *client.Error
	switch {
	case !errors.Is(err, context.DeadlineExceeded), errors.As(err, &e) && e.Fix != "":
		return err
	}
	message := fmt.Sprintf("no answer within %v", c.Timeout)
	if e != nil {
		message += ": " + e.Message
	}
	return &client.Error{
		Code:    client.CodeTimeout,
		Message: message,
		Fix:     fmt.Sprintf("the same command with --timeout %v", 2*c.Timeout),
	}
}

const (
	// startPoll is the time between two attempts to reach a peer that is starting.
	startPoll = 50 * time.Millisecond
	// startGrace is how long a peer that was started just before the command may take to lock its home.
	startGrace = 300 * time.Millisecond
)

// Dial connects to the peer of the home. A peer locks its home first and opens its socket last, so Dial waits while the
// home is locked.
func (c *Console) Dial(ctx context.Context) (*client.Client, error) {
	cl, err := client.Dial(ctx, c.Home)
	if !errors.Is(err, client.ErrNoPeer) {
		return cl, err
	}
	if _, missing := os.Stat(c.Home); missing != nil {
		return nil, err
	}
	defer c.Waiter.WaitFor("the peer in " + c.Home + ", which is still starting")()
	for began := time.Now(); ; {
		held := bootstrap.HomeInUse(c.Home)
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
				Code: client.CodeTimeout, Message: fmt.Sprintf("the peer in %s is still starting after %v", c.Home, c.Timeout),
				Fix: fmt.Sprintf("the same command with --timeout %v; the peer's log says what it waits for", 2*c.Timeout),
			}
		}
		cl, again := client.Dial(ctx, c.Home)
		if !errors.Is(again, client.ErrNoPeer) && !errors.Is(again, context.DeadlineExceeded) {
			return cl, again
		}
	}
}
