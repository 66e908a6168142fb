package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// process is `peer run` in a process of its own.
type process struct {
	*shell
	*proctest.Process
	addr string // by which others join
}

const readyWithin = time.Minute

// start runs a peer with the flags and waits until it is ready. It is stopped
// when the test ends.
func (s *shell) start(args ...string) *process {
	s.t.Helper()
	run := []string{"run", "--listen", "/ip4/127.0.0.1/tcp/0"}
	if s.netns != "" {
		run = run[:1] // the default, on a network of its own
	}
	return s.launch(s.command(append(run, args...)...))
}

// launch is start for a command that runs a peer.
func (s *shell) launch(cmd *exec.Cmd) *process {
	s.t.Helper()
	p := proctest.Run(s.t, filepath.Base(s.home), cmd)
	return &process{shell: s, Process: p, addr: p.Ready()}
}

// signal sends a signal and returns the exit status, -1 after a kill.
func (p *process) signal(sig os.Signal) int {
	p.t.Helper()
	if err := p.Signal(sig); err != nil {
		p.t.Fatal(err)
	}
	return p.Wait()
}

// startPeers starts peers with the names, each in a home of its own, as one
// ring.
func startPeers(t *testing.T, names ...string) []*process {
	t.Helper()
	return startPeersWith(t, nil, names...)
}

// startPeersWith is startPeers with further flags for each.
func startPeersWith(t *testing.T, flags []string, names ...string) []*process {
	t.Helper()
	ring := proctest.Start(t, len(names), proctest.Config{Names: names, Init: []string{"--open", "--ring", "choir"}, Flags: flags})
	var peers []*process
	for _, p := range ring.Peers {
		peers = append(peers, &process{shell: &shell{t: t, home: p.Home}, Process: p.Process, addr: p.Addr})
	}
	agreed(t, peers)
	if len(peers) > 2 {
		ring.Settle()
	}
	return peers
}

// agreed waits until all peers see the same ring of all of them.
func agreed(t *testing.T, peers []*process) {
	t.Helper()
	wait.Holds(t, func() bool {
		for _, p := range peers {
			if ring := p.ring(); len(ring.Peers) != len(peers) || ring.Agree != len(peers) || ring.Of != len(peers) {
				return false
			}
		}
		return true
	}, func() string {
		sees := ""
		for _, p := range peers {
			sees += filepath.Base(p.home) + " sees:\n" + p.ok("ring")
		}
		return "the ring does not agree:\n" + sees
	})
}

// ring returns the ring as the peer sees it. It calls the socket, because a command for each poll would keep a processor busy.
func (p *process) ring() client.Ring {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), wait.Patience)
	defer cancel()
	cl, err := client.Dial(ctx, p.home)
	wait.NoError(p.t, err)
	defer cl.Close()
	ring, err := cl.Ring(ctx)
	wait.NoError(p.t, err)
	return ring
}

// during runs a command, calls act a moment after it has reached its peer, and returns
// what the command left.
func (s *shell) during(act func(cmd *exec.Cmd), args ...string) result {
	s.t.Helper()
	var out, stderr bytes.Buffer
	cmd := s.command(args...)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	wait.Holds(s.t, func() bool { return reached(cmd.Process.Pid) }, func() string { return "the command calls nobody" })
	// Nothing shows from outside when the command waits for its answer; whether it
	// does, or is about to ask, it must end alike.
	time.Sleep(300 * time.Millisecond)
	act(cmd)
	_ = cmd.Wait() // its exit status is in ProcessState
	return result{t: s.t, line: "peer " + strings.Join(args, " "), out: out.String(), err: stderr.String(), code: cmd.ProcessState.ExitCode()}
}

// reached reports whether a command has a connection, or has ended; where the system does not tell, it is
// taken for granted.
func reached(pid int) bool {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	files, err := os.ReadDir(dir)
	return err != nil || len(files) == 0 || slices.ContainsFunc(files, func(f os.DirEntry) bool {
		to, err := os.Readlink(filepath.Join(dir, f.Name()))
		return err == nil && strings.HasPrefix(to, "socket:")
	})
}

func interrupt(cmd *exec.Cmd) { _ = cmd.Process.Signal(syscall.SIGINT) }
