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

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// runHolding runs a command while a lock is held, and stops it before the lock can pass on. An exit status other than 0
// is the error.
func runHolding(c *cli.Console, l *client.Lock, command []string) error {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = cli.Unwatched(c.In), cli.Unwatched(c.Out), cli.Unwatched(c.Err)
	cmd.Env = append(os.Environ(), "PEER_HOME="+c.Home, lockTokenEnv+"="+l.Token().String())
	// At a terminal the command has to stay in the foreground, with this process. Elsewhere it gets a group of its own, so
	// that a signal reaches all that it has started.
	group := !cli.IsTerminal(c.In)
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
		return cli.ReadError(command[0], errors.Unwrap(err))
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
			c.Note("the lock may be lost: stopping %s", cli.Visible(command[0]))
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
		return cli.ExitStatus(128 + int(how.Signal()))
	}
	return cli.ExitStatus(exit.ExitCode())
}
