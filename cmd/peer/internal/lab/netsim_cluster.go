package lab

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/cluster/simnet"
	"github.com/chorus-net/chorus/netsim/cluster/trial"
	"github.com/chorus-net/chorus/overlay/client"
)

// These are the other limits of `peer netsim cluster`.
const (
	maxDelay    = time.Second    // of a packet; with two seconds no peer manages to join
	maxDuration = 24 * time.Hour // how long the ring is under load, in real time
)

// clusterFlags are the flags of `peer netsim cluster`.
type clusterFlags struct {
	peers           int
	latency, jitter time.Duration
	loss            float64
	split, duration time.Duration
	callers         int
	seed            uint64
}

// clusterDoc is the output of `peer netsim cluster`: its settings and its results.
type clusterDoc struct {
	Peers     int     `json:"peers"`
	LatencyMS float64 `json:"latency_ms"`
	JitterMS  float64 `json:"jitter_ms"`
	Loss      float64 `json:"loss"`
	SplitS    float64 `json:"split_s"`
	DurationS float64 `json:"duration_s"`
	Callers   int     `json:"callers"`
	Seed      uint64  `json:"seed"`
	trial.Result
	WallS  float64 `json:"wall_s"`
	RSSMiB float64 `json:"rss_mib"`
}

// netsimClusterCommand returns the command `peer netsim cluster`.
func netsimClusterCommand(c *cli.Console) *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Test real peers over a simulated network",
		Long: `Run real peers with disks in memory over a simulated network in this process.
Callers put and get keys at random peers. With --split the network is cut in two
for a while. At the end every key is read. If an acknowledged write is missing,
or only an older version is left, the exit status is 5.`,
		Example: "  peer netsim cluster --peers 20 --latency 20ms --loss 0.01 --split 5s --duration 30s",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.validate(); err != nil {
				return err
			}
			return netsimCluster(cmd.Context(), c, f)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.peers, "peers", 10, "number of peers")
	flags.DurationVar(&f.latency, "latency", 10*time.Millisecond, "one-way delay of a packet")
	flags.DurationVar(&f.jitter, "jitter", 0, "largest random addition to the delay")
	flags.Float64Var(&f.loss, "loss", 0, "share of packets that are lost")
	flags.DurationVar(&f.split, "split", 0, "cut the network in two for this long")
	flags.DurationVar(&f.duration, "duration", 10*time.Second, "length of the test")
	flags.IntVar(&f.callers, "callers", 8, "number of concurrent callers")
	flags.Uint64Var(&f.seed, "seed", 1, "seed of the losses and delays")
	return cmd
}

// validate returns an error if a flag has an impossible value.
func (f clusterFlags) validate() error {
	const command = "peer netsim cluster"
	switch {
	case f.peers < 1 || f.peers > maxCluster:
		return cli.Usage(command, "--peers must be from 1 to %d, not %d", maxCluster, f.peers)
	case f.latency < 0 || f.jitter < 0:
		return cli.Usage(command, "--latency and --jitter must not be negative, are %v and %v", f.latency, f.jitter)
	case f.latency > maxDelay-f.jitter:
		return cli.Usage(command, "--latency and --jitter must be at most %v together, are %v and %v", maxDelay, f.latency, f.jitter)
	case !(f.loss >= 0 && f.loss < 1):
		return cli.Usage(command, "--loss must be from 0 up to 1, not %v", f.loss)
	case f.duration <= 0 || f.duration > maxDuration:
		return cli.Usage(command, "--duration must be more than 0 and at most %v, not %v", maxDuration, f.duration)
	case f.split < 0 || f.split > f.duration/2:
		return cli.Usage(command, "--split must be from 0 to half of --duration, not %v", f.split)
	}
	return validCallers(command, []int{f.callers})
}

// netsimCluster runs the peers under load, prints the result, and returns an error if an acknowledged write
// was lost or a read was stale.
func netsimCluster(ctx context.Context, c *cli.Console, f clusterFlags) error {
	start := time.Now()
	result, err := trial.Run(ctx, trial.Settings{
		Peers:    f.peers,
		Network:  simnet.Settings{Latency: f.latency, Jitter: f.jitter, Loss: f.loss, Seed: f.seed},
		Duration: f.duration,
		Split:    f.split,
		Callers:  f.callers,
		Tell: func(line string) {
			if cli.IsTerminal(c.Err) && !c.JSON {
				c.Note("%5.1fs  %s", time.Since(start).Seconds(), line)
			}
		},
	})
	if err != nil {
		return err
	}
	doc := clusterDoc{
		Peers: f.peers, LatencyMS: f.latency.Seconds() * 1000, JitterMS: f.jitter.Seconds() * 1000, Loss: f.loss,
		SplitS: f.split.Seconds(), DurationS: f.duration.Seconds(), Callers: f.callers, Seed: f.seed,
		Result: result, WallS: time.Since(start).Seconds(), RSSMiB: residentMiB(),
	}
	if err := c.Print(doc, func(out io.Writer) { printCluster(out, doc) }); err != nil {
		return err
	}
	if faults := result.Lost + result.Stale + result.Unread; faults > 0 {
		return &client.Error{
			Code:    client.CodeUnhealthy,
			Message: fmt.Sprintf("%d faults; the first: %s", faults, result.Faults[0]),
		}
	}
	return nil
}

// printCluster prints the result.
func printCluster(out io.Writer, d clusterDoc) {
	network := fmt.Sprintf("%g ms one way", d.LatencyMS)
	if d.JitterMS > 0 {
		network += fmt.Sprintf(" and up to %g ms more", d.JitterMS)
	}
	healed := ""
	if d.SplitS > 0 {
		healed = fmt.Sprintf("one ring again %.1f s after a split of %g s", d.HealS, d.SplitS)
	}
	cli.Fields(out,
		"peers", fmt.Sprintf("%d, joined within %.1f s, agreed %.1f s later", d.Peers, d.JoinedS, d.AgreedS-d.JoinedS),
		"network", fmt.Sprintf("%s, %g%% lost, %d packets sent", network, 100*d.Loss, d.Packets.Sent),
		"load", fmt.Sprintf("%s for %g s", cli.Count(d.Callers, "caller"), d.DurationS),
		"puts", fmt.Sprintf("%d acknowledged, %d failed", d.Puts, d.PutsFailed),
		"gets", fmt.Sprintf("%d answered, %d failed", d.Gets, d.GetsFailed),
		"healed", healed,
		"faults", fmt.Sprintf("%d keys lost, %d stale reads, %d of %d keys unread in the end", d.Lost, d.Stale, d.Unread, d.Keys),
		"took", fmt.Sprintf("%.1f s, %.0f MiB", d.WallS, d.RSSMiB),
	)
}
