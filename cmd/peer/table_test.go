package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// Each command that names or lists tables knows those that a query has made, and those that are damaged.
func TestTablesOfAllKinds(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	path := "PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	ada := startPeers(t, "ada")[0]
	ada.env = append(ada.env, path)
	if got := strings.Fields(ada.ok("sql", "show tables")); len(got) != 1 {
		t.Errorf("without tables: %q", got)
	}
	ada.ok("sql", "create table daily as select 1 as n")
	ada.ok("table", "new", "clicks")
	ada.ok("table", "new", "log")
	ada.run("put", "log/head", "oops").fails(client.CodeBadKey, "belongs to the table log")
	cl, err := client.Dial(t.Context(), ada.home)
	wait.NoError(t, err)
	defer cl.Close()
	_, err = cl.Txn(t.Context(), client.Txn{Then: []client.Step{{Do: "put", Key: "log/head", Value: []byte("oops")}}})
	wait.NoError(t, err)

	if got := ada.ok("table", "ls"); !regexp.MustCompile(`(?s)\nclicks .*\ndaily +1 +\d+ B .*\nlog +damaged\n.*log/head.*\nfix: peer table drop log`).MatchString(got) {
		t.Errorf("table ls:\n%s", got)
	}
	if got := strings.Join(strings.Fields(ada.ok("sql", "SHOW TABLES;")), " "); got != "name clicks daily log" {
		t.Errorf("show tables: %s", got)
	}
	ada.run("table", "read", "daily").fails(client.CodeWrongClass, "it is a materialised table")
	ada.run("sql", "from log").fails(client.CodeValueDamaged, "log/head")
	ada.run("sql", "drop table log").fails(client.CodeBadQuestion, "does not delete")
	ada.ok("table", "drop", "log")
	ada.ok("table", "drop", "daily")
	if got := ada.ok("ls", "log") + ada.ok("ls", "daily"); got != "" {
		t.Errorf("these keys are left: %s", got)
	}
}

// Queries and backups name a table whose rows were overwritten, and both ways to run its query again mend it.
func TestOverwrittenRows(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	path := "PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	ada := startPeers(t, "ada")[0]
	ada.env = append(ada.env, path)
	dir := t.TempDir()
	csv, file := filepath.Join(dir, "x.csv"), filepath.Join(dir, "ring")
	writeTestFile(t, csv, "id\n7\n")
	create := []string{"sql", "create or replace table daily as from '" + csv + "'"}
	ada.ok(create...)
	for _, mend := range [][]string{{"table", "refresh", "daily"}, create} {
		for key := range strings.FieldsSeq(ada.ok("ls", "daily.rows/")) {
			ada.ok("put", key, "junk")
		}
		ada.run("sql", "from daily").fails(client.CodeValueDamaged, `table "daily" is damaged`, "peer table refresh daily")
		if r := ada.run("backup", "--force", file); r.code == 0 || !strings.Contains(r.err, "fix: peer table refresh daily") {
			t.Errorf("backup exits with %d:\n%s", r.code, r.err)
		}
		if r := ada.run("backup", "--check", file+".partial"); r.code == 0 || !strings.Contains(r.err, "not whole: table daily") {
			t.Errorf("the check exits with %d:\n%s", r.code, r.err)
		}
		ada.ok(mend...)
		if got := strings.Join(strings.Fields(ada.ok("sql", "from daily")), " "); got != "id 7" {
			t.Errorf("after %s: %s", mend, got)
		}
		ada.ok("backup", "--force", file)
	}
	if r := ada.run("restore", "--merge", "--prefix", "nothing/", file); r.code != 0 || !strings.Contains(r.err, `nothing under the prefix "nothing/"`) {
		t.Errorf("restore exits with %d:\n%s", r.code, r.err)
	}
}
