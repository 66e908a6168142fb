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

// revokeCommand returns the command `peer revoke`.
func revokeCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke PEER",
		Short: "Exclude a peer from this closed ring for good",
		Long: `Exclude a peer from this closed ring for good. Name it by its ID, or, if it is
in the ring, by its name or the beginning or end of its ID, as peer ring shows
them. Guests are listed by peer status, at the peer that admitted them. All
peers close their connections to it within a minute. Its keys have other
replicas, and get new ones automatically. If a majority of the voters of a shard
were revoked before that, the shard needs peer forget --force. So revoke one
peer at a time, and check peer status in between.

All earlier tokens become invalid, whichever inviter made them, since the peer
could use one to return under another name. Only tokens made with --for stay
valid. Make new tokens (peer invite) for peers that have not joined yet; members
need none.

An inviter can revoke the peers that inviters admitted. To revoke an inviter,
run the command where the ring's key is; everyone it admitted is excluded with
it.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				r, err := cl.Revoke(ctx, args[0])
				if err != nil {
					return err
				}
				return c.Print(r, func(out io.Writer) {
					fmt.Fprintf(out, "%s is excluded: %d of %s know, the others will within a minute\n", r.ID, r.Told, cli.Count(r.Of, "peer"))
					fmt.Fprintln(out, "all earlier tokens are invalid, except those made with --for: "+c.AddHome("peer invite")+" makes new ones")
					if r.Stranded > 0 {
						c.Note("warning: the majority of the voters is gone for %s: these keys are unavailable until you run %s with the peers that will not come back", cli.Count(r.Stranded, "shard"), c.AddHome("peer forget --force"))
					}
				})
			})
		},
	}
}

// rotateCommand returns the command `peer rotate`.
func rotateCommand(c *cli.Console) *cobra.Command {
	var overlap time.Duration
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Replace the key of this closed ring",
		Long: `Replace the key of this closed ring, for example after somebody may have seen
it. The command needs the present key, so run it at the peer that created the
ring. Members, inviters and tokens stay valid. Inviters that this peer does not
know, for example one made with a stolen key, are excluded at the end of the
overlap, with everyone they admitted.

The new key is in the file ring.key of the home: make a new copy of the files
there.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				r, err := cl.RotateKey(ctx, overlap)
				if err != nil {
					return err
				}
				return c.Print(r, func(out io.Writer) {
					fmt.Fprintf(out, "ring %s has a new key: %d of %s know, the others within a minute; it keeps %s\n",
						r.Ring, r.Told, cli.Count(r.Of, "peer"), cli.Count(r.Inviters, "inviter"))
					c.Note("the old key ends at %s; keep a copy of the new ring.key instead of it", r.Until.Local().Format(time.DateTime))
				})
			})
		},
	}
	cmd.Flags().DurationVar(&overlap, "overlap", 24*time.Hour, "how long the old key stays valid")
	return cmd
}
