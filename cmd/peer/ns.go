package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/namespace"
	"github.com/chorus-net/chorus/overlay/client"
)

// nsPage is how many namespaces are requested at once.
const nsPage = 100

// nsCommand returns the command `peer ns`.
func nsCommand(c *cli.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ns",
		Short: "Show and change the settings of namespaces",
	}
	cmd.AddCommand(nsListCommand(c), nsShowCommand(c), nsSetCommand(c), nsGuardCommand(c))
	return cmd
}

// nsListCommand returns the command `peer ns ls`.
func nsListCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the namespaces with settings",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all []client.Namespace
			err := c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				for after := ""; ; after = all[len(all)-1].Name {
					page, err := cl.Namespaces(ctx, after, nsPage)
					if all = append(all, page...); err != nil || len(page) < nsPage {
						return err
					}
				}
			})
			if err != nil {
				return err
			}
			if all == nil {
				all = []client.Namespace{}
			}
			return c.Print(all, func(out io.Writer) {
				titles := []string{"NAMESPACE"}
				for _, s := range namespace.Settings {
					title := strings.ToUpper(s.Heading())
					switch s.Field(new(client.Namespace)).(type) {
					case *int, *int64:
						title += "\t" // aligned to the right
					}
					titles = append(titles, title)
				}
				t := cli.NewTable(titles...)
				for _, ns := range all {
					row := []any{ns.Name}
					for _, s := range namespace.Settings {
						row = append(row, showSetting(s, ns))
					}
					t.Row(row...)
				}
				t.Write(c, out)
			})
		},
	}
}

// nsShowCommand returns the command `peer ns show`.
func nsShowCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "show NS",
		Short: "Show the settings of a namespace",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				ns, err := cl.Namespace(ctx, args[0])
				if err != nil {
					return err
				}
				return c.Print(ns, func(out io.Writer) {
					pairs := []any{"namespace", ns.Name}
					for _, s := range namespace.Settings {
						pairs = append(pairs, s.Heading(), showSetting(s, ns))
					}
					cli.Fields(out, pairs...)
				})
			})
		},
	}
}

// nsSetCommand returns the command `peer ns set`. Its flags are made from the list namespace.Settings.
func nsSetCommand(c *cli.Console) *cobra.Command {
	var ns client.Namespace
	cmd := &cobra.Command{
		Use:   "set NS --SETTING VALUE...",
		Short: "Change settings of a namespace",
		Long: `Change settings of a namespace. Settings that you do not name stay as they are.
They are the defaults for puts and gets of the namespace's keys. All peers apply
them within 5 s; a peer that cannot read them uses the last ones that it has
read. Existing keys keep their time to live.

--n is the number of replicas of each key. It can be set only before the first
key, and never changes. With --n 1 a key is lost with its peer.

--history says how long an ordered namespace keeps past revisions, for watches
and for clients of etcd. auto is 10 minutes, 100,000 revisions or 256 MiB of
writes, whichever ends first. manual keeps them until a client compacts. A time
needs its unit, as in 24h or 7d: a bare number counts revisions.`,
		Example: "  peer ns set sessions --ttl 24h\n  peer ns set ledger --w all --r one\n  peer ns set vault --n 5",
		Args:    cobra.ExactArgs(1),
	}
	var flags []string
	for _, s := range namespace.Settings {
		if s.Name != "" {
			settingFlag(cmd.Flags(), s.Field(&ns), s.Name, s.Usage)
			flags = append(flags, s.Name)
		}
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ns.Name = args[0]
		var set []string
		for _, name := range flags {
			if !c.IsSet(cmd, name) {
				continue
			}
			if err := namespace.Check(ns, name); err != nil {
				return cli.Usage("peer ns set", "--%v", err)
			}
			set = append(set, name)
		}
		if len(set) == 0 {
			return cli.Usage("peer ns set", "peer ns set needs at least one of --%s", strings.Join(flags, ", --"))
		}
		return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
			receipt, err := cl.ChangeNamespace(ctx, ns, set...)
			if err != nil {
				return err
			}
			if h, err := namespace.ParseHistory(ns.History); err == nil && h.Revisions > 0 && h.Revisions < fewRevisions {
				c.Warn("--history %[1]d keeps %[2]s, not hours; for hours write --history %[1]dh", h.Revisions, cli.Count(int(h.Revisions), "revision"))
			}
			return printReceipt(c, "set", receipt)
		})
	}
	return cmd
}

// fewRevisions is the --history below which the user may mean hours, as etcd's --auto-compaction-retention does.
const fewRevisions = 1000

// settingFlag adds the flag of a setting. to points to the field that the flag sets. An int64 is a number
// of bytes.
func settingFlag(flags *pflag.FlagSet, to any, name, usage string) {
	switch to := to.(type) {
	case *client.Level:
		level := cli.NewLevel()
		level.Chosen = func(word string) { *to = client.Level(word) }
		flags.Var(level, name, usage)
	case *time.Duration:
		flags.DurationVar(to, name, 0, usage)
	case *int:
		flags.IntVar(to, name, 0, usage)
	case *int64:
		flags.Var((*cli.Size)(to), name, usage)
	case *bool:
		flags.BoolVar(to, name, false, usage)
	case *string:
		flags.StringVar(to, name, "", usage)
	default:
		panic(fmt.Sprintf("no flags of type %T, which --%s needs", to, name))
	}
}

// showSetting returns a setting of a namespace as it is shown to people.
func showSetting(s namespace.Setting, ns client.Namespace) any {
	v := s.Show(ns)
	if bytes, ok := v.(int64); ok {
		return cli.ByteCount(bytes)
	}
	return v
}
