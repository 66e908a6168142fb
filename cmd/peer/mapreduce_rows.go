package main

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// rowWriter writes rows of a key and a value, as CSV or JSON Lines. A file is written as NAME.part, and renamed when it is
// complete.
type rowWriter struct {
	path string   // "": standard output
	file *os.File // nil: standard output
	buf  *bufio.Writer
	csv  *csv.Writer // writes to line; nil: JSON Lines
	line bytes.Buffer
	to   io.Writer // takes each line of CSV to buf
	json *json.Encoder
	rows int

	formulas formulas
}

// newRowWriter returns a writer to a file or, if the path is "", to standard output.
func newRowWriter(c *cli.Console, path string, f formulas) (*rowWriter, error) {
	w := &rowWriter{path: path, formulas: f}
	to := c.Out
	if path != "" {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			return nil, cli.Usage("peer mapreduce", "--out %s is a folder; name a file", path)
		}
		file, err := os.OpenFile(path+".part", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o666)
		if err != nil {
			return nil, cli.WriteError(path, err)
		}
		w.file, to = file, file
	}
	w.buf = bufio.NewWriterSize(to, 64<<10)
	var asCSV, asJSON io.Writer = w.buf, w.buf
	if path == "" {
		asCSV, asJSON = c.GuardCSV(w.buf), c.GuardJSON(w.buf)
	}
	if strings.HasSuffix(path, ".jsonl") || path == "" && c.JSON {
		w.json = json.NewEncoder(asJSON)
		w.json.SetEscapeHTML(false)
		return w, nil
	}
	w.csv, w.to = csv.NewWriter(&w.line), asCSV
	return w, w.writeCSV("key", "value")
}

// writeCSV writes a row of CSV by one call, as Console.GuardCSV needs it.
func (w *rowWriter) writeCSV(key, value string) error {
	w.line.Reset()
	if err := w.csv.WriteAll([][]string{{w.formulas.Cell(key), w.formulas.Cell(value)}}); err != nil {
		return err
	}
	_, err := w.to.Write(w.line.Bytes())
	return w.failed(err)
}

// write writes a row.
func (w *rowWriter) write(row client.MapReduceRow) error {
	w.rows++
	k, v := row.Text()
	key, value := string(k), string(v)
	if w.csv != nil {
		return w.writeCSV(key, value)
	}
	if !utf8.ValidString(key) || !utf8.ValidString(value) {
		return &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("row %d, with key %.40q, is not UTF-8, and JSON allows nothing else", w.rows, key), Fix: "write CSV, which takes any bytes: --out rows.csv",
		}
	}
	return w.failed(w.json.Encode(struct {
		Key   string `json:"key"`
		Value string `json:"value"`
	}{key, value}))
}

// finish writes what is left, and gives the file its name.
func (w *rowWriter) finish() error {
	if err := w.buf.Flush(); err != nil || w.file == nil {
		return w.failed(err)
	}
	if err := errors.Join(w.file.Sync(), w.file.Close()); err != nil {
		return w.failed(err)
	}
	if err := os.Rename(w.file.Name(), w.path); err != nil {
		return w.failed(err)
	}
	w.file = nil
	return nil
}

// discard removes a file that is not complete.
func (w *rowWriter) discard() {
	if w.file != nil {
		w.file.Close()
		os.Remove(w.file.Name())
	}
}

// failed returns the error of a write.
func (w *rowWriter) failed(err error) error {
	if err == nil || w.path == "" {
		return err
	}
	return cli.WriteError(w.path, err)
}
