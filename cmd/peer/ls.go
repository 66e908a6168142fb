package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// lsPage is how many keys are requested at once. A peer returns no more.
const lsPage = 4096

// lsCommand returns the command `peer ls`.
func lsCommand(c *cli.Console) *cobra.Command {
	var registers bool
	cmd := &cobra.Command{
		Use:   "ls [PREFIX]",
		Short: "List keys",
		Long: `List keys, one per line. Keys with control characters, such as line breaks, keys
that are not UTF-8, and keys that begin with a double quote are printed as
quoted Go strings: "a\nb". With -o json all keys in UTF-8 are printed as they
are. Only clients of etcd can put others, whose bytes are then in key_base64.

With --registers the command lists the registers that have a value, as peer put
--if-version sets them. -o json adds their values, versions and times of expiry.`,
		Example: "  peer ls photos/\n  peer ls --registers locks/",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			prefix := ""
			if len(args) == 1 {
				prefix = args[0]
			}
			if registers {
				return lsRegisters(cmd.Context(), c, prefix)
			}
			out := bufio.NewWriter(c.Out)
			err := c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				after := ""
				for {
					keys, err := keysAfter(ctx, c, cl, prefix, after)
					if err != nil {
						return err
					}
					for _, key := range keys {
						if err := printKey(c, out, key); err != nil {
							return err
						}
					}
					if len(keys) < lsPage {
						return nil
					}
					after = keys[len(keys)-1]
				}
			})
			if flushErr := out.Flush(); err == nil {
				err = flushErr
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&registers, "registers", false, "list registers instead of keys")
	return cmd
}

// keysAfter returns the next page of keys. --timeout is for one page, not for the whole list.
func keysAfter(ctx context.Context, c *cli.Console, cl *client.Client, prefix, after string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return cl.List(ctx, prefix, after, lsPage)
}

// printKey writes a key on a line of its own.
func printKey(c *cli.Console, out *bufio.Writer, key string) error {
	if !c.JSON {
		_, err := fmt.Fprintln(out, cli.Quoted(key))
		return err
	}
	return json.NewEncoder(out).Encode(struct {
		Key    string `json:"key"`
		Base64 string `json:"key_base64,omitempty"`
	}{key, wire.Key(key).Base64()})
}
