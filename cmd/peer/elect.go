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

// electCommand returns the command `peer elect`.
func electCommand(c *cli.Console) *cobra.Command {
	var ttl time.Duration
	var follow bool
	cmd := &cobra.Command{
		Use:   "elect NS/NAME [VALUE [-- CMD ARGS...]]",
		Short: "Run a command while being the leader, or show the leader",
		Long: `Stand for election with a value that others can see, such as an address, and run
CMD while leading. Without CMD the command leads until it is interrupted.
Otherwise it works as peer lock.

Without VALUE the command prints the value of the present leader. With --follow
it also prints a line for each later leader, and an empty line while nobody
leads. This also shows the holder of a lock.`,
		Example: "  peer elect jobs/head $(hostname):8080 -- ./serve\n  peer elect jobs/head\n  peer elect jobs/head --follow",
		Args:    oneAndCommand(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			own := len(args)
			if dash := cmd.ArgsLenAtDash(); dash >= 0 {
				own = dash
			}
			switch {
			case own == 1 && (own < len(args) || ttl != 0):
				return cli.Usage("peer elect", "peer elect needs a VALUE to stand for election")
			case own == 1:
				return showLeaders(cmd.Context(), c, args[0], follow)
			case follow:
				return cli.Usage("peer elect", "--follow shows who leads: it goes without VALUE")
			}
			return holdLock(cmd.Context(), c, args[0], args[2:], func(ctx context.Context, cl *client.Client) (*client.Lock, error) {
				return cl.Elect(ctx, args[0], []byte(args[1]), client.WithTTL(ttl))
			})
		},
	}
	cmd.Flags().DurationVar(&ttl, "ttl", 0, "time after which another peer can lead if this one is lost, 1s to 24h; default: 15s")
	cmd.Flags().BoolVar(&follow, "follow", false, "also show each later leader")
	return cmd
}

// showLeaders shows who leads an election, and with follow also all who come after.
func showLeaders(ctx context.Context, c *cli.Console, name string, follow bool) error {
	show := func(l client.Leader) error {
		doc := struct {
			Election string `json:"election"`
			Value    []byte `json:"value"`
			Token    string `json:"token"` // empty: nobody leads
		}{Election: name, Value: l.Value}
		if l.Token.Revision > 0 {
			doc.Token = l.Token.String()
		}
		return c.Print(doc, func(out io.Writer) { fmt.Fprintln(out, cli.Visible(string(l.Value))) })
	}
	if !follow {
		return c.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
			l, err := cl.Leader(ctx, name)
			if err != nil {
				return err
			}
			return show(l)
		})
	}
	return c.WithFollowingClient(ctx, func(ctx context.Context, cl *client.Client) error {
		for l, err := range cl.Leaders(ctx, name) {
			if err == nil {
				err = show(l)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
