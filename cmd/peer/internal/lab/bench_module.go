package lab

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/cluster"
)

// benchWASMFlags are the flags of `peer bench wasm`.
type benchWASMFlags struct {
	peers, calls int
	input        string
}

// benchWASMCommand returns the command `peer bench wasm`.
func benchWASMCommand(c *cli.Console) *cobra.Command {
	var f benchWASMFlags
	cmd := &cobra.Command{
		Use:   "wasm FILE.wasm",
		Short: "Measure calls of a WebAssembly module",
		Long: `Submit a module as jobs of one task, one after the other, and measure the time
until each result arrives. The first job stores the module in the ring and
compiles it; the others name it by its hash. A reactor stays ready between
calls, while a command starts anew for each call.

With --peers N the first peer of a new ring of N real peers over loopback is
called. Without --peers the running peer is called.`,
		Example: "  peer bench wasm checksum.wasm --input 'sum this' --peers 1",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.peers < 0 || f.peers > maxCluster {
				return cli.Usage("peer bench wasm", "--peers must be from 0 to %d, not %d", maxCluster, f.peers)
			}
			if f.calls < 1 || f.calls > 1_000_000 {
				return cli.Usage("peer bench wasm", "--calls must be from 1 to 1000000, not %d", f.calls)
			}
			return benchWASM(cmd.Context(), c, args[0], f)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.peers, "peers", 0, "number of peers of a new ring; 0 uses the running peer")
	flags.IntVar(&f.calls, "calls", 2000, "calls to measure, one after the other")
	flags.StringVar(&f.input, "input", "", "input of each call: a file, - or a text")
	return cmd
}

// benchWASM measures calls of the module in the file path.
func benchWASM(ctx context.Context, c *cli.Console, path string, f benchWASMFlags) error {
	module, err := cli.ReadModule(path)
	if err != nil {
		return err
	}
	input, text, err := c.ReadInput(f.input)
	if err != nil {
		return err
	}
	if text {
		input = []byte(f.input)
	}
	return runBench(ctx, c, cluster.Settings{Peers: f.peers}, bench.Module{
		Code: module, Input: input, Calls: f.calls, Outcome: cli.JobOutcome, Report: c.Progress,
	}, printBenchWASM)
}

// printBenchWASM prints the figures.
func printBenchWASM(_ *cli.Console, out io.Writer, doc bench.ModuleDoc) {
	fmt.Fprintf(out, "%s, called through the %s; a module of %d bytes\n", cli.Count(doc.Peers, "peer"), doc.Via, doc.ModuleBytes)
	fmt.Fprintf(out, "the first call: %.1f ms\n", doc.FirstMS)
	fmt.Fprintf(out, "%s after it: p50 %s, p99 %s, %.0f a second\n", cli.Count(doc.Calls, "call"), cli.Micros(doc.P50us), cli.Micros(doc.P99us), doc.CallsS)
}
