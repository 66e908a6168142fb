package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// delCommand returns the command `peer del`.
func delCommand(c *cli.Console) *cobra.Command {
	w := cli.NewWriteLevel()
	var register, prefix, anyNamespace bool
	var version uint64
	cmd := &cobra.Command{
		Use:   "del KEY",
		Short: "Delete a key, or all keys with a prefix",
		Long: `Delete a key. Deleting a key that does not exist succeeds.

With --prefix the command deletes all plain keys that begin with KEY, and prints
how many. The prefix must name a namespace, as logs/ does, unless you add
--any-namespace. Registers stay, and a prefix that covers an ordered namespace or
a table is refused. This is not atomic: if it fails, run it again for the rest.

With --register the command deletes the register of the key, and with
--if-version only if it still has that version, as peer put --if-version printed
it. So the holder of a lock releases only its own. If the register is set again,
its versions continue from there.`,
		Example: "  peer del greeting\n  peer del --prefix logs/\n  peer del leader --if-version 3\n  peer del leader --register",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			expects := c.IsSet(cmd, "if-version")
			switch {
			case prefix && (register || expects || cmd.Flags().Changed("token")):
				return cli.Usage("peer del", "--prefix deletes plain keys, so it does not go with --register, --if-version or --token")
			case prefix:
				return delPrefix(cmd.Context(), c, client.DeletePrefixSpec{Prefix: args[0], AnyNamespace: anyNamespace, W: client.Level(w.Value)})
			case anyNamespace:
				return cli.Usage("peer del", "--any-namespace needs --prefix")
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
	cmd.Flags().BoolVar(&prefix, "prefix", false, "delete all plain keys that begin with KEY")
	cmd.Flags().BoolVar(&anyNamespace, "any-namespace", false, "with --prefix: allow a prefix that matches keys of several namespaces, or of none")
	cmd.Flags().BoolVar(&register, "register", false, "delete the register of the key")
	cmd.Flags().Uint64Var(&version, "if-version", 0, "delete the register of the key only if it has this version")
	return cmd
}

// delPrefix deletes the keys with a prefix. There may be many, so it has a time limit only if --timeout is given.
func delPrefix(ctx context.Context, c *cli.Console, spec client.DeletePrefixSpec) error {
	return c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
		deleted, err := cl.DeletePrefix(ctx, spec)
		if errors.Is(ctx.Err(), context.Canceled) && err != nil && !c.JSON { // the error will only say "interrupted"
			c.Warn("stopped after %d confirmed deletes, and more keys may be gone", deleted)
		}
		if err != nil {
			return err
		}
		return c.Print(map[string]any{"prefix": spec.Prefix, "deleted": deleted}, func(w io.Writer) {
			fmt.Fprintf(w, "deleted %s with the prefix %q\n", cli.Count(int(deleted), "key"), spec.Prefix)
		})
	})
}
