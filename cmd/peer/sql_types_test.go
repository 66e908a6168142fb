package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// saveCells writes a file, and returns its path.
func saveCells(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	wait.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestDescribeTypes(t *testing.T) { bubble.Parallel(t, testDescribeTypes) }

func testDescribeTypes(t *testing.T) {
	s := newShell(t)
	path := saveCells(t, "f.csv", "month,day\nDec-23,31.12.23\nJan-24,15.01.24\n")
	out := s.ok("sql", "--describe", path) + s.ok("sql", "--describe", path, "--type", "month=date:%b-%y")
	for _, want := range []string{"in doubt as a value", "--type month=TYPE:FORMAT", "00 to 68 are 2000 to 2068", "month   DATE  --type month=date:%b-%y"} {
		if !strings.Contains(out, want) {
			t.Errorf("want %q in\n%s", want, out)
		}
	}
	s.run("sql", "--describe", path, "--type", "month=number").fails(client.CodeBadFile, `line 2, column month: "Dec-23" does not fit`, "--bad")
	s.run("sql", "--describe", path, "--type", "year=number").fails(client.CodeUsage, `"year", which is no column`, "--describe")
	s.run("sql", "--describe", path, "--type", "day=date", "--text", "Day").fails(client.CodeUsage, "two types")
}

// The engine gets each type with its value, and the query's use of a column chooses between text and value.
func TestCellsInQueries(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s := newShell(t)
	s.env = append(s.env, "XDG_CACHE_HOME="+t.TempDir(), "PATH="+filepath.Dir(programs.SQL(t))+string(os.PathListSeparator)+os.Getenv("PATH"))
	csv := saveCells(t, "f.csv", "t;amount;clock;nanos;zoned;long\n"+
		"1/15/2024 9:05;($5.00);9:05;2024-01-15 10:00:00.123456789;2024-01-15T10:00:00.123456789Z;-9.3333333333333333\n"+
		"12/13/2023 8:00;$1,200.00;10:30;2024-01-15 10:00:00.123456788;2024-01-15T11:00:00+02:00;123.3333333333333334\n")
	json := saveCells(t, "f.jsonl", `{"v":"1.1","m":"9.5","o":[1]}`+"\n"+`{"v":"1.10","m":"100.00"}`+"\n")
	for query, want := range map[string]string{
		"select max(t), sum(amount), max(clock), max(nanos), max(zoned), sum(long) from '" + csv + "'": "2024-01-15 09:05:00 1195.00 10:30:00 " +
			"2024-01-15 10:00:00.123456789 2024-01-15 10:00:00.123456789+00 114.0000000000000001",
		"select min(strptime(t, '%m/%d/%Y %H:%M')), count_if(amount like '($%') from '" + csv + "'": "2023-12-13 08:00:00 1",
		"select v, coalesce(o, 'none') from '" + json + "' where v is not null":                     "1.1 [1] 1.10 none",
		"select v, sum(m) as m from '" + json + "' group by v order by v":                           "1.1 9.50 1.10 100.00",
	} {
		_, rows, _ := strings.Cut(s.ok("sql", query), "\n")
		if got := strings.Join(strings.Fields(rows), " "); got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
	if r := s.run("sql", "select hour(zoned) from '"+csv+"'"); !strings.Contains(r.err, "cut to microseconds") {
		t.Errorf("no note about the nanoseconds: %+v", r)
	}
}

func TestOlderTableKeepsItsText(t *testing.T) {
	file := filepath.Join(t.TempDir(), "f.jsonl")
	if err := os.WriteFile(file, []byte(`{"t":"9:05","amount":"-$5.00","day":"2024-01-15"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, saved := range map[string]savedOptions{"VARCHAR VARCHAR DATE": {}, "TIME DECIMAL DATE": saveOptions(tabular.Options{})} {
		table, err := tabular.Open(t.Context(), []string{file}, saved.options(), "")
		if err != nil {
			t.Fatal(err)
		}
		var types []string
		for _, c := range table.Columns {
			types = append(types, c.Type.Name)
		}
		if got := strings.Join(types, " "); got != want {
			t.Errorf("%+v: %s, want %s", saved, got, want)
		}
	}
}

// An older release would refresh a table without its types, so it gets a column that it cannot find.
func TestSavedTypesStopOlderReleases(t *testing.T) {
	saved := saveOptions(tabular.Options{Text: []string{"zip"}, Types: []string{"day=date:dmy"}})
	if o := saved.options(); !slices.Contains(saved.Text, needsNewer) || !slices.Equal(o.Text, []string{"zip"}) || len(o.Types) != 1 {
		t.Errorf("%+v is read as %+v", saved, o)
	}
}
