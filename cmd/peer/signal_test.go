package main

import (
	"bufio"
	"bytes"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// A command that does not end at the first signal, since it waits for its input, ends at the
// next one. Those that come along with the first count as one.
func TestSecondSignal(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	cmd := newShell(t).command("put", "k", "-", "--if-version", "0")
	cmd.Stdin = nil
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	late := time.AfterFunc(readyWithin, func() { _ = cmd.Process.Kill() })
	defer late.Stop()
	if _, err := in.Write(bytes.Repeat([]byte("v"), 256<<10)); err != nil { // more than a pipe holds: it reads
		t.Fatal(err)
	}
	ended := make(chan struct{})
	began := time.Now()
	go func() {
		defer close(ended)
		_ = cmd.Wait() // how it ended is in ProcessState
	}()
	for running := true; running; {
		_ = cmd.Process.Signal(syscall.SIGINT)
		select {
		case <-ended:
			running = false
		case <-time.After(10 * time.Millisecond):
		}
	}
	took := time.Since(began)
	if how := cmd.ProcessState.Sys().(syscall.WaitStatus); !how.Signaled() || how.Signal() != syscall.SIGINT || took < firstSignalPeriod {
		t.Errorf("after %v of signals: %v", took, cmd.ProcessState)
	}
}

// A signal is how a command that follows something is meant to end. It says nothing, and has the status of a signal.
func TestFollowSignal(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ada := startPeers(t, "ada")[0]
	in := ada.shell
	in.in = "{}\n"
	in.ok("append", "clicks")
	ada.ok("put", "k", "v")
	for _, args := range [][]string{{"table", "read", "clicks", "--follow"}, {"watch", "k", "--existing"}} {
		cmd := ada.command(args...)
		var said bytes.Buffer
		cmd.Stderr = &said
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		late := time.AfterFunc(patience, func() { _ = cmd.Process.Kill() })
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Errorf("%v shows no line: %v", args, err)
		}
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // how it ended is in ProcessState
		late.Stop()
		if cmd.ProcessState.ExitCode() != 130 || said.Len() > 0 {
			t.Errorf("%v ended with %v, and said %q", args, cmd.ProcessState, &said)
		}
	}
}
