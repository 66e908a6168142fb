package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// nsGuardCommand returns the command `peer ns guard`.
func nsGuardCommand(c *cli.Console) *cobra.Command {
	var off bool
	cmd := &cobra.Command{
		Use:   "guard {NS | NS/PREFIX NS/LOCK | NS/PREFIX --off}",
		Short: "Protect keys by a lock: only its holder can write them",
		Long: `Protect all keys that begin with NS/PREFIX by a lock, in an ordered namespace. A
write to these keys needs the token of the lock, whichever program writes. peer
put, peer del and peer txn send it when they run under peer lock, or with
--token. If prefixes overlap, the longest one counts.

With the name of a namespace alone, the command lists its guards.`,
		Example: "  peer ns guard bank/safe/ bank/door\n  peer lock bank/door -- peer put bank/safe/gold 7\n  peer ns guard bank",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 && off {
				return cli.Usage("peer ns guard", "--off ends a guard: it goes without a lock")
			}
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				if len(args) == 1 && !off {
					return showGuards(ctx, c, cl, strings.TrimSuffix(args[0], "/"))
				}
				lock := ""
				if !off {
					lock = args[1]
				}
				if err := cl.Guard(ctx, args[0], lock); err != nil {
					return err
				}
				return c.Print(guardDoc{args[0], lock}, func(out io.Writer) {
					switch {
					case c.Quiet:
					case off:
						fmt.Fprintf(out, "anybody may write %s...\n", cli.Quoted(args[0]))
					default:
						fmt.Fprintf(out, "only the holder of %s may write %s...\n", cli.Quoted(lock), cli.Quoted(args[0]))
					}
				})
			})
		},
	}
	cmd.Flags().BoolVar(&off, "off", false, "remove the protection of this prefix")
	return cmd
}

// guardDoc is a guard as JSON.
type guardDoc struct {
	Prefix string `json:"prefix"`
	Lock   string `json:"lock"` // empty if the guard was removed
}

// showGuards prints the guards of a namespace: each prefix with the lock that its writers have to hold.
func showGuards(ctx context.Context, c *cli.Console, cl *client.Client, ns string) error {
	guards, err := cl.Guards(ctx, ns)
	if err != nil {
		return err
	}
	docs := []guardDoc{}
	for _, prefix := range slices.Sorted(maps.Keys(guards)) {
		docs = append(docs, guardDoc{prefix, guards[prefix]})
	}
	return c.Print(docs, func(out io.Writer) {
		t := cli.NewTable("PREFIX", "LOCK")
		for _, g := range docs {
			t.Row(cli.Quoted(g.Prefix), cli.Quoted(g.Lock))
		}
		t.Write(c, out)
	})
}
