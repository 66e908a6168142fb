package lab

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay/client"
)

// benchLookupFlags are the flags of `peer bench lookup`.
type benchLookupFlags struct {
	peers     int
	count     int
	positions int
	seed      uint64
}

// benchLookupCommand returns the command `peer bench lookup`.
func benchLookupCommand(c *cli.Console) *cobra.Command {
	var f benchLookupFlags
	cmd := &cobra.Command{
		Use:   "lookup",
		Short: "Compare lookups of the ring, plain Chord and Kademlia",
		Long: `Measure lookups of random positions in three ways, at the same peers: in this
ring, in a ring of textbook Chord, and by Kademlia (GetClosestPeers of kad-dht).
With --peers N the first peer of a new ring of N real peers over loopback does
the lookups, one after the other. Without --peers the running peer does them,
without textbook Chord.

Both rings run on the same hosts. Textbook Chord has one position for each peer,
at its ID, with successor lists and fingers. It has no table of all peers, does
not choose by round trips, and asks no second peer when one is late. In both
rings the lookup ends with an answer of the owner itself. A lookup that ends at
the peer where it began takes 0 hops; Kademlia asks other peers even then.

A message is a request or an answer. Bytes are those on the streams of the peer
that looks up, less its idle traffic.`,
		Example: "  peer bench lookup --peers 32\n  peer bench lookup --n 5000 -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.validate(); err != nil {
				return err
			}
			return benchLookup(cmd.Context(), c, f)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.peers, "peers", 0, "number of peers of a new ring; 0 uses the running peer")
	flags.IntVar(&f.count, "n", 500, "number of lookups by each method")
	flags.IntVar(&f.positions, "positions", 8, "ring positions of each peer of a new ring")
	flags.Uint64Var(&f.seed, "seed", 1, "seed of the random positions")
	return cmd
}

// validate returns an error if a flag has an impossible value.
func (f benchLookupFlags) validate() error {
	const command = "peer bench lookup"
	switch {
	case f.peers < 0 || f.peers > maxCluster || f.peers == 1:
		return cli.Usage(command, "--peers must be 0 or from 2 to %d, not %d", maxCluster, f.peers)
	case f.count < 1 || f.count > client.MaxLookups:
		return cli.Usage(command, "--n must be from 1 to %d, not %d", client.MaxLookups, f.count)
	case f.positions < 1 || f.positions > 64:
		return cli.Usage(command, "--positions must be from 1 to 64, not %d", f.positions)
	}
	return nil
}

// benchLookup measures the lookups of all algorithms.
func benchLookup(ctx context.Context, c *cli.Console, f benchLookupFlags) error {
	settings := cluster.Settings{Peers: f.peers}
	settings.Node.Positions, settings.Node.PlainChord = f.positions, true
	progress := func(way client.Way, done float64) {
		c.Progress("%-11s %s", cmp.Or(cli.WayNames[way], "fingers"), bar(done))
	}
	return runBench(ctx, c, settings, bench.Lookup{Count: f.count, Seed: f.seed, Progress: progress}, printBenchLookup)
}

// printBenchLookup prints a table with a row for each algorithm.
func printBenchLookup(c *cli.Console, out io.Writer, doc bench.LookupDoc) {
	fmt.Fprintf(out, "%s with %s each, %s one after another through the %s, seed %d\n",
		cli.Count(doc.Peers, "peer"), cli.Count(doc.Positions, "position"), cli.Count(doc.Lookups, "lookup"), doc.Via, doc.Seed)
	t := cli.NewTable("WAY", "HOPS\t", "MOST\t", "ONE HOP\t", "MESSAGES\t", "BYTES\t", "P50\t", "P99\t", "WRONG\t", "FAILED\t")
	for _, l := range doc.Ways {
		t.Row(cli.WayNames[l.Way], fmt.Sprintf("%.2f", l.Hops), l.MaxHops, fmt.Sprintf("%.1f%%", 100*l.OneHop), fmt.Sprintf("%.1f", l.Messages),
			fmt.Sprintf("%.0f", l.Bytes), cli.Micros(l.P50us), cli.Micros(l.P99us), l.Wrong, l.Failed)
	}
	t.Write(c, out)
}
