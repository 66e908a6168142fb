package sql

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// copier asks the real engine about files in a folder.
type copier struct {
	*testing.T
	folder string
}

func newCopier(t *testing.T) copier {
	t.Parallel()
	c := copier{t, t.TempDir()}
	for name, content := range map[string]string{
		"doubt.csv":    "k,v\na,9\nb,100\nc,n/a\n",
		"unread.csv":   "k,v\na,9\nb,100\nc,NA\nd,NA\ne,NA\n",
		"words.csv":    "name,word\nx,y\n",
		"quoted.jsonl": `{"v":"9.50"}` + "\n" + `{"v":"100.00"}` + "\n",
	} {
		if err := os.WriteFile(filepath.Join(c.folder, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func (c copier) newQuery(query, out string) Question {
	return Question{
		SQL: query, Out: out, Engine: programs.SQL(c.T), Cache: filepath.Join(c.folder, "cache"),
		Files: func(name string) ([]string, error) { return []string{filepath.Join(c.folder, name)}, nil },
	}
}

// keep stores the rows of an answer as the file copy.parquet.
func (c copier) keep(a *Answer, err error) {
	c.Helper()
	if err == nil {
		err = errors.Join(os.Rename(a.File, filepath.Join(c.folder, "copy.parquet")), a.Close())
	}
	if err != nil {
		c.Fatal(err)
	}
}

// want checks the rows of a query, without their header. A refusal counts as "refused" and the name of the column.
func (c copier) want(query string, o tabular.Options, want string) {
	c.Helper()
	q := c.newQuery(query, "csv")
	q.Options = o
	a, err := Ask(c.Context(), q)
	var got string
	if e := (*tabular.Error)(nil); errors.As(err, &e) && strings.Contains(e.Fix, "--text "+e.Column) {
		got = "refused " + e.Column
	} else if err != nil {
		got = err.Error()
	} else {
		defer a.Close()
		rows, _ := os.ReadFile(a.File)
		_, body, _ := strings.Cut(string(rows), "\n")
		got = strings.Join(strings.Fields(body), " ")
	}
	if got != want {
		c.Errorf("%s: %s, want %s", query, got, want)
	}
}

func TestUnreadColumnIsRefusedByValue(t *testing.T) {
	tier.Real(t)
	c := newCopier(t)
	none := tabular.Options{}
	c.want("-- counts\nselect v, count(*) from 'unread.csv' where v <> 'NA' group by v; -- done", none, "100,1 9,1")
	c.want("with t(a, b) as (from 'unread.csv') select max(b) from t", none, "refused v")
	c.want("select max(word) from (from 'words.csv' union all from 'unread.csv')", none, "refused v")
	c.want("summarize 'doubt.csv'", none, "refused v")
}

func TestDoubtStaysInCopies(t *testing.T) {
	tier.Real(t)
	c := newCopier(t)
	none := tabular.Options{}
	c.keep(Ask(t.Context(), c.newQuery("from 'doubt.csv'", "parquet")))
	c.keep(Ask(t.Context(), c.newQuery("from 'copy.parquet'", "parquet")))
	c.want("select min(v) from 'copy.parquet'", none, "refused v")
	c.want("select max(k) from 'copy.parquet'", none, "c")

	// The copy has only words left, and other names.
	c.keep(Ask(t.Context(), c.newQuery("select k as v, w, w from (select k, coalesce(v, '') as w from 'unread.csv') where k > 'b'", "parquet")))
	c.want("select max(w) from 'copy.parquet'", none, "refused w")
	c.want("select max(w_1) from 'copy.parquet'", none, "refused w_1")
	c.want("select max(v), count(distinct w) from 'copy.parquet'", none, "e,1")

	q := c.newQuery("from 'doubt.csv'", "parquet")
	q.PartitionBy = "k"
	c.keep(Ask(t.Context(), q))
	c.want("select min(v) from 'copy.parquet'", none, "refused v")

	a, err := Ask(t.Context(), c.newQuery("select k, v as w from 'unread.csv'", "csv"))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if len(a.Doubts) != 1 || a.Doubts[0].Column != "w" {
		t.Errorf("a CSV file loses the doubts %v, want that about w", a.Doubts)
	}
}

func TestOptionsSettleACopy(t *testing.T) {
	tier.Real(t)
	c := newCopier(t)
	c.keep(Ask(t.Context(), c.newQuery("from 'doubt.csv'", "parquet")))
	const least = "select min(v), count(*) from 'copy.parquet'"
	c.want("select k, v + 1 from 'copy.parquet'", tabular.Options{Null: []string{"n/a"}}, "a,10 b,101 c,")
	c.want(least, tabular.Options{Null: []string{"unknown"}}, "refused v")
	c.want(least, tabular.Options{Text: []string{"v"}}, "100,3")
	bad := ""
	c.want(least, tabular.Options{Types: []string{"v=number"}, Bad: func(row []byte) error { bad += string(row); return nil }}, "9,2")
	if !strings.Contains(bad, "n/a") || !strings.Contains(bad, `\"c\"`) {
		t.Errorf("the bad rows are %s, want all cells of the last row", bad)
	}

	c.keep(Ask(t.Context(), c.newQuery("from 'quoted.jsonl'", "parquet")))
	c.want("select sum(v), max(v) from 'copy.parquet'", tabular.Options{}, "109.50,100.00")
}

func TestDoubtStaysInDurableQuery(t *testing.T) {
	tier.Real(t)
	c := newCopier(t)
	q := c.newQuery("from 'doubt.csv'", "parquet")
	join, rows := "", filepath.Join(c.folder, "answer.parquet")
	q.Durable, q.Peers = true, func(ctx context.Context, p Parts) ([]string, error) {
		data, err := io.ReadAll(p.Cut[0])
		file := filepath.Join(c.folder, "part.parquet")
		if err := errors.Join(err, os.WriteFile(file, data, 0o600)); err != nil {
			return nil, err
		}
		join = p.Join
		file, err = Part{SQL: p.SQL, Engine: q.Engine, Folder: p.Folder, Memory: defaultMemory, Tables: map[string][]string{p.Table: {file}}}.Answer(ctx)
		part := filepath.Join(p.Folder, "answer.parquet")
		return []string{part}, errors.Join(err, os.Rename(file, part), os.Link(part, rows))
	}
	c.keep(Ask(t.Context(), q))
	c.want("select min(v) from 'copy.parquet'", tabular.Options{}, "refused v")
	c.keep(Resume(t.Context(), c.newQuery("", "parquet"), func(context.Context, string) (string, []string, error) { return join, []string{rows}, nil }))
	c.want("select min(v) from 'copy.parquet'", tabular.Options{}, "refused v")
}
