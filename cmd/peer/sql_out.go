package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/internal/csvtext"
	"github.com/chorus-net/chorus/internal/query"
)

// sqlOutput says where the rows of a query go, and in which format.
type sqlOutput struct {
	out      string // the flag --out; "" for standard output, once choose was called
	formulas formulas
	format   string // as sql.Question.Out; choose sets it
}

// addFlags declares the flags of the output. Its -o replaces the global one, and has more values.
func (o *sqlOutput) addFlags(flags *pflag.FlagSet) {
	flags.VarP(cli.NewChoice("table", "json", "csv", "jsonl"), "output", "o", "format of the rows on standard output: table, json, csv or jsonl")
	flags.StringVar(&o.out, "out", "", "write the rows to this `file`: .csv, .jsonl or .parquet; - is standard output, as with -o csv")
	o.formulas.addFlag(flags)
}

// outFormats are what --out writes, by the ending of the name.
var outFormats = map[string]string{".csv": "csv", ".jsonl": "jsonl", ".ndjson": "jsonl", ".parquet": "parquet"}

// choose sets the format, and refuses flags that contradict each other.
func (o *sqlOutput) choose(c *cli.Console) error {
	shown := map[string]string{"table": "cells", "json": "jsonl", "csv": "csv", "jsonl": "jsonl"}
	if o.out == "-" || o.out == "/dev/stdout" {
		o.out, shown["table"] = "", "csv"
	}
	if o.out == "" {
		o.format = shown[c.Output]
		return nil
	}
	switch o.format = outFormats[strings.ToLower(filepath.Ext(o.out))]; {
	case o.format == "":
		return cli.Usage("peer sql", "--out %s: the name must end with .csv, .jsonl or .parquet, which says what is written", o.out)
	case printsRows(c) && c.Output != o.format:
		return cli.Usage("peer sql", "-o %s is for standard output, and --out %s takes its format from the name; leave one of them out", c.Output, o.out)
	}
	return checkTarget(o.out)
}

// printsRows reports whether -o names a format that only rows have.
func printsRows(c *cli.Console) bool { return c.Output == "csv" || c.Output == "jsonl" }

// giveRows prints the result of a query, or writes it to a file.
func giveRows(ctx context.Context, c *cli.Console, a *sql.Answer, o *sqlOutput, report *stepReport) error {
	if o.format == "csv" || o.format == "jsonl" && (o.out != "" || !c.JSON) {
		for _, doubt := range a.Doubts {
			c.Warn("%s; CSV and JSON Lines cannot mark a column as in doubt, so a query over the copy may compare it as text", cli.Visible(doubt.Error()))
			fmt.Fprintf(c.Err, "fix: write Parquet, which keeps the doubt; or %s\n", cli.Visible(doubt.Fix))
		}
	}
	if o.out != "" {
		return saveRows(c, a, o, report)
	}
	rows, err := os.Open(a.File)
	if err != nil {
		return err
	}
	defer rows.Close()
	defer context.AfterFunc(ctx, func() { _ = rows.Close() })()
	_ = a.Close() // now, since a closed pipe ends the process at once; the open file stays readable
	out := bufio.NewWriterSize(c.Out, 64<<10)
	switch {
	case o.format == "cells":
		err = printRows(c, out, rows, a.Columns)
	case o.format == "csv":
		_, err = csvtext.Copy(c.GuardCSV(out), rows, query.Numbers(a.Columns), &o.formulas.Formulas)
	case c.JSON:
		err = printRowsJSON(c.GuardJSON(out), rows, a.Columns, report)
	default:
		err = copyLines(c.GuardJSON(out), rows, "", "\n")
	}
	if errors.Is(err, os.ErrClosed) && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if failed := out.Flush(); failed != nil {
		return cli.WriteError("standard output", failed)
	}
	o.formulas.tell(c, "")
	return err
}

// saveRows writes the result of a query to the file of --out.
func saveRows(c *cli.Console, a *sql.Answer, o *sqlOutput, report *stepReport) (err error) {
	file := a.File
	if o.format == "csv" {
		if file, err = csvtext.Finish(file, query.Numbers(a.Columns), &o.formulas.Formulas); err != nil {
			return cli.WriteError(a.File, err)
		}
	}
	if err := moveFile(file, o.out); err != nil {
		return cli.WriteError(o.out, err)
	}
	o.formulas.tell(c, o.out)
	return c.Print(struct {
		File   string      `json:"file"`
		Rows   int64       `json:"rows"`
		Shared *stepReport `json:"shared,omitempty"`
	}{o.out, a.Rows, report}, func(out io.Writer) {
		if !c.Quiet {
			fmt.Fprintf(out, "%s in %s\n", cli.Count(int(a.Rows), "row"), cli.Visible(o.out))
		}
	})
}

// printRowsJSON writes JSON Lines as one document.
func printRowsJSON(out io.Writer, rows io.Reader, columns []sql.Column, report *stepReport) error {
	head, err := json.Marshal(columns)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, `{"columns":%s,"rows":[`, head)
	if err := copyLines(out, rows, ",", ""); err != nil {
		return err
	}
	fmt.Fprint(out, "]")
	if report != nil {
		steps, err := json.Marshal(report)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, `,"shared":%s`, steps)
	}
	_, err = fmt.Fprintln(out, "}")
	return err
}

// copyLines writes each line by one call, with a text between the lines and another one after each.
func copyLines(out io.Writer, from io.Reader, between, after string) error {
	in := bufio.NewScanner(from)
	in.Buffer(make([]byte, 64<<10), math.MaxInt)
	var line []byte
	for before := ""; in.Scan(); before = between {
		line = append(append(append(line[:0], before...), in.Bytes()...), after...)
		if _, err := out.Write(line); err != nil {
			return err
		}
	}
	return in.Err()
}

// alignedRows is how many rows decide the width of the columns. Later rows that are wider stand out.
const alignedRows = 1000

// printRows prints rows in the format "cells" as a table.
func printRows(c *cli.Console, out io.Writer, rows io.Reader, columns []sql.Column) error {
	titles := make([]string, len(columns))
	for i, number := range query.Numbers(columns) {
		if titles[i] = cli.Visible(columns[i].Name); number {
			titles[i] += "\t"
		}
	}
	t := cli.NewTable(titles...)
	write := func(w io.Writer) { t.Write(c, w) }
	in, cells := csvtext.NewReader(rows, ","), make([]any, 0, len(columns))
	for in.Next() {
		if cells = append(cells, in.Value()); !in.EndsRow() {
			continue
		}
		if len(cells) != len(columns) {
			return fmt.Errorf("the engine wrote %d cells for %d columns", len(cells), len(columns))
		}
		t.Row(cells...)
		if cells = cells[:0]; len(t.Rows) == alignedRows {
			write(out)
			write, t.Rows = t.WriteRows, nil
		}
	}
	write(out)
	return in.Err()
}
