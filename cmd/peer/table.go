package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// tableCommand returns the command `peer table`.
func tableCommand(c *cli.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "table",
		Short: "Manage and read the tables of the ring",
	}
	cmd.AddCommand(tableListCommand(c), tableShowCommand(c), tableNewCommand(c), tableKeepCommand(c), tableReadCommand(c), tableRefreshCommand(c), tableDropCommand(c))
	return cmd
}

// tableListCommand returns the command `peer table ls`.
func tableListCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List all tables",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				list, err := cl.Tables(ctx)
				if err != nil {
					return err
				}
				return c.Print(list, func(out io.Writer) {
					t := cli.NewTable("TABLE", "EVENTS\t", "SIZE\t", "KEEPS")
					for _, info := range list {
						switch {
						case info.Damaged:
							t.Row(info.Name, "", "", "damaged")
						case info.Problem != "":
							t.Row(info.Name, "", "", "cannot be read")
						case info.Made != nil:
							size := "" // an earlier release did not note it
							if info.Bytes > 0 {
								size = cli.ByteCount(info.Bytes)
							}
							t.Row(info.Name, info.Made.Rows, size, "materialised at "+info.Made.Made.Local().Format("2006-01-02 15:04"))
						default:
							t.Row(info.Name, info.Next-info.First, cli.ByteCount(info.Bytes), keeps(info.TableKeep))
						}
					}
					t.Write(c, out)
					for _, info := range list {
						if info.Problem != "" {
							fmt.Fprintln(out, cli.Visible(info.Problem))
						}
						if info.Fix != "" {
							fmt.Fprintf(out, "fix: %s\n", cli.Visible(c.AddHome(info.Fix)))
						}
					}
				})
			})
		},
	}
}

// keeps says in words what a table keeps.
func keeps(k client.TableKeep) string {
	switch {
	case k.Age > 0 && k.Size > 0:
		return fmt.Sprintf("%s, at most %s", shortDuration(k.Age), cli.ByteCount(k.Size))
	case k.Age > 0:
		return shortDuration(k.Age)
	case k.Size > 0:
		return "at most " + cli.ByteCount(k.Size)
	}
	return "all"
}

// shortDuration returns a duration in days if it has only those.
func shortDuration(d time.Duration) string {
	if days := d / (24 * time.Hour); days > 0 && d%(24*time.Hour) == 0 {
		return cli.Count(int(days), "day")
	}
	return d.String()
}

// printTableInfo shows the state of a table.
func printTableInfo(c *cli.Console, info client.TableInfo) error {
	return c.Print(info, func(out io.Writer) {
		where := "none"
		if info.Next > info.First {
			where = fmt.Sprintf("%d, from %d to %d", info.Next-info.First, info.First, info.Next-1)
		}
		cli.Fields(out, "table", info.Name, "events", where, "size", cli.ByteCount(info.Bytes)+" at each replica", "keeps", keeps(info.TableKeep))
	})
}

// tableShowCommand returns the command `peer table show`.
func tableShowCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "show TABLE",
		Short: "Show the size and limits of a table",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				info, err := cl.TableInfo(ctx, args[0])
				if err != nil {
					return err
				}
				if info.Made != nil {
					return printMaterialised(c, *info.Made)
				}
				return printTableInfo(c, info)
			})
		},
	}
}

// tableNewCommand returns the command `peer table new`.
func tableNewCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "new TABLE",
		Short: "Create an empty table",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				info, err := cl.MakeTable(ctx, args[0])
				if err != nil {
					return err
				}
				return printTableInfo(c, info)
			})
		},
	}
}

