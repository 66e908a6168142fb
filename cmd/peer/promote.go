package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// promoteCommand returns the command `peer promote`.
func promoteCommand(c *cli.Console) *cobra.Command {
	var inviter bool
	cmd := &cobra.Command{
		Use:   "promote PEER...",
		Short: "Say that peers are servers, which are meant to stay",
		Long: `Say that peers of the ring are servers: machines that are meant to stay. A
server gets votes as soon as it has its copies, where other peers wait for up to
a day. So a ring of three servers can do without any one of them at once. If two
of them vanish together, keys are unavailable until one is back. So do not
promote laptops, or machines that run for one job.

Name the peers as peer peers shows them. In a closed ring, run the command at an
inviter. A peer cannot promote itself, unless its home has the ring's key. To
let new peers join as servers, use peer invite --server.

With --inviter the peers may also invite others. That needs ring.key in this
home, and only peer revoke ends it.`,
		Example: "  peer promote bob cyd\n  peer promote --inviter bob",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				p, err := cl.Promote(ctx, client.PromoteSpec{Peers: args, Inviter: inviter})
				if err != nil {
					return err
				}
				return c.Print(p, func(out io.Writer) { printPromotion(c, out, p) })
			})
		},
	}
	cmd.Flags().BoolVar(&inviter, "inviter", false, "also let the peers invite others; needs the ring's key")
	return cmd
}

// demoteCommand returns the command `peer demote`.
func demoteCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "demote PEER...",
		Short: "Take back that peers are servers",
		Long: `Take back that peers are servers. Their time in the ring then decides which keys
they keep, as for any other peer. They keep the votes that no older peer can
take over; peer leave gives up all. An inviter stays an inviter.

In a closed ring, run the command at an inviter.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				p, err := cl.Demote(ctx, args...)
				if err != nil {
					return err
				}
				return c.Print(p, func(out io.Writer) { printPromotion(c, out, p) })
			})
		},
	}
}

// printPromotion prints what each peer is now.
func printPromotion(c *cli.Console, out io.Writer, p client.Promotion) {
	for _, peer := range p.Peers {
		what := "is no server"
		if peer.Server {
			what = "is a server"
		}
		if peer.Inviter {
			what += ", and may invite"
		}
		fmt.Fprintln(out, cli.Visible(cli.PeerNames{peer.ID: peer.Name}.Name(peer.ID)), what)
	}
	if p.Told < p.Of {
		c.Note("%d of %s have confirmed it; the others hear of it by gossip", p.Told, cli.Count(p.Of, "peer"))
	}
}
