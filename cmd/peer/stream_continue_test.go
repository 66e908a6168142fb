package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// engineShell returns a shell in a new home, whose peers find peer-sql.
func engineShell(t *testing.T) *shell {
	s := newShell(t)
	s.env = []string{"PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH")}
	return s
}

// shows waits until a table has these rows, each of which is given by its end.
func (s *shell) shows(table string, want ...string) {
	s.t.Helper()
	var got []string
	wait.Holds(s.t, func() bool {
		got = strings.Split(strings.TrimSpace(s.run("table", "read", table).out), "\n")
		same := len(got) == len(want)
		for i := 0; same && i < len(got); i++ {
			same = strings.HasSuffix(got[i], want[i])
		}
		return same
	}, func() string {
		return table + " has\n" + strings.Join(got, "\n") + "\nwant\n" + strings.Join(want, "\n") + "\n" + s.ok("stream", "ls")
	})
}

// lists waits until `peer stream ls` says something.
func (s *shell) lists(text string) {
	s.t.Helper()
	out := ""
	wait.Holds(s.t, func() bool {
		out = strings.Join(strings.Fields(s.ok("stream", "ls")), " ")
		return strings.Contains(out, text)
	}, func() string { return "peer stream ls does not say " + text + ": " + out })
}

// A stream of months in a time zone sets a window aside, comes back from a backup, and is mended.
func TestStreamMendedAfterRestore(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s := engineShell(t)
	s.ok("init")
	ada := s.start("--name", "ada")
	ada.by("", `{"at":"2024-03-31 22:30:00+00","v":"4"}
{"at":"2024-02-10 10:00:00+00","v":"two"}
{"at":"2024-01-10 10:00:00+00","v":"1"}
{"at":"soon","v":"8"}`).ok("append", "sales")
	const query = "select sum(v::int) as total from sales group by window(1 month)"
	flags := []string{"--into", "months", "--time", "at", "--time-zone", "Europe/Berlin"}
	run := func(query string, more ...string) []string {
		return append(append([]string{"stream", "run", query}, flags...), more...)
	}
	ada.run("stream", "run", query, "--time-zone", "Mars/Olympus").fails(client.CodeUsage, "Mars/Olympus")
	ada.run(run(query, "--type", "w=number")...).fails(client.CodeBadQuestion, "w=number")
	ada.ok(run(query)...)
	january := `{"window_start":"2024-01-01T00:00:00+01:00","window_end":"2024-02-01T00:00:00+01:00","total":1}`
	april := `{"window_start":"2024-04-01T00:00:00+02:00","window_end":"2024-05-01T00:00:00+02:00","total":4}`
	ada.shows("months", january, april)
	ada.lists(" 1 1 " + query + " months has set windows aside, which the table months_failed_windows lists; the last cause: Conversion Error")
	ada.ok("stream", "stop", "months")
	ada.run(run(strings.Replace(query, "month", "quarter", 1))...).fails(client.CodeConflict, "3 months", "peer table drop months")

	file := filepath.Join(t.TempDir(), "ring.backup")
	ada.ok("backup", file)
	s = engineShell(t)
	s.ok("init")
	bela := s.start("--name", "bela")
	bela.ok("restore", file)
	bela.ok(run(strings.Replace(query, "v::int", "replace(v, 'two', '2')::int", 1))...)
	bela.shows("months", january, april, `"window_end":"2024-03-01T00:00:00+01:00","total":2}`)
	bela.lists(" 1 0 select")
	bela.shows("months_late", `"}`)
}

// Streams of an earlier release go on at a new peer, whether they run, are stuck or were stopped. After that a peer of that release
// does not run them.
func TestUpgradeStreams(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	old, s := programs.Release(t, tablesRelease), engineShell(t)
	s.binary = old
	s.ok("init")
	// A peer of that release runs no stream if it begins to watch their namespace while that is being made. So it is made beforehand.
	ada := s.start("--name", "ada")
	ada.ok("ns", "set", client.StreamsNamespace, "--class", "ordered")
	ada.signal(syscall.SIGTERM)
	ada = s.start("--name", "ada")
	ada.by(old, `{"at":"2024-01-01T10:00:00Z","v":1}
{"at":"2024-01-02T10:00:00Z","v":2}`).ok("append", "e")
	const sum = "select sum(v) as s from e group by window(1 day)"
	ada.ok("stream", "run", sum, "--into", "stopped")
	ada.ok("stream", "run", sum, "--into", "runs")
	ada.ok("stream", "run", "select sum(if(window_start = '2024-01-01', 'x', v::text)::int) as r from e group by window(1 day)", "--into", "stuck")
	ada.shows("stopped", `"s":1}`, `"s":2}`)
	ada.shows("runs", `"s":1}`, `"s":2}`)
	ada.lists("stuck is stuck")
	ada.ok("stream", "stop", "stopped")
	ada.signal(syscall.SIGKILL)

	s.binary = ""
	ada = s.start("--name", "ada")
	ada.shows("stuck", `"r":2}`)
	ada.lists("stuck has set windows aside")
	ada.by("", `{"at":"2024-01-03T10:00:00Z","v":4}`).ok("append", "e")
	ada.shows("runs_late", `"late"}`)
	ada.shows("runs", `"s":1}`, `"s":2}`)
	ada.run("stream", "run", strings.Replace(sum, "day", "hour", 1), "--into", "stopped").fails(client.CodeConflict, "2024-01-02T00:00:00Z")
	ada.ok("stream", "run", sum, "--into", "stopped")
	ada.shows("stopped", `"s":1}`, `"s":2}`, `"s":4}`)
	ada.ok("stream", "stop", "runs")
	ada.ok("stream", "stop", "stuck")
	ada.signal(syscall.SIGKILL)

	ada = (&shell{t: t, home: s.home}).start("--name", "ada") // without peer-sql it runs no stream
	s = engineShell(t)
	s.binary = old
	s.start("--name", "bela", "--join", strings.TrimSpace(ada.ok("invite", "-q"))).lists("stopped is stuck: the state of the stream is of another release")
}
