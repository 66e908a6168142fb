package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestMain(m *testing.M) {
	p2p.LogTo(slog.DiscardHandler) // as main does
	m.Run()
}

// shell runs commands the way a person does, with one home. In a bubble they run in the test's own process, and so do the peers
// of `peer run`. Elsewhere each is a process, which needs tier.Real.
type shell struct {
	t      *testing.T
	home   string
	env    []string // NAME=VALUE
	in     string   // standard input
	binary string   // another program than the one under test
	netns  string   // the network namespace that the program runs in, if not this one
	said   *said    // what commands print is kept there, if not nil
	here   bool     // commands run in the test's process, although it has no bubble
}

// said is what commands printed, but for the tokens that peer invite did.
type said struct {
	text   bytes.Buffer
	tokens []string
}

// newShell returns a shell whose home does not exist yet.
func newShell(t *testing.T) *shell {
	return &shell{t: t, home: filepath.Join(t.TempDir(), "home")}
}

// shellHere is newShell for commands that run in the test's process on the real clock, such as one peer with real ports.
func shellHere(t *testing.T) *shell {
	s := newShell(t)
	s.here, s.env = true, []string{"PEER_TIMEOUT=" + wait.Patience.String()}
	return s
}

func (s *shell) inProcess() bool { return s.here || bubble.NetworkOf(s.t) != nil }

// result is what a command left.
type result struct {
	t        *testing.T
	line     string // the command
	out, err string
	code     int
}

// environ returns the variables of a command. Of two with the same name the later one counts.
func (s *shell) environ() []string {
	return slices.Concat([]string{"PEER_HOME=" + s.home, "HOME=" + filepath.Dir(s.home)}, programs.Env(), s.env)
}

// command returns a command that runs in a process of its own.
func (s *shell) command(args ...string) *exec.Cmd {
	args = append([]string{cmp.Or(s.binary, programs.Peer(s.t))}, args...)
	if s.netns != "" {
		args = append([]string{"ip", "netns", "exec", s.netns}, args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = s.environ()
	cmd.Stdin = strings.NewReader(s.in)
	return cmd
}

// run runs a command to its end.
func (s *shell) run(args ...string) result {
	s.t.Helper()
	var out, stderr bytes.Buffer
	code := s.execute(&out, &stderr, args)
	if s.said != nil {
		s.said.text.Write(stderr.Bytes())
		if args[0] == "invite" && out.Len() > 0 {
			s.said.tokens = append(s.said.tokens, strings.TrimSpace(out.String()))
		} else {
			s.said.text.Write(out.Bytes())
		}
	}
	return result{t: s.t, line: "peer " + strings.Join(args, " "), out: out.String(), err: stderr.String(), code: code}
}

// execute runs a command to its end, and returns its exit status.
func (s *shell) execute(out, stderr io.Writer, args []string) int {
	s.t.Helper()
	if s.inProcess() {
		return execute(s.t.Context(), s.console(out, stderr), args)
	}
	cmd := s.command(args...)
	cmd.Stdout, cmd.Stderr = out, stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		s.t.Fatalf("peer %s: %v", strings.Join(args, " "), err)
	}
	return cmd.ProcessState.ExitCode()
}

// ok runs a command that must succeed and returns what it printed.
func (s *shell) ok(args ...string) string {
	s.t.Helper()
	r := s.run(args...)
	if r.code != 0 {
		s.t.Fatalf("%s: exit %d\n%s%s", r.line, r.code, r.out, r.err)
	}
	return r.out
}

// doc runs a command that must succeed with JSON and reads that.
func (s *shell) doc(v any, args ...string) {
	s.t.Helper()
	out := s.ok(append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(out), v); err != nil {
		s.t.Fatalf("peer %s: %v in %q", strings.Join(args, " "), err, out)
	}
}

var errorLine = regexp.MustCompile(`(?m)^error ([a-z-]+): (.+)$`)

// fails checks that the command failed with the code, its exit status, and a
// message that holds each of the words.
func (r result) fails(code client.ErrorCode, words ...string) {
	r.t.Helper()
	found := errorLine.FindStringSubmatch(r.err)
	if found == nil || found[1] != string(code) {
		r.t.Errorf("%s: want error %s, got exit %d and\n%s", r.line, code, r.code, r.err)
		return
	}
	if r.code != code.Exit() {
		r.t.Errorf("%s: error %s has exit status %d, want %d", r.line, code, r.code, code.Exit())
	}
	for _, word := range words {
		if !strings.Contains(r.err, word) {
			r.t.Errorf("%s: %q is missing from\n%s", r.line, word, r.err)
		}
	}
}

// keysOf checks that a JSON object has each of the keys.
func keysOf(t *testing.T, what string, doc map[string]any, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if _, ok := doc[key]; !ok {
			t.Errorf("%s lacks %q, has %v", what, key, slices.Sorted(maps.Keys(doc)))
		}
	}
}
