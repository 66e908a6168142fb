package rpc

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"
)

// Progress is told that a call is late for a good reason: a large frame that it waits for is on its way over a slow line.
type Progress interface {
	// Moved says that bytes have just arrived. It must not block.
	Moved()
}

const (
	// Grace is the least time that a patient call or context waits after progress. While bytes move, progress is told
	// several times within it.
	Grace = 2 * time.Second
	// maxPatience bounds the time that progress adds, so that a peer cannot hold a call for ever by claiming some.
	maxPatience = 10 * time.Minute
)

// WithPatience is context.WithTimeout for work that may move many bytes: the time begins anew whenever a call under the context
// makes progress. So the context ends after limit if a peer is silent, and lasts while a line is slow. A deadline of the parent
// holds all the same. The handlers of such calls get patient contexts too, so progress counts over several hops.
//
// The method Deadline of the context returns the latest time at which it can end. The function [Deadline] returns when it
// ends unless there is progress.
func WithPatience(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	p := newPatience(parent, limit, nil)
	return p, p.stop
}

// Deadline returns when a context ends if no call makes progress.
func Deadline(ctx context.Context) (time.Time, bool) {
	end, ok := ctx.Deadline()
	if p := patienceOf(ctx); p.governs(end) {
		return p.end(), true
	}
	return end, ok
}

// ProgressOf returns what renews the patient contexts from which ctx derives, nil if there are none. Calls under ctx do
// that by themselves. It is for calls that are made for ctx, but under another context.
func ProgressOf(ctx context.Context) Progress {
	if p := patienceOf(ctx); p != nil {
		return p
	}
	return nil
}

// patience is a context of WithPatience.
//
// It hides inner from derived contexts, which would otherwise take over its error. That is context.Canceled even if the time
// has run out. They follow it by AfterFunc.
type patience struct {
	context.Context //nolint:containedctx // the parent

	inner  context.Context //nolint:containedctx // ends with the parent, and by cancel
	cancel context.CancelCauseFunc
	timer  atomic.Pointer[time.Timer]
	outer  Progress // is told of progress too; nil: nobody

	began, last time.Time // last is the end that no progress moves
	limit       time.Duration
	allowed     atomic.Int64 // the time from began to the end, in nanoseconds
}

// errStill is the cause of a patient context whose time has run out.
var errStill = errors.New("no progress")

// newPatience returns a patient context that passes progress on to outer, or else to the parent.
func newPatience(parent context.Context, limit time.Duration, outer Progress) *patience {
	p := &patience{Context: parent, outer: outer, began: time.Now(), limit: limit}
	if outer == nil {
		p.outer = ProgressOf(parent)
	}
	p.last = p.began.Add(limit).Add(maxPatience)
	if end, ok := parent.Deadline(); ok && end.Before(p.last) {
		p.last = end
	}
	p.allowed.Store(int64(limit))
	p.inner, p.cancel = context.WithCancelCause(parent)
	if limit <= 0 {
		p.cancel(errStill)
	}
	p.timer.Store(time.AfterFunc(limit, p.check))
	return p
}

// patienceKey is the key under which a patient context has itself as a value.
type patienceKey struct{}

// patienceOf returns the innermost patient context from which ctx derives, or nil.
func patienceOf(ctx context.Context) *patience {
	p, _ := ctx.Value(patienceKey{}).(*patience)
	return p
}

// governs reports whether p sets the time limit of a derived context with this deadline. It does not if a timeout or
// context.WithoutCancel lies between them. p may be nil.
func (p *patience) governs(deadline time.Time) bool { return p != nil && deadline.Equal(p.last) }

// end returns when the context ends unless there is progress.
func (p *patience) end() time.Time {
	return earlier(p.began.Add(time.Duration(p.allowed.Load())), p.last)
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// check ends the context if its time is over, and otherwise looks again later.
func (p *patience) check() {
	if left := time.Until(p.end()); left <= 0 {
		p.cancel(errStill)
	} else if p.inner.Err() == nil {
		p.timer.Store(time.AfterFunc(left, p.check))
	}
}

func (p *patience) stop() {
	p.cancel(nil)
	p.timer.Load().Stop()
}

// Moved implements Progress.
func (p *patience) Moved() {
	p.allowed.Store(int64(time.Since(p.began) + max(min(p.limit, math.MaxInt64/2), Grace)))
	if p.outer != nil {
		p.outer.Moved()
	}
}

// Deadline implements context.Context.
func (p *patience) Deadline() (time.Time, bool) { return p.last, true }

// Done implements context.Context.
func (p *patience) Done() <-chan struct{} { return p.inner.Done() }

// Err implements context.Context.
func (p *patience) Err() error {
	err := p.inner.Err()
	if err != nil && errors.Is(context.Cause(p.inner), errStill) {
		return context.DeadlineExceeded
	}
	return err
}

// Value implements context.Context.
func (p *patience) Value(key any) any {
	if key == (patienceKey{}) {
		return p
	}
	return p.Context.Value(key)
}

// AfterFunc lets package context follow this context without a goroutine.
func (p *patience) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(p.inner, f) }
