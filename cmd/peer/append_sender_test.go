package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// logOf returns a log with an event for each letter.
func logOf(letters string) string {
	var b strings.Builder
	for _, c := range letters {
		b.WriteString(`{"e":"` + string(c) + "\"}\n")
	}
	return b.String()
}

// appendLog appends a log under the sender web, from standard input or from a file.
func (s shell) appendLog(table, letters string, asFile bool) result {
	s.t.Helper()
	if s.in = logOf(letters); !asFile {
		return s.run("append", table, "--sender", "web")
	}
	file := filepath.Join(s.t.TempDir(), "log.jsonl")
	if err := os.WriteFile(file, []byte(s.in), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return s.run("append", table, file, "--sender", "web")
}

// appendsLogs appends logs one after the other, and wants the table to have the events of a last one.
func (s shell) appendsLogs(table, logs, want string) {
	s.t.Helper()
	for i, log := range strings.Fields(logs) {
		if r := s.appendLog(table, log, i%2 == 0); r.code != 0 {
			s.t.Errorf("%s: log %s: %s", table, log, r.err)
		}
	}
	if got := s.ok("table", "read", table); got != logOf(strings.ReplaceAll(want, " ", "")) {
		s.t.Errorf("%s: after %s the table has %q, want %s", table, logs, got, want)
	}
}

// Logs that begin alike are told apart, and each is resumed where it was.
func TestSenderTellsLogsApart(t *testing.T) { bubble.Parallel(t, testSenderTellsLogsApart) }

func testSenderTellsLogsApart(t *testing.T) {
	ada := startPeers(t, "ada")[0]
	ada.appendsLogs("days", "sab scdx sabe scdxy scdxy", "sab scdx e y")
	ada.appendsLogs("middle", "sabcdez sabcxez", "sabcdez sabcxez")
	ada.appendsLogs("shorter", "sabcde sab sabc sac", "sabcde sac")

	// The events of another sender lie between, so the table cannot prove whose the third one is.
	ada.appendsLogs("mixed", "sa x sabcde", "sa x bcde")
	ada.appendLog("mixed", "sab", true).fails(client.CodeConflict, "6 events", "--sender", "nothing was appended")

	// The checksums outlive the events.
	ada.ok("table", "keep", "days", "--size", "1")
	ada.ok("table", "keep", "days", "--size", "1GiB")
	ada.appendsLogs("days", "sabef sabxf", "f sabxf")

	in := ada.shell
	in.in = logOf("sabefg") + "oops\n"
	in.run("append", "days", "--sender", "web").fails(client.CodeBadFile, "line 7", "6 events")
}

// A log that an earlier release has begun is resumed, and is not taken for another one.
func TestUpgradeSenders(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	old := programs.Release(t, tablesRelease)
	first := newShell(t)
	first.binary = old
	first.ok("init")
	ada := first.start("--name", "ada")
	for _, table := range []string{"same", "other", "gone"} {
		ada.by(old, "").appendsLogs(table, "sab x sabc", "sab x c")
	}
	ada.by(old, "").ok("table", "keep", "gone", "--size", "1")
	bela := newShell(t).start("--name", "bela", "--join", strings.TrimSpace(ada.ok("invite", "-q")))
	bela.appendsLogs("same", "sabcd sabcde sab", "sab x c d e")
	bela.appendsLogs("other", "sbac sabd sabcd", "sab x c sbac sabd d")
	bela.appendLog("gone", "sabcd", true).fails(client.CodeConflict, "4 events", "--sender")
}

// Each of several files is an input of its own, and all are checked first. Files that were joined get a note.
func TestAppendSeveralFiles(t *testing.T) { bubble.Parallel(t, testAppendSeveralFiles) }

func testAppendSeveralFiles(t *testing.T) {
	ada, dir := startPeers(t, "ada")[0], t.TempDir()
	one, two, bad := filepath.Join(dir, "1"), filepath.Join(dir, "2"), filepath.Join(dir, "3")
	writeTestFile(t, one, logOf("ab"))
	writeTestFile(t, two, logOf("cd"))
	writeTestFile(t, bad, "[]")
	ada.run("append", "log", one, bad).fails(client.CodeBadFile, bad, "nothing was appended")
	ada.ok("append", "log", two, "--sender", "web")
	var done appendedDoc
	if ada.doc(&done, "append", "log", one, two, "--sender", "web"); done != (appendedDoc{Table: "log", Appended: 2, Repeated: 2, Next: 5}) {
		t.Errorf("%+v", done)
	}
	if got := ada.ok("table", "read", "log"); got != logOf("cdab") {
		t.Errorf("the table has\n%s", got)
	}
	if r := ada.appendLog("log", "cdc", false); r.code != 0 || r.err != "" {
		t.Errorf("an input that has grown: %s", r.err)
	}
	if r := ada.appendLog("log", "abcd", false); !strings.Contains(r.err, "event 3 of standard input is also the first of another input") {
		t.Errorf("joined inputs: %s", r.err)
	}
}
