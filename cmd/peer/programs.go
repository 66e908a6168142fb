package main

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// programsCommand returns the command `peer programs`.
func programsCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "programs",
		Short: "List the programs that peers offer",
		Long: `List the programs that peers offer, with a row for each peer that may submit
them. PEERS is how many peers run it. The program any stands for any command.
peer doctor names the entries that cannot run.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				offers, err := cl.Programs(ctx)
				if err != nil {
					return err
				}
				return c.Print(offers, func(out io.Writer) {
					if len(offers) == 0 {
						c.Note("no peer offers a program: see peer run --allow-from, and [program.NAME] in config.toml")
						return
					}
					t := cli.NewTable("PROGRAM", "PEERS\t", "FROM", "ID")
					for _, o := range offers {
						t.Row(cli.Visible(o.Program), o.Peers, cli.Visible(cli.PeerNames{o.From: o.FromName}.Name(o.From)), cli.Visible(o.From))
					}
					t.Write(c, out)
				})
			})
		},
	}
}
