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
}

// A system does a workload. It has the part that counts timed by the stopwatch, and returns a digest of its answer.
type system func(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error)

// setup is what a system works with.
type setup struct {
	dir   string  // has the input, and takes temporary files
	cores int     // how many it may use
	scale float64 // of the input; 1 is the size that the manual tells of
}

// scaled returns a size of the input.
func (s setup) scaled(n int) int { return max(int(float64(n)*s.scale), 1) }

// These systems do every workload. They run with each number of cores, and the others with all cores.
const (
	plainGo = "go"
	chorus  = "chorus"
)

var workloads = []*workload{words, sorting, pageRank}

func main() {
	rounds := flag.Int("rounds", 3, "how often each system does each workload")
	only := flag.String("only", "words,sort,pagerank", "the workloads to measure")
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
		err = runChild(ctx, *child, setup{dir: *dir, cores: runtime.GOMAXPROCS(0), scale: *scale})
	default:
		err = compareAll(ctx, strings.Split(*only, ","), *rounds, *scale, *limit)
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
	return nil, fmt.Errorf("there is no workload %q: name words, sort or pagerank", name)
}

// compareAll measures the named workloads, and prints a table for each.
func compareAll(ctx context.Context, names []string, rounds int, scale float64, limit time.Duration) error {
	var list []*workload
	for _, name := range names {
		w, err := find(name)
		if err != nil {
			return err
		}
		list = append(list, w)
	}
	for _, w := range list {
		rows, err := w.compare(ctx, rounds, scale, limit)
		if err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
		printTable(os.Stdout, w.name, rows, limit)
	}
	return nil
}

// compare has all systems do the workload in turns, and checks that they agree.
func (w *workload) compare(ctx context.Context, rounds int, scale float64, limit time.Duration) (rows []*row, err error) {
	dir, err := os.MkdirTemp("", "benchdata-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if w.prepare != nil {
		if err := w.prepare(setup{dir: dir, scale: scale}); err != nil {
			return nil, err
		}
	}
	rows = w.rows(runtime.GOMAXPROCS(0))
	var first *figures
	for round := range rounds {
		for _, r := range rows {
			if r.tooSlow {
				continue
			}
			fmt.Fprintf(os.Stderr, "%s, round %d of %d: %s with %s\n", w.name, round+1, rounds, r.system, coresText(r.cores))
			f, err := spawn(ctx, w.name+"/"+r.system, setup{dir: dir, cores: r.cores, scale: scale}, limit)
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
		for cores := 1; cores < all; cores *= 2 {
			rows = append(rows, &row{system: name, cores: cores})
		}
		rows = append(rows, &row{system: name, cores: all})
	}
	for _, name := range []string{"gnu-sort", "duckdb", "beam"} {
		if w.systems[name] != nil {
			rows = append(rows, &row{system: name, cores: all})
		}
	}
	return rows
}

// spawn has a process of its own run WORKLOAD/SYSTEM. So no system meets the heap or the goroutines of another.
func spawn(ctx context.Context, name string, s setup, limit time.Duration) (f figures, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	self, err := os.Executable()
	if err != nil {
		return f, err
	}
	cmd := exec.CommandContext(ctx, self, "--child", name, "--dir", s.dir, "--scale", strconv.FormatFloat(s.scale, 'g', -1, 64))
	cmd.Env, cmd.WaitDelay = append(os.Environ(), "GOMAXPROCS="+strconv.Itoa(s.cores)), time.Second
	var said bytes.Buffer // Beam logs each step, which matters only if it fails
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
	run := w.systems[systemName]
	if run == nil {
		return fmt.Errorf("%s is not built in", name)
	}
	var watch stopwatch
	digest, err := run(ctx, s, &watch)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(figures{Clock: watch.clock, Processor: watch.processor, Digest: digest})
}
