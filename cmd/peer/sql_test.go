package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// How a file reads needs neither a peer nor the engine.
func TestDescribe(t *testing.T) { bubble.Parallel(t, testDescribe) }

func testDescribe(t *testing.T) {
	s := newShell(t)
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	good := file("good.csv", "Sales\n\nregion;amount\nNorth;1,50\nSouth;2,25\n")
	out := s.ok("sql", "--describe", good)
	for _, want := range []string{"2 rows, CSV, UTF-8, separator ;", "header in line 3", "amount  DECIMAL(18,2)", "has a decimal comma"} {
		if !strings.Contains(out, want) {
			t.Errorf("want %q in\n%s", want, out)
		}
	}
	s.run("sql", "--describe", file("bad.csv", "a,b\n1,2\n3\n")).fails(client.CodeBadFile, "bad.csv: line 3", "--bad FILE")
	s.run("sql", "--describe", filepath.Join(dir, "none*.csv")).fails(client.CodeNoFile, "none*.csv")
	s.run("sql", "--describe", good, "--dates", "ymd").fails(client.CodeUsage, "--dates", "dmy mdy")
	s.run("sql").fails(client.CodeUsage, "--describe FILE")
	s.run("sql", "select 1", "--out", "x.xls").fails(client.CodeUsage, ".parquet")
	s.run("sql", "select 1", "--wait=false").fails(client.CodeUsage, "--durable")
	s.run("sql", "select 1", "--durable", "--wait=false", "--out", "x.csv").fails(client.CodeUsage, "peer sql result")
	s.run("sql", "select 1", "--durable", "--explain").fails(client.CodeUsage, "--explain")
	s.run("sql", "create table x as select 1", "--durable").fails(client.CodeUsage, "create table")
	s.run("sql", "result", "1234").fails(client.CodeNoPeer)
}

// A script plays the engine, since that needs a C++ compiler; cmd/peer-sql has the tests with the real one.
func TestSQL(t *testing.T) {
	tier.Real(t)
	s := newShell(t)
	s.env = []string{"PATH=" + t.TempDir()}
	s.run("sql", "select 1").fails(client.CodeNotAvailable, "peer-sql", "make peer-sql")

	dir := t.TempDir()
	const engine = `#!/bin/sh
read -r question
case "$question" in *wrong*) echo '{"error":"no column wrong","kind":"question"}'; exit 1;; esac
echo '{"engine":"0"}'
read -r inputs
printf '"North","12"\n"a\tb",NULL\n' > rows.cells
echo '{"columns":[{"name":"region","type":"VARCHAR"},{"name":"n","type":"BIGINT"}],"rows":2}'
`
	if err := os.WriteFile(filepath.Join(dir, "peer-sql"), []byte(engine), 0o700); err != nil {
		t.Fatal(err)
	}
	s.env = []string{"PATH=" + dir}
	if out, want := s.ok("sql", "select region, n"), "region     n\nNorth     12\na\\tb    NULL\n"; out != want {
		t.Errorf("%q, want %q", out, want)
	}
	s.run("sql", "select wrong").fails(client.CodeBadQuestion, "no column wrong", "--describe")
}
