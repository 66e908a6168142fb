package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/chorus-net/chorus/internal/load"
)

// report is all figures of all rounds.
type report []figure

// rounds returns the figures of one line of the table.
func (r report) rounds(system, op string, callers int) (same []figure) {
	for _, f := range r {
		if f.System == system && f.Op == op && f.Callers == callers {
			same = append(same, f)
		}
	}
	return same
}

// median returns the medians over the rounds of one line of the table, and the sums of its counts.
func (r report) median(system, op string, callers int) (figure, bool) {
	same := r.rounds(system, op, callers)
	if len(same) == 0 {
		return figure{}, false
	}
	m := same[0]
	for _, field := range []func(*figure) *float64{
		func(f *figure) *float64 { return &f.P50 }, func(f *figure) *float64 { return &f.P99 },
		func(f *figure) *float64 { return &f.Rate }, func(f *figure) *float64 { return &f.CPU },
		func(f *figure) *float64 { return &f.Calls }, func(f *figure) *float64 { return &f.Most },
		func(f *figure) *float64 { return &f.MiB }, func(f *figure) *float64 { return &f.Written },
		func(f *figure) *float64 { return &f.Heap }, func(f *figure) *float64 { return &f.Mapped },
	} {
		var values []float64
		for i := range same {
			values = append(values, *field(&same[i]))
		}
		*field(&m) = load.Quantile(values, 0.5)
	}
	for _, f := range same[1:] {
		m.Failed += f.Failed
		m.Compactions += f.Compactions
	}
	return m, true
}

// lines returns a figure of each line of the table, in its order.
func (r report) lines() []figure {
	var list []figure
	place := func(same func(a, b figure) bool, f figure) int {
		return slices.IndexFunc(r, func(g figure) bool { return same(f, g) })
	}
	sameSystem := func(a, b figure) bool { return a.System == b.System }
	sameOp := func(a, b figure) bool { return sameSystem(a, b) && a.Op == b.Op }
	sameLine := func(a, b figure) bool { return sameOp(a, b) && a.Callers == b.Callers }
	for i, f := range r {
		if place(sameLine, f) == i {
			list = append(list, f)
		}
	}
	slices.SortStableFunc(list, func(a, b figure) int {
		return cmp.Or(cmp.Compare(place(sameSystem, a), place(sameSystem, b)), cmp.Compare(place(sameOp, a), place(sameOp, b)))
	})
	return list
}

func p50(f figure) float64  { return f.P50 }
func p99(f figure) float64  { return f.P99 }
func rate(f figure) float64 { return f.Rate }
func cpu(f figure) float64  { return f.CPU }

func calls(f figure) float64        { return f.Calls }
func heap(f figure) float64         { return f.Heap }
func bytesOfWrite(f figure) float64 { return f.Written }

// goal is a figure of Chorus, as a ratio to the same one of another, or by
// itself if there is no other.
type goal struct {
	mine, theirs string
	op           string
	callers      int
	what         string
	field        func(figure) float64
	text         string // what is wanted; "" if nothing is
	met          func(float64) bool
}

