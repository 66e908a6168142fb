package lab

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
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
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
	w, r       *cli.Choice // consistency levels of puts and gets
}

// benchKVCommand returns the command `peer bench kv`.
func benchKVCommand(c *cli.Console) *cobra.Command {
	f := benchKVFlags{w: cli.NewChoices(cli.Levels...), r: cli.NewChoices(cli.Levels...)}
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
			if len(f.w.List)+len(f.r.List) > 2 {
				if !c.IsSet(cmd, "callers") {
					f.callers = []int{16}
				}
				if !c.IsSet(cmd, "duration") {
					f.duration = 8 * time.Second
				}
				return compareKV(cmd.Context(), c, f)
			}
			return benchKV(cmd.Context(), c, f)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.peers, "peers", 0, "number of peers of a new ring; 0 uses the running peer")
	flags.IntVar(&f.valueBytes, "value-bytes", 100, "size of the values")
	cli.TakeSizes(flags, "value-bytes")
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
		return cli.Usage("peer bench kv", "--peers must be from 0 to %d, not %d", maxCluster, f.peers)
	case f.valueBytes < 0 || f.valueBytes > store.MaxValue:
		return cli.Usage("peer bench kv", "--value-bytes must be from 0 to %d, not %d", store.MaxValue, f.valueBytes)
	case f.duration <= 0:
		return cli.Usage("peer bench kv", "--duration must be more than 0, not %v", f.duration)
	}
	return validCallers("peer bench kv", f.callers)
}

// benchKV measures one level.
func benchKV(ctx context.Context, c *cli.Console, f benchKVFlags) error {
	return runKV(ctx, c, f, bench.KV{
		ValueBytes: f.valueBytes, Callers: f.callers, Duration: f.duration,
		W: client.Level(f.w.Value), R: client.Level(f.r.Value), Report: c.Progress,
	}, func(c *cli.Console, out io.Writer, doc bench.KVDoc) { printBenchKV(c, out, f, doc) })
}

// runKV measures, and removes the disks of a new ring afterwards.
func runKV[D any](ctx context.Context, c *cli.Console, f benchKVFlags, b benchmark[D], table func(*cli.Console, io.Writer, D)) (err error) {
	settings := cluster.Settings{Peers: f.peers}
	if f.peers > 0 {
		if settings.Dir, err = os.MkdirTemp("", "chorus-bench-"); err != nil {
			return fmt.Errorf("make a folder for the ring: %w", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(settings.Dir)) }()
	}
	patient := *c
	patient.NoTimeLimit = true // it takes as long as its own flags say; --timeout is for a single call
	return runBench(ctx, &patient, settings, b, table)
}

// printBenchKV prints a table with a row for each operation and number of callers.
func printBenchKV(c *cli.Console, out io.Writer, f benchKVFlags, doc bench.KVDoc) {
	fmt.Fprintf(out, "%s, values of %d bytes, w %s, r %s, %v each, calls through the %s\n",
		cli.Count(doc.Peers, "peer"), doc.ValueBytes, doc.W, doc.R, f.duration, doc.Via)
	t := cli.NewTable("OP", "CALLERS\t", "P50\t", "P99\t", "OPS/S\t", "RPCS\t", "FAILED\t")
	for _, op := range []struct {
		name string
		by   map[string]bench.KVFigures
	}{{"put", doc.Put}, {"get", doc.Get}} {
		for _, callers := range f.callers {
			v := op.by[strconv.Itoa(callers)]
			t.Row(op.name, callers, cli.Micros(v.P50us), cli.Micros(v.P99us), fmt.Sprintf("%.0f", v.OpsS), fmt.Sprintf("%.1f", v.RPCs), v.Failed)
		}
	}
	t.Write(c, out)
}

// compareKV compares several levels of puts, of gets, or of both.
func compareKV(ctx context.Context, c *cli.Console, f benchKVFlags) error {
	if len(f.callers) != 1 {
		return cli.Usage("peer bench kv", "levels are compared with one number of --callers, not %d", len(f.callers))
	}
	asLevels := func(words []string) (list []client.Level) {
		for _, w := range words {
			list = append(list, client.Level(w))
		}
		return list
	}
	return runKV(ctx, c, f, bench.Compare{
		ValueBytes: f.valueBytes, Callers: f.callers[0], Duration: f.duration, W: asLevels(f.w.List), R: asLevels(f.r.List), Report: c.Progress,
	}, printCompare)
}

// printCompare prints a table with a row for each level.
func printCompare(c *cli.Console, out io.Writer, doc bench.CompareDoc) {
	fmt.Fprintf(out, "%s, values of %d bytes, %s at a time, of levels drawn at random, through the %s\n",
		cli.Count(doc.Peers, "peer"), doc.ValueBytes, cli.Count(doc.Callers, "call"), doc.Via)
	t := cli.NewTable("OP", "LEVEL", "P50\t", "P99\t", "FAILED\t", "MEDIAN")
	for _, op := range []struct {
		name   string
		levels []bench.LevelFigures
	}{{"put", doc.Put}, {"get", doc.Get}} {
		for _, l := range op.levels {
			t.Row(op.name, l.Level, cli.Micros(l.P50us), cli.Micros(l.P99us), l.Failed, changeText(l.Change, op.levels[0].Level))
		}
	}
	t.Write(c, out)
}

// changeText says how a level differs from the first one.
func changeText(d *bench.Difference, first string) string {
	switch {
	case d == nil:
		return ""
	case !d.Found:
		return fmt.Sprintf("no difference from %s was found (%+.0f%% to %+.0f%%)", first, 100*d.From, 100*d.To)
	default:
		return fmt.Sprintf("%+.0f%% against %s (%+.0f%% to %+.0f%%)", 100*d.By, first, 100*d.From, 100*d.To)
	}
}
