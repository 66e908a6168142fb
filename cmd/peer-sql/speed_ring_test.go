package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// command returns a command of peer, at a home and in a folder that also has the cache of typed files.
func command(t *testing.T, home, folder string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), peerProgram(t), append(args, "--home", home)...)
	cmd.Dir, cmd.Env = folder, append(append(os.Environ(), programs.Env()...), "XDG_CACHE_HOME="+filepath.Join(folder, "cache"))
	return cmd
}

// timed runs a command, and returns what it printed and how long it took.
func timed(t *testing.T, cmd *exec.Cmd) (string, time.Duration) {
	t.Helper()
	began := time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", cmd.Args[1:], err, out)
	}
	return strings.TrimSpace(string(out)), time.Since(began)
}

// TestSpeedRefresh makes a table of 1,000 CSV files of 1 MB, and refreshes it three times, each after one file has changed.
func TestSpeedRefresh(t *testing.T) {
	tier.Real(t)
	skipUnlessMeasured(t)
	home, _ := ring(t, 1)
	folder := t.TempDir()
	random := rand.New(rand.NewPCG(1, 2))
	write := func(file int) {
		text := []byte("day,region,customer,amount\n")
		for range 32 * *speed {
			text = fmt.Appendf(text, "2024-%02d-%02d,R%02d,%d,%d.%02d\n", file%12+1, file%28+1, random.IntN(50), random.IntN(1e8), random.IntN(1000), random.IntN(100))
		}
		if err := os.WriteFile(filepath.Join(folder, fmt.Sprintf("%04d.csv", file)), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for file := range 1000 {
		write(file)
	}
	const query = "select day, region, sum(amount) as total from '*.csv' group by day, region order by day, region"
	out, first := timed(t, command(t, home, folder, "sql", "create table daily as "+query))
	t.Log(out)
	for range 3 {
		write(random.IntN(1000))
		out, took := timed(t, command(t, home, folder, "table", "refresh", "daily"))
		t.Logf("%s: %.1f%% of the first run", out, 100*took.Seconds()/first.Seconds())
	}
	got, _ := timed(t, command(t, home, folder, "sql", "from daily", "-o", "json"))
	if want, _ := timed(t, command(t, folder, folder, "sql", query, "-o", "json")); got != want {
		t.Error("the table has other rows than its query gives")
	}
}

// TestSpeedLargeJoin has three peers join two tables of 1 GiB each, and sort the rows, with 256 MiB for each engine.
func TestSpeedLargeJoin(t *testing.T) {
	tier.Real(t)
	skipUnlessMeasured(t)
	d := newDatabase(t)
	rows := 8400 * *speed // of each table, with 128 bytes each
	folder := t.TempDir()
	for _, table := range []struct{ name, key string }{{"left", "n"}, {"right", fmt.Sprintf("n * 7919 %% %d", rows)}} {
		var pieces []string
		for i := range 8 {
			pieces = append(pieces, fmt.Sprintf(
				"select %s as id, left(sha256('a%s' || n) || sha256('b%[2]s' || n), 120) as text from range(%d, %d) x(n)", table.key, table.name, rows*i/8, rows*(i+1)/8))
		}
		d.add(t, table.name, pieces...)
	}
	linkTables(t, d, folder)
	home, _ := ring(t, 3, "--workers", "1", "--memory", "256MiB")
	const query = "select id, a.text as a, b.text as b from 'left/*.parquet' a join 'right/*.parquet' b using (id) order by a, id"
	out, took := timed(t, command(t, home, folder, "sql", query, "--memory", "256MiB", "--share-from", "1", "--move-from", "1", "--out", "rows.parquet"))
	t.Logf("three peers took %v:\n%s", took.Round(time.Second), out)
	// Each row's number goes into the sum, so it is the same only for the same rows in the same order.
	const digest = "select count(*), sum(hash(place, id, a, b)) from (%s)"
	got, _ := timed(t, command(t, folder, folder, "sql", fmt.Sprintf(digest, "select row_number() over () as place, * from 'rows.parquet'")))
	d.do(t, "set memory_limit = '8GiB'")
	want := d.rows(t, fmt.Sprintf(digest, `select row_number() over (order by a.text, id) as place, id, a.text as a, b.text as b from "left" a join "right" b using (id)`))
	lastLine := func(s string) []string {
		s = strings.TrimSpace(s)
		return strings.FieldsFunc(s[strings.LastIndex(s, "\n"):], func(r rune) bool { return r < '0' || r > '9' })
	}
	if !slices.Equal(lastLine(got), lastLine(want)) {
		t.Errorf("the rows are\n%s\nand those of plain DuckDB\n%s", got, want)
	}
}

// TestSpeedStreamKill measures how late the windows of a stream are when one of three peers is killed: the one that runs the
// stream, or either of the others. Each of the survivors sends the events and reads the windows once, in a new ring.
func TestSpeedStreamKill(t *testing.T) {
	tier.Real(t)
	skipUnlessMeasured(t)
	for round := range 6 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			r := startRing(t, 3)
			home, folder := r.Peers[0].Home, files(t, "first.jsonl", click())
			timed(t, command(t, home, folder, "wait", "--timeout", "5m"))
			timed(t, command(t, home, folder, "append", "clicks", "first.jsonl"))
			const delay = 500 * time.Millisecond
			timed(t, command(t, home, folder, "stream", "run", "select count(*) from clicks group by window(200 ms)", "--into", "counts", "--delay", delay.String()))
			runner := awaitRunner(t, home, folder)
			victim := (runner + round) % 3
			home = r.Peers[(victim+1+round/3)%3].Home
			sendClicks(t, command(t, home, folder, "append", "clicks"))
			reader := command(t, home, folder, "table", "read", "counts", "--follow")
			out, err := reader.StdoutPipe()
			if err := errors.Join(err, reader.Start()); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = reader.Wait() }) // the test's context ends it
			var killed time.Time
			var latest time.Duration
			for lines, inTime := bufio.NewScanner(out), 0; lines.Scan(); {
				var window struct {
					End time.Time `json:"window_end"`
				}
				if err := json.Unmarshal(lines.Bytes(), &window); err != nil {
					t.Fatal(err)
				}
				late := time.Since(window.End.Add(delay))
				if !killed.IsZero() {
					if latest = max(latest, late); window.End.Sub(killed) > 6*time.Second {
						t.Logf("peer%d ran the stream, and peer%d was killed: a window came up to %v after its end and the delay", runner, victim, latest.Round(10*time.Millisecond))
						return
					}
				} else if late < 200*time.Millisecond {
					if inTime++; inTime == 10 {
						killed = time.Now()
						r.Peers[victim].Kill()
					}
				}
			}
			t.Error("the reader has ended")
		})
	}
}

// awaitRunner returns the number of the peer that runs the only stream of a ring.
func awaitRunner(t *testing.T, home, folder string) (number int) {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		var list []struct{ Note struct{ Peer string } }
		out, _ := timed(t, command(t, home, folder, "stream", "ls", "-o", "json"))
		if err := json.Unmarshal([]byte(out), &list); err != nil || len(list) != 1 {
			t.Fatalf("%v: %s", err, out)
		}
		if _, err := fmt.Sscanf(list[0].Note.Peer, "peer%d", &number); err == nil {
			return number
		}
	}
	t.Fatal("no peer runs the stream")
	return 0
}

// click returns an event of this moment, as a line.
func click() string { return fmt.Sprintf("{\"at\":%q}\n", time.Now().UTC().Format(time.RFC3339Nano)) }

// sendClicks starts a command, and gives it an event each 20 ms until the test ends.
func sendClicks(t *testing.T, cmd *exec.Cmd) {
	in, err := cmd.StdinPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		for range time.Tick(20 * time.Millisecond) {
			if _, err := io.WriteString(in, click()); err != nil {
				return
			}
		}
	})
	t.Cleanup(func() {
		_ = cmd.Wait() // the test's context ends it
		sending.Wait()
	})
}
