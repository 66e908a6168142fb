package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestCompletesValues(t *testing.T) { bubble.Parallel(t, testCompletesValues) }

func testCompletesValues(t *testing.T) {
	s := newShell(t)
	for line, want := range map[string]string{
		"run --engine ":    "memory",
		"ls -o ":           "json",
		"run --profile ":   "wan",
		"completion ":      "fish",
		"run --log-level=": "debug",
	} {
		if out := s.ok(append([]string{"__complete"}, strings.Split(line, " ")...)...); !strings.Contains(out, want) {
			t.Errorf("%q is completed by %q, want %s", line, out, want)
		}
	}
	// Without a peer there is nothing to offer, and no error.
	if out := s.ok("__complete", "get", ""); !strings.HasPrefix(out, ":") {
		t.Errorf("keys without a peer: %q", out)
	}
	p := startPeers(t, "ada")[0]
	p.ok("put", "songs/aria", "x")
	p.ok("put", "songs/canon", "x")
	for line, want := range map[string]string{
		"get songs/a": "songs/aria\n:",
		"del s":       "songs/aria\nsongs/canon\n:",
		"ping ":       "ada\n",
		"submit sha":  "sha256",
	} {
		if out := p.ok(append([]string{"__complete"}, strings.Split(line, " ")...)...); !strings.HasPrefix(out, want) {
			t.Errorf("%q is completed by %q, want %q", line, out, want)
		}
	}
}

// Bash completes also where the package bash-completion is not installed.
func TestCompletesInPlainBash(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("there is no bash here")
	}
	s := newShell(t)
	script := filepath.Join(t.TempDir(), "peer.bash")
	writeTestFile(t, script, s.ok("completion", "bash"))
	cmd := exec.Command(bash, "--noprofile", "--norc", "-c", `
		peer() { "$PEER" "$@"; }
		source "$1"
		COMP_LINE="peer job s" COMP_POINT=10 COMP_TYPE=9 COMP_WORDS=(peer job s) COMP_CWORD=2
		__start_peer
		printf '%s\n' "${COMPREPLY[@]}"`, "bash", script)
	cmd.Env = append(s.command().Env, "PEER="+programs.Peer(t))
	out, err := cmd.Output()
	if err != nil || !strings.HasPrefix(string(out), "show") {
		t.Errorf("%v: %s", err, out)
	}
}
