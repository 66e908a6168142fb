package lab

import (
	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

// BenchCommand returns the command `peer bench`.
func BenchCommand(c *cli.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure the running peer, or a ring made for the purpose",
	}
	cmd.AddCommand(benchKVCommand(c), benchCallCommand(c), benchTaskCommand(c), benchLookupCommand(c), benchChooseCommand(c), benchUTSCommand(c), benchWASMCommand(c))
	return cmd
}
