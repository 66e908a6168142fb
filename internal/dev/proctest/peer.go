package proctest

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
)

// Peer is a member of a Ring. Its fields may be changed between starts.
type Peer struct {
	*Process // of the last start; nil before the first

	Name, Home string
	Binary     string
	Listen     string   // the multiaddr at which it listens for peers
	Flags      []string // further flags of `peer run`
	Env        []string // further variables of its commands, as NAME=VALUE
	Netns      string   // the network namespace in which it runs; empty: that of the test
	Addr       string   // the multiaddr by which others join an open ring; Start sets it
	ClientAddr string   // host:port for the clients of Config.Serve

	t    testing.TB
	call func(*Peer, ...string) *Process // Config.Call
}

// Start runs `peer run` with the peer's flags and the given ones, and returns when the peer is ready.
func (p *Peer) Start(flags ...string) (err error) {
	args := slices.Concat([]string{"run", "--name", p.Name, "--listen", p.Listen}, p.Flags, flags)
	var process *Process
	if p.call != nil {
		process = p.call(p, args...)
	} else if process, err = start(p.t, p.Name, p.Command(args...)); err != nil {
		return err
	}
	p.Process = process
	p.Addr, err = process.await(readyLine)
	return err
}

// Command returns a command of the program for the peer's home. It has none of the test's PEER_ variables.
func (p *Peer) Command(args ...string) *exec.Cmd {
	args = append([]string{p.Binary}, args...)
	if p.Netns != "" {
		args = append([]string{"ip", "netns", "exec", p.Netns}, args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = slices.Concat([]string{"PEER_HOME=" + p.Home, "HOME=" + filepath.Dir(p.Home)}, programs.Env(), p.Env)
	return cmd
}

// Run runs a command to its end, and returns its standard output. If the command fails, the error is a *Failure.
func (p *Peer) Run(args ...string) (out string, err error) {
	f := &Failure{Line: fmt.Sprintf("peer %s at %s", strings.Join(args, " "), p.Name)}
	if p.call != nil {
		called := p.call(p, args...)
		<-called.ended
		out, f.Stderr = called.Streams()
		f.Status = called.status
	} else {
		var stdout, stderr bytes.Buffer
		cmd := p.Command(args...)
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		if err = cmd.Run(); cmd.ProcessState == nil {
			return "", err
		}
		out, f.Stderr, f.Status = stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()
	}
	if f.Status != 0 {
		return out, f
	}
	return out, err
}

// Must is Run for a command that has to succeed.
func (p *Peer) Must(args ...string) string {
	p.t.Helper()
	out, err := p.Run(args...)
	if err != nil {
		p.t.Fatalf("%v%s", err, out)
	}
	return out
}

// Failure is a command that ended with an exit status other than 0.
type Failure struct {
	Line   string // the command, and the peer at which it ran
	Status int
	Stderr string
}

// Error implements error.
func (f *Failure) Error() string { return fmt.Sprintf("%s: exit %d\n%s", f.Line, f.Status, f.Stderr) }
