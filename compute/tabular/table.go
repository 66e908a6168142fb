package tabular

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// Table is one file, or several with the same columns.
type Table struct {
	Files   []File
	Columns []Column
	// Blank are the text files that have neither a row nor a header. They are not among Files.
	Blank []string

	options Options
	scans   []*scan
	pieces  []filePiece // set by OpenPieces
}

// File says how a file was read.
type File struct {
	Path        string
	Format      string // csv, jsonl, lines or parquet
	Compression string // gzip, zstd or ""
	Encoding    string // UTF-8, UTF-16 or what Options.Encoding named
	Mark        bool   // the text begins with a byte-order mark
	Separator   string // between cells of a CSV file: a character, "tab" or "none"
	Header      int64  // line with the names of the columns; 0 if there is none
	Rows        int64
	Empty       int64 // rows without any value, which do not count
	Totals      int64 // rows of totals that Options.Totals leaves out
	Why         string
}

// Column is one column of a table.
type Column struct {
	Name string
	Type Type
	Why  string // what decided the type
	// Doubt says why the column must not be used before an option settles what its cells mean. Mostly it is nil.
	Doubt *Error
	// Unread is set for a column of text whose cells look like numbers, dates or times, but could not be read as such. It is the error
	// of a query that uses the column by value: see [Use].
	Unread *Error

	sources []int // the number of the column in each file
	own     []own // how each file writes the column, where they differ
}

// Open examines files, which together are one table. It reads all rows. cache is a folder in which it remembers what it found;
// without one, Write has nowhere to write to.
func Open(ctx context.Context, paths []string, o Options, cache string) (*Table, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	if len(paths) == 0 {
		return nil, errors.New("tabular: no files")
	}
	t := &Table{options: o}
	for _, path := range paths {
		format, err := detect(path, o)
		if err != nil {
			return nil, err
		}
		if format == "parquet" {
			if err := t.addParquet(path); err != nil {
				return nil, err
			}
			continue
		}
		s, err := remembered(ctx, path, format, o, cache)
		if err != nil {
			return nil, err
		}
		if s.Rows == 0 && (len(s.Names) == 0 || s.Format == "lines") {
			t.Blank = append(t.Blank, path)
			continue
		}
		t.scans = append(t.scans, s)
		t.Files = append(t.Files, File{
			Path: path, Format: s.Format, Compression: s.Compression, Encoding: s.Encoding, Mark: s.Mark,
			Separator: s.Separator, Header: s.Header, Rows: s.Rows, Empty: s.Empty, Totals: int64(len(s.Totals)), Why: s.Why,
		})
	}
	if len(t.Files) == 0 {
		return nil, &Error{File: paths[0], Problem: "the file is empty, so there is no column", Fix: "see whether the file was saved whole"}
	}
	if len(t.scans) == 0 {
		return t, nil
	}
	if len(t.scans) < len(t.Files) {
		return nil, &Error{File: t.Files[0].Path, Problem: "some files of the table are Parquet, and others are not", Fix: "name those of one kind, such as '*.parquet'"}
	}
	return t, t.join()
}

// detect returns the format of a file.
func detect(path string, o Options) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.IsDir() {
		return "", errors.Join(err, &Error{File: path, Problem: "this is a folder", Fix: "name its files: " + path + "/*.csv"})
	}
	var magic [4]byte
	_, err = io.ReadFull(f, magic[:])
	isParquet := err == nil && string(magic[:]) == "PAR1"
	format := o.Format
	if format == "" {
		format = formatOf(path)
	}
	switch {
	case isParquet:
		return "parquet", nil
	case format == "parquet":
		return "", &Error{File: path, Problem: "the file does not begin as a Parquet file does: it is damaged or something else"}
	case format == "":
		return "", &Error{File: path, Problem: "the name does not tell whether this is a table or lines of text", Fix: "--format csv, --format jsonl or --format lines"}
	}
	return format, nil
}

// join decides the names and types of the columns, over the rows of all files.
func (t *Table) join() error {
	t.nameMembers()
	first := t.scans[0]
	for i, name := range columnNames(first) {
		t.Columns = append(t.Columns, Column{Name: name, sources: make([]int, len(t.scans))})
		t.Columns[i].sources[0] = i
	}
	for n, s := range t.scans[1:] {
		if err := t.match(n+1, s); err != nil {
			return err
		}
	}
	kept := t.Columns[:0]
	for _, c := range t.Columns {
		if t.settle(&c) {
			kept = append(kept, c)
		}
	}
	if t.Columns = kept; len(kept) == 0 {
		return &Error{File: t.Files[0].Path, Problem: "there is no column with a name or a value", Fix: "see whether the file was saved whole"}
	}
	t.doubtMembers()
	return nil
}

