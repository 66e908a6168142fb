package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// moved returns the shuffle plan of a query, or nil. Tables of the given size are too large to broadcast.
func (d *database) moved(t testing.TB, query string, least int64) *plan {
	t.Helper()
	p, tree, want, err := d.prepared(t, query)
	if err != nil {
		return nil
	}
	made, err := p.planShuffle(tree, want, least)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return made
}

// byKey answers a query by its plan, in so many partitions.
func (d *database) byKey(t testing.TB, p *plan, partitions int) string {
	t.Helper()
	folder, err := os.MkdirTemp(d.ask.Folder, "moved")
	if err != nil {
		t.Fatal(err)
	}
	for i, m := range p.Shuffles {
		if err := os.Mkdir(filepath.Join(folder, fmt.Sprint(i)), 0o700); err != nil {
			t.Fatal(err)
		}
		at := slices.IndexFunc(d.tables, func(t table) bool { return t.Name == m.Table })
		defer d.view(t, d.tables[at])
		for j, f := range d.tables[at].Files { // a task for each file
			d.view(t, table{Name: m.Table, Files: []string{f}})
			if _, err := d.splitTo(t.Context(), m.Rows, partitions, filepath.Join(folder, fmt.Sprint(i), fmt.Sprintf("%02d", j)), m.Key); err != nil {
				t.Fatalf("%s: %v", m.Rows, err)
			}
		}
	}
	answers := table{Name: parts}
	for n := range partitions {
		files := make([][]string, len(p.Shuffles))
		spread := -1 // a table whose rows go to two tasks
		for i := range p.Shuffles {
			var err error
			if files[i], err = filepath.Glob(filepath.Join(folder, fmt.Sprint(i), "*", fmt.Sprintf("*=%d", n), "*.parquet")); err != nil {
				t.Fatal(err)
			}
			if p.Shuffles[i].Spread && len(files[i]) > 1 && (spread < 0 || n%2 == 1) {
				spread = i
			}
		}
		for task := range 2 {
			if task > 0 && spread < 0 {
				break
			}
			for i, m := range p.Shuffles {
				some := files[i]
				if half := len(some) / 2; i == spread {
					some = [][]string{some[:half], some[half:]}[task]
				}
				d.view(t, table{Name: m.Table, Files: some, Columns: m.Columns})
			}
			file := filepath.Join(folder, fmt.Sprintf("part-%d-%d.parquet", n, task))
			d.do(t, fmt.Sprintf("copy (%s\n) to %s", p.Part, literal(file)))
			answers.Files = append(answers.Files, file)
		}
	}
	d.view(t, answers)
	return d.rows(t, p.Join)
}

// compareMoved answers a query by its plan, in so many partitions, and whole.
func (d *database) compareMoved(t testing.TB, query string, p *plan, ordered bool, partitions ...int) {
	t.Helper()
	want := d.wholeRows(t, query, ordered)
	for _, n := range partitions {
		if got := d.byKey(t, p, n); got != want {
			t.Errorf("%s\nin %d partitions:\n%s\nwant:\n%s\nmoves: %v\npart: %s\njoin: %s", query, n, got, want, p.Shuffles, p.Part, p.Join)
		}
	}
}

// The queries of TPC-H that join two tables have the same result if these are shuffled.
func TestShuffledTPCH(t *testing.T) {
	text, err := os.ReadFile("testdata/tpch.sql")
	if err != nil {
		t.Fatal(err)
	}
	d := tpch(t, 1)
	var cuts []string
	spread := 0
	for _, query := range strings.Split(strings.TrimSuffix(strings.TrimSpace(string(text)), ";"), ";\n") {
		p := d.moved(t, query, 1)
		if p == nil {
			cuts = append(cuts, "-")
			continue
		}
		var all []string
		for _, m := range p.Shuffles {
			all = append(all, m.Table)
			if m.Spread {
				spread++
			}
		}
		cuts = append(cuts, strings.Join(all, "+"))
		d.compareMoved(t, query, p, true, 1, 5)
	}
	if spread < 12 {
		t.Errorf("only %d tables can be spread", spread)
	}
	const li, pp = "lineitem+orders", "lineitem+part"
	want := strings.Join([]string{"-", "partsupp+part", li, li, li, "-", li, li, li, li, "-", li, "orders+customer", pp, "-", "partsupp+part", pp, li, "-", "lineitem+partsupp+supplier", li, "-"}, " ")
	if got := strings.Join(cuts, " "); got != want {
		t.Errorf("the rows of these tables move:\n%s\nwant\n%s", got, want)
	}
}
