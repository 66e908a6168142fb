package client

import (
	"context"

	"github.com/chorus-net/chorus/internal/wire"
)

// Lease is a held lock that no goroutine renews. Whoever has it can renew and release the lock, in any process and at any peer.
type Lease struct {
	Token Token `json:"token"`
	ID    int64 `json:"id"`
}

// Detach stops renewing the lock without releasing it, and returns its lease. The lock expires at Until, unless
// [Client.RenewLease] comes before. Detach ends the lock's contexts, and takes the place of Unlock.
func (l *Lock) Detach() Lease {
	l.end(errUnlocked)
	<-l.kept
	l.hangUp()
	return Lease{Token: l.token, ID: l.lease}
}

// RenewLease begins the time to live of a detached lock anew. It returns [ErrTokenLost] if the lock has expired or was released.
func (c *Client) RenewLease(ctx context.Context, l Lease) error {
	return c.stepLease(ctx, wire.LockRenew, l)
}

// ReleaseLease releases a detached lock to the next waiter. It returns [ErrTokenLost] if the lock has expired or was released.
func (c *Client) ReleaseLease(ctx context.Context, l Lease) error {
	return c.stepLease(ctx, wire.LockLeave, l)
}

func (c *Client) stepLease(ctx context.Context, do string, l Lease) error {
	if err := checkKey(l.Token.Lock); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, wire.KeyTimeout)
	defer cancel()
	_, err := c.call(ctx, wire.MethodCtlLock, wire.ControlLock{Do: do, Lock: l.Token.Lock, Lease: l.ID, Revision: l.Token.Revision}, nil, nil)
	return err
}
