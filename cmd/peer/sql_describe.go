package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/tabular"
)

// Documents of `peer sql --describe` with -o json.
type (
	tableDoc struct {
		Table   string      `json:"table"`
		Rows    int64       `json:"rows"`
		Files   []fileDoc   `json:"files"`
		Blank   []string    `json:"empty_files,omitempty"`
		Columns []columnDoc `json:"columns"`
	}
	fileDoc struct {
		Path        string `json:"path"`
		Format      string `json:"format"`
		Rows        int64  `json:"rows"`
		EmptyRows   int64  `json:"empty_rows"`
		TotalRows   int64  `json:"rows_of_totals,omitempty"`
		Compression string `json:"compression,omitempty"`
		Encoding    string `json:"encoding,omitempty"`
		Mark        bool   `json:"byte_order_mark,omitempty"`
		Separator   string `json:"separator,omitempty"`
		Header      int64  `json:"header,omitempty"`
	}
	columnDoc struct {
		Name  string `json:"name"`
		Type  string `json:"type"`
		Why   string `json:"why"`
		Doubt string `json:"doubt,omitempty"`
		// Unread says why a query cannot order, compare or sum by the column.
		Unread string `json:"unread,omitempty"`
		Fix    string `json:"fix,omitempty"`
	}
)

// printDescription prints how the files of a table are read.
func printDescription(c *cli.Console, name string, t *tabular.Table) error {
	doc := tableDoc{Table: name, Blank: t.Blank}
	for _, f := range t.Files {
		doc.Rows += f.Rows
		doc.Files = append(doc.Files, fileDoc{f.Path, f.Format, f.Rows, f.Empty, f.Totals, f.Compression, f.Encoding, f.Mark, f.Separator, f.Header})
	}
	for _, column := range t.Columns {
		d := columnDoc{Name: column.Name, Type: column.Type.String(), Why: column.Why}
		if column.Doubt != nil {
			d.Doubt, d.Fix = column.Doubt.Error(), column.Doubt.Fix
		} else if column.Unread != nil && !column.Numeric {
			d.Unread, d.Fix = column.Unread.Error(), column.Unread.Fix
		}
		doc.Columns = append(doc.Columns, d)
	}
	return c.Print(doc, func(out io.Writer) {
		for i, f := range t.Files {
			if i == maxFilesShown {
				fmt.Fprintf(out, "and %s\n", cli.Count(len(t.Files)-i, "more file"))
				break
			}
			fmt.Fprintln(out, cli.Visible(describeFile(f)))
		}
		if len(t.Blank) > 0 {
			fmt.Fprintf(out, "%s, such as %s\n", cli.Count(len(t.Blank), "empty file"), cli.Visible(t.Blank[0]))
		}
		columns := cli.NewTable("COLUMN", "TYPE", "BECAUSE")
		for _, d := range doc.Columns {
			why := d.Why
			if d.Doubt != "" {
				why = "in doubt: " + d.Doubt + "; " + d.Fix
			} else if d.Unread != "" {
				why = "in doubt as a value: " + d.Unread + "; " + d.Fix
			}
			columns.Row(d.Name, d.Type, why)
		}
		columns.Write(c, out)
	})
}

// maxFilesShown is how many files of a table are listed.
const maxFilesShown = 20

// describeFile says in a line how a file was read.
func describeFile(f tabular.File) string {
	parts := []string{cli.Count(int(f.Rows), "row")}
	add := func(when bool, format string, args ...any) {
		if when {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	add(f.Empty > 0, "%s left out", cli.Count(int(f.Empty), "empty row"))
	add(f.Totals > 0, "%s of totals left out", cli.Count(int(f.Totals), "row"))
	add(true, "%s", map[string]string{"csv": "CSV", "jsonl": "JSON Lines", "lines": "lines of text", "parquet": "Parquet"}[f.Format])
	add(f.Compression != "", "compressed with %s", f.Compression)
	add(f.Mark, "%s by its byte-order mark", f.Encoding)
	add(!f.Mark && f.Encoding != "", "%s", f.Encoding)
	add(f.Separator != "" && f.Separator != "none", "separator %s because %s", f.Separator, f.Why)
	add(f.Separator == "none", "one column because %s", f.Why)
	add(f.Header > 0, "header in line %d", f.Header)
	add(f.Format == "csv" && f.Header == 0, "no header")
	return f.Path + ": " + strings.Join(parts, ", ")
}
