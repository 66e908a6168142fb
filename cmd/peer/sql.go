package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
)

// sqlCommand returns the command `peer sql`.
func sqlCommand(c *cli.Console) *cobra.Command {
	f := sqlFlags{memory: 1 << 30, share: 1 << 30, move: 256 << 20}
	cmd := &cobra.Command{
		Use:   "sql {QUERY | --file FILE | --describe FILE}",
		Short: "Run an SQL query on files and tables",
		Long: `Run an SQL query on files. A name in single quotes is a file, or several files
with the same columns: CSV, JSON Lines, lines of text or Parquet, plain or
compressed with gzip or zstd. No peer needs to run. The engine is DuckDB, in a
separate program, peer-sql.

In a pattern, ** stands for any number of folders. '-' is standard input. A
folder such as year=2024 gives its files a column, and the column filename has
the name of each row's file.

If a peer runs in the home and the files are large, all peers of its ring that
have the engine share the work, provided that the rows stay the same.

With --durable another peer continues if this one dies, and the result stays in
the ring for a week: peer sql result fetches it at any peer. The files and
tables are copied into the ring first.

With --function the query can call the map and reduce functions of peer
mapreduce: words(line) returns a list of pairs with the fields key and value,
and total(key, list(value)) one text.

"create table NAME as QUERY" stores the rows as a materialised table of the
ring. "create table NAME partitioned by (COLUMN) as QUERY" also partitions it.
Peers join two tables without a shuffle if both are partitioned by the join key.

Days begin and times are printed in UTC, unless --time-zone names another zone.

Nothing is guessed. A column has a type if all its cells fit that type. If a row
does not fit, or a file can be read in two ways, the error names the line and
the flag that settles it. A column may look like numbers, dates or times, and
yet have cells that are none. A query that orders, compares or sums by it fails.

--type COLUMN=TYPE[:FORMAT] gives a column its type: text, boolean, number,
integer, double, date, time, timestamp, timestamp_ns or timestamptz. The format
of a number is point or comma. That of a date is dmy, mdy or like %d.%m.%y.`,
		Example: "  peer sql \"select region, sum(amount) from 'sales/*.csv' group by region\"\n  peer sql \"from 'log.txt.gz' where line like '%error%'\" --format lines --out errors.csv\n  peer sql \"select region, median(amount) from 'large/*.csv' group by region\" --durable --wait=false\n  peer sql --function words=words.wasm \"select w.key, count(*) from 'app.log', unnest(words(line)) as t(w) group by w.key\"\n  peer sql \"create table sales partitioned by (id) as from 'sales/*.csv'\"\n  peer sql --file report.sql --time-zone Europe/Berlin -o csv\n  peer sql --describe sales.csv",
		Args:    cobra.MaximumNArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return runSQL(cmd.Context(), c, args, f) },
	}
	cmd.AddCommand(sqlResultCommand(c))
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&f.file, "file", "f", "", "read the query from this `file`; - is standard input")
	flags.StringVar(&f.describe, "describe", "", "show the columns, types, encoding, separator and header of this `file`, and how each was found")
	flags.BoolVar(&f.explain, "explain", false, "show how the query would be distributed among peers, without running it")
	f.addFlags(flags)
	flags.StringVar(&f.bad, "bad", "", "write rows that do not fit to this `file`, and continue without them")
	flags.StringVar(&f.zone, "time-zone", "", "`name` of the zone in which days begin and times are printed, such as Europe/Berlin; UTC by default")
	flags.BoolVar(&f.durable, "durable", false, "keep the query and its result in the ring, so that another peer continues if this one dies")
	flags.BoolVar(&f.wait, "wait", true, "wait for the result; --wait=false needs --durable, and prints the ID of the job")
	flags.StringArrayVar(&f.functions, "function", nil, "WebAssembly `module` that the query calls as a function: NAME=FILE.wasm; may be repeated")
	flags.Var(&f.memory, "memory", "memory limit of the engine; it uses temporary files beyond that")
	flags.Var(&f.share, "share-from", "distribute a query among peers if its files have at least this size in `bytes`, as Parquet")
	flags.Var(&f.move, "move-from", "for a join, shuffle rows between peers if each table has at least this size in `bytes`, as Parquet")
	o := &f.options
	flags.StringVar(&o.Format, "format", "", "format of the files: csv, jsonl, lines or parquet; by default from their names")
	flags.StringVar(&o.Encoding, "encoding", "", "encoding of a text that is not UTF-8, such as windows-1252")
	flags.StringVar(&o.Separator, "separator", "", "separator of cells: , ; | tab or none")
	flags.StringVar(&o.Quote, "quote", "", `none if quotes have no special meaning in the file, backslash if \" is a quote within a cell`)
	flags.StringVar(&o.Header, "header", "", "number of the `line` with the column names, or none")
	flags.StringVar(&o.Totals, "totals", "", "rows of totals in a CSV file: skip leaves them out, count takes them as rows")
	flags.StringVar(&o.Decimal, "decimal", "", "decimal separator: point or comma; settles numbers such as 1.234")
	flags.StringVar(&o.Dates, "dates", "", "order of dates: dmy or mdy; settles dates such as 01/02/2024")
	flags.StringArrayVar(&o.Null, "null", nil, "`text` that stands for a missing value, such as n/a; may be repeated")
	flags.StringArrayVar(&o.Types, "type", nil, "type of a `column`, as COLUMN=TYPE[:FORMAT], such as day=date:%d.%m.%y or amount=number; may be repeated")
	flags.StringArrayVar(&o.Text, "text", nil, "`column` to read as text, whatever it looks like; may be repeated")
	return cmd
}

