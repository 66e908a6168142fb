package lab

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/uts"
	"github.com/chorus-net/chorus/netsim/cluster"
)

// benchUTSFlags are the flags of `peer bench uts`.
type benchUTSFlags struct {
	peers, workers, kill int    // kill is how many peers are killed during the search
	name                 string // name of a published tree
	tree                 uts.Tree
}

// benchUTSCommand returns the command `peer bench uts`.
func benchUTSCommand(c *cli.Console) *cobra.Command {
	var f benchUTSFlags
	cmd := &cobra.Command{
		Use:   "uts",
		Short: "Search an unbalanced tree, to test how tasks spread",
		Long: `Search a tree of the Unbalanced Tree Search benchmark. The search computes the
tree's nodes by SHA-1 as it goes, so the work cannot be divided beforehand. The
number of nodes is published: 4130071 for T1, 4112897 for T3, and 102181082 for
T1L. A task searches --grain nodes, and divides the rest into parts that idle
peers steal.

With --peers N a new ring of N real peers over loopback searches the tree, with
one worker for each core and at least one for each peer. Without --peers the
running ring searches it. Before that, plain Go searches the same tree for 2 s,
on as many cores as there are workers.`,
		Example: "  peer bench uts --tree T1L --peers 2\n  peer bench uts --tree T3 --peers 8 --kill 2\n  peer bench uts --type 1 --shape 0 --depth 12 --branching 4 --root 34",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.resolve(func(flag string) bool { return c.IsSet(cmd, flag) }); err != nil {
				return err
			}
			return benchUTS(cmd.Context(), c, f)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.peers, "peers", 0, "number of peers of a new ring; 0 uses the running ring")
	flags.IntVar(&f.workers, "workers", 0, "workers of each peer of a new ring; 0 divides the cores among them")
	flags.IntVar(&f.kill, "kill", 0, "number of peers of a new ring to kill during the search")
	flags.StringVar(&f.name, "tree", "T1", "tree by `name`: "+strings.Join(treeNames(), ", "))
	t := &f.tree
	flags.IntVar((*int)(&t.Type), "type", 1, "type of another tree: 0 binomial, 1 geometric, 2 hybrid")
	flags.IntVar(&t.Shape, "shape", 3, "of a geometric tree: 0 linear, 1 exponential, 2 cyclic, 3 fixed")
	flags.IntVar(&t.Depth, "depth", 10, "of a geometric tree: the depth where its shape ends")
	flags.Float64Var(&t.B, "branching", 4, "children of the root: their mean, or number in a binomial tree")
	flags.IntVar(&t.Seed, "root", 19, "seed of the root")
	flags.Float64Var(&t.Q, "q", 15.0/64, "of a binomial tree: the chance of a node to have children")
	flags.IntVar(&t.M, "m", 4, "of a binomial tree: how many children those have")
	flags.IntVar(&t.Grain, "grain", uts.DefaultGrain, "nodes that a task searches before it divides the rest")
	return cmd
}

// treeNames returns the names of the published trees, in order.
func treeNames() []string {
	names := make([]string, 0, len(uts.Trees))
	for name := range uts.Trees {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// resolve checks the flags, and sets f.tree to the tree that they describe. changed reports whether a flag
// was given.
func (f *benchUTSFlags) resolve(changed func(string) bool) error {
	const command = "peer bench uts"
	own := slices.ContainsFunc([]string{"type", "shape", "depth", "branching", "root", "q", "m"}, changed)
	switch {
	case own && changed("tree"):
		return cli.Usage(command, "--tree names a whole tree: it does not go with its parameters")
	case f.peers < 0 || f.peers > maxCluster:
		return cli.Usage(command, "--peers must be from 0 to %d, not %d", maxCluster, f.peers)
	case f.workers < 0 || f.workers > 1024 || f.workers > 0 && f.peers == 0:
		return cli.Usage(command, "--workers must be from 0 to 1024, and needs --peers")
	case f.kill < 0 || f.kill > 0 && f.kill >= f.peers:
		return cli.Usage(command, "--kill must leave the first of the --peers alive: %d of %d", f.kill, f.peers)
	}
	if !own {
		tree, ok := uts.Trees[strings.ToUpper(f.name)]
		if !ok {
			return cli.Usage(command, "--tree must be one of %s, not %q", strings.Join(treeNames(), ", "), f.name)
		}
		tree.Grain = f.tree.Grain
		f.tree = tree
	}
	if _, err := uts.Parse(f.tree.String()); err != nil {
		return cli.Usage(command, "%v", err)
	}
	return nil
}

// benchUTS searches the tree.
func benchUTS(ctx context.Context, c *cli.Console, f benchUTSFlags) error {
	if f.workers == 0 && f.peers > 0 {
		f.workers = max(runtime.GOMAXPROCS(0)/f.peers, 1)
	}
	settings := cluster.Settings{Peers: f.peers}
	settings.Node.Workers = f.workers
	return runBench(ctx, c, settings, bench.Tree{Tree: f.tree, Workers: f.workers, Kill: f.kill, Report: c.Progress}, printBenchUTS)
}

// printBenchUTS prints the figures of the search.
func printBenchUTS(c *cli.Console, out io.Writer, doc bench.TreeDoc) {
	fmt.Fprintf(out, "tree %s\n%d nodes, depth %d, %d leaves, by %s\n", doc.Tree, doc.Nodes, doc.Depth, doc.Leaves, cli.Count(doc.Tasks, "task"))
	t := cli.NewTable("PEERS\t", "WORKERS\t", "KILLED\t", "SECONDS\t", "NODES/S\t", "PLAIN GO/S\t", "EFFICIENCY\t", "STEALS\t", "MESSAGES\t")
	t.Row(doc.Peers, doc.Workers, doc.Killed, fmt.Sprintf("%.2f", doc.Seconds), fmt.Sprintf("%.0f", doc.NodesS),
		fmt.Sprintf("%.0f", doc.SequentialNodesS), fmt.Sprintf("%.1f%%", 100*doc.Efficiency), doc.Steals, doc.StealMessages)
	t.Write(c, out)
}
