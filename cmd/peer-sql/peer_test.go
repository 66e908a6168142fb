package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// Under the name peer-sql the test is the program itself, which peer starts.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "peer-sql" {
		main()
		return
	}
	if os.Getenv("PEER_SQL_CONFINED") != "" {
		tryConfined()
		return
	}
	code := m.Run()
	_ = os.RemoveAll(beside.folder)
	os.Exit(code)
}

// beside is a folder with a copy of peer, and this program as its engine. It is made for the first test that needs peer.
var beside struct {
	once   sync.Once
	folder string
	err    error
}

// peerProgram returns the path of a peer whose engine is this program. A link would not do: peer looks beside its own file first.
func peerProgram(t *testing.T) string {
	t.Helper()
	built := programs.Peer(t)
	self, err := os.Executable()
	wait.NoError(t, err)
	beside.once.Do(func() {
		if beside.folder, beside.err = os.MkdirTemp("", "peer-sql"); beside.err == nil {
			beside.err = errors.Join(
				os.Symlink(self, filepath.Join(beside.folder, "peer-sql")),
				exec.Command("cp", built, filepath.Join(beside.folder, "peer")).Run())
		}
	})
	wait.NoError(t, beside.err)
	return filepath.Join(beside.folder, "peer")
}

// peer runs `peer sql` in a folder, and returns what it prints.
func peer(t *testing.T, folder string, args ...string) (out, wrong string) {
	t.Helper()
	cmd := exec.Command(peerProgram(t), append([]string{"sql"}, args...)...)
	cmd.Dir = folder
	cmd.Env = append(append(os.Environ(), programs.Env()...), "XDG_CACHE_HOME="+filepath.Join(folder, "cache"), "PEER_HOME="+folder)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil && stderr.Len() == 0 {
		t.Fatal(err)
	}
	return stdout.String(), withoutWaiting(stderr.Bytes())
}

var waitingLine = regexp.MustCompile(`(?m)^waiting for .*\n`)

// withoutWaiting returns an output without the lines that a command adds when the machine is slow.
func withoutWaiting(out []byte) string { return string(waitingLine.ReplaceAll(out, nil)) }

// files makes a folder with files, given as names and contents.
func files(t *testing.T, all ...string) string {
	t.Helper()
	folder := t.TempDir()
	for i := 0; i < len(all); i += 2 {
		path := filepath.Join(folder, all[i])
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(all[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func TestQueries(t *testing.T) {
	tier.Real(t)
	folder := files(t,
		"sales/january.csv", "region,amount,day\nNorth,12.50,2024-01-31\nSouth,7.25,2024-01-30\n",
		"sales/february.csv", "\ufeffday;region;amount\r\n13.02.2024;North;1.000,10\r\n",
		"people.jsonl", `{"name":"Ada","region":"North","pets":["cat"]}`+"\n"+`{"name":"Bob","region":"South"}`,
		"notes.log", "one\ntwo, three\n",
		"mixed.csv", "region,amount\nNorth,1\nSouth,2\nWest,n/a\n",
	)
	for _, c := range []struct{ args, want string }{
		{"select region, sum(amount) as total from 'sales/*.csv' group by region order by region", "region    total\nNorth   1012.60\nSouth      7.25\n"},
		{"select max(day) - min(day) as days from 'sales/*.csv'", "days\n  14\n"},
		{"select name, amount, pets->>0 as pet from 'people.jsonl' join 'sales/january.csv' using (region) order by 1", "name  amount  pet\nAda    12.50  cat\nBob     7.25  NULL\n"},
		{"select count(*) as lines, max(line) as last from 'notes.log' -- all of them", "lines  last\n    2  two, three\n"},
		{"select region from 'mixed.csv' limit 1", "region\nNorth\n"},
		{"select a, rank() over (order by a desc) as place from range(2) t(a) order by a;", "a  place\n0      2\n1      1\n"},
		{"select sum(amount) as s from 'mixed.csv'|--null|n/a", "s\n3\n"},
		{"select sum(amount) as s from 'mixed.csv'|-o|json", ""},
	} {
		out, wrong := peer(t, folder, strings.Split(c.args, "|")...)
		if out != c.want {
			t.Errorf("%s:\n%s%s\nwant\n%s", c.args, out, wrong, c.want)
		}
		if c.want == "" && !strings.Contains(wrong, `"code":"bad-file"`) {
			t.Errorf("%s: %s, want that a cell is no number", c.args, wrong)
		}
	}
}

// What is written by --out reads as the same table.
func TestOut(t *testing.T) {
	tier.Real(t)
	folder := files(t, "a.csv", "id,note,day,x\n007,\"say \"\"hi\"\", ok\",2024-01-31,1.5\n12,\"two\nlines\",2024-02-01,\n")
	want, wrong := peer(t, folder, "from 'a.csv'", "-o", "json")
	if !strings.Contains(want, `"007"`) {
		t.Fatal(want, wrong)
	}
	for _, name := range []string{"b.csv", "b.jsonl", "b.parquet"} {
		if out, wrong := peer(t, folder, "from 'a.csv'", "--out", name); out != "2 rows in "+name+"\n" {
			t.Errorf("%s: %s %s", name, out, wrong)
		}
		if got, wrong := peer(t, folder, "from '"+name+"'", "-o", "json"); got != want {
			t.Errorf("%s: %s%s\nwant %s", name, got, wrong, want)
		}
	}
}

func TestBadRowsAreSetAside(t *testing.T) {
	tier.Real(t)
	folder := files(t, "a.csv", "a,b\n1,2\n3\n4,5\nx,6\n7,8\n")
	out, wrong := peer(t, folder, "select sum(a) as a, sum(b) as b from 'a.csv'", "--bad", "bad.csv")
	if out != " a   b\n12  15\n" || !strings.Contains(wrong, "2 rows did not fit") {
		t.Errorf("%s%s", out, wrong)
	}
	if bad, err := os.ReadFile(filepath.Join(folder, "bad.csv")); string(bad) != "3\nx,6\n" {
		t.Errorf("%q %v", bad, err)
	}
}

// A query that needs more memory than it has goes on with files, and gives the same answer.
func TestSpills(t *testing.T) {
	tier.Real(t)
	const query = "select count(*) as n, sum(x) as s from (select distinct range * 7 as x from range(6000000))"
	want, wrong := peer(t, t.TempDir(), query)
	if got, wrong2 := peer(t, t.TempDir(), query, "--memory", "100MB"); got != want || want == "" {
		t.Errorf("%s%s, want %s%s", got, wrong2, want, wrong)
	}
}

// The kernel refuses sockets to the process.
func TestConfined(t *testing.T) {
	tier.Real(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux can do so")
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "PEER_SQL_CONFINED=1")
	out, err := cmd.CombinedOutput()
	if err != nil || string(out) != "operation not permitted" {
		t.Errorf("%s %v, want that no socket can be made", out, err)
	}
}

// tryConfined makes a socket, which connects to nothing, after confine.
func tryConfined() {
	if err := confine(1 << 30); err != nil {
		fmt.Print(err)
		return
	}
	_, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	fmt.Print(err)
}
