package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// countCommand returns the command `peer count`.
func countCommand(c *cli.Console) *cobra.Command {
	by := int64(1)
	cmd := &cobra.Command{
		Use:   "count KEY",
		Short: "Add to the number in a register",
		Long: `Add 1, or the number after --by, to the number in the register of a key, and
print the sum. A register without a value counts as 0. Concurrent additions are
all counted, each once. --by 0 only prints the number.

After the error outcome-unknown, the number may or may not have been added: read
it before you add again.`,
		Example: "  peer count visits\n  peer count stock/apples --by=-3\n  peer get visits --register",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				sum, err := cl.Count(ctx, args[0], by)
				if err != nil {
					return err
				}
				doc := struct {
					Key   string `json:"key"`
					Count int64  `json:"count"`
				}{args[0], sum}
				return c.Print(doc, func(out io.Writer) { fmt.Fprintln(out, sum) })
			})
		},
	}
	cmd.Flags().Int64Var(&by, "by", 1, "add this `number`")
	return cmd
}
