package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// grantCommand returns the command `peer grant`.
func grantCommand(c *cli.Console) *cobra.Command {
	var spec client.GrantSpec
	cmd := &cobra.Command{
		Use:   "grant PEER",
		Short: "Let another peer write in this peer's own namespace",
		Long: `Let another peer write in this peer's own namespace. Name the peer by its name
or ID, or the beginning or end of the ID.

The namespace @ID belongs to the peer with that ID. Values there are signed by
the owner or by a peer with a grant, and every peer checks the signature.
--revoke takes a grant back. The other peer learns this within a minute; if it
ignores that, it can write until the grant expires. What it has written stays.`,
		Example: "  peer put @ID/motd hello\n  peer grant PEER --expires 24h",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			spec.Peer = args[0]
			if spec.Expires <= 0 {
				return cli.Usage("peer grant", "--expires must be more than 0, not %v", spec.Expires)
			}
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				g, err := cl.Grant(ctx, spec)
				if err != nil {
					return err
				}
				return c.Print(g, func(out io.Writer) { printGrant(out, g) })
			})
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&spec.Expires, "expires", 7*24*time.Hour, "how long the peer may write")
	flags.BoolVar(&spec.Revoke, "revoke", false, "take the grant back")
	return cmd
}

// printGrant prints who may write until when, or that the grant was taken back.
func printGrant(out io.Writer, g client.Grant) {
	if g.Revoked {
		fmt.Fprintf(out, "%s has lost its grant: it learns this within a minute; if it ignores that, the grant ends when it expires\n", g.Peer)
		return
	}
	fmt.Fprintf(out, "%s may write in %s until %s\n", g.Peer, g.Namespace, g.Expires.Local().Format(time.DateTime))
}
