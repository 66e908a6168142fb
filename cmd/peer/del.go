package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// delCommand returns the command `peer del`.
func delCommand(c *cli.Console) *cobra.Command {
	w := cli.NewWriteLevel()
	var register bool
	var version uint64
	cmd := &cobra.Command{
		Use:   "del KEY",
		Short: "Delete a key",
		Long: `Delete a key. Deleting a key that does not exist succeeds.

With --register the command deletes the register of the key, and with
--if-version only if it still has that version, as peer put --if-version printed
it. So the holder of a lock releases only its own. If the register is set again,
its versions continue from there.`,
		Example: "  peer del greeting\n  peer del leader --if-version 3\n  peer del leader --register",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			expects := c.IsSet(cmd, "if-version")
			switch {
			case (register || expects) && w.Value != "":
				return cli.Usage("peer del", "--w does not go with registers: a majority of its replicas stores each change")
			case (register || expects) && cmd.Flags().Changed("token"):
				return cli.Usage("peer del", "--token does not go with registers: they are not in namespaces that have locks")
			case expects:
				return delRegister(cmd.Context(), c, args[0], version)
			case register:
				return delRegister(cmd.Context(), c, args[0], client.AnyVersion)
			}
			token, err := lockToken(c, cmd, args[0])
			if err != nil {
				return err
			}
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				receipt, err := cl.Delete(ctx, args[0], client.WithW(client.Level(w.Value)), client.WithToken(token))
				if err != nil {
					return err
				}
				return printReceipt(c, "deleted", receipt)
			})
		},
	}
	cmd.Flags().Var(w, "w", "replicas to wait for: one, quorum, all, or sloppy (see peer put); the default is the namespace's setting, or else quorum")
	tokenFlag(cmd)
	cmd.Flags().BoolVar(&register, "register", false, "delete the register of the key")
	cmd.Flags().Uint64Var(&version, "if-version", 0, "delete the register of the key only if it has this version")
	return cmd
}