// tableKeepCommand returns the command `peer table keep`.
func tableKeepCommand(c *cli.Console) *cobra.Command {
	var age time.Duration
	var bytes cli.Size
	cmd := &cobra.Command{
		Use:   "keep TABLE {--age AGE | --size SIZE}",
		Short: "Limit the age or size of a table",
		Long: `Set how long, and how much, a table keeps. Events beyond these limits are
deleted at once, and from then on within about a minute, the oldest first.
Without a flag its limit stays as it is; 0 removes the limit. The size is that
of the compressed events at each replica.`,
		Example: "  peer table keep clicks --age 7d\n  peer table keep clicks --size 1GiB --age 0",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			changed := func(flag string) bool { return c.IsSet(cmd, flag) }
			if !changed("age") && !changed("size") {
				return cli.Usage("peer table keep", "say what to keep: --age 7d, --size 1GiB or both")
			}
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				info, err := cl.TableInfo(ctx, args[0])
				if err != nil {
					return err
				}
				keep := info.TableKeep
				if changed("age") {
					keep.Age = age
				}
				if changed("size") {
					keep.Size = int64(bytes)
				}
				if info, err = cl.KeepTable(ctx, args[0], keep); err != nil {
					return err
				}
				return printTableInfo(c, info)
			})
		},
	}
	cmd.Flags().DurationVar(&age, "age", 0, "longest time to keep an event; 0 is for ever")
	cmd.Flags().Var(&bytes, "size", "largest size of the table's events; 0 is no limit")
	return cmd
}

// tableReadCommand returns the command `peer table read`.
func tableReadCommand(c *cli.Console) *cobra.Command {
	spec, last := client.ReadTableSpec{}, int64(0)
	cmd := &cobra.Command{
		Use:   "read TABLE",
		Short: "Print the events of a table",
		Long: `Print the events of a table, one per line, in the order that all readers see. -o
json adds their positions. To resume later, pass the last position plus 1 to
--from.`,
		Example: "  peer table read clicks > clicks.jsonl\n  peer table read clicks --last 10 --follow\n  peer table read clicks --from 12345 -o json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			spec.Table = args[0]
			counted := c.IsSet(cmd, "last")
			if counted && (spec.From != 0 || last < 0) {
				return cli.Usage("peer table read", "--last takes a number of events, and goes without --from")
			}
			withClient := c.WithPatientClient
			if spec.Follow {
				withClient = c.WithFollowingClient
			}
			return withClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				if counted {
					info, err := cl.TableInfo(ctx, spec.Table)
					if err != nil {
						return err
					}
					spec.From = max(info.First, info.Next-last)
				}
				err := printTableEvents(ctx, c, cl, spec)
				if spec.Follow && errors.Is(err, context.DeadlineExceeded) {
					return nil // --timeout says for how long to follow
				}
				return err
			})
		},
	}
	cmd.Flags().Int64Var(&spec.From, "from", 0, "start at this `position`; 0 is the oldest event")
	cmd.Flags().Int64Var(&last, "last", 0, "start with the last `N` events")
	cmd.Flags().BoolVar(&spec.Follow, "follow", false, "wait for new events, and print them too")
	return cmd
}

// printTableEvents writes events as they come.
func printTableEvents(ctx context.Context, c *cli.Console, cl *client.Client, spec client.ReadTableSpec) (err error) {
	present := int64(0) // position of the last stored event; each later one is flushed at once
	if spec.Follow {
		info, err := cl.TableInfo(ctx, spec.Table)
		if err != nil {
			return err
		}
		present = info.Next - 1
	}
	out := bufio.NewWriterSize(c.Out, 64<<10)
	defer func() { err = errors.Join(err, out.Flush()) }()
	lines := json.NewEncoder(out)
	for e, err := range cl.ReadTable(ctx, spec) {
		switch {
		case err != nil:
			return err
		case c.JSON:
			err = lines.Encode(struct {
				Position int64           `json:"position"`
				Event    json.RawMessage `json:"event"`
			}{e.Position, e.Data})
		default:
			_, _ = out.Write(e.Data) // an error comes again with the next write
			err = out.WriteByte('\n')
		}
		if err == nil && spec.Follow && e.Position >= present {
			err = out.Flush()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tableDropCommand returns the command `peer table drop`.
func tableDropCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "drop TABLE",
		Short: "Delete a table",
		Long: `Delete a table with all its events or rows, for good. The command is refused
while a stream reads or writes the table: stop the stream first. A later append
creates a new table of that name.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				if err := cl.DropTable(ctx, args[0]); err != nil {
					return err
				}
				c.Note("dropped table %s", cli.Visible(args[0]))
				return nil
			})
		},
	}
}
