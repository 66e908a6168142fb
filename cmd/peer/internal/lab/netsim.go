package lab

import (
	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

// NetsimCommand returns the command `peer netsim`.
func NetsimCommand(c *cli.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "netsim",
		Short: "Simulate many peers on this machine",
	}
	cmd.AddCommand(netsimClusterCommand(c), netsimModelCommand(c), netsimSitesCommand(c))
	return cmd
}
