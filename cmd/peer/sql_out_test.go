package main

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/csvtext"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// outputShell returns a shell with the engine and a cache of its own, and a function that writes a file and returns its path.
func outputShell(t *testing.T) (s *shell, cache string, file func(name, content string) string) {
	t.Helper()
	s, cache, dir := newShell(t), t.TempDir(), t.TempDir()
	s.env = []string{"PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH"), "XDG_CACHE_HOME=" + cache}
	return s, cache, func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s has %q (%v), want %q", filepath.Base(path), got, err, want)
	}
}

func TestRowsOnStandardOutput(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s, cache, _ := outputShell(t)
	const query = `select '' as a, null as a, e'x\r\n' || chr(27) as c`
	const asCSV, asJSON = "a,a_1,c\n\"\",,\"x\r\n\x1b\"\n", `{"a":"","a_1":null,"c":"x\r\n\u001B"}`
	for flags, want := range map[string]string{
		"-o csv": asCSV, "--out -": asCSV, "-o jsonl": asJSON + "\n",
		"-o json":  `{"columns":[{"name":"a","type":"VARCHAR"},{"name":"a_1","type":"INTEGER"},{"name":"c","type":"VARCHAR"}],"rows":[` + asJSON + "]}\n",
		"-o table": "a     a  c\n   NULL  x\\r\\n\\x1b\n",
	} {
		if got := s.ok(append([]string{"sql", query}, strings.Fields(flags)...)...); !strings.EqualFold(got, want) {
			t.Errorf("%s: %q, want %q", flags, got, want)
		}
	}
	s.run("sql", query, "-o", "csv", "--out", "x.parquet").fails(client.CodeUsage, "-o csv")
	s.run("sql", query, "-o", "csv", "--explain").fails(client.CodeUsage, "-o csv")

	// The reader takes one line, as head does.
	cmd := s.command("sql", "from range(200000)", "-o", "csv", "-q")
	var told bytes.Buffer
	cmd.Stderr = &told
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(out).ReadString('\n')
	_ = out.Close()
	_ = cmd.Wait() // SIGPIPE ends it
	if left, _ := filepath.Glob(filepath.Join(cache, "chorus", "tables", "run-*")); line != "range\n" || told.Len() > 0 || len(left) > 0 {
		t.Errorf("read %q; the command said %q and left %v", line, &told, left)
	}
}

func TestFormulasInCSV(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s, _, file := outputShell(t)
	const query = `select unnest(['=1+1', '@a,"b"', '-2+3', '+49', e'\tx', '-5.5', 'a=b']) as "=name", '-inf'::double as n`
	const rows = "%[1]s=name,n\n%[1]s=1+1,-inf\n\"%[1]s@a,\"\"b\"\"\",-inf\n%[1]s-2+3,-inf\n%[1]s+49,-inf\n\"%[1]s\tx\",-inf\n-5.5,-inf\na=b,-inf\n"
	out := file("out.csv", "")
	if r := s.run("sql", query, "--out", out, "-q"); !strings.Contains(r.err, "6 cells") || !strings.Contains(r.err, "--escape-formulas") {
		t.Errorf("%q, want a warning", r.err)
	}
	wantContent(t, out, fmt.Sprintf(rows, ""))
	s.ok("sql", query, "--out", out, "--escape-formulas")
	wantContent(t, out, fmt.Sprintf(rows, "'"))
	if r := s.run("sql", query, "-o", "csv", "--escape-formulas"); r.out != fmt.Sprintf(rows, "'") || strings.Contains(r.err, "warning") {
		t.Errorf("%q %q", r.out, r.err)
	}
	s.ok("sql", "from '"+file("in.csv", "a;b\n1;2\n3;4\n-1,5;=x;y\n5;6\n")+"'", "--bad", out, "--escape-formulas")
	wantContent(t, out, "-1,5;'=x;y\n")
}

// CSV does not say what its separator is, or whether spaces and empty lines count.
func TestCSVReadsBack(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s, _, file := outputShell(t)
	for _, query := range []string{`select unnest(['a|b', 'c|d']) as "x|y"`, `select unnest([' a', ' b;']) as x, 1 as y`, `select unnest([1, null, 2]) as x`} {
		out := file("out.csv", "")
		s.ok("sql", query, "--out", out)
		if got, want := s.ok("sql", "from '"+out+"'", "-o", "jsonl"), s.ok("sql", query, "-o", "jsonl"); got != want {
			t.Errorf("%s reads back as\n%swant\n%s", query, got, want)
		}
	}
}

func TestFormulasInRowsOfMapReduce(t *testing.T) {
	for escape, want := range map[bool]string{false: "key,value\n=a,-1\n", true: "key,value\n'=a,-1\n"} {
		var out, told bytes.Buffer
		c := &cli.Console{Out: &out, Err: &told}
		w, err := newRowWriter(c, "", formulas{csvtext.Formulas{Escape: escape}})
		if err != nil {
			t.Fatal(err)
		}
		if err := w.write(client.MapReduceRow{Key: []byte("=a"), Value: []byte("-1")}); err != nil {
			t.Fatal(err)
		}
		err = w.finish()
		w.formulas.tell(c, "")
		if err != nil || out.String() != want || strings.Contains(told.String(), "--escape-formulas") == escape {
			t.Errorf("escape %v: %q %q %v", escape, &out, &told, err)
		}
	}
}