// runSQL does what the arguments and flags of `peer sql` ask for.
func runSQL(ctx context.Context, c *cli.Console, args []string, f sqlFlags) error {
	f.options.Note = cellNotes(c)
	if len(args) == 1 && args[0] == "-" && f.file == "" {
		args, f.file = nil, "-"
	}
	if f.file != "-" {
		f.stdin = c.In
	}
	if f.file != "" {
		if len(args) > 0 || f.describe != "" {
			return cli.Usage("peer sql", "--file has the query; leave the other query or --describe out")
		}
		query, err := readQuery(c, f.file)
		if err != nil {
			return err
		}
		args = []string{query}
	}
	switch {
	case printsRows(c) && (f.explain || f.describe != "" || !f.wait):
		return cli.Usage("peer sql", "-o %s is for the rows of a query, which --explain, --describe and --wait=false do not print", c.Output)
	case f.durable && (f.explain || f.describe != ""):
		return cli.Usage("peer sql", "--durable goes with a query that runs, not with --explain or --describe")
	case !f.wait && !f.durable:
		return cli.Usage("peer sql", "--wait=false leaves the result in the ring, which needs --durable")
	case !f.wait && f.out != "":
		return cli.Usage("peer sql", "--wait=false writes no rows; leave --out to: peer sql result")
	case len(args) == 1 && f.explain && f.describe+f.out+f.bad == "":
		return explainQuery(ctx, c, args[0], f)
	case f.explain:
		return cli.Usage("peer sql", "--explain needs a query, and does not run it: leave --describe, --out and --bad out")
	case len(args) == 1 && f.describe == "":
		return runQuery(ctx, c, args[0], f)
	case f.describe == "" || len(args) == 1:
		return cli.Usage("peer sql", "type a query, or --describe FILE")
	case f.out+f.bad != "" || len(f.functions) > 0:
		return cli.Usage("peer sql", "--out, --bad and --function go with a query, not with --describe")
	}
	f.options.Progress = readingProgress(c)
	t, err := sql.Describe(ctx, sql.Question{Options: f.options, Stdin: f.stdin}, f.describe)
	if c.Progress(""); err != nil {
		return sqlError(err)
	}
	return printDescription(c, f.describe, t)
}
