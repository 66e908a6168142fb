package main

import (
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

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// begin starts a command, which is killed when the test ends.
func (s *shell) begin(args ...string) *proctest.Process {
	s.t.Helper()
	if s.inProcess() {
		return s.call(args...)
	}
	return proctest.Run(s.t, filepath.Base(s.home), s.command(args...))
}

// process is `peer run`.
type process struct {
	*shell
	*proctest.Process
	addr string // by which others join
}

// pid returns the ID of a peer that has a process of its own.
func (p *process) pid() int { return p.Cmd.Process.Pid }

const readyWithin = time.Minute

// start runs a peer with the flags and waits until it is ready. It is stopped
// when the test ends.
func (s *shell) start(args ...string) *process {
	s.t.Helper()
	run := []string{"run", "--listen", "/ip4/127.0.0.1/tcp/0"}
	if s.netns != "" {
		run = run[:1] // the default, on a network of its own
	}
	p := s.begin(append(run, args...)...)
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
	return startRing(t, proctest.Config{Names: names, Init: openRing, Flags: flags})
}

// openRing has the flags of `peer init` for a ring that needs no invitations.
var openRing = []string{"--open", "--ring", "choir"}

// startRing is formRing, and waits until a ring of three peers or more can lose one.
func startRing(t *testing.T, c proctest.Config) []*process {
	t.Helper()
	peers := formRing(t, c)
	if len(peers) > 2 {
		peers[0].ok("wait", "--timeout", "5m")
	}
	return peers
}

// formRing starts a peer for each of c.Names, and waits until all see each other. In a bubble they run in the test's process.
func formRing(t *testing.T, c proctest.Config) (peers []*process) {
	t.Helper()
	shellOf := func(p *proctest.Peer) *shell {
		return &shell{t: t, home: p.Home, binary: p.Binary, env: p.Env, netns: p.Netns}
	}
	if bubble.NetworkOf(t) != nil {
		c.Call = func(p *proctest.Peer, args ...string) *proctest.Process { return shellOf(p).call(args...) }
	}
	for _, p := range proctest.Start(t, len(c.Names), c).Peers {
		peers = append(peers, &process{shell: shellOf(p), Process: p.Process, addr: p.Addr})
	}
	agreed(t, peers)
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

// during runs a command, calls act a moment after it has reached its peer, and returns what the command left.
func (s *shell) during(act func(*proctest.Process), args ...string) result {
	s.t.Helper()
	r := result{t: s.t, line: "peer " + strings.Join(args, " ")}
	if s.inProcess() {
		p := s.call(args...)
		time.Sleep(time.Millisecond) // a few round trips of virtual time
		act(p)
		r.code = p.Wait()
		r.out, r.err = p.Streams()
		return r
	}
	var out strings.Builder
	cmd := s.command(args...)
	cmd.Stdout = &out
	p := proctest.Run(s.t, r.line, cmd)
	wait.For(s.t, "the command calls its peer", func() bool { return reached(cmd.Process.Pid) })
	// Nothing shows from outside when the command waits for its answer; whether it
	// does, or is about to ask, it must end alike.
	time.Sleep(300 * time.Millisecond)
	act(p)
	r.code = p.Wait()
	r.out, r.err = out.String(), p.Log()
	return r
}

func pressCtrlC(cmd *proctest.Process) { _ = cmd.Signal(syscall.SIGINT) }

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
