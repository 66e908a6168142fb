package launch

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

// RunIfChild returns at once, unless this process was started as a launcher. Then it serves the peer, and never returns.
func RunIfChild() {
	dir := os.Getenv(childVariable)
	if dir == "" {
		return
	}
	if err := serve(dir); err != nil {
		fmt.Fprintln(os.Stderr, "launcher:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// child is the state of a launcher. One goroutine owns it, and only that one reaps processes. So the ID of a child process
// stays valid while it is used.
type child struct {
	link     *link
	orders   chan received // closed when the peer has died
	exited   chan os.Signal
	stop     chan os.Signal
	jailer   jailer
	quit     bool
	orphaned bool // the peer has died
}

// received is an order with the file descriptors that came with it.
type received struct {
	order
	fds []int
}

// serve runs programs, one after the other, until the peer quits or dies.
func serve(dir string) (err error) {
	c := &child{orders: make(chan received), exited: make(chan os.Signal, 1), stop: make(chan os.Signal, 1)}
	if c.link, err = newLink(os.NewFile(3, "peer")); err != nil {
		return err
	}
	closeInherited()
	syscall.Umask(0o077)
	if err := errors.Join(syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}), prepare()); err != nil {
		return err
	}
	signal.Notify(c.exited, syscall.SIGCHLD)
	signal.Notify(c.stop, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	go c.receive()
	for !c.quit {
		select {
		case o, ok := <-c.orders:
			if c.note(o, ok); o.Start != nil {
				end := c.run(o.Start, o.fds)
				_ = c.link.send(news{End: &end}) // if the peer has died, receive notices
			}
		case <-c.stop:
			c.quit = true
		}
	}
	if c.orphaned {
		_ = RemoveAll(dir) // other launchers do the same, and the last one succeeds
	}
	return nil
}

// closeInherited keeps from programs the files that whoever started the peer has left open.
func closeInherited() {
	open, _ := os.ReadDir("/dev/fd")
	for _, e := range open {
		if fd, _ := strconv.Atoi(e.Name()); fd > 2 {
			syscall.CloseOnExec(fd)
		}
	}
}

// receive hands the peer's orders to the main loop.
func (c *child) receive() {
	defer close(c.orders)
	for {
		var o received
		if c.link.dec.Decode(&o.order) != nil {
			return
		}
		if o.Start != nil {
			o.fds, c.link.received = c.link.received, nil
		}
		c.orders <- o
	}
}

// note records whether an order, or the end of all orders, ends the launcher.
func (c *child) note(o received, ok bool) { c.quit, c.orphaned = o.Quit || !ok, !ok }

// run runs a program until none of its processes is left.
func (c *child) run(spec *Spec, fds []int) (end End) {
	pid, release, err := c.jailer.start(spec, fds)
	for _, fd := range fds {
		syscall.Close(fd)
	}
	if errno, ok := err.(syscall.Errno); ok { //nolint:errorlint // a wrapped one is not from exec
		return End{Exec: errno}
	} else if err != nil {
		return End{Failure: err.Error()}
	}
	defer release()
	_ = c.link.send(news{Started: pid})

	w := watcher{spec: spec}
	ticker := time.NewTicker(glanceEvery)
	defer ticker.Stop()
	for over := false; !over; {
		select {
		case <-c.exited:
			over, _ = reap(pid, &end)
		case now := <-ticker.C:
			end.Exceeded = w.glance(now)
			over = end.Exceeded != ""
		case o, ok := <-c.orders:
			c.note(o, ok)
			over = true
		case <-c.stop:
			c.quit, over = true, true
		}
	}
	for {
		killAll(pid)
		if _, left := reap(pid, &end); !left {
			break
		}
		select {
		case <-c.exited:
		case <-ticker.C:
		}
	}
	// A write beyond the limit fails, and the program may have ended for that since the last look.
	if end.Exceeded == "" {
		if last := w.disk(0); last == Disk || end.Status != 0 {
			end.Exceeded = last
		}
	}
	return end
}

// reap collects the children that have ended. It reports whether the program's first process was among them, and whether any
// child is left.
func reap(first int, end *End) (found, left bool) {
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG|waitAll, nil); {
		case errors.Is(err, syscall.EINTR):
		case pid <= 0:
			return found, err == nil
		case pid == first && status.Signaled():
			found, end.Signal = true, status.Signal()
		case pid == first:
			found, end.Status = true, status.ExitStatus()
		}
	}
}

// forkExec starts a program in a session of its own. Its error is a bare syscall.Errno.
func forkExec(spec *Spec, fds []int) (int, error) {
	files := make([]uintptr, len(fds))
	for i, fd := range fds {
		files[i] = uintptr(fd)
	}
	return syscall.ForkExec(spec.Path, spec.Args, &syscall.ProcAttr{
		Dir: spec.Dir, Env: spec.Env, Files: files, Sys: &syscall.SysProcAttr{Setsid: true},
	})
}
