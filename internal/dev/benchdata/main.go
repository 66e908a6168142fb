package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A workload is a computation that several systems do.
type workload struct {
	name string
	// prepare writes the input, before any system runs. It is nil if there is none to write.
	prepare func(s setup) error
	// systems has the ways to do it, by name. Those with build tags add themselves.
	systems map[string]system
	python  []string // the systems in Python that do it
}

// A system does a workload. It has the part that counts timed by the stopwatch, and returns a digest of its answer.
type system func(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error)

// setup is what a system works with.
type setup struct {
	dir      string  // has the input, and takes temporary files
	cores    int     // how many it may use
	scale    float64 // of the input; 1 is the size that the manual tells of
	python   string  // the program
	twoPeers bool    // Chorus is two peers
}

// scaled returns a size of the input.
func (s setup) scaled(n int) int { return max(int(float64(n)*s.scale), 1) }

// Plain Go and Chorus run with each number of cores, and the others with all cores.
const (
	plainGo  = "go"
	chorus   = "chorus"
	twoPeers = "chorus-2"
)

var workloads = []*workload{cold, words, sales, pageRank, broadcast, kMeans, sorting}

// options say what is measured, and how.
type options struct {
	setup
	rounds   int
	limit    time.Duration
	isolated []string               // the command line that gives a run a network of its own; nil if there is none
	wanted   func(name string) bool // reports whether a system takes part
}

// isolation returns the command line before that of a run, or nil if it does not work here. The run's processes all end with it.
func isolation() []string {
	line := []string{"unshare", "--map-root-user", "--net", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}
	if os.Geteuid() == 0 {
		line = slices.Delete(line, 1, 2)
	}
	if exec.Command(line[0], append(line[1:], "true")...).Run() != nil {
		return nil
	}
	return slices.Clip(line)
}

// choose sets which systems take part, and says why one in Python does not. names is "" for all.
func (o *options) choose(names string) {
	o.isolated = isolation()
	missing := make(map[string]bool)
	for name, module := range pythonModules {
		if missing[name] = o.isolated == nil || !installed(o.python, module); missing[name] {
			fmt.Fprintf(os.Stderr, "%s is left out: it needs the module %s in %s (see --python), and a network namespace by unshare and ip\n", name, module, o.python)
		}
	}
	o.wanted = func(name string) bool {
		return !missing[name] && (names == "" || name == chorus || slices.Contains(strings.Split(names, ","), name))
	}
}

func main() {
	beSecond()
	rounds := flag.Int("rounds", 3, "how often each system does each workload")
	only := flag.String("only", "cold,words,sql,pagerank,broadcast,kmeans,sort", "the workloads to measure")
	systems := flag.String("systems", "", "the systems beside chorus, of go, chorus-2, spark, dask, ray, duckdb and gnu-sort; by default all")
	python := flag.String("python", "python3", "the Python that has Spark, Dask or Ray")
	scale := flag.Float64("scale", 1, "the size of the inputs, above 0 and at most 1")
	limit := flag.Duration("limit", 2*time.Minute, "stop a run after this time, and leave its system out of later rounds")
	child := flag.String("child", "", "for the command itself: run WORKLOAD/SYSTEM, and print its figures as JSON")
	dir := flag.String("dir", "", "for the command itself: the folder of the input")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var err error
	switch {
	case *rounds < 1 || !(*scale > 0 && *scale <= 1):
		err = errors.New("--rounds has to be at least 1, and --scale above 0 and at most 1")
	case *child != "":
		err = runChild(ctx, *child, setup{dir: *dir, cores: runtime.GOMAXPROCS(0), scale: *scale, python: *python})
	default:
		o := &options{setup: setup{scale: *scale, python: *python}, rounds: *rounds, limit: *limit}
		o.choose(*systems)
		err = compareAll(ctx, strings.Split(*only, ","), o)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "benchdata:", err)
		os.Exit(1)
	}
}

// find returns the workload of a name.
func find(name string) (*workload, error) {
	if i := slices.IndexFunc(workloads, func(w *workload) bool { return w.name == name }); i >= 0 {
		return workloads[i], nil
	}
	return nil, fmt.Errorf("there is no workload %q: name cold, words, sql, pagerank, broadcast, kmeans or sort", name)
}

