package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// benchKVFlags are the flags of `peer bench kv`.
type benchKVFlags struct {
	peers      int
	valueBytes int
	callers    []int
	duration   time.Duration
	w, r       *choice // consistency levels of puts and gets
}

// benchKVCommand returns the command `peer bench kv`.
func benchKVCommand(c *console) *cobra.Command {
	f := benchKVFlags{w: newChoices(levels...), r: newChoices(levels...)}
	cmd := &cobra.Command{
		Use:   "kv",
		Short: "Measure puts and gets",
		Long: `Measure puts and gets by a number of concurrent callers. With --peers N the
command starts a new ring of N real peers over loopback, with disks in a
temporary folder, and calls the first one in its own process. Without --peers it
calls the running peer through its socket. It leaves keys there, bench/...,
which expire after 10 minutes.

The column RPCS has the calls between peers for each operation.

Several levels, as in --w quorum,one, are compared with the first one. Each call
draws its level at random, so all levels meet the same load. The last column
shows the difference of the medians with its confidence interval, or says that
no difference was found. This does not change the level that programs use: peer
ns set does.`,
		Example: "  peer bench kv --peers 3\n  peer bench kv --callers 1,256 --value-bytes 4096 --duration 10s\n  peer bench kv --callers 16 --w quorum,all --r quorum,one",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.validate(); err != nil {
				return err
			}
			if len(f.w.list)+len(f.r.list) > 2 {
				if !c.isSet(cmd, "callers") {
					f.callers = []int{16}
				}
				if !c.isSet(cmd, "duration") {
					f.duration = 8 * time.Second
				}
				return c.compareKV(cmd.Context(), f)
			}
			return c.benchKV(cmd.Context(), f)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.peers, "peers", 0, "number of peers of a new ring; 0 uses the running peer")
	flags.IntVar(&f.valueBytes, "value-bytes", 100, "size of the values")
	takeSizes(flags, "value-bytes")
	flags.IntSliceVar(&f.callers, "callers", []int{1, 16, 64}, "`numbers` of concurrent callers to measure with, such as 1,64")
	flags.DurationVar(&f.duration, "duration", 2*time.Second, "length of each measurement")
	flags.Var(f.w, "w", "replicas that a put waits for: one, quorum or all; or several of these, with commas, to compare them")
	flags.Var(f.r, "r", "replicas that a get waits for: one, quorum or all; or several of these, with commas, to compare them")
	return cmd
}

// validate returns an error if a flag has an impossible value.
func (f benchKVFlags) validate() error {
	switch {
	case f.peers < 0 || f.peers > maxCluster:
		return usage("peer bench kv", "--peers must be from 0 to %d, not %d", maxCluster, f.peers)
	case f.valueBytes < 0 || f.valueBytes > store.MaxValue:
		return usage("peer bench kv", "--value-bytes must be from 0 to %d, not %d", store.MaxValue, f.valueBytes)
	case f.duration <= 0:
		return usage("peer bench kv", "--duration must be more than 0, not %v", f.duration)
	}
	return validCallers("peer bench kv", f.callers)
}

// benchKV measures one level.
func (c *console) benchKV(ctx context.Context, f benchKVFlags) error {
	return runKV(ctx, c, f, bench.KV{
		ValueBytes: f.valueBytes, Callers: f.callers, Duration: f.duration,
		W: client.Level(f.w.value), R: client.Level(f.r.value), Report: c.progress,
	}, func(c *console, out io.Writer, doc bench.KVDoc) { c.printBenchKV(out, f, doc) })
}

// runKV measures, and removes the disks of a new ring afterwards.
func runKV[D any](ctx context.Context, c *console, f benchKVFlags, b benchmark[D], table func(*console, io.Writer, D)) (err error) {
	settings := cluster.Settings{Peers: f.peers}
	if f.peers > 0 {
		if settings.Dir, err = os.MkdirTemp("", "chorus-bench-"); err != nil {
			return fmt.Errorf("make a folder for the ring: %w", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(settings.Dir)) }()
	}
	patient := *c
	patient.noTimeLimit = true // it takes as long as its own flags say; --timeout is for a single call
	return runBench(ctx, &patient, settings, b, table)
}

// printBenchKV prints a table with a row for each operation and number of callers.
func (c *console) printBenchKV(out io.Writer, f benchKVFlags, doc bench.KVDoc) {
	fmt.Fprintf(out, "%s, values of %d bytes, w %s, r %s, %v each, calls through the %s\n",
		count(doc.Peers, "peer"), doc.ValueBytes, doc.W, doc.R, f.duration, doc.Via)
	t := newTable("OP", "CALLERS\t", "P50\t", "P99\t", "OPS/S\t", "RPCS\t", "FAILED\t")
	for _, op := range []struct {
		name string
		by   map[string]bench.KVFigures
	}{{"put", doc.Put}, {"get", doc.Get}} {
		for _, callers := range f.callers {
			v := op.by[strconv.Itoa(callers)]
			t.row(op.name, callers, micros(v.P50us), micros(v.P99us), fmt.Sprintf("%.0f", v.OpsS), fmt.Sprintf("%.1f", v.RPCs), v.Failed)
		}
	}
	t.write(c, out)
}

// micros returns a number of microseconds with about three digits, in us or ms.
func micros(us float64) string {
	switch {
	case us < 1000:
		return fmt.Sprintf("%.0f us", us)
	case us < 100_000:
		return fmt.Sprintf("%.1f ms", us/1000)
	default:
		return fmt.Sprintf("%.0f ms", us/1000)
	}
}
