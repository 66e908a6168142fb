package main

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/wait"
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

// lineWriter sends each write to a channel, and drops those that find no room.
type lineWriter chan string

func (w lineWriter) Write(p []byte) (int, error) {
	select {
	case w <- string(p):
	default:
	}
	return len(p), nil
}

// beginCommand runs a command in this process until the test ends, and returns what it writes to standard error.
func beginCommand(t *testing.T, home, line string) <-chan string {
	said, ended := make(lineWriter, 8), make(chan struct{})
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(func() { cancel(); <-ended })
	go func() {
		defer close(ended)
		c := &cli.Console{In: strings.NewReader("{}\n"), Out: io.Discard, Err: said, Getenv: func(string) string { return "" }}
		execute(ctx, c, append(strings.Fields(line), "--home", home))
	}()
	return said
}

// No command is silent at a peer that does not answer, nor says that none runs while it starts.
func TestCommandsSayWhatTheyWaitFor(t *testing.T) {
	t.Parallel()
	mute, starting := t.TempDir(), t.TempDir()
	l, err := net.Listen("unix", filepath.Join(mute, client.SocketName))
	if err != nil {
		t.Skip("no socket in the folder for temporary files:", err)
	}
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
	var atMute, atStarting []<-chan string
	for _, line := range lines {
		atMute, atStarting = append(atMute, beginCommand(t, mute, line)), append(atStarting, beginCommand(t, starting, line))
	}
	for i, line := range lines {
		if got := wait.Receive(t, line, atMute[i]); !strings.HasPrefix(got, "waiting") {
			t.Errorf("peer %s at a peer that does not answer: %q", line, got)
		}
		if got := wait.Receive(t, line, atStarting[i]); !strings.Contains(got, "still starting") {
			t.Errorf("peer %s at a peer that is starting: %q", line, got)
		}
	}
}

// remarks returns standard error without the lines that only a slow machine causes.
func (r result) remarks() string {
	return regexp.MustCompile(`(?m)^waiting for .*\n`).ReplaceAllString(r.err, "")
}
