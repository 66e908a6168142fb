package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// Tables of the ring that are partitioned by the keys that join them are joined without moving a row, also after a refresh, and when a
// peer is killed.
func TestPartitionedTables(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	home, kill := ring(t, 3)
	var all []string
	for f := range 2 {
		var sales, items strings.Builder
		sales.WriteString("sale,region,amount\n")
		items.WriteString("id,of,price\n")
		for i := range 10_000 {
			n := f*10_000 + i
			fmt.Fprintf(&sales, "%d,%c,%d.%02d\n", n, 'A'+i%7, i*31%1000, i%100)
			fmt.Fprintf(&items, "%d,%d,%d.5\n", n, n*7919%25_000, n%100)
		}
		all = append(all, fmt.Sprintf("sales%d.csv", f), sales.String(), fmt.Sprintf("items%d.csv", f), items.String())
	}
	folder := files(t, all...)
	run := func(want string, args ...string) string {
		t.Helper()
		cmd := command(t, home, folder, args...)
		out, _ := cmd.CombinedOutput()
		if !strings.HasPrefix(withoutWaiting(out), want) {
			t.Errorf("%s: %s\nwant\n%s", strings.Join(args, " "), out, want)
		}
		return withoutWaiting(out)
	}
	run("error usage", "sql", "create table sales partitioned by (sale, region) as from 'sales*.csv'")
	run("error bad-question: the table cannot be partitioned by nothing", "sql", "create table sales partitioned by (nothing) as from 'sales*.csv'")
	run("20000 rows in 8 partitions of table sales", "sql", "create or replace table sales partitioned by (Sale) as from 'sales*.csv'")
	run("20000 rows in 16 partitions of table items", "sql", "create table items partitioned by (bucket(16, sale_of)) as select id, \"of\"::decimal(9, 2) as sale_of, price from 'items*.csv'")
	if out := run("table ", "table", "show", "items"); !strings.Contains(out, "sale_of\n") {
		t.Errorf("%s, want by what it is partitioned", out)
	}
	for i, query := range []string{
		"select region, count(*) as n, sum(price) as total from sales join items on sale = sale_of group by region order by region",
		"select sale, median(price) as m from sales left join items on sale = sale_of group by sale order by all limit 50",
		"select sale_of, median(price) as m from items group by sale_of order by all desc limit 50",
	} {
		switch i {
		case 1:
			if err := os.WriteFile(filepath.Join(folder, "sales2.csv"), []byte("sale,region,amount\n20001,Z,1.00\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			run("20001 rows in 8 partitions of table sales", "table", "refresh", "sales")
		case 2:
			kill()
		}
		alone, wrong := peer(t, folder, query, "--home", home, "-o", "json")
		if wrong != "" {
			t.Fatal(wrong)
		}
		run("no rows are shuffled, since ", "sql", query, "--explain", "--share-from", "1")
		shared, told := peer(t, folder, query, "--home", home, "--share-from", "1", "-o", "json")
		var want, got struct {
			Rows   []any
			Shared struct {
				Steps []struct {
					Step            string
					Tasks, Shuffled int64
				}
			}
		}
		if err := json.Unmarshal([]byte(alone), &want); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal([]byte(shared), &got); err != nil {
			t.Fatalf("%v: %s", err, told)
		}
		if len(want.Rows) < 7 || fmt.Sprint(got.Rows) != fmt.Sprint(want.Rows) {
			t.Errorf("%s:\n%s%s\nalone:\n%s", query, shared, told, alone)
		}
		// Nothing but the answers of the parts is handed on.
		if s := got.Shared.Steps; len(s) != 2 || s[0].Step != "answer" || s[0].Tasks != 8 && i < 2 || s[0].Shuffled > 20_000 {
			t.Errorf("%s: %+v, want no step that moves rows", query, s)
		}
		if i == 0 {
			if durable, told := peer(t, folder, query, "--home", home, "--durable"); !strings.HasPrefix(durable, "region") || strings.Count(durable, "\n") != 8 {
				t.Errorf("%s%s, want the answer of a durable query", durable, told)
			}
		}
	}
}
