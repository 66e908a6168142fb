package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestRunInit(t *testing.T) { bubble.Parallel(t, testRunInit) }

func testRunInit(t *testing.T) {
	s := newShell(t)
	const name = "/dns/localhost/tcp/9"
	p := s.start("--init", "--ring", "choir", "--announce", name)
	s.ok("put", "greeting", "hello")
	if !strings.Contains(p.Log(), "listening on "+name+"/p2p/") {
		t.Errorf("the announced address is not the first:\n%s", p.Log())
	}
	p.signal(syscall.SIGTERM)
	s.start("--init", "--ring", "choir")
	if got := s.ok("get", "greeting"); strings.TrimSpace(got) != "hello" {
		t.Errorf("after the second start with --init the key is %q", got)
	}
	newShell(t).run("run", "--init", "--first", "ada").fails(client.CodeUsage, "--init", "--first")
	newShell(t).run("run", "--first", "ada").fails(client.CodeUsage, "--name", "--join")
}

// Peers with the same settings form one ring, and the first one does not found another after it has lost its home.
func TestRunFirst(t *testing.T) { bubble.Parallel(t, testRunFirst) }

func testRunFirst(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	run := func(name string) []string {
		return []string{"run", "--listen", "/ip4/127.0.0.1/tcp/0", "--first", "ada", "--join", "@" + token, "--name", name}
	}
	waiting := func(name string) (*shell, *proctest.Process) {
		s := newShell(t)
		p := s.begin(run(name)...)
		wait.Holds(t, func() bool { return strings.Contains(p.Log(), "waiting for a token in "+token) }, p.Log)
		return s, p
	}
	bob, second := waiting("bob")
	_, third := waiting("cyd")
	wait.NoError(t, third.Signal(syscall.SIGTERM))
	if status := third.Wait(); status != 0 {
		t.Errorf("a peer that is stopped while it waits has the status %d", status)
	}

	ada := newShell(t)
	first := ada.begin(run("ada")...)
	first.Ready()
	ada.ok("put", "greeting", "hello")
	if printed := ada.ok("invite", "--server", "--out", token); printed != "" {
		t.Errorf("peer invite --out prints %q", printed)
	}
	if info, err := os.Stat(token); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file of the token: %v, %v", info, err)
	}
	second.Ready()
	if got := bob.ok("get", "greeting"); strings.TrimSpace(got) != "hello" {
		t.Errorf("the second peer reads %q", got)
	}

	first.Kill()
	lost := newShell(t)
	lost.run(append(run("ada"), "--timeout", "1s")...).fails(client.CodeNoAnswer)
	if !absent(filepath.Join(lost.home, bootstrap.RingFile)) {
		t.Error("the first peer has created a second ring")
	}
}
