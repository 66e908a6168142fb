package worker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/resource"
)

// ModuleRunner runs tasks whose code is a WebAssembly module. Sandbox is one. RunModule returns soon after
// ctx ends. The pool fills in Peer, Task, Attempt and Elapsed of the result.
type ModuleRunner interface {
	RunModule(ctx context.Context, t *compute.Task) compute.Result
}

// Config sets up a Pool. The zero value of each field but Registry means its default.
type Config struct {
	Registry *Registry
	// Modules runs WebAssembly modules. If it is nil, such tasks crash here, and the peer must not
	// advertise compute.CapWASM.
	Modules ModuleRunner
	Slots   int           // tasks at once; default 1
	Time    time.Duration // limit of an attempt whose task names none; default 10 min
	Output  int           // limit of an output in bytes, whatever the task says; default 512 KiB
	// Has is the memory and the counted things that tasks share. The caller starts no more tasks than fit into it,
	// by their Code.Needs.
	Has compute.Resources
	// Grace is how long a function may go on after its time limit, or after Stop. Then its worker is given
	// up and replaced. Default 1 s.
	Grace time.Duration
	// Base, if not nil, is the parent of the functions' contexts. They find its values there.
	Base context.Context //nolint:containedctx // it has no end, and is no call's
	// Ready, if not nil, is closed once tasks may run. Tasks that were started before wait for that.
	Ready <-chan struct{}
	// Input, if not nil, returns the bytes for which a Blob stands. It is called before a task runs that
	// has one.
	Input func(compute.Blob) ([]byte, error)
	// Code, if not nil, returns the Result.Code for an error that a function returned, or that has ended
	// it.
	Code func(error) string
	// Waits, if not nil, is called when an attempt begins or ceases to wait for other tasks, see [Wait]. It hands what Pool.Idle says
	// by then to the scheduler, and may block. If it is nil, a waiting task keeps its worker.
	Waits func(compute.Ref)
}

// withDefaults returns a copy in which each zero field has its default.
func (c Config) withDefaults() Config {
	if c.Slots == 0 {
		c.Slots = 1
	}
	if c.Time == 0 {
		c.Time = 10 * time.Minute
	}
	if c.Output == 0 {
		c.Output = 512 << 10
	}
	if c.Grace == 0 {
		c.Grace = time.Second
	}
	if c.Base == nil {
		c.Base = context.Background()
	}
	return c
}

// maxAbandoned bounds the goroutines whose functions ignore the end of their context. Go cannot end a
// goroutine from outside. If there are so many, a further function of that kind keeps its worker until one
// of them returns.
const maxAbandoned = 64

// The reasons for which an attempt is ended early.
var (
	errStopped error = &endError{"stopped", context.Canceled}
	errClosed  error = &endError{"worker pool closed", context.Canceled}
)

// endError is the reason for which an attempt was ended. It also is the context error that fits, so that
// errors.Is works.
type endError struct {
	text string
	is   error
}

// Error returns the reason.
func (e *endError) Error() string { return e.text }

// Unwrap returns the context error.
func (e *endError) Unwrap() error { return e.is }

// Stats counts what a pool has done.
type Stats struct {
	Running   int    // attempts that workers have now
	Waiting   int    // attempts that wait for other tasks
	Ran       uint64 // attempts that were reported
	Panics    uint64 // functions that have panicked
	Abandoned int    // functions that still run although their time is over
}

// Pool runs attempts at tasks, Config.Slots at a time. Its methods may be called from any goroutine.
type Pool struct {
	stock *resource.Stock
	cfg   Config
	work  chan *attempt  // attempts for the workers, with room for one each
	wg    sync.WaitGroup // the workers, without abandoned ones

	mu        sync.Mutex
	closed    bool
	active    map[key]*attempt // attempts that were started and not reported
	abandoned int              // functions that still run although their time is over
	waiting   int              // attempts that wait for other tasks
	detached  int              // of active, attempts that have waited: they run on goroutines of their own
	ran       uint64
	panics    uint64
}

// key identifies an attempt.
type key struct {
	task    compute.ID
	attempt uint32
}

// New starts a pool with one goroutine for each worker. The caller must close it.
func New(cfg Config) *Pool {
	p := &Pool{cfg: cfg.withDefaults(), stock: resource.NewStock(cfg.Has), active: make(map[key]*attempt)}
	p.work = make(chan *attempt, p.cfg.Slots)
	for i := range p.cfg.Slots {
		p.wg.Add(1)
		go p.slot(i)
	}
	return p
}

// Start runs a task on a free worker. It does not block. When the attempt has ended, or was stopped, report
// is called once from another goroutine. If no worker is free, the result is a crash. After Close nothing
// is reported.
func (p *Pool) Start(t compute.Task, report func(compute.Result)) {
	ctx, cancel := context.WithCancelCause(p.cfg.Base)
	a := &attempt{pool: p, task: t, cancel: cancel, report: report}
	if t.Code.Needs != "" {
		ctx, a.giveBack = p.stock.Begin(ctx, t.Code.Needs)
	}
	a.ctx = context.WithValue(ctx, attemptKey{}, a)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		cancel(errClosed)
		return
	case len(p.active)-p.detached < p.cfg.Slots && p.active[a.key()] == nil:
		p.active[a.key()] = a
		p.work <- a // has room: there are no more attempts than slots
		return
	}
	cancel(errStopped)
	r := compute.Result{Task: t.ID, Attempt: t.Attempt, Crashed: true, Err: "no free worker"}
	go report(r)
}

