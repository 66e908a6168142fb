package program

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chorus-net/chorus/internal/program/launch"
	"github.com/chorus-net/chorus/internal/resource"
	"github.com/chorus-net/chorus/internal/units"
)

// runOnce runs a program for one task.
func (r *Runner) runOnce(ctx context.Context, o *Order, io IO) error {
	share := resource.Of(ctx)
	f, err := r.newFolder(ctx, o, io)
	if err != nil {
		return err
	}
	defer f.remove()
	spec, err := o.entry.spec(o.args, f.dir, f.shared.path(), share)
	if err != nil {
		return err
	}
	if err := f.fetchInput(ctx, o, io); err != nil {
		return err
	}
	if o.Task.In != nil {
		spec.Limits.Disk += o.Task.In.Size + 1<<20 // a file takes more room than it has bytes
	}
	stdin, err := f.stdin(o)
	if err != nil {
		return hostError(err)
	}
	defer stdin.Close()
	given := f.given(o)

	ctx, cancel := o.limitTime(ctx)
	defer cancel(nil)
	stdout, err := newTap(io.Stdout, o.entry.Limits.Output, cancel)
	if err != nil {
		return hostError(err)
	}
	defer stdout.close()
	stderr, err := newTap(io.Log, o.entry.Limits.Output, cancel)
	if err != nil {
		return hostError(err)
	}
	defer stderr.close()

	p, err := r.start(spec, stdin, stdout.theirs, stderr.theirs)
	if err != nil {
		return err
	}
	select {
	case end := <-p.launcher.Ended():
		p.end = &end
	case <-ctx.Done():
	}
	p.stop()
	stdout.flush()
	stderr.flush()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := p.failure(o); err != nil {
		return err
	}
	if !o.command.uses["out"] {
		f.noteLeftover(o, given, io.Log)
		return nil
	}
	return f.collect(o, io)
}

// limitTime returns a context that also ends at the entry's time limit.
func (o *Order) limitTime(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	limit := o.entry.Limits.Time
	if limit == 0 {
		return ctx, cancel
	}
	timer := time.AfterFunc(limit, func() { cancel(fail(Time, "the program ran for longer than this peer's limit of %v", limit)) })
	return ctx, func(cause error) {
		timer.Stop()
		cancel(cause)
	}
}

// process is a program that was started. One goroutine owns it.
type process struct {
	runner   *Runner
	spec     *launch.Spec
	launcher *launch.Launcher // nil after stop
	end      *launch.End      // nil until it is known
}

// start starts a program with the files as its descriptors from 0 on.
func (r *Runner) start(spec *launch.Spec, files ...*os.File) (*process, error) {
	l, err := r.launcher()
	if err != nil {
		return nil, hostError(err)
	}
	if err := l.Start(spec, files...); err != nil {
		l.Close()
		return nil, hostError(err)
	}
	return &process{runner: r, spec: spec, launcher: l}, nil
}

// stop ends the program if it still runs, and gives the launcher back.
func (p *process) stop() {
	if p.end == nil {
		p.launcher.Kill()
		end := <-p.launcher.Ended()
		p.end = &end
	}
	if p.launcher != nil {
		p.runner.rest(p.launcher)
		p.launcher = nil
	}
}

// failure returns the error for how the program has ended, or nil if it has succeeded.
func (p *process) failure(o *Order) error {
	end, name := p.end, p.spec.Args[0]
	switch {
	case end.Failure != "":
		return fail(Launcher, "this peer could not run the program: %s", end.Failure)
	case end.Exec == syscall.E2BIG:
		return fail(Argument, "the command line is too long for the system")
	case end.Exec == syscall.ENOENT:
		return fail(Missing, "the program %q, or the interpreter in its first line, is not at this peer; a line that ends as on Windows names none", name)
	case end.Exec == syscall.ENOEXEC:
		return fail(Missing, "this peer cannot execute %q: it is for another kind of machine, or a script without a first line such as #!/bin/sh", name)
	case end.Exec == syscall.EACCES:
		return fail(Missing, "programs may not execute %q or its interpreter at this peer; its owner can list the folder under read, or --allow-read", name)
	case end.Exec != 0:
		return fail(Launcher, "this peer could not start %q: %v", name, end.Exec)
	case end.Exceeded == launch.Memory:
		return fail(Memory, "the program used more memory than its limit of %s", size(p.spec.Limits.Memory))
	case end.Exceeded == launch.Processes:
		return fail(Processes, "the program had more processes than this peer's limit of %d, or too many threads", p.spec.Limits.Processes)
	case end.Exceeded == launch.Disk || end.Signal == syscall.SIGXFSZ:
		return o.tooMuchDisk()
	case end.Exceeded == launch.Reserve:
		return errDiskFull
	case end.Signal == syscall.SIGKILL:
		return fail(Signal, "the program was ended by SIGKILL, perhaps because the machine ran out of memory")
	case end.Signal != 0:
		return fail(Signal, "the program was ended by %s (%v)", unix.SignalName(end.Signal), end.Signal)
	case end.Status != 0:
		return &Error{Kind: Exit, Status: end.Status, Text: "the program ended with exit status " + strconv.Itoa(end.Status)}
	}
	return nil
}

var errDiskFull = fail(DiskFull, "this peer's disk is too full for the task")

func (o *Order) tooMuchDisk() error {
	return fail(Disk, "the task's files exceed this peer's limit of %s, or of %d files", size(o.entry.Limits.Disk), launch.MaxEntries)
}

// size returns bytes for people. Large sizes are rounded down to MiB.
func size(bytes int64) string {
	if bytes > 64<<20 {
		bytes &^= 1<<20 - 1
	}
	return units.FormatSize(bytes)
}

// hostError returns the error of a task for what has gone wrong on this machine.
func hostError(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return errDiskFull
	}
	return fail(Launcher, "this peer could not run the program: %v", err)
}

// orDiscard returns w, or a writer that drops all if w is nil.
func orDiscard(w io.Writer) io.Writer {
	if w == nil {
		return io.Discard
	}
	return w
}
