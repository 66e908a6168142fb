package report

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// Subjects that change together share a line.
func TestTopicSharesLines(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	peers, now := topic{key: "peer"}, time.Unix(1e9, 0)
	for i := range 500 {
		peers.note(now, fmt.Sprintf("p%03d", i), news{message: "gone"})
	}
	peers.flush(t.Context(), now, slog.New(slog.NewTextHandler(&out, nil)))
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.HasSuffix(got, "p007 and 492 more\"\n") {
		t.Errorf("the log has %s", got)
	}
}

// A subject that changes each second gets a line a minute. The lines count all changes, the last one has the last state, and
// another subject is not crowded out.
func TestTopicDampsFlapping(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil))
	peers, now := topic{key: "peer"}, time.Unix(1e9, 0)
	for second := range 3600 + 120 {
		if now = now.Add(time.Second); second < 3600 {
			peers.note(now, "flaps", news{message: []string{"gone", "back"}[second%2]})
		}
		if second == 1000 {
			peers.note(now, "other", news{message: "left"})
		}
		peers.flush(t.Context(), now, log)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	changes := 0
	for _, line := range lines {
		n := 1
		if _, rest, ok := strings.Cut(line, "changes="); ok {
			if _, err := fmt.Sscan(rest, &n); err != nil {
				t.Fatal(err)
			}
		}
		changes += n
	}
	if len(lines) > topicBurst+61 || changes != 3601 || !strings.Contains(lines[len(lines)-1], "msg=back") || !strings.Contains(out.String(), "peer=other") {
		t.Errorf("%d lines with %d changes:\n%s", len(lines), changes, out.String())
	}
}
