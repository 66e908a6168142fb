package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// weightCommand returns the command `peer weight`.
func weightCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "weight [PERCENT]",
		Short: "Show or change this peer's share of the keys",
		Long: `Show or change the weight of this peer: its share of the keys, in percent of an
ordinary peer's, from 1 to 800. The peer has one position in the ring for each
12.5, and at least one. Only the keys at the positions that it adds or drops
move, in the background; peer wait returns when they have. In a ring with no
more peers than replicas, each peer keeps all keys whatever its weight.

The weight survives a restart. The later change wins: --weight of peer run
counts again when it differs from that of the start before.`,
		Example: `  peer weight
  peer weight 200`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			call := func(ctx context.Context, cl *client.Client) (client.Weight, error) { return cl.Weight(ctx) }
			if len(args) > 0 {
				percent, err := strconv.Atoi(strings.TrimSuffix(args[0], "%"))
				if err != nil {
					return &client.Error{
						Code: client.CodeUsage, Message: fmt.Sprintf("weight: %q is not a whole number", args[0]),
						Fix: "peer weight 200 (for twice the share of an ordinary peer)",
					}
				}
				call = func(ctx context.Context, cl *client.Client) (client.Weight, error) { return cl.SetWeight(ctx, percent) }
			}
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				w, err := call(ctx, cl)
				if err != nil {
					return err
				}
				return c.Print(w, func(out io.Writer) {
					fmt.Fprintf(out, "weight %d: %s, %.1f%% of the ring\n", w.Weight, cli.Count(w.Positions, "position"), 100*w.Owns)
				})
			})
		},
	}
}
