package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// brokenBinary links the command anew, with a ring that does not copy its successors' lists.
func brokenBinary(t *testing.T) string {
	t.Helper()
	return programs.Build(t, "peer-skip-copy", "-ldflags=-s -w -X=github.com/chorus-net/chorus/chord.planted=skip-copy", "./cmd/peer")
}

var (
	firstFailure = regexp.MustCompile(`did not hold; the first: (seed \d+ at \d+\.\d+s: invariant violated: .+)\n`)
	replayFix    = regexp.MustCompile(`fix: peer (netsim model --schedules 1 --seed \d+ --trace)\n`)
	traceLine    = regexp.MustCompile(`(?m)^ +\d+\.\d{3}s  p\d+ -> p\d+: (ask|reply)`)
)

// TestFailingSeedReplays plays histories with a broken ring, and then the command that
// the failure names: it shows the same violation, with all that led to it.
func TestFailingSeedReplays(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s := newShell(t)
	s.binary = brokenBinary(t)
	all := s.run("netsim", "model", "--schedules", "12")
	all.fails(client.CodeUnhealthy, "did not hold")
	failure, fix := firstFailure.FindStringSubmatch(all.err), replayFix.FindStringSubmatch(all.err)
	if failure == nil || fix == nil {
		t.Fatalf("no failure, or no command that replays it:\n%s", all.err)
	}
	args := strings.Fields(fix[1])
	one := s.run(args...)
	one.fails(client.CodeUnhealthy, "1 of 1 histories did not hold", failure[1])
	_, violation, _ := strings.Cut(failure[1], "invariant violated: ")
	story, _, _ := strings.Cut(one.out, "\nhistories")
	if !strings.HasSuffix(strings.TrimSpace(story), "invariant violated: "+violation) {
		t.Errorf("the transcript does not end with %q:\n%.2000s", violation, story[max(0, len(story)-2000):])
	}
	if n := len(traceLine.FindAllString(story, -1)); n < 20 {
		t.Errorf("%d messages in the transcript", n)
	}
	s.binary = ""
	s.ok(args...)
}
