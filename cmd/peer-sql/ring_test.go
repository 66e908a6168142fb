package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// ring starts peers, of which each has the engine, and returns the home of the first and a function that kills the last.
func ring(t *testing.T, size int, flags ...string) (home string, kill func()) {
	t.Helper()
	r := startRing(t, size, flags...)
	return r.Peers[0].Home, r.Peers[size-1].Kill
}

// startRing starts peers, of which each has the engine.
func startRing(t *testing.T, size int, flags ...string) *proctest.Ring {
	t.Helper()
	// Each home has a parent folder of its own, and so a cache of its own.
	apart := func(p *proctest.Peer) { p.Home = filepath.Join(t.TempDir(), p.Name) }
	return proctest.Start(t, size, proctest.Config{Binary: peerProgram(t), Flags: flags, Setup: apart})
}

// The peer that was asked a durable query is killed. Another one goes on, and any has the answer.
func TestDurableQuery(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	r := startRing(t, 4)
	var sales strings.Builder
	sales.WriteString("region,amount\n")
	for i := range 30_000 {
		fmt.Fprintf(&sales, "%c,%d.%02d\n", 'A'+i%7, i*31%1000, i%100)
	}
	folder := files(t, "sales.csv", sales.String())
	for _, query := range []string{
		"select region, sum(amount) as total, count(*) as n from 'sales.csv' group by region order by region",
		"select a.region, median(a.amount * b.amount) as m, sum(count(*)) over () as n from 'sales.csv' a join 'sales.csv' b on a.amount % 100 = b.amount % 100 group by 1 order by 1",
	} {
		want, wrong := peer(t, folder, query)
		if wrong != "" {
			t.Fatal(wrong)
		}
		if got, told := peer(t, folder, query, "--home", r.Peers[0].Home, "--durable"); got != want {
			t.Errorf("%s: %s%s\nwant %s", query, got, told, want)
		}
		id, told := peer(t, folder, query, "--home", r.Peers[3].Home, "--durable", "--wait=false", "-q")
		if strings.Contains(query, "median") {
			r.Peers[3].Kill()
		}
		got, more := peer(t, folder, "result", strings.TrimSpace(id), "--home", r.Peers[1].Home)
		if got != want {
			t.Errorf("%s: %s%s%s\nwant %s", query, got, told, more, want)
		}
	}
}

// A name without quotes is a table of the ring, or the values under a prefix.
func TestTablesOfTheRing(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	home, _ := ring(t, 1)
	folder := files(t,
		"clicks.jsonl", `{"page":"/é","at":"2024-01-01T10:00:00Z"}`+"\n"+`{"page":"/b","at":"2024-01-01T10:00:30Z"}`+"\n"+`{"page":"/b","at":"2024-01-01T10:01:30Z"}`+"\n",
		"pages.csv", "page,name\n/é,Accent\n/b,Books\n",
	)
	run := func(args ...string) string {
		cmd := command(t, home, folder, args...)
		out, _ := cmd.CombinedOutput()
		return withoutWaiting(out)
	}
	t.Log(run("append", "clicks", "clicks.jsonl"), run("put", "web/pages.csv", "--file", "pages.csv"))
	for query, want := range map[string]string{
		`select 'é' as e, page, count(*) as n from clicks group by page order by page`:               "e  page  n\né  /b    2\né  /é    1\n",
		`select name, count(*) as n from clicks c join "web/" using (page) group by name order by n`: "name    n\nAccent  1\nBooks   2\n",
		`with clicks as (select 1 as a) select * from clicks`:                                        "a\n1\n",
		`select clicks.page from clicks limit 1`:                                                     "page\n/é\n",
		`select * from nothing`:                                                                      "error bad-question: there is no table nothing\nfix: peer table ls; the name of a file stands in single quotes: from 'nothing.csv' [at this peer, add --home " + home + "]\n",
	} {
		if got := run("sql", query); got != want {
			t.Errorf("%s\n%s\nwant\n%s", query, got, want)
		}
	}
}

// A query makes a table, and makes it anew when its files have changed.
func TestMaterialisedTable(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	home, _ := ring(t, 1)
	folder := files(t, "1.csv", "region,amount\nN,1.50\nS,2\n", "2.csv", "region,amount\nN,3\n")
	run := func(want string, args ...string) {
		t.Helper()
		cmd := command(t, home, folder, args...)
		if out, _ := cmd.CombinedOutput(); !strings.HasPrefix(withoutWaiting(out), want) {
			t.Errorf("%s: %s\nwant\n%s", strings.Join(args, " "), out, want)
		}
	}
	const made = "region  total\nN        4.50\nS        2.00\n"
	run("2 rows in table daily, by 1 of 1 part", "sql", "create table daily as select region, sum(amount) as total from '*.csv' group by region order by region")
	run(made, "sql", "from daily")
	run("error conflict: table \"daily\": it exists", "sql", "CREATE TABLE daily AS select 1")
	run("2 rows in table daily, by 0 of 1 part", "table", "refresh", "daily")
	if err := os.WriteFile(filepath.Join(folder, "2.csv"), []byte("region,amount\nW,9\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run(made, "sql", "from daily")
	run("3 rows in table daily, by 1 of 1 part", "table", "refresh", "daily")
	run("region  total\nN        1.50\nS        2.00\nW        9.00\n", "sql", "from daily")
	run("1 row in table daily", "sql", "create or replace table daily as select 7 as x")
	run("x\n7\n", "sql", "from daily")
	run("dropped table daily", "table", "drop", "daily")
	run("error bad-question: there is no table daily", "sql", "from daily")
}

// Peers that share a query give the rows that one of them gives, also when one is killed meanwhile.
func TestSharedQuery(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	home, kill := ring(t, 3)
	var sales []string
	for f := range 6 {
		var b strings.Builder
		b.WriteString("day,region,amount\n")
		for i := range 20_000 {
			fmt.Fprintf(&b, "2024-%02d-%02d,%c,%d.%02d\n", f+1, i%28+1, 'A'+i%7, i*31%1000, i%100)
		}
		sales = append(sales, fmt.Sprintf("sales%d.csv", f), b.String())
	}
	folder := files(t, append(sales, "regions.csv", "region,name\nA,Alp\nB,Bay\nC,Cape\nD,Dune\nE,East\nF,Fen\n")...)
	for i, query := range []string{
		"select region, count(*) as n, sum(amount) as total, min(day) as first, avg(amount) as mean from 'sales*.csv' group by region order by region",
		"select day, region, amount from 'sales*.csv' where amount > 998 order by day, region, amount limit 50",
		"select name, sum(amount) as total from 'sales*.csv' join 'regions.csv' using (region) group by name order by total desc, name",
		"select median(amount) as middle from 'sales*.csv'",
	} {
		alone, wrong := peer(t, folder, query)
		if wrong != "" {
			t.Fatal(wrong)
		}
		if i == 2 {
			kill()
		}
		shared, told := peer(t, folder, query, "--home", home, "--share-from", "1")
		if shared != alone || len(strings.Split(alone, "\n")) < 3 {
			t.Errorf("%s:\n%s%s\nalone:\n%s", query, shared, told, alone)
		}
		t.Logf("%s: %s", query, strings.TrimSpace(told))
	}
}
