package main

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/google/pprof/profile"

	"github.com/chorus-net/chorus/internal/load"
)

// byParts has the processor time of an operation split into parts, by a CPU profile of each figure.
var byParts bool

// part is a part of a peer's work, and the functions by which a profile shows it.
type part struct {
	name string
	// whole are the beginnings of functions that have all that they call counted here.
	whole []string
	// own are the beginnings of functions that have only what no other part has of it.
	own []string
}

const (
	module = "github.com/chorus-net/chorus/"
	badger = "github.com/dgraph-io/badger/v4."
)

// parts are printed in this order, with scheduler at the end. Packages that all parts use, such as store, internal/times
// and the runtime, count for their callers.
var parts = []part{
	{name: "callers", own: []string{"main.", module + "internal/load"}},
	{name: "operation", own: []string{module + "overlay.", module + "overlay/client", module + "overlay/internal/serve/calls", module + "overlay/internal/data/kv", module + "overlay/internal/data/ordered"}},
	{name: "etcd's client, gRPC", own: []string{"go.etcd.io/etcd/client", "google.golang.org/grpc", "golang.org/x/net/http2"}},
	{name: "serving etcd", own: []string{module + "overlay/internal/serve/etcd", module + "internal/port"}},
	{name: "Raft", own: []string{module + "store/raftlog", "go.etcd.io/raft"}},
	{name: "state machine", own: []string{module + "store/mvcc"}},
	{name: "wire encoding", own: []string{module + "internal/wire"}},
	{name: "calls", own: []string{module + "internal/rpc", module + "internal/p2p", module + "overlay/internal/mesh"}},
	{name: "TLS and sockets", own: []string{"crypto/", "net.", "github.com/libp2p/", "github.com/quic-go/", "github.com/flynn/noise"}},
	{name: "replica", own: []string{module + "overlay/internal/data/replica"}},
	{name: "committer", own: []string{module + "store/disk"}},
	{name: "journal", whole: []string{module + "store/disk.(*journal)", module + "store/disk.newFrame", module + "store/disk.(*folder).noteCommitted"}},
	{name: "applier", own: []string{module + "store/disk.(*applier)", module + "store/disk.(*pending)", module + "store/disk.(*badger4Engine)"}},
	{name: "memtable", whole: []string{badger + "(*DB).doWrites"}, own: []string{badger, "github.com/dgraph-io/", "github.com/ipfs/go-ds-badger4"}},
	{name: "flushes, compactions", whole: []string{badger + "(*DB).handleMemTableFlush", badger + "(*DB).flushMemtable", badger + "(*levelsController).runCompactor"}},
	{name: "garbage collection", whole: []string{"runtime.gcBgMarkWorker", "runtime.gcAssistAlloc", "runtime.bgsweep", "runtime.bgscavenge", "runtime.gcStart"}},
}

// scheduler is the part of samples that show no function of any other: the runtime looks for goroutines and switches
// between them.
const scheduler = "scheduler"

// partOf returns the part to which a stack belongs. The innermost function comes first.
func partOf(stack []string) string {
	begins := func(f string, any []string) int {
		longest := 0
		for _, p := range any {
			if strings.HasPrefix(f, p) {
				longest = max(longest, len(p))
			}
		}
		return longest
	}
	for _, f := range stack {
		for _, p := range parts {
			if begins(f, p.whole) > 0 {
				return p.name
			}
		}
	}
	for _, f := range stack {
		name, longest := "", 0
		for _, p := range parts {
			if n := begins(f, p.own); n > longest {
				name, longest = p.name, n
			}
		}
		if name != "" {
			return name
		}
	}
	return scheduler
}

// splitCPU returns what each part has of the processor time cpu, by a CPU profile.
func splitCPU(pprof []byte, cpu float64) (map[string]float64, error) {
	p, err := profile.Parse(bytes.NewReader(pprof))
	if err != nil {
		return nil, err
	}
	split, all := make(map[string]float64), 0.0
	for _, s := range p.Sample {
		var stack []string
		for _, at := range s.Location {
			for _, line := range at.Line { // functions that were inlined come first
				stack = append(stack, line.Function.Name)
			}
		}
		n := float64(s.Value[0])
		split[partOf(stack)] += n
		all += n
	}
	for name := range split {
		split[name] *= cpu / all
	}
	return split, nil
}

// printParts writes the medians of the parts, in us of processor time an operation, for each line that has some.
func (r report) printParts(to io.Writer) {
	lines := slices.DeleteFunc(r.lines(), func(f figure) bool { return f.Parts == nil || !strings.HasPrefix(f.System, "chorus") })
	if len(lines) == 0 {
		return
	}
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(w, "\nCPU us/OP\t")
	for _, l := range lines {
		fmt.Fprintf(w, "%s %s %d\t", l.System, l.Op, l.Callers)
	}
	fmt.Fprintln(w)
	for _, p := range append(slices.Clone(parts), part{name: scheduler}) {
		fmt.Fprintf(w, "%s\t", p.name)
		for _, l := range lines {
			var all []float64
			for _, f := range r {
				if f.System == l.System && f.Op == l.Op && f.Callers == l.Callers {
					all = append(all, f.Parts[p.name])
				}
			}
			fmt.Fprintf(w, "%.1f\t", load.Quantile(all, 0.5))
		}
		fmt.Fprintln(w)
	}
	w.Flush()
}
