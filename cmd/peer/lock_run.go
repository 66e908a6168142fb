package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// lockTokenEnv is the variable by which a command that runs under a lock gets the lock's token.
const lockTokenEnv = "PEER_LOCK_TOKEN"

// exitStatus ends the program without a message, for instance with the status of a command that it has run.
type exitStatus int

// Error implements error.
func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// runHolding runs a command while a lock is held, and stops it before the lock can pass on. An exit status other than 0
// is the error.
func (c *console) runHolding(l *client.Lock, command []string) error {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = unwatched(c.in), unwatched(c.out), unwatched(c.err)
	cmd.Env = append(os.Environ(), "PEER_HOME="+c.home, lockTokenEnv+"="+l.Token().String())
	// At a terminal the command has to stay in the foreground, with this process. Elsewhere it gets a group of its own, so
	// that a signal reaches all that it has started.
	group := !isTerminal(c.in)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: group}
	dieWithParent(cmd.SysProcAttr)
	send := func(sig os.Signal) {
		if s, ok := sig.(syscall.Signal); ok && group {
			_ = syscall.Kill(-cmd.Process.Pid, s) // it may have ended
		} else {
			_ = cmd.Process.Signal(sig)
		}
	}

	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	started, ended := make(chan error), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // Linux takes the end of this thread for the end of the parent
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			ended <- cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		return readError(command[0], errors.Unwrap(err))
	}

	held := l.Context(context.Background())
	lost, late := held.Done(), (<-chan time.Time)(nil)
	for {
		select {
		case sig := <-signals:
			if group || sig != syscall.SIGINT { // the terminal has sent it to the command, too
				send(sig)
			}
		case <-lost:
			lost = nil
			c.note("the lock may be lost: stopping %s", visible(command[0]))
			send(syscall.SIGTERM)
			late = time.After(time.Until(l.Until()) * 3 / 4)
		case <-late:
			send(syscall.SIGKILL)
		case err := <-ended:
			if held.Err() == nil {
				return statusOf(err)
			}
			if group {
				send(syscall.SIGKILL) // what it has left running
			}
			return fmt.Errorf("%s was stopped: %w", command[0], context.Cause(held))
		}
	}
}

// statusOf returns how a command ended as an error, in the way of shells.
func statusOf(err error) error {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return err
	}
	if how, ok := exit.Sys().(syscall.WaitStatus); ok && how.Signaled() {
		return exitStatus(128 + int(how.Signal()))
	}
	return exitStatus(exit.ExitCode())
}
