package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

const (
	// lockTTL is the default time to live of a lock.
	lockTTL = 15 * time.Second
	// leaveTime bounds the call that releases a lock, or a place in its queue. Where peers are far it is five times what
	// it took to join the queue, which is enough for a change of leader.
	leaveTime = 2 * time.Second
	// lockPause is the backoff after a failed call.
	lockPause = 100 * time.Millisecond
)

// Lock is a held lock, or a won election. A goroutine renews its lease until Unlock, or until the lock may be lost.
type Lock struct {
	from  *Client
	name  string
	lease int64
	ttl   time.Duration
	token Token
	took  time.Duration // how long it took to join the queue

	held context.Context //nolint:containedctx // ends with the lock
	end  context.CancelCauseFunc
	kept chan struct{} // closed when the goroutine has ended

	mu    sync.Mutex
	until time.Time
	conn  *Client // makes the calls: from, or a new client after the peer has restarted
}

// errUnlocked is the cause with which Unlock cancels a lock's context.
var errUnlocked = errors.New("the lock was given back")

// Lock blocks until it holds the lock "NS/NAME", where NS is an ordered namespace. Waiters are served in order of arrival. If a
// holder dies, the lock is released after its time to live: 15 s, or that of [WithTTL], rounded up to seconds.
//
// Pass the lock's fencing token with each write that it protects ([WithToken], [Txn.Token]). A holder that was paused for
// longer than the time to live may not know that it has lost the lock, but such writes are then refused.
func (c *Client) Lock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	return c.takeLock(ctx, wire.LockEnter, name, program(), opts)
}

// TryLock is like Lock, but does not wait. It returns [ErrConflict] if the lock has a holder or waiters.
func (c *Client) TryLock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	return c.takeLock(ctx, wire.LockTry, name, program(), opts)
}

// Elect blocks until this candidate leads, and returns the leadership as a lock. Others read value with [Client.Leader].
func (c *Client) Elect(ctx context.Context, name string, value []byte, opts ...PutOption) (*Lock, error) {
	return c.takeLock(ctx, wire.LockEnter, name, value, opts)
}

// TryElect is like Elect, but does not wait. It returns [ErrConflict] if there is a leader or another candidate.
func (c *Client) TryElect(ctx context.Context, name string, value []byte, opts ...PutOption) (*Lock, error) {
	return c.takeLock(ctx, wire.LockTry, name, value, opts)
}

// program describes this process, for those who ask who holds a lock.
func program() []byte {
	host, _ := os.Hostname() // it may have none
	return fmt.Appendf(nil, "%s, process %d at %s", filepath.Base(os.Args[0]), os.Getpid(), host)
}

// Token returns the lock's fencing token. Each holder gets a higher one.
func (l *Lock) Token() Token { return l.token }

// Until returns the earliest time at which the lock can expire, by this machine's monotonic clock.
func (l *Lock) Until() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.until
}

// Context returns a context that ends with parent, at Unlock, or when the lock may be lost. The last happens a quarter of the
// time to live before Until, which leaves time to stop the protected work. The cause is then [ErrTokenLost].
func (l *Lock) Context(parent context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(parent)
	stop := context.AfterFunc(l.held, func() { cancel(context.Cause(l.held)) })
	context.AfterFunc(parent, func() { stop() })
	return ctx
}

// Unlock releases the lock to the next waiter. It returns [ErrTokenLost] if the lock was lost already. After any other error
// the lock is released when its time to live is over.
func (l *Lock) Unlock(ctx context.Context) error {
	l.end(errUnlocked)
	<-l.kept
	return l.leave(ctx)
}

// takeLock joins the queue of a lock, and waits until it is first.
func (c *Client) takeLock(ctx context.Context, do, name string, value []byte, opts []PutOption) (*Lock, error) {
	if err := checkKey(name); err != nil {
		return nil, err
	}
	o := NewPutOptions(opts...)
	if o.W != "" || o.Forever || o.Token != (Token{}) || o.TTL < 0 || o.TTL > 24*time.Hour {
		return nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("lock %q: its only option is a time to live of 1s to 24h", name)}
	}
	ttl := lockTTL
	if o.TTL > 0 {
		ttl = (o.TTL + time.Second - 1).Truncate(time.Second)
	}
	for {
		l := &Lock{from: c, conn: c, name: name, lease: 1 + rand.Int64N(1<<62), ttl: ttl, kept: make(chan struct{})}
		l.held, l.end = context.WithCancelCause(context.Background())
		first, err := l.enter(ctx, do, value)
		if err == nil {
			go l.keep()
			if !first {
				err = l.await(ctx)
			}
			// The answer may be so late that the lock has expired.
			if err == nil && !time.Now().Before(l.lost()) {
				err = l.errLost()
			}
			if err == nil {
				return l, nil
			}
			l.end(err)
			<-l.kept
		}
		if !errors.Is(err, ErrConflict) {
			// Otherwise its place in the queue would block others until it expires.
			_ = l.leave(context.WithoutCancel(ctx))
		}
		if !errors.Is(err, ErrTokenLost) || ctx.Err() != nil {
			return nil, err
		}
		// Its place expired, since no renewal was answered in time. Join the queue again.
	}
}

