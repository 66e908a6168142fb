package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// A rival is a system that workloads run on.
type rival struct {
	name  string
	start func(ctx context.Context, dir string) (system, error)
	etcd  bool // etcd's client calls it
}

// rivals take their turns in this order. The last one is left out unless it is named.
var rivals = []rival{
	{"etcd", startEtcd, true},
	{"nats", startNATS, false},
	{"chorus", startChorus(replicas), false},
	{"chorus-etcd", startKeeping, true},
	{"chorus-ordered", startOrdered, false},
}

func workloadNames() (all []string) {
	for _, d := range datasets() {
		for _, w := range d.workloads {
			all = append(all, w.name)
		}
	}
	return all
}

// compareWork measures the named workloads on the named rivals, and prints what came of it. No name stands for the usual ones.
func compareWork(ctx context.Context, work, only []string, rounds int) error {
	if slices.Equal(work, []string{"all"}) {
		work = workloadNames()
	}
	var known []string
	for _, r := range rivals {
		known = append(known, r.name)
	}
	if len(only) == 0 {
		only = known[:len(known)-1]
	}
	if err := errors.Join(checkNames(work, workloadNames()), checkNames(only, known)); err != nil {
		return err
	}
	if ycsbKeys < 10*scanRange || ycsbBytes < 1 || ycsbBytes > batchBytes {
		return fmt.Errorf("--keys must be at least %d, and --value-bytes from 1 to %d", 10*scanRange, batchBytes)
	}
	var all report
	var err error
	for _, d := range datasets() {
		d.workloads = slices.DeleteFunc(d.workloads, func(w workload) bool { return !slices.Contains(work, w.name) })
		if len(d.workloads) > 0 && err == nil {
			err = all.addDataset(ctx, d, only, rounds)
		}
	}
	all.printWork(os.Stdout) // also after an error, since the figures so far have taken minutes
	all.printGoals(os.Stdout)
	all.printParts(os.Stdout)
	return err
}

// addDataset loads a dataset into each rival, and adds the figures of its workloads. One rival works at a time.
func (r *report) addDataset(ctx context.Context, d dataset, only []string, rounds int) (err error) {
	var stores []*child
	defer func() {
		for _, c := range stores {
			err = errors.Join(err, c.close())
		}
	}()
	for _, one := range rivals {
		if !slices.Contains(only, one.name) || d.name == "objects" && !one.etcd {
			continue
		}
		c, err := startChild(ctx, one.name, d.name)
		if err != nil {
			return err
		}
		stores = append(stores, c)
		f, err := c.ask(loading)
		if err != nil {
			return err
		}
		f.Op = loading + "-" + d.name
		*r = append(*r, f)
	}
	for _, w := range d.workloads {
		for range rounds {
			for _, c := range stores {
				f, err := c.ask(w.name)
				if err != nil {
					return err
				}
				*r = append(*r, f)
			}
		}
	}
	return nil
}

// child is the process of a store, which runs serveStore.
type child struct {
	name, dir string
	cmd       *exec.Cmd
	requests  io.Writer
	pipe      *os.File
	figures   *json.Decoder
}

func startChild(ctx context.Context, name, dataset string) (c *child, err error) {
	c = &child{name: name}
	if c.dir, err = os.MkdirTemp("", "benchpeers-"); err != nil {
		return nil, err
	}
	c.cmd = exec.CommandContext(ctx, os.Args[0], append(slices.Clone(os.Args[1:]), "--child", name, "--child-dataset", dataset, "--child-dir", c.dir)...)
	c.cmd.Stdout, c.cmd.Stderr = os.Stderr, os.Stderr // the libraries may print, so the figures have a pipe of their own
	var theirs *os.File
	if c.pipe, theirs, err = os.Pipe(); err == nil {
		defer theirs.Close()
		c.cmd.ExtraFiles, c.figures = []*os.File{theirs}, json.NewDecoder(c.pipe)
		c.requests, err = c.cmd.StdinPipe()
	}
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(c.dir))
	}
	return c, nil
}

// runStore is the other side of startChild.
func runStore(ctx context.Context, name, set, dir string, callers int, duration time.Duration) error {
	r := slices.IndexFunc(rivals, func(r rival) bool { return r.name == name })
	d := slices.IndexFunc(datasets(), func(d dataset) bool { return d.name == set })
	if r < 0 || d < 0 {
		return fmt.Errorf("there is no store %q of %q", name, set)
	}
	return serveStore(ctx, rivals[r], datasets()[d], dir, callers, duration, os.Stdin, os.NewFile(3, "figures"))
}

// ask has the child take one turn.
func (c *child) ask(workload string) (f figure, err error) {
	began := time.Now()
	if _, err = fmt.Fprintln(c.requests, workload); err == nil {
		err = c.figures.Decode(&f)
	}
	if err != nil {
		return f, fmt.Errorf("measure %s of %s: %w", workload, c.name, err)
	}
	fmt.Fprintf(os.Stderr, "%s of %s: %.0f a second; the turn took %.1f s\n", workload, c.name, f.Rate, time.Since(began).Seconds())
	return f, nil
}

// close kills the child, since nobody needs its data.
func (c *child) close() error {
	_ = c.cmd.Process.Kill() // it may have ended
	_ = c.cmd.Wait()
	return errors.Join(c.pipe.Close(), os.RemoveAll(c.dir))
}

// printWork writes the medians of each workload, and their ratios to those of etcd and NATS.
func (r report) printWork(to io.Writer) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "WORK\tSYSTEM\tOPS/S\tLEAST\tMOST\tTO ETCD\tTO NATS\tP99 ms\tCPU us/OP\tMiB/PEER\tMAPPED\tBYTES/WRITE\tCOMPACTIONS\tFAILED\t")
	lines := r.lines()
	place := func(f figure) int { return slices.IndexFunc(r, func(g figure) bool { return g.Op == f.Op }) }
	slices.SortStableFunc(lines, func(a, b figure) int { return place(a) - place(b) })
	for _, l := range lines {
		if l.Unsupported {
			fmt.Fprintf(w, "%s\t%s\tcannot scan%s\n", l.Op, l.System, strings.Repeat("\t", 12))
			continue
		}
		f, _ := r.median(l.System, l.Op, l.Callers)
		least, most := f.Rate, f.Rate
		for _, one := range r.rounds(l.System, l.Op, l.Callers) {
			least, most = min(least, one.Rate), max(most, one.Rate)
		}
		ratio := func(other string) string {
			if theirs, _ := r.median(other, l.Op, l.Callers); theirs.Rate > 0 && other != l.System {
				return fmt.Sprintf("%.2f", f.Rate/theirs.Rate)
			}
			return ""
		}
		fmt.Fprintf(w, "%s\t%s\t%.0f\t%.0f\t%.0f\t%s\t%s\t%.1f\t%.0f\t%.0f\t%.0f\t%.0f\t%d\t%d\t\n", f.Op, f.System, f.Rate, least, most,
			ratio("etcd"), ratio("nats"), f.P99/1000, f.CPU, f.Heap, f.Mapped, f.Written, f.Compactions, f.Failed)
	}
	w.Flush()
}
