package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var releases = flag.String("releases", os.Getenv("CHORUS_COMMITS"), "the `commits`, with spaces between them, whose rings are upgraded peer by peer")

// eachRelease runs a test with the program of each earlier release. `make upgrade` builds those from the history.
func eachRelease(t *testing.T, test func(t *testing.T, oldBinary string)) {
	if *releases == "" {
		t.Skip("-releases names no earlier release: make upgrade does")
	}
	for commit := range strings.FieldsSeq(*releases) {
		t.Run(commit, func(t *testing.T) { test(t, programs.Release(t, commit)) })
	}
}

// A ring is upgraded peer by peer while it serves: each reads what the others wrote, whatever release they are of.
func TestUpgradePeerByPeer(t *testing.T) {
	tier.Real(t)
	eachRelease(t, upgradePeerByPeer)
}

func upgradePeerByPeer(t *testing.T, oldBinary string) {
	peers := formRing(t, proctest.Config{Binary: oldBinary, Names: []string{"ada", "bela", "ciro"}, Init: []string{"--ring", "choir"}})
	written := map[string]string{}
	version := 0
	// exchange has each peer write, and each other one read.
	exchange := func(when string) {
		t.Helper()
		for i, p := range peers {
			key, value := fmt.Sprintf("%s/%d", when, i), fmt.Sprintf("by %d %s", i, when)
			succeeds(t, p, "put", key, value)
			written[key] = value
			// An answer that was lost leaves open whether the register changed. Each try may lose its answer.
			next := fmt.Sprint(version)
			wait.For(t, "the register is at "+next, func() bool {
				return p.run("put", "counter", next, "--if-version", next).code == 0 ||
					strings.TrimSpace(p.run("get", "counter", "--register", "-q").out) == next
			})
			version++
		}
		for _, p := range peers {
			for key, want := range written {
				if got := succeeds(t, p, "get", key); strings.TrimSpace(got) != want {
					t.Errorf("%s: %s reads %q from %s, want %q", when, filepath.Base(p.home), got, key, want)
				}
			}
			if got := succeeds(t, p, "submit", "sha256", "--input", "x", "--n", "5"); !strings.Contains(got, "5 done") {
				t.Errorf("%s: tasks of %s: %s", when, filepath.Base(p.home), got)
			}
		}
	}
	exchange("before")
	for i, p := range peers {
		if code := p.signal(syscall.SIGTERM); code != 0 {
			t.Fatalf("the old %s ended with %d", filepath.Base(p.home), code)
		}
		p.binary = ""
		peers[i] = p.start("--name", filepath.Base(p.home), "--join", peers[(i+1)%3].addr)
		agreed(t, peers)
		exchange(fmt.Sprintf("with %d new", i+1))
	}
}

// succeeds runs a command that must succeed, if need be after some tries: shards move meanwhile.
func succeeds(t *testing.T, p *process, args ...string) string {
	t.Helper()
	var r result
	wait.Holds(t, func() bool {
		r = p.run(args...)
		return r.code == 0
	}, func() string { return fmt.Sprintf("%s: exit %d\n%s", r.line, r.code, r.err) })
	return r.out
}