func TestOutKeepsFiles(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s, _, file := outputShell(t)
	const rows = "a,b\n1,2\n3\n4,5\n"
	in, out := file("in.csv", rows), file("old.jsonl", "old")
	link := filepath.Join(t.TempDir(), "link.csv")
	if err := os.Symlink(in, link); err != nil {
		t.Fatal(err)
	}
	all := "from '" + filepath.Join(filepath.Dir(in), "*.csv") + "'"
	s.run("sql", all, "--out", link).fails(client.CodeUsage, "--out", "which the command reads")
	s.run("sql", all, "--bad", in).fails(client.CodeUsage, "--bad", "which the command reads")
	wantContent(t, in, rows)
	s.run("sql", "select if(range < 100000, range, error('late')) from range(100001)", "--out", out).fails(client.CodeBadQuestion, "late")
	wantContent(t, out, "old")
	s.ok("sql", "select 1 as a", "--out", link)
	wantContent(t, in, "a\n1\n")
	if info, err := os.Stat(in); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v %v, want the rights of the file that was replaced", info, err)
	}
}

func TestQueryFromFile(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	const query = "-- für heute\r\nselect 'é\r\n' as a; -- done\r\n"
	var little, big []byte
	for _, u := range utf16.Encode([]rune(query)) {
		little, big = append(little, byte(u), byte(u>>8)), append(big, byte(u>>8), byte(u))
	}
	for _, saved := range []string{query, "\ufeff" + query, "\xff\xfe" + string(little), "\xfe\xff" + string(big), string(little), string(big)} {
		if got, ok := decodeQuery([]byte(saved)); !ok || got != strings.ReplaceAll(query, "\r", "") {
			t.Errorf("%q reads as %q, %v", saved, got, ok)
		}
	}
	s, _, file := outputShell(t)
	const want = `{"a":"é\n"}` + "\n"
	if got := s.ok("sql", "-f", file("q.sql", "\xff\xfe"+string(little)), "-o", "jsonl"); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	s.run("sql", "-f", file("latin.sql", "select '\xe9'")).fails(client.CodeBadFile, "UTF-8")
	s.run("sql", "-f", file("empty.sql", "\n")).fails(client.CodeBadFile, "no query")
	s.run("sql", "select 1", "-f", "q.sql").fails(client.CodeUsage, "--file")
	s.in = query
	if got := s.ok("sql", "-", "-o", "jsonl"); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// The zone reaches the tasks of distributed, shuffled and durable queries, and stays with a stored table.
func TestTimeZoneAtPeers(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s, _, file := outputShell(t)
	s.ok("init", "--open", "--ring", "choir")
	s.start()
	var all string
	for i, at := range []string{"2024-01-31T22:30:00Z", "2024-01-31T23:30:00Z"} {
		all = filepath.Dir(file(fmt.Sprint("a", i, ".csv"), fmt.Sprintf("id,t\n%d,%s\n", i, at)))
		file(fmt.Sprint("b", i, ".csv"), fmt.Sprintf("ref,n\n%d,9007199254740993\n", i))
	}
	distributed := "select t::date as day, max(t) as last from '" + all + "/a*.csv' group by 1 order by 1"
	shuffled := strings.Replace(distributed, " group", " join '"+all+"/b*.csv' on id = ref group", 1)
	const berlin = "day,last\n2024-01-31,2024-01-31 23:30:00+01\n2024-02-01,2024-02-01 00:30:00+01\n"
	for query, step := range map[string]string{distributed: "answer ", shuffled: "move "} {
		r := s.run("sql", query, "--time-zone", "Europe/Berlin", "--share-from", "1", "--move-from", "1", "-o", "csv")
		if r.out != berlin || !strings.Contains(r.err, step) {
			t.Errorf("%s:\n%s%s", query, r.out, r.err)
		}
	}
	job := strings.TrimSpace(s.ok("sql", distributed, "--time-zone", "Europe/Berlin", "--durable", "--wait=false", "-q"))
	if got := s.ok("sql", "result", job, "-o", "csv"); got != berlin {
		t.Errorf("durable: %s", got)
	}
	stored := "create or replace table days as " + strings.Replace(shuffled, "max(t) as last", "sum(n) as n", 1)
	s.ok("sql", stored)
	if got, want := s.ok("sql", "from days", "-o", "csv"), "day,n\n2024-01-31,18014398509481986\n"; got != want {
		t.Errorf("in UTC: %s, want %s", got, want)
	}
	s.ok("sql", stored, "--time-zone", "Europe/Berlin")
	s.ok("table", "refresh", "days")
	if got, want := s.ok("sql", "from days", "-o", "csv"), "day,n\n2024-01-31,9007199254740993\n2024-02-01,9007199254740993\n"; got != want {
		t.Errorf("in Berlin: %s, want %s", got, want)
	}
}

// The engine ignores the case of names, so a query that has two which differ in nothing else is refused.
func TestNamesThatDifferInCase(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s, _, file := outputShell(t)
	s.ok("init")
	s.start()
	s.ok("sql", "create table CaseA as select 1 x")
	s.ok("sql", "create table casea as select 2 x")
	s.run("sql", "from CaseA union all from casea").fails(client.CodeBadQuestion, "differ only in case")
	lower, upper := file("a.csv", "x\n1\n"), file("A.csv", "x\n2\n")
	s.run("sql", "from '"+lower+"' union all from '"+upper+"'").fails(client.CodeBadQuestion, "differ only in case")
	if got := s.ok("sql", "from '"+lower+"' union all from '/"+upper+"'", "-o", "csv"); got != "x\n1\n2\n" && runtime.GOOS == "linux" {
		t.Errorf("with the advice: %q", got)
	}
}