var goals = []goal{
	{"chorus", "floor", "put", 1, "p50", p50, "at most 1.2", atMost(1.2)},
	{"chorus", "etcd", "put", 1, "p50", p50, "at most 1", atMost(1)},
	{"chorus", "nats", "put", 1, "p50", p50, "at most 1", atMost(1)},
	{"chorus", "etcd", "put", 64, "rate", rate, "at least 5", atLeast(5)},
	{"chorus", "nats", "put", 64, "rate", rate, "at least 3.5", atLeast(3.5)},
	{"chorus", "", "put", 64, "CPU in us", cpu, "at most 30", atMost(30)},
	{"chorus", "floor", "put", 64, "rate", rate, "", nil},
	{"chorus", "etcd", "get", 64, "rate", rate, "", nil},
	{"chorus", "nats", "get", 64, "rate", rate, "at least 1.5", atLeast(1.5)},
	{"chorus", "", "get", 1, "p50 in us", p50, "at most 200", atMost(200)},
	{"chorus", "", "get", 64, "rate", rate, "at least 25000", atLeast(25000)},
	{"chorus-ordered", "floor", "put", 1, "p50", p50, "at most 1.5", atMost(1.5)},
	{"chorus-ordered", "etcd", "put", 1, "p50", p50, "at most 1", atMost(1)},
	{"chorus-ordered", "etcd", "put", 64, "rate", rate, "at least 3", atLeast(3)},
	{"chorus-ordered", "etcd", "get", 64, "rate", rate, "at least 2", atLeast(2)},
	{"chorus-etcd", "etcd", "put", 1, "p50", p50, "at most 1", atMost(1)},
	{"chorus-etcd", "etcd", "put", 64, "rate", rate, "at least 1.6", atLeast(1.6)},
	{"chorus-etcd", "grpc-empty", "put", 64, "CPU", cpu, "", nil},
	{"chorus-etcd", "etcd", "get", 64, "rate", rate, "at least 1", atLeast(1)},
	{"chorus-http", "chorus-socket", "put", 64, "rate", rate, "at least 0.6", atLeast(0.6)},
	{"chorus-http", "chorus-socket", "get", 64, "rate", rate, "at least 0.6", atLeast(0.6)},
	{"chorus-http", "http-empty", "get", 64, "CPU", cpu, "", nil},
	{"chorus-http", "etcd-http", "put", 64, "rate", rate, "", nil},
	{"chorus-http", "etcd-http", "get", 64, "rate", rate, "at least 3", atLeast(3)},
	{"chorus-repairs", "chorus-repaired", "put", 16, "p99", p99, "at most 1.5", atMost(1.5)},
	{"chorus-repairs", "chorus-repaired", "get", 16, "p99", p99, "at most 1.5", atMost(1.5)},
	{"chorus-repairs", "chorus", "put", 16, "p99", p99, "", nil},
	{"chorus-repairs", "chorus", "get", 16, "p99", p99, "", nil},
	{"chorus-64k", "echo-64k", "put", 8, "rate", rate, "at least 0.5", atLeast(0.5)},
	{"chorus-64k", "echo-64k", "get", 8, "rate", rate, "at least 0.5", atLeast(0.5)},
	{"chorus-512k", "echo-512k", "put", 8, "rate", rate, "at least 0.5", atLeast(0.5)},
	{"chorus-512k", "echo-512k", "get", 8, "rate", rate, "at least 0.5", atLeast(0.5)},
	{"chorus-locks", "etcd-locks", "lock", 1, "p50", p50, "at most 0.5", atMost(0.5)},
	{"chorus-locks", "etcd-locks", "lock", 16, "rate", rate, "at least 5", atLeast(5)},
	{"chorus-locks-etcd", "etcd-locks", "lock", 1, "p50", p50, "at most 1", atMost(1)},
	{"chorus-locks-etcd", "etcd-locks", "lock", 16, "rate", rate, "at least 1", atLeast(1)},
	{"chorus-20", "kad-dht-20", "put", 16, "rate", rate, "at least 50", atLeast(50)},
	{"chorus-20", "kad-dht-20", "put", 64, "rate", rate, "at least 50", atLeast(50)},
	{"chorus-20", "kad-dht-20", "put", 256, "rate", rate, "at least 50", atLeast(50)},
	{"chorus-20", "kad-dht-20", "put", 1, "p50", p50, "at most 0.125", atMost(0.125)},
	{"chorus-20", "kad-dht-20", "get", 1, "p50", p50, "", nil},
	{"chorus-20", "", "put", 1, "calls", calls, "at most 6", atMost(6)},
	{"chorus-20", "", "get", 1, "calls", calls, "at most 4", atMost(4)},
	{"chorus-etcd", "etcd", "update", 64, "rate", rate, "at least 2.2", atLeast(2.2)},
	{"chorus-etcd", "etcd", "update", 64, "bytes written", bytesOfWrite, "at most 1", atMost(1)},
	{"chorus", "", "load-records", 64, "bytes written at a peer", func(f figure) float64 { return f.Written / replicas }, "at most 1200", atMost(1200)},
	{"chorus", "etcd", "ycsb-a", 64, "rate", rate, "at least 5", atLeast(5)},
	{"chorus", "nats", "ycsb-a", 64, "rate", rate, "at least 3.5", atLeast(3.5)},
	{"chorus", "etcd", "ycsb-a", 64, "p99", p99, "at most 1", atMost(1)},
	{"chorus", "nats", "ycsb-a", 64, "p99", p99, "at most 1", atMost(1)},
	{"chorus", "etcd", "ycsb-b", 64, "rate", rate, "at least 5", atLeast(5)},
	{"chorus", "nats", "ycsb-b", 64, "rate", rate, "at least 3.5", atLeast(3.5)},
	{"chorus", "etcd", "ycsb-b", 64, "p99", p99, "at most 1", atMost(1)},
	{"chorus", "nats", "ycsb-b", 64, "p99", p99, "at most 1", atMost(1)},
	{"chorus", "", "16k", 64, "MiB a peer", heap, "at most 100", atMost(100)},
}

func atMost(n float64) func(float64) bool  { return func(x float64) bool { return x <= n } }
func atLeast(n float64) func(float64) bool { return func(x float64) bool { return x >= n } }

// print writes the medians, and below them the ratios.
func (r report) print(to io.Writer) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "SYSTEM\tOP\tCALLERS\tP50 us\tP99 us\tMOST us\tOPS/S\tCPU us/OP\tCALLS/OP\tDISK MiB\tFAILED\t")
	for _, l := range r.lines() {
		f, _ := r.median(l.System, l.Op, l.Callers)
		fmt.Fprintf(w, "%s\t%s\t%d\t%.0f\t%.0f\t%.0f\t%.0f\t%.1f\t%.1f\t%.0f\t%d\t\n",
			f.System, f.Op, f.Callers, f.P50, f.P99, f.Most, f.Rate, f.CPU, f.Calls, f.MiB, f.Failed)
	}
	w.Flush()
	r.printGoals(to)
}

// printGoals writes the goals for which there are figures.
func (r report) printGoals(to io.Writer) {
	fmt.Fprintln(to)
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "OF\tTO\tOP\tCALLERS\tFIGURE\tRATIO\tGOAL\t\t")
	for _, g := range goals {
		mine, ok := r.median(g.mine, g.op, g.callers)
		ratio := g.field(mine)
		if g.theirs != "" {
			theirs, too := r.median(g.theirs, g.op, g.callers)
			if !too && strings.HasPrefix(g.theirs, "echo") {
				theirs, too = r.median(g.theirs, "put", g.callers) // both are the same
			}
			ok, ratio = ok && too, ratio/g.field(theirs)
		}
		if !ok {
			continue
		}
		verdict := ""
		if g.met != nil {
			verdict = "missed"
			if g.met(ratio) {
				verdict = "met"
			}
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%.2f\t%s\t%s\t\n", g.mine, g.theirs, g.op, g.callers, g.what, ratio, g.text, verdict)
	}
	w.Flush()
}
