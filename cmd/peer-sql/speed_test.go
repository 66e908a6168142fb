package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

var speed = flag.Int("speed", 0, "measure the queries of TPC-H over so many thousandths of its smallest size; 0: do not")

// TestSpeed times the queries of TPC-H by DuckDB alone, with a thread for each processor, by `peer sql` in one process, and by a
// ring with a peer for each processor that has one task at a time. They take turns, and the best of three rounds counts.
func TestSpeed(t *testing.T) {
	tier.Real(t)
	skipUnlessMeasured(t)
	text, err := os.ReadFile("testdata/tpch.sql")
	if err != nil {
		t.Fatal(err)
	}
	d := tpch(t, *speed)
	folder := t.TempDir()
	names := linkTables(t, d, folder)
	cores := runtime.NumCPU()
	home, _ := ring(t, cores, "--workers", "1")
	d.do(t, fmt.Sprintf("set threads = %d", cores))
	d.do(t, "set enable_external_file_cache = true") // DuckDB's default, which helps where it is asked again
	var sums [3]cost
	t.Logf("seconds, and processor seconds: DuckDB, peer sql, %d peers", cores)
	_, queries, _ := strings.Cut(string(text), "\n") // the first line is a comment
	for i, query := range strings.Split(strings.TrimSuffix(strings.TrimSpace(queries), ";"), ";\n") {
		of := strings.NewReplacer(names...).Replace(query)
		ways := [3]func(){
			func() { d.rows(t, query) },
			func() { timed(t, command(t, folder, folder, "sql", of, "--out", "rows.csv")) },
			func() { timed(t, command(t, home, folder, "sql", of, "--out", "rows.csv", "--share-from", "1")) },
		}
		var best [3]cost
		for round := range 3 {
			for way, run := range ways {
				if c := costOf(run); round == 0 || c.clock < best[way].clock {
					best[way] = c
				}
			}
		}
		for way, c := range best {
			sums[way] = cost{sums[way].clock + c.clock, sums[way].processor + c.processor}
		}
		t.Logf("%v %v %v   query %d", best[0], best[1], best[2], i+1)
	}
	t.Logf("%v %v %v   in all: %.2f and %.2f times DuckDB's time, %.2f and %.2f times its processor time", sums[0], sums[1], sums[2],
		sums[1].clock/sums[0].clock, sums[2].clock/sums[0].clock, sums[1].processor/sums[0].processor, sums[2].processor/sums[0].processor)
}

func skipUnlessMeasured(t *testing.T) {
	if *speed == 0 {
		t.Skip("make bench-data measures")
	}
}

// linkTables gives each table of a database a folder with its files. It returns the name of each in a query, followed by the
// pattern of these files.
func linkTables(t *testing.T, d *database, folder string) (names []string) {
	for _, table := range d.tables {
		if err := os.Mkdir(filepath.Join(folder, table.Name), 0o700); err != nil {
			t.Fatal(err)
		}
		for i, file := range table.Files {
			if err := os.Link(file, filepath.Join(folder, table.Name, fmt.Sprintf("%02d.parquet", i))); err != nil {
				t.Fatal(err)
			}
		}
		names = append(names, "'"+table.Name+"'", "'"+table.Name+"/*.parquet'")
	}
	return names
}

// cost is what something took, in seconds.
type cost struct{ clock, processor float64 }

func (c cost) String() string { return fmt.Sprintf("%8.2f %5.2f", c.clock, c.processor) }

// costOf runs a function. Peers and engines are other processes, so the processor time is that of the whole machine.
func costOf(run func()) cost {
	began, busy := time.Now(), machineBusy()
	run()
	return cost{time.Since(began).Seconds(), machineBusy() - busy}
}

// machineBusy returns for how many seconds the processors have worked since the machine started. It is 0 except on Linux.
func machineBusy() float64 {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, wait, irq, softIRQ float64 // in hundredths of a second
	_, _ = fmt.Sscanf(string(text), "cpu %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &wait, &irq, &softIRQ)
	return (user + nice + system + irq + softIRQ) / 100
}
