package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/overlay/client"
)

// createTable matches the beginning of a statement that creates a materialised table.
var createTable = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?is)^\s*create\s+(or\s+replace\s+)?table\s+(` + sqlName + `)(?:\s+(partitioned\s+by\s*\(.*?\)))?\s+as\s+`)
})

// partitionedBy matches how a table is partitioned: by a column, or by bucket(PARTS, COLUMN).
var partitionedBy = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?is)^partitioned\s+by\s*\(\s*(?:(` + sqlName + `)|bucket\s*\(\s*([1-9]\d{0,5})\s*,\s*(` + sqlName + `)\s*\))\s*\)$`)
})

// sqlName matches the name of a table or a column.
const sqlName = `"(?:[^"]|"")+"|[\pL_][\pL\pN_]*`

// plainName returns a name without its quotes.
func plainName(s string) string {
	if strings.HasPrefix(s, `"`) {
		return strings.ReplaceAll(s[1:len(s)-1], `""`, `"`)
	}
	return s
}

// makeTable creates a materialised table from the query that follows `create table NAME as`. It reports false if the statement is another one.
func makeTable(ctx context.Context, c *cli.Console, statement string, f sqlFlags) (bool, error) {
	statement = sql.Bare(statement)
	m := createTable().FindStringSubmatch(statement)
	if m == nil {
		return false, nil
	}
	if f.durable {
		return true, cli.Usage("peer sql", "--durable goes with a query, not with create table, whose rows stay in the ring anyway")
	}
	if f.out != "" || printsRows(c) {
		return true, cli.Usage("peer sql", "--out, -o csv and -o jsonl go with a query that prints its rows, not with create table")
	}
	if len(f.functions) > 0 {
		return true, cli.Usage("peer sql", "--function goes with a query that prints its rows, not with create table, since a refresh would run the query without the function")
	}
	saved := saveOptions(f.options)
	if m[3] != "" {
		by := partitionedBy().FindStringSubmatch(m[3])
		if by == nil {
			return true, cli.Usage("peer sql", "a table is partitioned by one column: partitioned by (id), or by (bucket(16, id)) for 16 parts")
		}
		saved.PartitionBy = plainName(by[1] + by[3])
		saved.Partitions, _ = strconv.Atoi(by[2]) // "" gives 0: the number then follows from the size of the rows
	}
	folder, err := os.Getwd()
	if err != nil {
		return true, err
	}
	setup, err := json.Marshal(saved)
	if err != nil {
		return true, err
	}
	t := client.MadeTable{Name: plainName(m[2]), Question: sql.InZone(f.zone, statement[len(m[0]):]), Folder: folder, Setup: setup}
	return true, fillTable(ctx, c, t, m[1] == "", f)
}

// fillTable runs the query of a materialised table, and publishes the rows as its new version. With anew the table must not exist yet.
func fillTable(ctx context.Context, c *cli.Console, t client.MadeTable, anew bool, f sqlFlags) error {
	var saved savedOptions
	if err := json.Unmarshal(t.Setup, &saved); err != nil {
		return fmt.Errorf("read how the files of table %s are read: %w", t.Name, err)
	}
	if err := f.spare(f.file); err != nil {
		return err
	}
	bad, err := openBad(f.bad, f.formulas.Escape)
	if err != nil {
		return err
	}
	defer bad.discard()
	return c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
		maker, err := cl.MakeRows(ctx, t.Name, anew)
		if err != nil {
			return err
		}
		began := time.Now()
		peers := newQueryPeers(c)
		peers.client = cl
		options := saved.options()
		options.Progress, options.Note = readingProgress(c), cellNotes(c)
		if bad != nil {
			options.Bad = bad.add
		}
		a, err := sql.Ask(ctx, sql.Question{
			SQL: t.Question, Options: options, PartitionBy: saved.PartitionBy, Partitions: saved.Partitions, Memory: int64(f.memory), Out: "parquet",
			Folder: t.Folder, Stdin: f.stdin, Allow: f.allow,
			Tables: peers.table, Events: peers.events, Peers: peers.answer, ShareFrom: 1, Known: maker,
		})
		c.Progress("")
		if err != nil {
			return sqlError(err)
		}
		defer a.Close()
		if err := bad.close(c); err != nil {
			return err
		}
		t.Rows = a.Rows
		if t, err = maker.Publish(ctx, t, a.File); err != nil {
			return err
		}
		return c.Print(t, func(out io.Writer) {
			if c.Quiet {
				return
			}
			how, where := "", ""
			if a.Partitions > 0 {
				where = cli.Count(a.Partitions, "partition") + " of "
			}
			if t.Parts > 0 {
				how = fmt.Sprintf(", by %d of %s", t.Fresh, cli.Count(t.Parts, "part"))
			}
			fmt.Fprintf(out, "%s in %stable %s%s, in %v\n", cli.Count(int(t.Rows), "row"), where, cli.Visible(t.Name), how, time.Since(began).Round(10*time.Millisecond))
		})
	})
}

