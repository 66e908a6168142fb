package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// auctionHouse writes the tables of NEXMark: persons, who open auctions and bid in them. There are 46 bids for three auctions and one
// person, most of them in auctions that opened lately, and they come up to a second after their time.
func auctionHouse(t *testing.T, bids int) (persons, auctions, bid string) {
	t.Helper()
	dir, r := t.TempDir(), rand.New(rand.NewPCG(5, 7))
	began := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
	var files [3]*os.File
	var lines [3]*json.Encoder
	for i, name := range []string{"persons", "auctions", "bids"} {
		f, err := os.Create(filepath.Join(dir, name+".jsonl"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files[i], lines[i] = f, json.NewEncoder(f)
	}
	write := func(table int, row map[string]any) {
		if err := lines[table].Encode(row); err != nil {
			t.Fatal(err)
		}
	}
	people, open := 0, 0
	for i := range bids {
		at := began.Add(time.Duration(i) * 15 * time.Millisecond)
		if i%46 == 0 {
			write(0, map[string]any{"id": people, "state": []string{"AZ", "CA", "ID", "OR", "WA"}[r.IntN(5)], "time": at})
			people++
			for range 3 {
				write(1, map[string]any{"id": open, "seller": r.IntN(people), "category": 10 + r.IntN(5), "time": at})
				open++
			}
		}
		auction := r.IntN(open)
		if r.IntN(2) == 0 {
			auction = open - 1 - r.IntN(3)
		}
		write(2, map[string]any{"auction": auction, "bidder": r.IntN(people), "price": 1 + r.IntN(500), "time": at.Add(-time.Duration(r.IntN(1000)) * time.Millisecond)})
	}
	return files[0].Name(), files[1].Name(), files[2].Name()
}

// The queries of NEXMark that follow one table give window by window what the whole table gives.
func TestNexmark(t *testing.T) {
	tier.Real(t)
	path := "PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	t.Parallel()
	persons, auctions, bids := auctionHouse(t, 5000)
	s := &shell{t: t, home: filepath.Join(t.TempDir(), "ada"), env: []string{path}}
	s.ok("init", "--open", "--ring", "choir")
	ada := s.start("--name", "ada")
	ada.ok("append", "bids", bids)
	ada.ok("append", "persons", persons)

	const whole = " from bids where window(10 seconds) is not null "
	sides := " from bids join '" + auctions + "' a on a.id = auction join '" + persons + "' p on p.id = bidder "
	const start = "time_bucket(interval 10 seconds, time)"
	queries := []struct{ name, stream, answers, closed string }{
		{"q0", "select auction, bidder, price, time" + whole, "auction, bidder, price, time", "select auction, bidder, price, time from bids"},
		{"q1", "select auction, bidder, price * 0.908 as euros" + whole, "auction, bidder, euros", "select auction, bidder, price * 0.908 as euros from bids"},
		{"q2", "select auction, price" + whole + "and auction % 123 = 0", "auction, price", "select auction, price from bids where auction % 123 = 0"},
		{
			"q5", "select auction, count(*) as n from bids group by auction, window(10 seconds, every 2 seconds) qualify rank() over (order by count(*) desc) = 1",
			"window_start as start, auction, n",
			`with spans as (select auction, time_bucket(interval 2 seconds, time) - i * interval 2 seconds as start from bids, range(5) r(i)),
				counts as (select start, auction, count(*) as n from spans group by all)
				select start, auction, n from counts qualify rank() over (partition by start order by n desc) = 1`,
		},
		{
			"q7", "select auction, bidder, price" + whole + "qualify rank() over (order by price desc) = 1",
			"window_start as start, auction, bidder, price",
			"select " + start + " as start, auction, bidder, price from bids qualify rank() over (partition by " + start + " order by price desc) = 1",
		},
		{
			"q13", "select state, category, count(*) as n" + sides + "group by state, category, window(10 seconds)",
			"window_start as start, state, category, n",
			"select " + strings.ReplaceAll(start, "time)", "b.time)") + " as start, state, category, count(*) as n" + strings.Replace(sides, "bids", "bids b", 1) + "group by all",
		},
	}
	for _, q := range queries {
		ada.ok("stream", "run", q.stream, "--into", q.name, "--delay", "2s", "--time", "time")
	}
	rows := func(query string) string {
		t.Helper()
		file := filepath.Join(t.TempDir(), "rows.csv")
		ada.ok("sql", "from ("+query+") order by all", "--out", file)
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, q := range queries {
		want, got := rows(q.closed), ""
		if strings.Count(want, "\n") < 5 {
			t.Fatalf("%s: the table gives\n%s", q.name, want)
		}
		wait.Holds(t, func() bool {
			var info client.TableInfo
			if ada.doc(&info, "table", "show", q.name); info.Next-info.First < int64(strings.Count(want, "\n")-1) {
				return false
			}
			got = rows("select " + q.answers + " from " + q.name)
			return true
		}, func() string { return fmt.Sprintf("%s has no answers: %s", q.name, ada.ok("stream", "ls")) })
		if got != want {
			t.Errorf("%s: the stream gives\n%.1000s\nthe table gives\n%.1000s", q.name, got, want)
		}
		if r := ada.run("table", "read", q.name+"_late"); r.code == 0 {
			t.Errorf("%s: events are apart:\n%.500s", q.name, r.out)
		}
	}
	// 3, 4, 6, 8 and 9 join two tables that grow.
	ada.run("stream", "run", "select state, count(*) from persons p join bids b on p.id = bidder group by state, window(10 seconds)").
		fails(client.CodeBadQuestion, "one table only", "join a file")
}