// settle decides the type of a column. It returns false if there is no such column: a separator at the end of each line
// makes one without a name and without values.
func (t *Table) settle(c *Column) bool {
	parts := make([]facts, len(t.scans))
	named, cells := false, int64(0)
	for n, s := range t.scans {
		if at := c.sources[n]; at >= 0 {
			parts[n] = s.Columns[at]
			for i := range parts[n].Seen {
				parts[n].Seen[i].File = t.Files[n].Path
			}
			named = named || s.Names[at] != "" || s.Header == 0
			cells += parts[n].Cells
		}
	}
	if !named && cells == 0 && len(t.Columns) > 1 {
		return false
	}
	c.own = make([]own, len(t.scans))
	v := verdict{Type: Type{Name: text}, why: "--text"}
	switch {
	case t.scans[0].Format == "lines":
		v.why = "each line is a text"
	case !slices.ContainsFunc(t.options.Text, func(name string) bool { return strings.EqualFold(name, c.Name) }):
		all := merged(parts)
		if !all.contradicts() {
			v = all.decide(t.options)
			break
		}
		// Each file may prove a way of its own.
		for n := range parts {
			c.own[n] = parts[n].normalize()
		}
		all = merged(parts)
		if v = all.decide(t.options); v.Type.Name != text {
			v.why = "each file shows in which way it writes them"
		}
	}
	for n := range parts {
		c.own[n].padded = parts[n].Padded > 0 && parts[n].Flush == 0
	}
	c.Type, c.Why, c.Doubt = v.Type, v.why, v.doubt
	if c.Doubt != nil {
		c.Doubt.Column = c.Name
		c.Doubt.Fix = strings.ReplaceAll(c.Doubt.Fix, "--text COLUMN", "--text "+c.Name)
	}
	return true
}

// merged returns the facts of all files together.
func merged(parts []facts) facts {
	var all facts
	for i := range parts {
		all.merge(&parts[i])
	}
	return all
}

// typeIn returns the type of a column with the way in which a file writes it.
func (c *Column) typeIn(file int) Type {
	t := c.Type
	t.padded = c.own[file].padded
	if c.own[file].number {
		t.comma = !t.comma
	}
	if c.own[file].date {
		t.dayFirst = c.own[file].dayFirst
	}
	return t
}

// Has reports whether the table has a column, whatever the case of its name.
func (t *Table) Has(column string) bool {
	return slices.ContainsFunc(t.Columns, func(c Column) bool { return strings.EqualFold(c.Name, column) })
}

// match finds the columns of a further file by their names, in whatever order they stand.
func (t *Table) match(n int, s *scan) error {
	all := columnNames(s)
	used := 0
	for i := range t.Columns {
		c := &t.Columns[i]
		at := slices.IndexFunc(all, func(name string) bool { return strings.EqualFold(name, c.Name) })
		if c.sources[n] = at; at >= 0 {
			used++
		} else if s.Format != "jsonl" {
			return &Error{File: t.Files[n].Path, Line: s.Header, Problem: fmt.Sprintf("there is no column %s, which %s has", shown(c.Name), t.Files[0].Path), Fix: "name files with the same columns, or select from each and join them by `union all by name`"}
		}
	}
	if used == len(all) {
		return nil
	}
	for i, name := range all {
		if slices.ContainsFunc(t.Columns, func(c Column) bool { return c.sources[n] == i }) {
			continue
		}
		if s.Format != "jsonl" {
			return &Error{File: t.Files[n].Path, Line: s.Header, Problem: fmt.Sprintf("there is a column %s, which %s does not have", shown(name), t.Files[0].Path), Fix: "name files with the same columns, or select from each and join them by `union all by name`"}
		}
		c := Column{Name: name, sources: make([]int, len(t.scans))}
		for before := range n {
			c.sources[before] = -1
		}
		c.sources[n] = i
		t.Columns = append(t.Columns, c)
	}
	return nil
}

// hexOf returns bytes as hexadecimal digits, for names of files.
func hexOf(b []byte) string { return hex.EncodeToString(b) }