// savedOptions are the options that a table remembers, as JSON: add fields, never rename one.
type savedOptions struct {
	Format    string   `json:"format,omitempty"`
	Encoding  string   `json:"encoding,omitempty"`
	Separator string   `json:"separator,omitempty"`
	Quote     string   `json:"quote,omitempty"`
	Header    string   `json:"header,omitempty"`
	Totals    string   `json:"totals,omitempty"`
	Decimal   string   `json:"decimal,omitempty"`
	Dates     string   `json:"dates,omitempty"`
	Null      []string `json:"null,omitempty"`
	Text      []string `json:"text,omitempty"`
	Types     []string `json:"types,omitempty"`
	// Styles is set by the releases that read cells such as 9:05 and -$5.00 as values. The tables of older ones keep them as text.
	Styles bool `json:"styles,omitempty"`
	// PartitionBy is the column by which the table is partitioned, and Partitions the number of partitions, if the statement has one.
	PartitionBy string `json:"partition_by,omitempty"`
	Partitions  int    `json:"partitions,omitempty"`
}

// needsNewer is added to the columns of --text if a table has options that older releases do not know. A refresh by such a release
// then fails with this text. Otherwise it would ignore the options, and read the files differently.
const needsNewer = "(this table was made with --type or --totals: refresh it with a newer peer)"

func saveOptions(o tabular.Options) savedOptions {
	if len(o.Types) > 0 || o.Totals != "" {
		o.Text = append(slices.Clone(o.Text), needsNewer)
	}
	return savedOptions{
		Format: o.Format, Encoding: o.Encoding, Separator: o.Separator, Quote: o.Quote, Header: o.Header, Totals: o.Totals,
		Decimal: o.Decimal, Dates: o.Dates, Null: o.Null, Text: o.Text, Types: o.Types, Styles: true,
	}
}

func (s savedOptions) options() tabular.Options {
	s.Text = slices.DeleteFunc(slices.Clone(s.Text), func(column string) bool { return column == needsNewer })
	return tabular.Options{
		Format: s.Format, Encoding: s.Encoding, Separator: s.Separator, Quote: s.Quote, Header: s.Header, Totals: s.Totals,
		Decimal: s.Decimal, Dates: s.Dates, Null: s.Null, Text: s.Text, Types: s.Types, KeepText: !s.Styles,
	}
}

// createCommand returns the command line that makes a table again, with its query and its flags.
func createCommand(t client.MadeTable) string {
	var s savedOptions
	_ = json.Unmarshal(t.Setup, &s) // fillTable reports that
	quote := func(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
	statement := "create or replace table " + quote(t.Name)
	switch {
	case s.Partitions > 0:
		statement += fmt.Sprintf(" partitioned by (bucket(%d, %s))", s.Partitions, quote(s.PartitionBy))
	case s.PartitionBy != "":
		statement += " partitioned by (" + quote(s.PartitionBy) + ")"
	}
	words := []string{"peer", "sql", statement + " as " + t.Question} // the query names its time zone
	add := func(flag string, values ...string) {
		for _, value := range values {
			if value != "" {
				words = append(words, "--"+flag, value)
			}
		}
	}
	o := s.options()
	add("format", o.Format)
	add("encoding", o.Encoding)
	add("separator", o.Separator)
	add("quote", o.Quote)
	add("header", o.Header)
	add("totals", o.Totals)
	add("decimal", o.Decimal)
	add("dates", o.Dates)
	add("null", o.Null...)
	add("text", o.Text...)
	add("type", o.Types...)
	return cli.ShellLine(words...)
}

// tableRefreshCommand returns the command `peer table refresh`.
func tableRefreshCommand(c *cli.Console) *cobra.Command {
	f := sqlFlags{memory: 1 << 30}
	cmd := &cobra.Command{
		Use:   "refresh TABLE",
		Short: "Run the query of a table again",
		Long: `Run the query again that created a table with peer sql "create table ...". If
the query can be distributed, it runs only for the parts whose files have changed.
Readers see either the old rows or the new ones.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var t client.MadeTable
			err := c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) (err error) {
				t, err = cl.MadeTable(ctx, args[0])
				return err
			})
			if err != nil {
				return err
			}
			if len(t.Files) > 0 {
				return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("table %q is a saved dataset, and has no query", t.Name), Fix: "run the program that saves it"}
			}
			c.Detour = "makes the table anew in the folder " + cli.ShellWord(t.Folder) + ": " + createCommand(t)
			return fillTable(cmd.Context(), c, t, false, f)
		},
	}
	cmd.Flags().StringVar(&f.bad, "bad", "", "write rows that do not fit to this `file`, and continue without them")
	cmd.Flags().Var(&f.memory, "memory", "memory limit of the engine; it uses temporary files beyond that")
	return cmd
}

// printMaterialised prints the definition and the size of a materialised table.
func printMaterialised(c *cli.Console, t client.MadeTable) error {
	return c.Print(t, func(out io.Writer) {
		var saved savedOptions
		_ = json.Unmarshal(t.Setup, &saved) // a newer release may have written something else
		parts := "one piece"
		if t.Parts > 0 {
			parts = cli.Count(t.Parts, "part")
		}
		list := []any{"table", t.Name, "rows", fmt.Sprint(t.Rows), "made", t.Made.Local().Format("2006-01-02 15:04:05"), "by", t.Question, "in", t.Folder, "computed in", parts}
		if len(t.Files) > 0 {
			list = append(list[:6], "by", "a dataset", "stored in", cli.Count(len(t.Files), "file"))
		}
		if saved.PartitionBy != "" {
			list = append(list, "partitioned by", saved.PartitionBy)
		}
		cli.Fields(out, list...)
	})
}
