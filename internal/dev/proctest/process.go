package proctest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// Process is a program that a test has started, or a function that stands for one: see [Call].
type Process struct {
	Cmd *exec.Cmd // nil for a function

	t                testing.TB
	name             string
	signal           func(os.Signal) error
	ended            chan struct{}
	status           int // is set before ended is closed
	log, out, stderr output
}

// Run starts a command, and keeps what it writes to standard error. It keeps standard output too, unless cmd sends that elsewhere.
// Messages call the process by name.
func Run(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	tier.Require(t)
	p, err := start(t, name, cmd)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func start(t testing.TB, name string, cmd *exec.Cmd) (*Process, error) {
	p := &Process{Cmd: cmd, t: t, name: name, ended: make(chan struct{})}
	cmd.Stderr = &p.log
	if cmd.Stdout == nil {
		cmd.Stdout = &p.log
	}
	cmd.WaitDelay = 5 * time.Second // a child of the process may keep its output open
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	p.signal = cmd.Process.Signal
	p.watch(func() int {
		_ = cmd.Wait() // the exit status is in ProcessState
		return cmd.ProcessState.ExitCode()
	})
	return p, nil
}

// Call runs main in a goroutine, so that it can run in virtual time. SIGINT and SIGTERM end its context. SIGKILL calls crash before that.
func Call(t testing.TB, name string, main func(ctx context.Context, out, stderr io.Writer) (status int), crash func()) *Process {
	ctx, interrupt := context.WithCancel(context.Background())
	var killed atomic.Bool
	p := &Process{t: t, name: name, ended: make(chan struct{})}
	p.signal = func(s os.Signal) error {
		switch s {
		case syscall.SIGINT, syscall.SIGTERM:
		case syscall.SIGKILL:
			killed.Store(true)
			crash()
		default:
			return fmt.Errorf("the signal %q needs a process: begin the test with tier.Real", s)
		}
		interrupt()
		return nil
	}
	p.watch(func() int {
		if status := main(ctx, io.MultiWriter(&p.out, &p.log), io.MultiWriter(&p.stderr, &p.log)); !killed.Load() {
			return status
		}
		return -1
	})
	return p
}

// watch calls run in a goroutine, which returns the exit status. It has the process ended with the test.
func (p *Process) watch(run func() int) {
	go func() {
		defer close(p.ended)
		p.status = run()
	}()
	p.t.Cleanup(func() {
		if p.Cmd != nil && programs.Covered() && p.Signal(os.Interrupt) == nil { // a killed process writes no coverage
			select {
			case <-p.ended:
			case <-time.After(3 * time.Second):
			}
		}
		p.Kill()
		if p.t.Failed() {
			p.t.Logf("%s wrote:\n%s", p.name, p.Log())
		}
	})
}

// Log returns what the process has written so far.
func (p *Process) Log() string { return p.log.String() }

// Streams returns the parts of Log that went to standard output and to standard error. It needs a Process of [Call]. A program
// writes both into one pipe, which keeps their order.
func (p *Process) Streams() (out, stderr string) {
	if p.Cmd != nil {
		p.t.Errorf("%s is a program: set Stdout of its command to get that apart", p.name)
	}
	return p.out.String(), p.stderr.String()
}

// Ended is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Running reports whether the process has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Signal sends a signal to the process.
func (p *Process) Signal(s os.Signal) error { return p.signal(s) }

// Kill ends the process at once, if it runs, and returns when it has ended. Any goroutine may call it.
func (p *Process) Kill() {
	_ = p.signal(os.Kill) // it may have ended
	<-p.ended
}

// Wait returns the exit status when the process has ended. The status is -1 if a signal killed it.
func (p *Process) Wait() int {
	p.t.Helper()
	wait.Receive(p.t, p.name+" ends", p.ended)
	return p.status
}

// Await returns the first line of the process that begins with prefix, when it has been written.
func (p *Process) Await(prefix string) string {
	p.t.Helper()
	line, err := p.await(regexp.MustCompile(`(?m)^(` + regexp.QuoteMeta(prefix) + `.*)\n`))
	wait.NoError(p.t, err)
	return strings.TrimSpace(line)
}

var readyLine = regexp.MustCompile(`(?m)^ready: peer \S+ id \S+ listening on ([^\s,]+)[\s,]`)

// Ready waits until a process of `peer run` is ready, and returns the address by which others join it.
func (p *Process) Ready() (addr string) {
	p.t.Helper()
	addr, err := p.await(readyLine)
	wait.NoError(p.t, err)
	return addr
}

// await returns the first group of a pattern, when the log matches it.
func (p *Process) await(pattern *regexp.Regexp) (string, error) {
	for end := time.Now().Add(wait.Patience); ; time.Sleep(10 * time.Millisecond) {
		running, late := p.Running(), time.Now().After(end)
		switch m := pattern.FindStringSubmatch(p.Log()); {
		case m != nil:
			return m[1], nil
		case !running:
			return "", errors.New(p.name + " ended before it wrote " + pattern.String())
		case late:
			return "", fmt.Errorf("%s did not write %s: %w", p.name, pattern, os.ErrDeadlineExceeded)
		}
	}
}

// output is a buffer that a process writes while a test reads it.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}
