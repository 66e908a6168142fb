package lab

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/load"
	"github.com/chorus-net/chorus/netsim/cluster"
)

// benchTaskFlags are the flags of `peer bench task`.
type benchTaskFlags struct {
	peers, workers int
	noops, starts  int         // how many tasks do nothing, and how many are submitted one by one
	draws          int         // how many jobs have tasks of different lengths
	pareto         load.Pareto // distribution of these lengths
}

// benchTaskCommand returns the command `peer bench task`.
func benchTaskCommand(c *cli.Console) *cobra.Command {
	var f benchTaskFlags
	cmd := &cobra.Command{
		Use:   "task",
		Short: "Measure how fast tasks start, end and spread",
		Long: `Measure three things: how many empty tasks a job completes in a second, how long
a single task waits until it runs, and how close a job with tasks of different
length comes to the ideal time. These tasks sleep for times drawn from a Pareto
distribution. For comparison, goroutines that share one channel sleep for the
same times, in turns with the ring.

With --peers N the first peer of a new ring of N real peers over loopback gets
the tasks. Then the command also measures how long a task waits until another
peer takes it. Without --peers the running peer gets the tasks.`,
		Example: "  peer bench task --peers 2\n  peer bench task --peers 1 --workers 8 --draws 30",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.validate(); err != nil {
				return err
			}
			return benchTask(cmd.Context(), c, f)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.peers, "peers", 0, "number of peers of a new ring; 0 uses the running peer")
	flags.IntVar(&f.workers, "workers", 0, "workers of each peer of a new ring; 0 divides 8 among them")
	flags.IntVar(&f.noops, "noops", 20_000, "number of empty tasks")
	flags.IntVar(&f.starts, "starts", 200, "number of tasks that are submitted one by one; 0 is none")
	flags.IntVar(&f.draws, "draws", 5, "number of jobs with tasks of different length; 0 is none")
	flags.IntVar(&f.pareto.Tasks, "tasks", 2000, "number of tasks in each of these jobs")
	flags.DurationVar(&f.pareto.Mean, "mean", 4800*time.Microsecond, "mean length of such a task")
	flags.Float64Var(&f.pareto.Shape, "shape", 1.5, "shape of the distribution, above 1; the smaller, the longer the longest")
	flags.DurationVar(&f.pareto.Most, "most", 500*time.Millisecond, "longest length of a task")
	return cmd
}

// validate returns an error if a flag has an impossible value.
func (f benchTaskFlags) validate() error {
	const (
		command = "peer bench task"
		most    = 100_000
	)
	switch {
	case f.peers < 0 || f.peers > maxCluster:
		return cli.Usage(command, "--peers must be from 0 to %d, not %d", maxCluster, f.peers)
	case f.workers < 0 || f.workers > 1024 || f.workers > 0 && f.peers == 0:
		return cli.Usage(command, "--workers must be from 0 to 1024, and needs --peers")
	case f.noops < 1 || f.noops > most:
		return cli.Usage(command, "--noops must be from 1 to %d, not %d", most, f.noops)
	case f.starts < 0 || f.starts > most || f.draws < 0 || f.draws > most:
		return cli.Usage(command, "--starts and --draws must be from 0 to %d", most)
	case f.pareto.Tasks < 1 || f.pareto.Tasks > most:
		return cli.Usage(command, "--tasks must be from 1 to %d, not %d", most, f.pareto.Tasks)
	case !(f.pareto.Shape > 1 && f.pareto.Shape < 100): // written so that NaN is refused, too
		return cli.Usage(command, "--shape must be more than 1 and less than 100, not %v", f.pareto.Shape)
	case f.pareto.Mean <= 0 || f.pareto.Most < f.pareto.Mean || f.pareto.Most > time.Hour:
		return cli.Usage(command, "--mean must be more than 0 and at most --most, which is at most an hour: %v and %v", f.pareto.Mean, f.pareto.Most)
	}
	return nil
}

// benchTask measures tasks.
func benchTask(ctx context.Context, c *cli.Console, f benchTaskFlags) error {
	if f.workers == 0 && f.peers > 0 {
		f.workers = max(8/f.peers, 1)
	}
	settings := cluster.Settings{Peers: f.peers}
	settings.Node.Workers = f.workers
	return runBench(ctx, c, settings, bench.Tasks{
		Workers: f.workers, Noops: f.noops, Starts: f.starts, Draws: f.draws, Pareto: f.pareto, Report: c.Progress,
	}, printBenchTask)
}

// printBenchTask prints the figures that were measured.
func printBenchTask(c *cli.Console, out io.Writer, doc bench.TaskDoc) {
	fmt.Fprintf(out, "%s, %s, submitted through the %s\n", cli.Count(doc.Peers, "peer"), cli.Count(doc.Workers, "worker"), doc.Via)
	fmt.Fprintf(out, "%s that do nothing: %.0f a second, run by %s\n", cli.Count(doc.Noop.Tasks, "task"), doc.Noop.TasksS, cli.Count(len(doc.Noop.ByPeer), "peer"))
	if s := doc.Start; s != nil {
		fmt.Fprintf(out, "from submission to start: p50 %s, p99 %s\n", cli.Micros(s.P50us), cli.Micros(s.P99us))
	}
	if s := doc.Away; s != nil {
		fmt.Fprintf(out, "to start at another peer, as the submitter's workers are taken: p50 %s, p99 %s\n", cli.Micros(s.P50us), cli.Micros(s.P99us))
	}
	if p := doc.Pareto; p != nil {
		fmt.Fprintf(out, "%s of %.3g ms (Pareto, shape %.3g), %s:\n", cli.Count(p.Tasks, "task"), p.MeanMS, p.Shape, cli.Count(p.Draws, "draw"))
		t := cli.NewTable("SECONDS\t", "EFFICIENCY\t", "GO CHANNEL\t", "RATIO\t", "LEAST RATIO\t")
		t.Row(fmt.Sprintf("%.3f", p.Seconds), fmt.Sprintf("%.3f", p.Efficiency), fmt.Sprintf("%.3f", p.ChannelEfficiency), fmt.Sprintf("%.3f", p.Ratio), fmt.Sprintf("%.3f", p.LeastRatio))
		t.Write(c, out)
	}
}
