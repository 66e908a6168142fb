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
	// lockTTL is the time to live of a lock whose taker names none.
	lockTTL = 15 * time.Second
	// leaveTime bounds the call that gives a lock back, or a place in the queue.
	leaveTime = 2 * time.Second
	// lockPause is the pause after a call about a lock that failed.
	lockPause = 100 * time.Millisecond
)

// Lock is a lock that is held, or an election that was won. A goroutine renews its lease until Unlock, or
// until the lock may be lost.
type Lock struct {
	from  *Client
	name  string
	lease int64
	ttl   time.Duration
	token Token

	held context.Context //nolint:containedctx // ends with the lock
	end  context.CancelCauseFunc
	kept chan struct{} // closed when the goroutine has ended

	mu    sync.Mutex
	until time.Time
	conn  *Client // makes the calls: from, or another one after the peer was started again
}

// errUnlocked is why the context of a lock ends that was given back.
var errUnlocked = errors.New("the lock was given back")

// Lock waits for its turn, and returns the lock with the name "NS/NAME", where NS is an ordered namespace.
// Waiters are served in the order in which they came. A lock whose holder has died passes on when its time to
// live is over: 15 s, or that of [WithTTL] in whole seconds.
//
// Whoever writes what the lock protects shows its token ([WithToken], [Txn.Token]). A holder that stood still
// for longer than the time to live may not know yet that the lock has passed on, but its writes are refused.
func (c *Client) Lock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	return c.takeLock(ctx, wire.LockEnter, name, program(), opts)
}

// TryLock is Lock for who does not want to wait. If somebody holds the lock, or waits for it, the error is
// [ErrConflict].
func (c *Client) TryLock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	return c.takeLock(ctx, wire.LockTry, name, program(), opts)
}

// Elect waits until this candidate leads, and returns its leadership as a lock. Others read the value by
// [Client.Leader].
func (c *Client) Elect(ctx context.Context, name string, value []byte, opts ...PutOption) (*Lock, error) {
	return c.takeLock(ctx, wire.LockEnter, name, value, opts)
}

// program names this process to those who ask who holds a lock.
func program() []byte {
	host, _ := os.Hostname() // it may have none
	return fmt.Appendf(nil, "%s, process %d at %s", filepath.Base(os.Args[0]), os.Getpid(), host)
}

// Token returns the token of the lock. It rises with each holder.
func (l *Lock) Token() Token { return l.token }

// Until returns the time before which the lock cannot pass on, by this machine's monotonic clock.
func (l *Lock) Until() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.until
}

// Context returns a context that ends with parent, with Unlock, and when the lock may be lost. That is a
// quarter of its time to live before Until, so that there is time to stop what it protects. The cause is then
// [ErrTokenLost].
func (l *Lock) Context(parent context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(parent)
	stop := context.AfterFunc(l.held, func() { cancel(context.Cause(l.held)) })
	context.AfterFunc(parent, func() { stop() })
	return ctx
}

// Unlock gives the lock back, and with that to the next who waits. The error is [ErrTokenLost] if it had
// passed on before. After any other error it passes on when its time to live is over.
func (l *Lock) Unlock(ctx context.Context) error {
	l.end(errUnlocked)
	<-l.kept
	return l.leave(ctx)
}

// takeLock enters the queue of a lock and waits for its turn.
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
			// The answer may come so late that the next waiter has the lock by then.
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
			// Its place in the queue would keep others waiting until its time to live is over.
			_ = l.leave(context.WithoutCancel(ctx))
		}
		if !errors.Is(err, ErrTokenLost) || ctx.Err() != nil {
			return nil, err
		}
		// It has lost its place, since nobody answered for too long. It begins again behind the others.
	}
}

// enter takes a place in the queue, and reports whether it is the first: then the lock is held.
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
	l.token = Token{Lock: l.name, Revision: now.Revision}
	l.renewed(sent)
	return now.Held, nil
}

// await returns when all who came before have gone.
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

// keep renews the lease until the lock ends. If no renewal succeeds for three quarters of the time to live, it
// ends the lock.
func (l *Lock) keep() {
	defer close(l.kept)
	pause := time.Duration(0) // after a renewal that failed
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
		ctx, cancel := context.WithDeadline(l.held, sent.Add(min(l.ttl/4, lost.Sub(sent))))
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

// lost returns when the lock ends unless it is renewed before: a quarter of its time to live before Until.
func (l *Lock) lost() time.Time { return l.Until().Add(-l.ttl / 4) }

func (l *Lock) errLost() error {
	return &Error{Code: CodeTokenLost, Message: fmt.Sprintf("lock %q: it could not be renewed in time, and may pass on", l.name)}
}

// renewed notes that a call has renewed the lease. It counts from when the call was sent.
func (l *Lock) renewed(sent time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until = sent.Add(l.ttl)
}

// leave gives up the lock, or the place in its queue.
func (l *Lock) leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTime)
	defer cancel()
	_, _, err := l.step(ctx, wire.LockLeave, nil)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != l.from {
		_ = l.conn.Close() // nothing is under way
	}
	return err
}

// step makes a call about the lock. The body of its answer is the value of the holder.
func (l *Lock) step(ctx context.Context, do string, value []byte) (now wire.ControlLocked, holder []byte, err error) {
	c, err := l.connected(ctx)
	if err != nil {
		return now, nil, err
	}
	in := wire.ControlLock{Do: do, Lock: l.name, Lease: l.lease, TTL: int64(l.ttl / time.Second), Revision: l.token.Revision}
	holder, err = c.call(ctx, wire.MethodCtlLock, in, value, &now)
	return now, holder, err
}

// connected returns a client whose connection has not ended: a lock outlives a restart of the peer that is
// shorter than its time to live.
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
