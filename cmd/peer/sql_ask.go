package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// ask answers a question, and prints the rows or writes them to a file.
func (c *console) ask(ctx context.Context, question string, f sqlFlags) error {
	q := sql.Question{SQL: question, TimeZone: f.zone, Options: f.options, Memory: int64(f.memory), ShareFrom: max(int64(f.share), 1), MoveFrom: max(int64(f.move), 1), Durable: f.durable}
	var err error
	if q.Out, err = c.formatOf(f.out); err != nil {
		return err
	}
	if made, err := c.makeTable(ctx, question, f); made {
		return err
	}
	if q.SQL, err = c.withRingTables(ctx, question); err != nil {
		return err
	}
	if !c.noTimeLimit {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	functions, err := openFunctions(f.functions)
	defer functions.close()
	if err != nil {
		return err
	}
	q.Functions = functions.all
	bad, err := openBad(f.bad)
	if err != nil {
		return err
	}
	if bad != nil {
		q.Options.Bad = bad.add
	}
	peers := newQuestionPeers(c)
	defer peers.close()
	peers.leave = !f.wait
	q.Peers, q.Tables, q.Events = peers.answer, peers.table, peers.events
	a, err := sql.Ask(ctx, q)
	c.progress("")
	var started startedError
	if errors.As(err, &started) {
		return errors.Join(bad.close(c), c.printStarted(string(started), peers.job.result))
	}
	if err != nil {
		bad.discard()
		return c.explainTimeout(peers.job.waitedFor(sqlError(err)))
	}
	defer a.Close()
	if err := bad.close(c); err != nil {
		return err
	}
	report := peers.report(a)
	switch {
	case report != nil && !c.json: // else it is a part of the document
		report.tell(c, "row")
	case report == nil && !peers.began.IsZero() && !c.json:
		c.note("answered here after all: %s", visible(cmp.Or(a.Shared.Unmoved, a.Shared.Alone)))
	}
	return c.giveRows(a, f.out, report)
}

// formatOf returns how the engine writes the rows that go to a file, or to standard output if it is "".
func (c *console) formatOf(file string) (string, error) {
	switch format, known := outFormats[strings.ToLower(filepath.Ext(file))]; {
	case file == "" && c.json:
		return "jsonl", nil
	case file == "":
		return "cells", nil
	case !known:
		return "", usage("peer sql", "--out %s: the name must end with .csv, .jsonl or .parquet, which says what is written", file)
	default:
		return format, nil
	}
}

// giveRows prints an answer, or writes it to a file.
func (c *console) giveRows(a *sql.Answer, file string, report *stepReport) error {
	switch {
	case file != "":
		if err := moveFile(a.File, file); err != nil {
			return &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("write %s: %v", file, err)}
		}
		return c.print(struct {
			File   string      `json:"file"`
			Rows   int64       `json:"rows"`
			Shared *stepReport `json:"shared,omitempty"`
		}{file, a.Rows, report}, func(out io.Writer) {
			if !c.quiet {
				fmt.Fprintf(out, "%s in %s\n", count(int(a.Rows), "row"), visible(file))
			}
		})
	case c.json:
		return printRowsJSON(c.out, a, report)
	}
	return c.printRows(a)
}

// outFormats are what --out writes, by the ending of the name.
var outFormats = map[string]string{".csv": "csv", ".jsonl": "jsonl", ".ndjson": "jsonl", ".parquet": "parquet"}

// sqlError gives an error of package sql its code and its fix.
func sqlError(err error) error {
	var e *sql.Error
	if errors.Is(err, sql.ErrNoEngine) {
		return &client.Error{Code: client.CodeNotAvailable, Message: err.Error(), Fix: "in the source tree, with a C++ compiler: make peer-sql; then put bin/peer-sql beside peer"}
	}
	if !errors.As(err, &e) {
		return tableError(err)
	}
	out := &client.Error{Code: client.CodeInternal, Message: e.Text}
	switch e.Kind {
	case sql.KindQuestion:
		out.Code, out.Fix = client.CodeBadQuestion, "correct the question; peer sql --describe FILE shows the columns of a file"
		if strings.Contains(e.Text, "Function with name") {
			out.Fix += "; --function NAME=FILE.wasm adds a function of your own"
		}
	case sql.KindRefused:
		out.Code, out.Fix = client.CodeBadQuestion, "ask by select; --out FILE writes the rows to a file"
	case sql.KindMemory:
		out.Code, out.Fix = client.CodeOverloaded, "give it more memory, such as --memory 4GiB"
	case sql.KindDisk:
		out.Code, out.Fix = client.CodeDiskFull, "free some space, or name a folder on another disk by XDG_CACHE_HOME"
	case sql.KindFunction:
		out.Code, out.Fix = client.CodeTaskFailed, "correct the function, or leave such rows out of the question"
	case sql.KindZone:
		out.Code, out.Fix = client.CodeUsage, `name a zone such as --time-zone Europe/Berlin; peer sql "select name from pg_timezone_names()" lists them`
	case sql.KindInternal:
	}
	return out
}

