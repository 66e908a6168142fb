package main

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// steadyRows checks that a query has the same rows with one thread and with several, each of some times. It returns why only one
// may answer it, or "".
func (d *database) steadyRows(t *testing.T, query string) string {
	t.Helper()
	d.ask.SQL = query
	if _, err := d.parse(); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	columns, err := d.columns(t.Context(), d.queryText())
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	text, err := d.deterministic(t.Context(), inputs{Tables: d.tables}, columns.Columns)
	if err != nil {
		return err.Error()
	}
	d.do(t, "set threads = 1")
	want := d.rows(t, text)
	if whole := d.rows(t, d.queryText()); !strings.Contains(query, "limit") && sorted(whole) != sorted(want) {
		t.Errorf("%s\n%s\nwant\n%s\nby %s", query, want, whole, text)
	}
	d.do(t, "set threads = 5")
	for range 4 {
		if got := d.rows(t, text); got != want {
			t.Errorf("%s\nby several threads\n%s\nby one\n%s\nas %s", query, got, want, text)
			break
		}
	}
	return ""
}

func TestThreadsTPCH(t *testing.T) {
	text, err := os.ReadFile("testdata/tpch.sql")
	if err != nil {
		t.Fatal(err)
	}
	d := tpch(t, 1)
	for i, query := range strings.Split(strings.TrimSuffix(strings.TrimSpace(string(text)), ";"), ";\n") {
		if why := d.steadyRows(t, query); why != "" {
			t.Errorf("query %d has one thread: %s", i+1, why)
		}
	}
}

// Random queries, and those of many forms, have steady rows or one thread.
func TestThreadsRandom(t *testing.T) {
	text, err := os.ReadFile("testdata/forms.sql")
	if err != nil {
		t.Fatal(err)
	}
	queries := strings.Split(strings.TrimSuffix(strings.TrimSpace(string(text)), ";"), ";\n")
	for seed := range *randomMost {
		g := &grammar{Rand: rand.New(rand.NewPCG(seeded.First(1)+uint64(seed), 2))}
		queries = append(queries, g.queryText())
	}
	d := odd(t, rand.New(rand.NewPCG(seeded.First(1), 1)))
	d.do(t, "pragma verify_parallelism")
	steady, why := 0, map[string]int{}
	for _, query := range queries {
		if _, err := d.columns(t.Context(), query); err != nil {
			continue // the grammar does not know all rules about names
		}
		if one := d.steadyRows(t, query); one != "" {
			why[one]++
		} else {
			steady++
		}
	}
	t.Logf("%d queries have several threads; others: %v", steady, why)
	if steady < len(queries)/4 {
		t.Errorf("only %d of %d queries have several threads, so that the test says little", steady, len(queries))
	}
}

// A query to large files has the same answer with any number of threads, also where only the first rows can be read.
func TestThreadsAnswer(t *testing.T) {
	d := newDatabase(t)
	d.add(t, "large", "select hash(n) as h, n % 1000 as k, if(n = 600000, 'x', n::varchar) as s from range(0, 700000) r(n)")
	for query, want := range map[string]string{
		"select k % 7 as g, count(*) as n, max(h) as most from 'large' group by k order by n desc limit 3": "",
		"select s::int as n from 'large' limit 3":                                                          "n\n0\n1\n2\n",
		"select k, sum(s::int) as total from 'large' group by k":                                           "error",
	} {
		for _, threads := range []int{1, 2, 5} {
			e, err := open(request{SQL: query, Folder: t.TempDir(), Memory: 1 << 30})
			if err != nil {
				t.Fatal(err)
			}
			if _, err = e.parse(); err == nil {
				_, err = e.run(t.Context(), inputs{Tables: d.tables, Out: "rows.csv", Threads: threads})
			}
			rows, _ := os.ReadFile(filepath.Join(e.ask.Folder, "rows.csv"))
			got := string(rows)
			if err != nil {
				got = "error"
			}
			e.close()
			if want == "" {
				want = got
			}
			if got != want {
				t.Errorf("%s: %d threads have\n%s %v\nwant\n%s", query, threads, got, err, want)
			}
		}
	}
}
