package main

import (
	"fmt"
	"io"
	"slices"
	"time"
)

// row has the runs of one system with one number of cores.
type row struct {
	system  string
	cores   int
	runs    []figures
	tooSlow bool // a run was stopped at the time limit
}

// medians returns the median time by the clock and the median processor time, in seconds.
func (r *row) medians() (clock, processor float64) {
	var clocks, processors []time.Duration
	for _, f := range r.runs {
		clocks, processors = append(clocks, f.Clock), append(processors, f.Processor)
	}
	median := func(all []time.Duration) float64 {
		slices.Sort(all)
		return (all[(len(all)-1)/2] + all[len(all)/2]).Seconds() / 2
	}
	return median(clocks), median(processors)
}

// memory returns the median of the runs' peaks, in bytes.
func (r *row) memory() int64 {
	var all []int64
	for _, f := range r.runs {
		all = append(all, f.Memory)
	}
	slices.Sort(all)
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// printTable prints the rows of a workload, which are in the order of workload.rows.
func printTable(out io.Writer, name string, rows []*row, limit time.Duration) {
	var ours *row
	for _, r := range rows {
		if r.system == chorus {
			ours = r // the last one has all cores
		}
	}
	fmt.Fprintf(out, "%-10s %5s %9s %9s %9s %11s %11s\n", name, "CORES", "SECONDS", "CPU", "MIB", "TIME/CHORUS", "CPU/CHORUS")
	for _, r := range rows {
		fmt.Fprintf(out, "%-10s %5d ", r.system, r.cores)
		if r.tooSlow {
			fmt.Fprintf(out, "stopped after %v\n", limit)
			continue
		}
		clock, processor := r.medians()
		fmt.Fprintf(out, "%9.2f %9.2f %9d", clock, processor, r.memory()>>20)
		if !ours.tooSlow {
			ourClock, ourProcessor := ours.medians()
			fmt.Fprintf(out, " %11.2f %11.2f", clock/ourClock, processor/ourProcessor)
		}
		fmt.Fprintln(out)
	}
	if rows[0].system == plainGo {
		fmt.Fprintf(out, "COST: %s\n", cost(rows))
	}
	fmt.Fprintln(out)
}

// cost tells the fewest cores with which Chorus was faster than one thread of plain Go, which is the first row.
func cost(rows []*row) string {
	most := 0
	for _, r := range rows {
		if r.system != chorus {
			continue
		}
		if most = r.cores; r.tooSlow {
			continue
		}
		if rows[0].tooSlow {
			return coresText(r.cores)
		}
		ours, _ := r.medians()
		if single, _ := rows[0].medians(); ours < single {
			return coresText(r.cores)
		}
	}
	return "more than " + coresText(most)
}

func coresText(n int) string {
	if n == 1 {
		return "1 core"
	}
	return fmt.Sprintf("%d cores", n)
}