// enter joins the queue, and reports whether it is first, and so holds the lock.
func (l *Lock) enter(ctx context.Context, do string, value []byte) (first bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, wire.KeyTimeout)
	defer cancel()
	sent := time.Now()
	now, holder, err := l.step(ctx, do, value)
	if err != nil {
		return false, err
	}
	if now.Revision == 0 {
		text := "somebody else"
		if len(holder) > 0 {
			text = fmt.Sprintf("%.80q", holder)
		}
		return false, &Error{Code: CodeConflict, Message: fmt.Sprintf("lock %q: it is held by %s", l.name, text), Fix: "peer lock " + l.name + " -- CMD (which waits)"}
	}
	l.token, l.took = Token{Lock: l.name, Revision: now.Revision}, time.Since(sent)
	l.renewed(sent)
	return now.Held, nil
}

// await blocks until all earlier waiters are gone.
func (l *Lock) await(ctx context.Context) error {
	ctx = l.Context(ctx)
	for {
		now, _, err := l.step(ctx, wire.LockWait, nil)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil && now.Held:
			return nil
		case errors.Is(err, ErrTokenLost) || errors.Is(err, &Error{Code: CodeRefused}):
			return err
		case err != nil:
			select {
			case <-ctx.Done():
			case <-time.After(lockPause):
			}
		}
	}
}

// keep renews the lease every quarter of its time to live. If no renewal succeeds for three quarters, it ends the lock.
func (l *Lock) keep() {
	defer close(l.kept)
	pause := time.Duration(0) // the backoff after a failed renewal
	for {
		lost := l.lost()
		next := lost.Add(-l.ttl / 2)
		if pause > 0 {
			next = time.Now().Add(pause)
		}
		select {
		case <-l.held.Done():
			return
		case <-l.from.closed():
			l.end(ErrClosed)
			return
		case <-time.After(min(time.Until(next), time.Until(lost))):
		}
		sent := time.Now()
		if !sent.Before(lost) {
			l.end(l.errLost())
			return
		}
		// The peer tries one member after another by itself. A second call would only start that over.
		ctx, cancel := context.WithDeadline(l.held, lost)
		_, _, err := l.step(ctx, wire.LockRenew, nil)
		cancel()
		switch {
		case err == nil:
			l.renewed(sent)
			pause = 0
		case errors.Is(err, ErrTokenLost):
			l.end(err)
			return
		default:
			pause = min(lockPause, l.ttl/16)
		}
	}
}

// lost returns when the lock counts as lost unless it is renewed: a quarter of its time to live before Until.
func (l *Lock) lost() time.Time { return l.Until().Add(-l.ttl / 4) }

func (l *Lock) errLost() error {
	return &Error{Code: CodeTokenLost, Message: fmt.Sprintf("lock %q: it could not be renewed in time, and may be lost", l.name)}
}

// renewed records a renewal. The time to live counts from when the call was sent.
func (l *Lock) renewed(sent time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until = sent.Add(l.ttl)
}

// leave gives up the lock, or the place in its queue.
func (l *Lock) leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(leaveTime, 5*l.took))
	defer cancel()
	_, _, err := l.step(ctx, wire.LockLeave, nil)
	l.hangUp()
	return err
}

// hangUp closes the connection that the lock has made for itself, if any.
func (l *Lock) hangUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != l.from {
		_ = l.conn.Close() // no call is in flight
	}
}

// step makes one call for the lock. holder is the value of the lock's holder.
func (l *Lock) step(ctx context.Context, do string, value []byte) (now wire.ControlLocked, holder []byte, err error) {
	c, err := l.connected(ctx)
	if err != nil {
		return now, nil, err
	}
	in := wire.ControlLock{Do: do, Lock: l.name, Lease: l.lease, TTL: int64(l.ttl / time.Second), Revision: l.token.Revision}
	holder, err = c.call(ctx, wire.MethodCtlLock, in, value, &now)
	return now, holder, err
}

// connected returns a client with a live connection, and redials if needed. So a lock survives a short restart of the peer.
func (l *Lock) connected(ctx context.Context) (*Client, error) {
	l.mu.Lock()
	c := l.conn
	l.mu.Unlock()
	select {
	case <-c.Done():
	default:
		return c, nil
	}
	select {
	case <-l.from.closed():
		return nil, ErrClosed
	default:
	}
	again, err := Dial(ctx, l.from.socket.home)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != c { // another call was faster
		_ = again.Close()
		return l.conn, nil
	}
	if c != l.from {
		_ = c.Close()
	}
	l.conn = again
	return again, nil
}
