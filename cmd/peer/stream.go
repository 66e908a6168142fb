package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
)

// streamCommand returns the command `peer stream`.
func streamCommand(c *cli.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "stream",
		Short: "Run SQL queries on a table continuously",
	}
	cmd.AddCommand(streamRunCommand(c), streamListCommand(c), streamStopCommand(c))
	return cmd
}

// streamRunCommand returns the command `peer stream run`.
func streamRunCommand(c *cli.Console) *cobra.Command {
	spec := client.StreamSpec{Delay: 10 * time.Second}
	cmd := &cobra.Command{
		Use:   "run QUERY",
		Short: "Start a continuous query",
		Long: `Run an SQL query on each time window of a table of events (peer append), until
you stop the stream. The results are appended to another table. The ring runs
the stream, and this command returns at once. If the stream's peer dies, another
one continues it. Peers need the program peer-sql for that.

In the query, window(1 minute) sets the length of a window, and window(1 minute,
every 10 seconds) makes windows overlap. Windows use the time in the event. The
result of a window appears once, --delay after the window's end. Later events go
to a separate table, with the reason. A window on which the query fails is set
aside, and later ones appear.

If the table after --into has results, the stream continues after them, and
counts the windows again that were set aside. So you can stop a stream, fix its
query or its flags, and run it again: no window appears twice.

Names in single quotes are files, which are read once, when the stream begins.`,
		Example: "  peer stream run \"select page, count(*) as n from clicks group by page, window(1 minute)\" --into counts\n  peer table read counts --follow",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			spec.Question = args[0]
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				info, err := startStream(ctx, c, cl, spec)
				if err != nil {
					return sqlError(err)
				}
				return c.Print(info, func(out io.Writer) {
					fmt.Fprintf(out, "the stream %s runs; peer table read %[1]s --follow shows its results\n", cli.Visible(info.Into))
					if info.Continues {
						fmt.Fprintln(out, "it continues after the last window of that table; earlier results stay as they are")
					}
				})
			})
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&spec.Into, "into", "", "`table` for the results, and name of the stream; default: the name of the source table with _windows")
	flags.StringVar(&spec.Late, "late", "", "`table` for events that are late or do not fit; default: the name after --into with _late")
	flags.DurationVar(&spec.Delay, "delay", spec.Delay, "how long after its time an event may arrive")
	flags.StringVar(&spec.Time, "time", "", "`column` with the time of an event; default: the only column with times")
	flags.StringArrayVar(&spec.Text, "text", nil, "`column` to read as text, whatever it looks like; may be repeated")
	flags.StringArrayVar(&spec.Types, "type", nil, "type of a `column`, as COLUMN=TYPE[:FORMAT], such as day=date:%d.%m.%y or amount=number; may be repeated")
	flags.StringArrayVar(&spec.Null, "null", nil, "`text` that stands for a missing value, such as n/a; may be repeated")
	flags.StringVar(&spec.Dates, "dates", "", "order of dates: dmy or mdy; settles dates such as 01/02/2024")
	flags.StringVar(&spec.Decimal, "decimal", "", "decimal separator: point or comma; settles numbers such as 1.234")
	flags.StringVar(&spec.TimeZone, "time-zone", "", "time `zone` in which days, weeks and months begin, such as Europe/Berlin; default: UTC")
	return cmd
}

// startStream starts a stream whose query may join files of this machine.
func startStream(ctx context.Context, c *cli.Console, cl *client.Client, spec client.StreamSpec) (client.StreamInfo, error) {
	return query.StartStream(ctx, cl, spec, query.StreamOptions{
		Note: func(text string) { c.Note("%s", cli.Visible(text)) },
		Copy: func(ctx context.Context, q *live.Question, engine live.Engine, name string) ([]string, error) {
			files, err := q.Copy(ctx, engine, name, c.In)
			if err != nil {
				c.Detour = "writes a copy for the stream to join: " + cli.ShellLine("peer", "sql", "from '"+strings.ReplaceAll(name, "'", "''")+"'", "--out", "copy.parquet")
			}
			return files, err
		},
	})
}

// streamStopCommand returns the command `peer stream stop`.
func streamStopCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "stop STREAM",
		Short: "Stop a stream, and keep its tables",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				if err := cl.StopStream(ctx, args[0]); err != nil {
					return err
				}
				return c.Print(struct {
					Stopped string `json:"stopped"`
				}{args[0]}, func(out io.Writer) {
					fmt.Fprintf(out, "%s has ended; its tables stay, and peer stream run continues it\n", cli.Visible(args[0]))
				})
			})
		},
	}
}
