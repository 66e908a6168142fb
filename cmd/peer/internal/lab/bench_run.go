package lab

import (
	"context"
	"io"
	"slices"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxCluster is how many real peers may run in one process.
const maxCluster = 500

// validCallers checks the flag --callers of a benchmark.
func validCallers(command string, callers []int) error {
	const most = 1024
	if len(callers) == 0 || slices.Min(callers) < 1 || slices.Max(callers) > most {
		return cli.Usage(command, "--callers must be numbers from 1 to %d", most)
	}
	return nil
}

// benchmark is a benchmark of package bench, with results of type D.
type benchmark[D any] interface {
	// AtPeer runs it at a peer that runs already.
	AtPeer(ctx context.Context, cl *client.Client) (D, error)
	// InRing runs it in a ring that was started for it.
	InRing(ctx context.Context, ring *cluster.Cluster) (D, error)
}

// runBench runs a benchmark and prints its result. If s.Peers is 0 it uses the running peer, and otherwise
// it starts a ring of so many peers.
func runBench[D any](ctx context.Context, c *cli.Console, s cluster.Settings, b benchmark[D], table func(*cli.Console, io.Writer, D)) error {
	defer c.Progress("")
	var doc D
	var err error
	if s.Peers == 0 {
		err = c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
			doc, err = b.AtPeer(ctx, cl)
			return err
		})
	} else {
		c.Progress("starting %s", cli.Count(s.Peers, "peer"))
		err = bench.WithRing(ctx, s, func(ring *cluster.Cluster) error {
			doc, err = b.InRing(ctx, ring)
			return err
		})
	}
	if err != nil {
		return err
	}
	c.Progress("")
	return c.Print(doc, func(out io.Writer) { table(c, out, doc) })
}
