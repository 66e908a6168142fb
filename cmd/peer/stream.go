package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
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
					return err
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

// startStream checks a stream as far as that is possible here, and starts it.
func startStream(ctx context.Context, c *cli.Console, cl *client.Client, spec client.StreamSpec) (info client.StreamInfo, err error) {
	q, err := live.Parse(spec.Question)
	if err != nil {
		return info, liveError(err)
	}
	note, err := q.Reach()
	if err != nil {
		return info, liveError(err)
	}
	spec.Table, spec.Into = q.Table, cmp.Or(spec.Into, q.Table+"_windows")
	if q.Table == spec.Into || q.Table == spec.LateTable() || q.Table == spec.FailedTable() {
		return info, cli.Usage("peer stream run", "--into and --late name other tables than the one that is read")
	}
	options := tabular.Options{Text: spec.Text, Types: spec.Types, Null: spec.Null, Dates: spec.Dates, Decimal: spec.Decimal}
	if err := q.Configure(spec.TimeZone, options); err != nil {
		return info, &client.Error{Code: client.CodeUsage, Message: err.Error(), Fix: client.AsError(liveError(err)).Fix}
	}
	folder, err := os.MkdirTemp("", "peer-stream-")
	if err != nil {
		return info, err
	}
	defer os.RemoveAll(folder)
	files := make(map[string][]string)
	engine := live.Engine{Folder: folder, Files: func(name string) ([]string, error) { return files[name], nil }}
	for _, name := range q.Files {
		if files[name], err = q.Copy(ctx, engine, name, c.In); err != nil {
			c.Detour = "writes a copy for the stream to join: " + cli.ShellLine("peer", "sql", "from '"+strings.ReplaceAll(name, "'", "''")+"'", "--out", "copy.parquet")
			return info, liveError(err)
		}
	}
	if spec.Time, err = checkStream(ctx, c, cl, spec, q, engine); err != nil {
		return info, err
	}
	if spec.Files, err = upload(ctx, cl, files); err == nil {
		info, err = cl.StartStream(ctx, spec)
	}
	if err != nil {
		for _, keys := range spec.Files {
			for _, key := range keys {
				_, _ = cl.Delete(ctx, key) // the first error counts
			}
		}
	} else if note != "" {
		c.Note("note: %s", note)
	}
	return info, err
}

// checkStream runs the query of a stream on some events of its table. It returns the column that has their time.
func checkStream(ctx context.Context, c *cli.Console, cl *client.Client, spec client.StreamSpec, q *live.Question, engine live.Engine) (string, error) {
	first, last, err := sampleEvents(ctx, cl, q.Table)
	if err != nil {
		return "", err
	}
	if err := q.Study(ctx, engine); err != nil && !errors.Is(err, sql.ErrNoEngine) {
		return "", liveError(err)
	}
	columns, err := live.Learn(q, first, spec.Time, spec.Text)
	if err != nil {
		return "", liveError(err)
	}
	var values *live.Misfit
	switch err := q.Prove(ctx, engine, columns, append(first, last...)); {
	case errors.As(err, &values):
		c.Note("the query fails on some events, and their windows will be set aside: %s", cli.Visible(values.Problem))
	case errors.Is(err, sql.ErrNoEngine):
		c.Note("peer-sql is not installed here, so the query was not checked; peer stream ls shows whether it runs")
	case len(first) == 0 && lacksColumn(err):
		c.Note("%s has no events yet, so the columns of the query were not checked; peer stream ls shows whether it runs", cli.Visible(q.Table))
	case err != nil:
		return "", liveError(err)
	}
	return columns.Time, nil
}

// lacksColumn reports whether the engine has refused a query for a column that it does not know.
func lacksColumn(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "Referenced column") || strings.Contains(err.Error(), "does not have a column"))
}

// sampleEvents returns the first and the last events of a table. A stream learns its columns from the first; the last may have more columns.
func sampleEvents(ctx context.Context, cl *client.Client, table string) (first, last [][]byte, err error) {
	const most = 1000
	read := func(from int64) (list [][]byte, err error) {
		for e, err := range cl.ReadTable(ctx, client.ReadTableSpec{Table: table, From: from}) {
			if err != nil {
				return nil, err
			}
			if list = append(list, e.Data); len(list) == most {
				break
			}
		}
		return list, nil
	}
	first, err = read(0)
	if errors.Is(err, client.ErrNotFound) {
		err = &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no table %s", table), Fix: "peer append " + table + " FILE (makes it)"}
	}
	if err != nil || len(first) < most {
		return first, nil, err
	}
	info, err := cl.TableInfo(ctx, table)
	if err != nil {
		return nil, nil, err
	}
	last, err = read(min(max(info.Next-most, info.First+most), info.Next))
	return first, last, err
}

// upload puts files into the ring, for whichever peer runs a stream. It returns their keys, also after an error.
func upload(ctx context.Context, cl *client.Client, files map[string][]string) (map[string][]string, error) {
	keys := make(map[string][]string)
	for name, paths := range files {
		for _, path := range paths {
			f, err := os.Open(path)
			if err != nil {
				return keys, err
			}
			key := fmt.Sprintf("stream-files/%016x.parquet", rand.Uint64())
			keys[name] = append(keys[name], key)
			_, err = cl.PutStream(ctx, key, f)
			if err = errors.Join(err, f.Close()); err != nil {
				return keys, fmt.Errorf("copy %s into the ring: %w", name, err)
			}
		}
	}
	return keys, nil
}

// liveError gives an error of package live its code.
func liveError(err error) error {
	var e *live.Error
	if errors.As(err, &e) {
		return &client.Error{Code: client.CodeBadQuestion, Message: e.Problem, Fix: e.Fix}
	}
	return sqlError(err)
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