// Stop ends an attempt early. Its end is still reported.
func (p *Pool) Stop(ref compute.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a := p.active[key{ref.Task, ref.Attempt}]; a != nil {
		p.end(a, errStopped)
	}
}

// end cancels the context of an attempt, and gives the function Config.Grace to return. The caller holds
// the lock.
func (p *Pool) end(a *attempt, cause error) {
	if a.ending {
		return
	}
	a.ending = true
	a.cancel(cause)
	if a.timer != nil {
		a.timer.Stop()
	}
	if !a.started.IsZero() {
		a.timer = time.AfterFunc(p.cfg.Grace, func() { p.abandon(a) })
	}
}

// Close stops all attempts, and waits for them for up to Config.Grace. It may be called repeatedly.
func (p *Pool) Close() error {
	p.mu.Lock()
	if !p.closed {
		p.closed = true
		close(p.work)
		for _, a := range p.active {
			p.end(a, errClosed)
		}
	}
	p.mu.Unlock()
	p.wg.Wait()
	return nil
}

// Stats returns the counters.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Stats{Running: max(len(p.active)-p.waiting, 0), Waiting: p.waiting, Ran: p.ran, Panics: p.panics, Abandoned: p.abandoned}
}

// slot is one worker. It runs attempts until the pool is closed, or until one of them was abandoned or has waited:
// then another goroutine has already taken over as this worker, and the wait group no longer counts this one.
func (p *Pool) slot(number int) {
	var current *attempt
	abandoned := false
	defer func() {
		switch {
		// Another goroutine counts as this worker.
		case abandoned:
		case current == nil:
			p.wg.Done()
		default: // the function has called runtime.Goexit, which ends this goroutine but runs its deferred calls
			if p.finish(current, compute.Result{Crashed: true, Err: "the function ended its goroutine"}) {
				go p.slot(number)
			}
		}
	}()
	for a := range p.work {
		current = a
		p.await(a)
		p.begin(a, number)
		if !p.finish(a, p.run(a)) {
			abandoned = true
			return
		}
		current = nil
	}
}

// await waits until tasks may run, or until this one is stopped.
func (p *Pool) await(a *attempt) {
	if p.cfg.Ready == nil {
		return
	}
	select {
	case <-p.cfg.Ready:
	case <-a.ctx.Done():
	}
}

// begin notes the start of an attempt, and sets the timer for its time limit.
func (p *Pool) begin(a *attempt, worker int) {
	limit := a.task.Limits.Time
	if limit <= 0 {
		limit = p.cfg.Time
	}
	left, late := limit, &endError{fmt.Sprintf("time limit of %s exceeded", limit), context.DeadlineExceeded}
	if a.task.Code.Func == "" {
		left += compute.ModuleExtra // the sandbox holds the module to its time itself; this is for fetching and compiling it
		late.text = fmt.Sprintf("the module was not there, or not over, after %s", left)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	a.started, a.worker = time.Now(), worker
	// It was stopped while it waited. Its function is still called, with a context that has ended.
	if a.ending {
		a.timer = time.AfterFunc(p.cfg.Grace, func() { p.abandon(a) })
		return
	}
	a.timer = time.AfterFunc(left, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.end(a, late)
	})
}

// finish reports the result of an attempt, unless the attempt was abandoned. It reports whether this
// goroutine is still a worker.
func (p *Pool) finish(a *attempt, r compute.Result) bool {
	p.mu.Lock()
	if a.reported {
		if a.abandoned {
			p.abandoned--
		}
		p.mu.Unlock()
		return false
	}
	silent := p.reported(a)
	p.mu.Unlock()
	if !silent {
		a.send(r)
	}
	if a.wait.detached {
		p.wg.Done()
	}
	return !a.wait.detached
}

// reported removes an attempt from the pool. It returns true if nobody wants its result, since the pool is
// closed. The caller holds the lock.
func (p *Pool) reported(a *attempt) (silent bool) {
	a.reported = true
	a.elapsed = time.Since(a.started)
	a.timer.Stop()
	a.cancel(errStopped)
	delete(p.active, a.key())
	if a.wait.detached {
		p.detached--
	}
	p.ran++
	return p.closed
}

// abandon reports an attempt whose function does not return although its context has ended. Another
// goroutine becomes the worker in its place.
func (p *Pool) abandon(a *attempt) {
	p.mu.Lock()
	if a.reported {
		p.mu.Unlock()
		return
	}
	if p.abandoned >= maxAbandoned && !p.closed {
		a.timer.Reset(p.cfg.Grace) // try again later: one of the others may have returned
		p.mu.Unlock()
		return
	}
	r := p.failed(a)
	r.Err += "; the function goes on"
	r.Crashed = a.task.Code.Func == "" // the module was stopped at its time limit, so it is the sandbox that does not return
	a.abandoned = true
	p.abandoned++
	silent := p.reported(a)
	closed := p.closed
	p.mu.Unlock()
	// Close waits for the workers. This one will not end by itself.
	if closed || a.wait.detached {
		p.wg.Done()
	} else {
		go p.slot(a.worker)
	}
	if !silent {
		a.send(r)
	}
}