// moveFile moves a file, also to another disk. Under its new name it is there whole or not at all, with the rights that
// new files of the user have.
func moveFile(from, to string) error {
	part := fmt.Sprintf("%s.%d.part", to, os.Getpid())
	out, err := os.OpenFile(part, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	info, err := out.Stat()
	if err == nil {
		if os.Rename(from, part) == nil {
			err = errors.Join(os.Chmod(part, info.Mode()), out.Close())
		} else {
			err = errors.Join(copyFile(out, from), out.Close())
		}
	}
	if err == nil {
		err = os.Rename(part, to)
	}
	if err != nil {
		_ = os.Remove(part)
	}
	return err
}

func copyFile(to io.Writer, name string) error {
	in, err := os.Open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	_, err = io.Copy(to, in)
	return err
}

// printRowsJSON writes an answer as one document.
func printRowsJSON(w io.Writer, a *sql.Answer, report *stepReport) error {
	f, err := os.Open(a.File)
	if err != nil {
		return err
	}
	defer f.Close()
	columns, err := json.Marshal(a.Columns)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	fmt.Fprintf(out, `{"columns":%s,"rows":[`, columns)
	in := bufio.NewReader(f)
	for first := true; ; first = false {
		line, err := in.ReadBytes('\n')
		if line = bytes.TrimSpace(line); len(line) > 0 {
			if !first {
				_ = out.WriteByte(',') // Flush returns what went wrong
			}
			_, _ = out.Write(line)
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
	}
	_ = out.WriteByte(']')
	if report != nil {
		steps, err := json.Marshal(report)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, `,"shared":%s`, steps)
	}
	fmt.Fprintln(out, "}")
	return out.Flush()
}

// alignedRows is how many rows decide the width of the columns. Later rows that are wider stand out.
const alignedRows = 1000

// printRows prints an answer as a table.
func (c *console) printRows(a *sql.Answer) error {
	f, err := os.Open(a.File)
	if err != nil {
		return err
	}
	defer f.Close()
	in := csv.NewReader(bufio.NewReader(f))
	in.FieldsPerRecord = len(a.Columns)
	out := bufio.NewWriter(c.out)
	titles := make([]string, len(a.Columns))
	for i, column := range a.Columns {
		titles[i] = visible(column.Name)
		if isNumber(column.Type) {
			titles[i] += "\t"
		}
	}
	t := newTable(titles...)
	printed := false
	for {
		cells, err := in.Read()
		if err == nil {
			t.row(slices.Collect(func(yield func(any) bool) {
				for _, cell := range cells {
					if !yield(cell) {
						return
					}
				}
			})...)
		} else if !errors.Is(err, io.EOF) {
			return err
		}
		if len(t.rows) == alignedRows || err != nil {
			if !printed {
				t.write(c, out)
			} else {
				t.writeRows(out)
			}
			printed, t.rows = true, nil
		}
		if err != nil {
			break
		}
	}
	return out.Flush()
}

// isNumber reports whether a type of SQL is one of numbers, which stand at the right of their columns.
func isNumber(name string) bool {
	name, _, _ = strings.Cut(name, "(")
	return slices.Contains([]string{"DECIMAL", "DOUBLE", "FLOAT", "TINYINT", "SMALLINT", "INTEGER", "BIGINT", "HUGEINT", "UTINYINT", "USMALLINT", "UINTEGER", "UBIGINT", "UHUGEINT"}, name)
}