// compareAll measures the named workloads, and prints a table for each.
func compareAll(ctx context.Context, names []string, o *options) error {
	var list []*workload
	for _, name := range names {
		w, err := find(name)
		if err != nil {
			return err
		}
		list = append(list, w)
	}
	for _, w := range list {
		rows, err := w.compare(ctx, o)
		if err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
		printTable(os.Stdout, w.name, rows, o.limit)
	}
	return nil
}

// compare has all systems do the workload in turns, and checks that they agree.
func (w *workload) compare(ctx context.Context, o *options) (rows []*row, err error) {
	dir, err := os.MkdirTemp("", "benchdata-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if w.prepare != nil {
		if err := w.prepare(setup{dir: dir, scale: o.scale}); err != nil {
			return nil, err
		}
	}
	rows = slices.DeleteFunc(w.rows(runtime.GOMAXPROCS(0)), func(r *row) bool { return !o.wanted(r.system) })
	var first *figures
	for round := range o.rounds {
		for _, r := range rows {
			if r.tooSlow {
				continue
			}
			fmt.Fprintf(os.Stderr, "%s, round %d of %d: %s with %s\n", w.name, round+1, o.rounds, r.system, coresText(r.cores))
			f, err := spawn(ctx, w.name+"/"+r.system, dir, r.cores, o)
			if r.tooSlow = errors.Is(err, context.DeadlineExceeded); r.tooSlow {
				continue
			} else if err != nil {
				return nil, fmt.Errorf("%s: %w", r.system, err)
			}
			if first == nil {
				first = &f
			} else if f.Digest != first.Digest {
				return nil, fmt.Errorf("%s gives another answer than those before it", r.system)
			}
			r.runs = append(r.runs, f)
		}
	}
	return rows, nil
}

// rows returns a row for each system, and for plain Go and Chorus one for each of 1, 2, 4 and so on up to all cores.
func (w *workload) rows(all int) (rows []*row) {
	for _, name := range []string{plainGo, chorus} {
		if w.systems[name] == nil {
			continue
		}
		for cores := 1; cores < all; cores *= 2 {
			rows = append(rows, &row{system: name, cores: cores})
		}
		rows = append(rows, &row{system: name, cores: all})
	}
	for _, name := range []string{twoPeers, "spark", "dask", "ray", "gnu-sort", "duckdb"} {
		if w.system(name) != nil && (name != twoPeers || all > 1) {
			rows = append(rows, &row{system: name, cores: all})
		}
	}
	return rows
}

// system returns the system of a name, or nil if it does not do the workload.
func (w *workload) system(name string) system {
	switch {
	case slices.Contains(w.python, name):
		return inPython(name, w.name)
	case name == twoPeers && w != sorting: // sorting needs no peer
		return func(ctx context.Context, s setup, watch *stopwatch) (uint64, error) {
			s.twoPeers = true
			return w.systems[chorus](ctx, s, watch)
		}
	}
	return w.systems[name]
}

// spawn has a process of its own run WORKLOAD/SYSTEM. So no system meets the heap or the goroutines of another.
func spawn(ctx context.Context, name, dir string, cores int, o *options) (f figures, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	self, err := os.Executable()
	if err != nil {
		return f, err
	}
	line := append(o.isolated, self, "--child", name, "--dir", dir, "--scale", strconv.FormatFloat(o.scale, 'g', -1, 64), "--python", o.python)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Env, cmd.WaitDelay = append(os.Environ(), "GOMAXPROCS="+strconv.Itoa(cores)), time.Second
	var said bytes.Buffer // what a system logs matters only if it fails
	cmd.Stderr = &said
	out, err := cmd.Output()
	if ctx.Err() != nil {
		return f, ctx.Err()
	} else if err != nil {
		return f, fmt.Errorf("%w: %s", err, said.Bytes())
	}
	// The libraries may print, too. The figures are the last line.
	out = bytes.TrimSpace(out)
	return f, json.Unmarshal(out[bytes.LastIndexByte(out, '\n')+1:], &f)
}

// runChild runs WORKLOAD/SYSTEM once, and prints its figures.
func runChild(ctx context.Context, name string, s setup) error {
	workloadName, systemName, _ := strings.Cut(name, "/")
	w, err := find(workloadName)
	if err != nil {
		return err
	}
	run := w.system(systemName)
	if run == nil {
		return fmt.Errorf("%s is not built in", name)
	}
	var watch stopwatch
	digest, err := run(ctx, s, &watch)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(figures{Clock: watch.clock, Processor: watch.processor, Memory: watch.memory, Digest: digest})
}
