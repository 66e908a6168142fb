package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// sqlResultCommand returns the command `peer sql result`.
func sqlResultCommand(c *cli.Console) *cobra.Command {
	f := sqlFlags{memory: 1 << 30}
	cmd := &cobra.Command{
		Use:   "result ID",
		Short: "Wait for a durable query, and print its result",
		Long: `Wait for the result of a query that was started with --durable, and print it as
peer sql does, in the time zone of the query.

Any peer of the ring has it, for a week. peer job show and peer job cancel
accept the same ID.`,
		Example: "  peer sql result 62a20cf3f3ccb2783d36999600637ea6 --out large.parquet",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := f.choose(c)
			if err != nil {
				return err
			}
			q := sql.Question{Memory: int64(f.memory), Out: f.format}
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				peers := newQueryPeers(c)
				if peers.job.id, err = fullID(ctx, cl, args[0]); err != nil {
					return err
				}
				a, err := sql.Resume(ctx, q, func(ctx context.Context, folder string) (join string, files []string, err error) {
					join, files, err = cl.KeptParts(ctx, peers.job.id, folder, peers.progress)
					peers.ended = time.Now()
					return join, files, err
				})
				c.Progress("")
				if err != nil {
					return peers.job.waitedFor(sqlError(err))
				}
				defer a.Close()
				report := peers.report(a)
				if !c.JSON {
					report.tell(c, "row")
				}
				return giveRows(cmd.Context(), c, a, &f.sqlOutput, report)
			})
		},
	}
	f.addFlags(cmd.Flags())
	cmd.Flags().Var(&f.memory, "memory", "memory limit of the engine; it uses temporary files beyond that")
	return cmd
}
