package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// Advice about a file keeps only the flags that the command has.
func TestFixHasOwnFlags(t *testing.T) {
	const fix = "correct the row; --encoding names another one; --header 2; peer sql --describe FILE lists the columns"
	for command, want := range map[string]string{
		"peer sql":        fix,
		"peer append":     "correct the row; --encoding names another one; peer sql --describe FILE lists the columns",
		"peer sql result": "correct the row; peer sql --describe FILE lists the columns",
	} {
		c := consoleAt("")
		c.Command = command
		if got := c.Fix(&client.Error{Code: client.CodeBadFile, Fix: fix}); got != want {
			t.Errorf("%s: %s", command, got)
		}
	}
}

// peerWithEngine starts a peer whose commands find peer-sql.
func peerWithEngine(t *testing.T) *process {
	t.Helper()
	path := "PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	s := newShell(t)
	s.env = []string{path}
	s.ok("init")
	return s.start("--name", "ada")
}

// The remedies for a table with a bad row work: --bad, and the command that makes the table anew.
func TestTableRemedies(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ada, dir := peerWithEngine(t), t.TempDir()
	in, bad := filepath.Join(dir, "in.csv"), filepath.Join(dir, "bad.txt")
	writeTestFile(t, in, "k,v\na,1\nb,2\nc,-\nd,4\ne,n/a\n")
	query := "select sum(v) as s from '" + in + "'"
	holds := func(sum string) {
		t.Helper()
		if got := strings.Join(strings.Fields(ada.ok("sql", "from sums")), " "); got != "s "+sum {
			t.Errorf("the table has %s, want %s", got, sum)
		}
	}
	ada.run("sql", "create table sums as "+query, "--bad", in).fails(client.CodeUsage, "which the command reads")
	ada.ok("sql", "create table sums as "+query, "--null", "-", "--time-zone", "Europe/Berlin", "--bad", bad)
	holds("7")
	if got, err := os.ReadFile(bad); string(got) != "e,n/a\n" {
		t.Errorf("bad rows: %q, %v", got, err)
	}
	anew := []string{"sql", `create or replace table "sums" as set TimeZone = 'Europe/Berlin'; ` + query, "--null", "-"}
	ada.run("table", "refresh", "sums").fails(client.CodeBadFile, "peer "+cli.ShellLine(anew...), `--null "n/a"`)
	writeTestFile(t, in, "k,v\na,1\nb,2\nc,-\nd,40\ne,n/a\n")
	ada.ok("table", "refresh", "sums", "--bad", bad)
	holds("43")
	ada.ok(append(anew, "--null", "n/a")...)
	ada.ok("table", "refresh", "sums")
	holds("43")
}

// A stream says how to join a file that needs a flag, refuses a running total, and may follow a table that is still empty.
func TestStreamRemedies(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ada, dir := peerWithEngine(t), t.TempDir()
	file, copied := filepath.Join(dir, "t.csv"), filepath.Join(dir, "copy.parquet")
	writeTestFile(t, file, "r,v\na,10\nb,20\nd,7\nTotal,37\n")
	ada.ok("table", "new", "e")
	run := func(query string) result { return ada.run("stream", "run", query, "--time", "t", "--into", "sums") }
	run("select sum(count(*)) over (order by window_start) from e group by window(1 day)").fails(client.CodeBadQuestion, "one window at a time")
	join := func(file string) string {
		return "select sum(n * f.v) as s from e, '" + file + "' f group by window(1 second)"
	}
	run(join(file)).fails(client.CodeBadFile, cli.ShellLine("peer", "sql", "from '"+file+"'", "--out", "copy.parquet"), "--totals skip")
	ada.ok("sql", "from '"+file+"'", "--out", copied, "--totals", "skip")
	if r := run(join(copied)); r.code != 0 || !strings.Contains(r.err, "no events yet") {
		t.Fatalf("exit status %d: %s", r.code, r.err)
	}
	ada.ok("stream", "stop", "sums")
	ada.by("", `{"t":"2024-01-01T10:00:00Z","n":2}`).ok("append", "e")
	if r := run(join(copied)); r.code != 0 {
		t.Fatal(r.err)
	}
	wait.Holds(t, func() bool { return strings.Contains(ada.ok("table", "read", "sums"), `"s":74`) }, func() string { return ada.ok("stream", "ls") })
}
