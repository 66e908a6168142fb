package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/resource"
)

// attempt is one attempt at a task that a worker runs, or is about to run. The lock of the pool guards the
// fields below report.
type attempt struct {
	pool     *Pool
	task     compute.Task
	log      sharedLog
	ctx      context.Context         // ends when the attempt is to stop
	cancel   context.CancelCauseFunc // ends ctx, with the reason
	report   func(compute.Result)    // called once with the result
	giveBack func()                  // frees the memory and the counted things of the task; nil if it has no needs

	started   time.Time // when a worker began with it; zero: it still waits
	worker    int       // number of the worker
	elapsed   time.Duration
	timer     *time.Timer // ends the attempt at its time limit; after that, gives its worker up
	ending    bool        // ctx was ended
	reported  bool        // the result was handed to report, or is of no use to anybody
	abandoned bool        // its function ignored the end of ctx, and another goroutine has taken over its worker
	wait      waiting
}

// attemptKey is the key under which the context of an attempt has that attempt.
type attemptKey struct{}

// attemptOf returns the attempt that was called with ctx, nil if there is none.
func attemptOf(ctx context.Context) *attempt {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	return a
}

// ref returns the name by which the scheduler knows the attempt.
func (a *attempt) ref() compute.Ref { return compute.Ref{Task: a.task.ID, Attempt: a.task.Attempt} }

// key returns the key of the attempt in Pool.active.
func (a *attempt) key() key { return key{a.task.ID, a.task.Attempt} }

// send fills in what the pool knows of the attempt, and reports the result.
func (a *attempt) send(r compute.Result) {
	r.Task, r.Attempt, r.Elapsed = a.task.ID, a.task.Attempt, a.elapsed
	r.Started, r.Worker = a.started, uint16(a.worker)
	r.Log = a.log.end(r.Log)
	if a.giveBack != nil {
		a.giveBack()
	}
	a.report(r)
}

// failed is the result of an attempt whose context has ended.
func (p *Pool) failed(a *attempt) compute.Result { return p.erred(context.Cause(a.ctx)) }

// erred is the result of an attempt that ended with an error.
func (p *Pool) erred(err error) compute.Result {
	r := compute.Result{Err: errorText(err)}
	if p.cfg.Code != nil {
		r.Code = p.cfg.Code(err)
	}
	return r
}

// run runs the code of an attempt and returns the result. A panic becomes a result like any other, with the
// stack in its log.
func (p *Pool) run(a *attempt) (r compute.Result) {
	if a.ctx.Err() != nil {
		return p.failed(a)
	}
	defer func() {
		if v := recover(); v != nil {
			p.countPanic()
			r = compute.Result{Crashed: true, Err: fmt.Sprintf("%s%v", compute.PanicPrefix, v), Log: panicStack(debug.Stack())}
		}
	}()
	// Idle warm workers make room now. A function that has such workers first looks for one that it can use.
	if a.giveBack != nil && !p.cfg.Registry.mayKeep(a.task.Code.Func) {
		resource.Of(a.ctx)
	}
	// The driver keeps the input of a large job in a file. Read it only now, so that waiting tasks take no
	// memory.
	if b := a.task.Blob; b.Size > 0 && p.cfg.Input != nil {
		input, err := p.cfg.Input(b)
		if err != nil {
			return compute.Result{Crashed: true, Err: "read the input: " + err.Error()}
		}
		a.task.Input, a.task.Blob = input, compute.Blob{}
	}
	if a.task.Code.Func == "" {
		return p.runModule(a)
	}
	return p.runFunc(a)
}

func (p *Pool) countPanic() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.panics++
}

// runFunc runs the Go function that a task names.
func (p *Pool) runFunc(a *attempt) compute.Result {
	run := p.cfg.Registry.lookup(a.task.Code.Func)
	if run == nil {
		// Another peer may have the function, so this is no error of the task.
		return compute.Result{Crashed: true, Err: "this peer does not have the function " + a.task.Code.Func}
	}
	r, err := run(a.ctx, &a.task)
	var caught *Panic
	switch {
	// The function stopped because it was told to. The reason for that says more than its own error.
	case err != nil && a.ctx.Err() != nil:
		return p.failed(a)
	case errors.As(err, &caught):
		p.countPanic()
		return compute.Result{Crashed: true, Err: caught.Error(), Log: panicStack(caught.Stack)}
	case errors.As(err, new(*Elsewhere)):
		r := p.erred(err)
		r.Crashed = true
		return r
	case err != nil:
		return p.erred(err)
	}
	return p.bounded(a, r)
}

// runModule runs the WebAssembly module that a task names.
func (p *Pool) runModule(a *attempt) compute.Result {
	if p.cfg.Modules == nil {
		return compute.Result{Crashed: true, Err: "this peer has no sandbox for WebAssembly"}
	}
	r := p.cfg.Modules.RunModule(a.ctx, &a.task)
	if !r.OK() && a.ctx.Err() != nil {
		f := p.failed(a)
		f.Log, f.Crashed = r.Log, r.Crashed // if the module could not be fetched in time, that is a crash and no error of the module
		return f
	}
	return p.bounded(a, r)
}

// bounded turns an output that is larger than allowed into an error. The limits are those of the pool and
// of the task.
func (p *Pool) bounded(a *attempt, r compute.Result) compute.Result {
	limit := int64(p.cfg.Output)
	if own := a.task.Limits.Output; own > 0 {
		limit = min(limit, own)
	}
	if int64(len(r.Output)) > limit {
		log := r.Log
		r = compute.Result{Err: fmt.Sprintf("output of %d bytes, the limit is %d", len(r.Output), limit), Code: compute.CodeTooLarge, Log: log}
	}
	return r
}

// errorText returns the text of an error. It is never empty, since an empty Result.Err means success.
func errorText(err error) string {
	if s := err.Error(); s != "" {
		return s
	}
	return fmt.Sprintf("error of type %T", err)
}

// panicStack returns the part of a stack that belongs to the function which panicked, at most 8 KiB. It
// leaves out the lines of the runtime above it, and those of this package below it.
func panicStack(stack []byte) []byte {
	const limit = 8 << 10
	if i := bytes.Index(stack, []byte("\npanic(")); i >= 0 {
		stack = stack[i+1:]
		for range 2 { // the panic's own two lines
			if _, rest, ok := bytes.Cut(stack, []byte("\n")); ok {
				stack = rest
			}
		}
	}
	if i := bytes.Index(stack, []byte("compute/worker.(*Pool).runFunc")); i >= 0 {
		stack = stack[:bytes.LastIndexByte(stack[:i], '\n')+1]
	}
	return bytes.Clone(stack[:min(len(stack), limit)])
}
