package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/sockets"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestCommandWaits(t *testing.T) {
	root := newRoot(&cli.Console{})
	for path, reason := range commandWaits {
		if cmd, _, err := root.Find(strings.Fields(path)[1:]); err != nil || cmd.CommandPath() != path {
			t.Errorf("there is no command %s", path)
		}
		if got := waitOf(path + " below"); got != reason {
			t.Errorf("a command below %s waits for %q", path, got)
		}
	}
}

// No command is silent at a peer that does not answer, nor says that none runs while it starts.
func TestCommandsSayWhatTheyWaitFor(t *testing.T) { bubble.Parallel(t, testCommandsSayWhatTheyWaitFor) }

func testCommandsSayWhatTheyWaitFor(t *testing.T) {
	mute, starting := t.TempDir(), t.TempDir()
	socket := filepath.Join(mute, client.SocketName)
	l, err := sockets.Mounted(socket).Listen("unix", socket)
	wait.NoError(t, err)
	defer l.Close()
	home, err := bootstrap.OpenHome(starting)
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	lines := []string{
		"status", "doctor", "peers", "ring", "ping a", "trace k", "times", "top", "wait", "page", "put k v", "get k", "del k", "ls", "watch k",
		"count k", "lock a/k", "elect a/k", "ns ls", "ns set a --ttl 1h", "submit echo", "job ls", "job logs 1", "table ls", "table read t",
		"append t", "stream ls", "invite", "revoke a", "rotate", "grant a", "leave", "forget a", "backup -", "bench kv",
	}
	firstSaid := func(home, line string) string {
		cmd := (&shell{t: t, home: home, in: "{}\n"}).begin(strings.Fields(line)...)
		defer cmd.Kill()
		wait.For(t, line, func() bool { return cmd.Log() != "" })
		_, stderr := cmd.Streams()
		return stderr
	}
	for _, line := range lines {
		if got := firstSaid(mute, line); !strings.HasPrefix(got, "waiting") {
			t.Errorf("peer %s at a peer that does not answer: %q", line, got)
		}
		if got := firstSaid(starting, line); !strings.Contains(got, "still starting") {
			t.Errorf("peer %s at a peer that is starting: %q", line, got)
		}
	}
}

// remarks returns standard error without the lines that only a slow machine causes.
func (r result) remarks() string {
	return regexp.MustCompile(`(?m)^waiting for .*\n`).ReplaceAllString(r.err, "")
}
