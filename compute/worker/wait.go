package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/compute"
)

const (
	// maxWaiting bounds the attempts that wait for other tasks at one peer.
	maxWaiting = 16 << 10
	// manyWaiting is the number of waiting attempts from which a further one keeps its worker for waitPause. Tasks then start slowly
	// enough for those that they wait for to end, but they do start, since some of them may be the ones that are waited for.
	manyWaiting = 1 << 10
	waitPause   = 100 * time.Millisecond
)

// ErrTooManyWaiting is the error of Wait if 16,384 tasks wait at this peer already.
var ErrTooManyWaiting = errors.New("too many tasks wait for other tasks")

// waiting is the state of an attempt that waits for other tasks. The lock of the pool guards it.
type waiting struct {
	calls    int           // of Wait that have not resumed
	idle     bool          // the attempt has no use for a worker
	detached bool          // another goroutine has become its worker, so its own one ends with it
	back     chan struct{} // is closed when it has a worker again, or has begun another wait; nil: nobody waits for that
	holds    []*hold
}

// hold is a token of a channel that an attempt gives up while it waits.
type hold struct {
	tokens   chan struct{}
	taken    bool // the channel has this token now
	released bool
}

// InTask reports whether ctx is that of a task, or was made from it.
func InTask(ctx context.Context) bool { return attemptOf(ctx) != nil }

// Wait says that the task which was called with ctx now waits for other tasks. Its worker runs other tasks meanwhile. The caller
// must call resume once, when the wait is over. That blocks until the task has a worker again, or is told to stop. Calls may overlap,
// and the last resume takes the worker. Outside a task both do nothing.
func Wait(ctx context.Context) (resume func(), err error) {
	a := attemptOf(ctx)
	if a == nil || a.pool.cfg.Waits == nil {
		return func() {}, nil
	}
	p := a.pool
	p.mu.Lock()
	if a.wait.calls == 0 && p.waiting >= maxWaiting {
		p.mu.Unlock()
		return nil, fmt.Errorf("%w: %d at this peer", ErrTooManyWaiting, maxWaiting)
	}
	a.wait.calls++
	first, many := a.wait.calls == 1, p.waiting >= manyWaiting
	if first {
		p.waiting++
		a.wait.wake()
	}
	p.mu.Unlock()
	switch {
	case first && many:
		time.AfterFunc(waitPause, func() { p.vacate(a) })
	case first:
		p.vacate(a)
	}
	return func() { p.resume(a) }, nil
}

// Hold puts a token into a channel as soon as that has room, and release takes it out again. A task does not keep the token while it
// waits for other tasks, which may need it. The error is that of ctx.
func Hold(ctx context.Context, tokens chan struct{}) (release func(), err error) {
	select {
	case tokens <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	a := attemptOf(ctx)
	if a == nil {
		return sync.OnceFunc(func() { <-tokens }), nil
	}
	h := &hold{tokens: tokens, taken: true}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	a.wait.holds = append(a.wait.holds, h)
	return func() {
		a.pool.mu.Lock()
		defer a.pool.mu.Unlock()
		h.giveUp()
		h.released = true
		a.wait.holds = slices.DeleteFunc(a.wait.holds, func(other *hold) bool { return other == h })
	}, nil
}

// giveUp takes the token out of its channel. It does not block, since the token is there.
func (h *hold) giveUp() {
	if h.taken {
		<-h.tokens
		h.taken = false
	}
}

// wake ends the wait for a worker, if there is one.
func (w *waiting) wake() {
	if w.back != nil {
		close(w.back)
		w.back = nil
	}
}

// Idle reports whether an attempt waits for other tasks, and so has no use for a worker.
func (p *Pool) Idle(ref compute.Ref) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.active[key{ref.Task, ref.Attempt}]
	return a != nil && a.wait.idle
}

// Resume lets an attempt go on that has waited. Call it for each of Output.Resume.
func (p *Pool) Resume(ref compute.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a := p.active[key{ref.Task, ref.Attempt}]; a != nil {
		a.wait.wake()
	}
}

// vacate gives up the worker and the tokens of an attempt, unless its wait is over already.
func (p *Pool) vacate(a *attempt) {
	p.mu.Lock()
	if a.wait.calls == 0 || a.wait.idle || a.reported || p.closed {
		p.mu.Unlock()
		return
	}
	a.wait.idle = true
	for _, h := range a.wait.holds {
		h.giveUp()
	}
	if !a.wait.detached {
		a.wait.detached = true
		p.detached++
		p.wg.Add(1)
		go p.slot(a.worker)
	}
	p.mu.Unlock()
	p.cfg.Waits(a.ref())
}

// resume ends one wait of an attempt. After the last one it takes a worker and then the tokens, in the same order as at the start.
func (p *Pool) resume(a *attempt) {
	p.mu.Lock()
	if a.wait.calls--; a.wait.calls == 0 {
		p.waiting--
	}
	if a.wait.calls > 0 || !a.wait.idle || a.reported {
		p.mu.Unlock()
		return
	}
	back := make(chan struct{})
	a.wait.idle, a.wait.back = false, back
	holds := slices.Clone(a.wait.holds)
	p.mu.Unlock()
	p.cfg.Waits(a.ref())
	select {
	case <-back:
	case <-a.ctx.Done():
		return
	}
	for _, h := range holds {
		select {
		case h.tokens <- struct{}{}:
		case <-a.ctx.Done():
			return
		}
		p.mu.Lock()
		if h.taken || h.released || a.wait.idle { // another goroutine of the task was faster
			<-h.tokens
		} else {
			h.taken = true
		}
		p.mu.Unlock()
	}
}
