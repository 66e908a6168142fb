package program

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/program/launch"
)

func needConfinement(t *testing.T) {
	if err := launch.Confinable(); err != nil {
		t.Skip(err)
	}
}

func TestSeesNoHome(t *testing.T) {
	tier.Real(t)
	needConfinement(t)
	top := t.TempDir()
	home, open, closed := top+"/a/home", top+"/a/data", t.TempDir()+"/file"
	os.MkdirAll(home, 0o700)
	for _, path := range []string{home + "/key", open, closed} {
		os.WriteFile(path, []byte("text"), 0o600)
	}
	os.Symlink(home, top+"/link")
	t.Setenv("PEER_SECRET", "secret")
	e := anyEntry()
	e.Read = []string{top}
	s := newSiteAt(t, home, e)
	s.run(request(Any, "cat", open), Task{}).prints(t, "text")
	s.run(shell("echo $PEER_SECRET"), Task{}).prints(t, "\n")
	for _, script := range []string{
		"cat $1/key", "ls $1", "ls ..", "cat " + top + "/link/key", "cat $2", "ln $1/key k", "echo >>$3", "rm $3", "truncate -s 0 $3",
		"chmod 644 $1/key", "chmod 755 $1", "ln -s $1/key k; chmod 644 k", "chmod 700 shared", "echo >>shared",
	} {
		r := shell(script, home, closed, open)
		r.Shared = []File{*s.file("shared", "text")}
		if o := s.run(r, Task{}); kindOf(o.err) != Exit || o.stdout != "" {
			t.Errorf("%s: %+v", script, o)
		}
	}
	e.Read = []string{home + "/key"}
	if _, err := New(config(home+"/..", e)); err == nil {
		t.Error("a path in the home can be listed")
	}
}

// The peer of this test is the test itself, and signal 0 only asks for the permission.
func TestCannotReachThePeer(t *testing.T) {
	tier.Real(t)
	needConfinement(t)
	s := newSite(t, anyEntry())
	for _, script := range []string{"kill -0 $1", "kill -0 $PPID", "cat /proc/$1/cmdline", "cat /proc/$1/environ", "ls /proc/$1/fd"} {
		if o := s.run(shell(script, strconv.Itoa(os.Getpid())), Task{}); kindOf(o.err) != Exit || o.stdout != "" {
			t.Errorf("%s: %+v", script, o)
		}
	}
	e := anyEntry()
	e.Read = []string{"/proc"}
	newSite(t, e).run(shell(`grep -E '^(CapEff|CapPrm|NoNewPrivs)' /proc/self/status | tr -d '\t0\n'; test $(cat /proc/self/oom_score_adj) -ge 900`), Task{}).
		prints(t, "CapPrm:CapEff:NoNewPrivs:1")
}

func TestNoSocketsUnlessAllowed(t *testing.T) {
	tier.Real(t)
	needConfinement(t)
	home := t.TempDir()
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	control, err2 := net.Listen("unix", filepath.Join(home, "s"))
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	defer control.Close()
	script := fmt.Sprintf(`
from socket import *
for family, address in (AF_INET, ("127.0.0.1", %d)), (AF_UNIX, %q):
    try:
        socket(family).connect(address)
        print("open")
    except PermissionError:
        print("refused")`, tcp.Addr().(*net.TCPAddr).Port, control.Addr())
	for network, want := range map[bool]string{false: "refused\nrefused\n", true: "open\nrefused\n"} {
		e := anyEntry()
		e.Network = network
		s := newSiteAt(t, home, e)
		s.needs(t, "python3")
		s.run(request(Any, "python3", "-c", script), Task{}).prints(t, want)
		s.Close()
	}
}

func TestOrdinaryPrograms(t *testing.T) {
	tier.Real(t)
	s := newSite(t, anyEntry())
	for program, script := range map[string]string{
		"gzip":    "echo ok >a; gzip a; cp -p a.gz b.gz; gzip -dc b.gz",
		"chmod":   `printf '#!/bin/sh\necho ok' >a; chmod +x a; ./a`,
		"tar":     "mkdir d; echo ok >d/a; tar cf t d; rm -r d; tar xf t; cat d/a",
		"timeout": "timeout 0.01 sleep 60 || echo ok >/dev/stdout",
		"python3": `python3 -c 'import multiprocessing as m, tempfile, ssl; tempfile.TemporaryFile(); print(*m.Pool(2).map(str.lower, ["OK"]))'`,
		"ffmpeg":  "ffmpeg -v error -f lavfi -i testsrc=s=32x32 -frames 1 a.jpg; test -s a.jpg; echo ok",
	} {
		t.Run(program, func(t *testing.T) {
			s.needs(t, program)
			s.run(shell("set -e; "+script), Task{}).prints(t, "ok\n")
		})
	}
}

// Each program would end by itself, and takes little, if its limit did not hold.
func TestLimitsOfProcesses(t *testing.T) {
	tier.Real(t)
	e := anyEntry()
	e.Limits = Limits{Processes: 8, Memory: 16 << 20, Disk: 1 << 20}
	s := newSite(t, e)
	s.run(shell("for n in $(seq 20); do (sleep 60 &); done; sleep 60"), Task{}).fails(t, Processes)
	s.run(shell("a=$(yes | head -c 30000000); sleep 60; echo ${#a}"), Task{}).fails(t, Memory)
	s.run(shell("exec 5>a 6>b; rm a b; head -c 900000 /dev/zero >&5; head -c 900000 /dev/zero >&6; sleep 60"), Task{}).fails(t, Disk)
	s.run(shell("echo next"), Task{}).prints(t, "next\n")
}

// escape starts a process that leaves its session and its parent, and prints its ID.
const escape = `(setsid sh -c 'echo $$; echo >ready; exec sleep 60' &); until test -e ready; do sleep 0.01; done; `

func gone(pid string) bool {
	_, err := os.Stat("/proc/" + strings.TrimSpace(pid) + "/status")
	return err != nil && strings.TrimSpace(pid) != ""
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) { f(p); return len(p), nil }

func TestAllProcessesEnd(t *testing.T) {
	tier.Real(t)
	s := newSite(t, anyEntry())
	s.needs(t, "setsid")
	if o := s.run(shell(escape), Task{}); o.err != nil || !gone(o.stdout) {
		t.Errorf("after the task's end: %+v", o)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o, _ := s.Open(signed(shell(escape+"sleep 60"), Task{}))
	pid := ""
	err := s.Run(ctx, o, IO{Stdout: writerFunc(func(p []byte) { pid = string(p); cancel() })})
	if !errors.Is(err, context.Canceled) || !gone(pid) {
		t.Errorf("after cancelling: %v, process %q", err, pid)
	}

	home := t.TempDir()
	peer := exec.Command(os.Args[0], escape+"sleep 600")
	peer.Env, peer.Stderr = append(os.Environ(), peerVariable+"="+home), os.Stderr
	out, _ := peer.StdoutPipe()
	if err := peer.Start(); err != nil {
		t.Fatal(err)
	}
	pid, err = bufio.NewReader(out).ReadString('\n')
	peer.Process.Kill()
	if peer.Wait(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the task and its folder to go with the killed peer", func() bool {
		left, _ := filepath.Glob(home + "/programs/*")
		return gone(pid) && len(left) == 0
	})
}
