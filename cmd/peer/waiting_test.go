package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestWaiter(t *testing.T) {
	const job = "waiting for the job to end"
	for name, test := range map[string]struct {
		console console
		do      func(c *console)
		want    string
	}{
		"quick":  {do: func(*console) { time.Sleep(time.Second) }},
		"slow":   {do: func(*console) { time.Sleep(time.Hour) }, want: job + "\n"},
		"quiet":  {console: console{quiet: true}, do: func(*console) { time.Sleep(time.Hour) }},
		"json":   {console: console{json: true}, do: func(*console) { time.Sleep(time.Hour) }},
		"idle":   {do: func(c *console) { defer c.waiter.waitFor("")(); time.Sleep(time.Hour) }},
		"prompt": {do: func(c *console) { fmt.Fprint(c.err, "passphrase: "); time.Sleep(time.Hour) }, want: "passphrase: "},
		"input": {
			do:   func(c *console) { _, _ = io.ReadAll(c.in) },
			want: "waiting for standard input (in a terminal, Ctrl-D ends it)\n",
		},
		"following": {do: func(c *console) {
			c.waiter.untilOutput()
			fmt.Fprintln(c.out, "row")
			time.Sleep(time.Hour)
		}},
		"printing": {do: func(c *console) {
			for range 100 {
				time.Sleep(time.Second)
				fmt.Fprintln(c.out, "row")
			}
		}},
		"progress": {do: func(c *console) {
			for i := range 3 {
				c.progress("%d of 3", i)
				time.Sleep(20 * time.Second)
			}
		}, want: job + ": 0 of 3\n" + job + ": 1 of 3\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var said bytes.Buffer
			in, typed := io.Pipe()
			defer time.AfterFunc(time.Minute, func() { typed.Close() }).Stop()
			c := &test.console
			c.in, c.out, c.err = in, io.Discard, &said
			c.watchSilence("the job to end")
			test.do(c)
			c.waiter.stop()
			if said.String() != test.want {
				t.Errorf("%s: %q, want %q", name, said.String(), test.want)
			}
		})
	}
}

func TestCommandWaits(t *testing.T) {
	root := newRoot(&console{})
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
		c := &console{in: strings.NewReader("{}\n"), out: io.Discard, err: said, getenv: func(string) string { return "" }}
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

// dial goes on once the socket is there, and gives up when the peer has.
func TestDialWaitsForStart(t *testing.T) {
	t.Parallel()
	c := &console{home: t.TempDir(), timeout: time.Second}
	home, err := bootstrap.OpenHome(c.home)
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	short, cancel := context.WithTimeout(t.Context(), 2*startGrace)
	defer cancel()
	dialed := make(chan error, 1)
	go func() {
		cl, err := c.dial(t.Context())
		if err == nil {
			cl.Close()
		}
		dialed <- err
	}()
	if _, err := c.dial(short); err == nil || asError(err).Code != client.CodeTimeout {
		t.Errorf("while the peer starts: %v", err)
	}
	l, err := net.Listen("unix", filepath.Join(c.home, client.SocketName))
	if err != nil {
		t.Skip("no socket in the folder for temporary files:", err)
	}
	go func() {
		if conn, err := l.Accept(); err == nil {
			conn.Close()
		}
	}()
	if err := wait.Receive(t, "a connection", dialed); err != nil {
		t.Error(err)
	}
	l.Close()
	home.Close()
	if _, err := c.dial(t.Context()); err == nil || asError(err).Code != client.CodeNoPeer {
		t.Errorf("after the peer has ended: %v", err)
	}
}

// remarks returns standard error without the lines that only a slow machine causes.
func (r result) remarks() string {
	return regexp.MustCompile(`(?m)^waiting for .*\n`).ReplaceAllString(r.err, "")
}
