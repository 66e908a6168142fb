package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// Peers that shuffle rows give the rows that one of them gives, also when one is killed meanwhile.
func TestSharedQueryShuffles(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	home, kill := ring(t, 3)
	var all []string
	for f := range 4 {
		var sales, items strings.Builder
		sales.WriteString("sale,region,amount\n")
		items.WriteString("id,sale_of,price\n")
		for i := range 10_000 {
			n := f*10_000 + i
			fmt.Fprintf(&sales, "%d,%c,%d.%02d\n", n, 'A'+i%7, i*31%1000, i%100)
			fmt.Fprintf(&items, "%d,%d,%d.5\n", n, n*7919%50_000, n%100)
		}
		all = append(all, fmt.Sprintf("sales%d.csv", f), sales.String(), fmt.Sprintf("items%d.csv", f), items.String())
	}
	// Most rows have the same key, and cells that take room.
	for f := range 4 {
		var skewed strings.Builder
		skewed.WriteString("of,code\n")
		for i := range 8000 {
			key := 7
			if i%10 == 0 {
				key = f*8000 + i
			}
			fmt.Fprintf(&skewed, "%d,c%d\n", key, uint32(f*8000+i)*2654435761)
		}
		all = append(all, fmt.Sprintf("skewed%d.csv", f), skewed.String())
	}
	folder := files(t, append(all, "regions.csv", "region,name\nA,Alp\nB,Bay\nC,Cape\nD,Dune\nE,East\nF,Fen\n")...)
	if out, _ := peer(t, folder, "select count(*) from 'sales*.csv' join 'items*.csv' on sale = sale_of", "--home", home, "--explain", "--share-from", "1", "--move-from", "1KiB"); !strings.HasPrefix(out, "rows are shuffled by their join key into 8 partitions:\n") {
		t.Errorf("%s, want that rows move", out)
	}
	for i, query := range []string{
		"select region, count(*) as n, sum(price) as total from 'sales*.csv' join 'items*.csv' on sale = sale_of group by region order by region",
		"select sale, region, price from 'sales*.csv' left join 'items*.csv' on sale = sale_of order by all limit 50",
		"select name, count(id) as n from 'items*.csv' left join 'sales*.csv' on sale = sale_of left join 'regions.csv' using (region) group by name order by name",
		"select region, count(*) as n, min(code) as first from 'skewed*.csv' join 'sales*.csv' on \"of\" = sale group by region order by region",
	} {
		alone, wrong := peer(t, folder, query)
		if wrong != "" {
			t.Fatal(wrong)
		}
		if i == 2 {
			kill()
		}
		shared, told := peer(t, folder, query, "--home", home, "--share-from", "1", "--move-from", "1KiB")
		if shared != alone || len(strings.Split(alone, "\n")) < 3 {
			t.Errorf("%s:\n%s%s\nalone:\n%s", query, shared, told, alone)
		}
		if !strings.Contains(told, "move ") || !strings.Contains(told, "half of the keys have at most 1") {
			t.Errorf("%s:\n%s\nwant what the steps did", query, told)
		}
		if heavy := !strings.Contains(told, "\nanswer      8 "); heavy != (i == 3) {
			t.Errorf("%s:\n%s\nwant more than 8 tasks for a heavy key alone", query, told)
		}
		t.Logf("%s:\n%s", query, strings.TrimSpace(told))
	}
}
