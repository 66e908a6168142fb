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

	doubts  []storedDoubt // of Parquet files
	options Options
	scans   []*scan
	parquet *parquetTable // nil if the files are text
	pieces  []filePiece   // set by OpenPieces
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
	// Form may be set beside Unread if the alphabet orders the cells by their values, since they all have one form such as 99:99.
	// See [Column.Refuses].
	Form string
	// Numeric is set for a column of text that a query with Use.Value gets as numbers or times, such as amounts in the quotes of JSON.
	Numeric bool

	sources []int // the number of the column in each file
	ways    []way // how each file writes the column
	traits  traits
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
		err := t.joinParquet()
		t.restoreDoubts()
		return t, err
	}
	if len(t.scans) < len(t.Files) {
		return nil, t.mixed()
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
		return "", errors.Join(err, &Error{File: path, Problem: "this is a folder", Fix: "name its files: " + patternBelow(path)})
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
	case string(magic[:]) == "PARE" && format != "csv" && format != "lines":
		return "", encrypted(path)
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
	places := make(map[string]int)
	for n := range t.scans {
		if err := t.match(n, places); err != nil {
			return err
		}
	}
	if t.Columns = slices.DeleteFunc(t.Columns, t.isSpare); len(t.Columns) == 0 {
		return &Error{File: t.Files[0].Path, Problem: "there is no column with a name or a value", Fix: "see whether the file was saved whole"}
	}
	rules, err := t.options.rules()
	if err != nil {
		return err
	}
	for i := range t.Columns {
		t.settle(i, rules[strings.ToLower(t.Columns[i].Name)])
	}
	t.doubtMembers()
	t.noteEmptyRows()
	t.noteUnclearRows()
	return nil
}

// isSpare reports whether a column has neither a name nor values. A separator at the end of each line makes such a column.
func (t *Table) isSpare(c Column) bool {
	for n, s := range t.scans {
		if at := c.sources[n]; at >= 0 && (s.Names[at] != "" || s.Header == 0 || s.Columns[at].Cells > 0) {
			return false
		}
	}
	return len(t.Columns) > 1
}

// settle decides the type of a column.
func (t *Table) settle(index int, given rule) {
	c := &t.Columns[index]
	c.ways = make([]way, len(t.scans))
	j := judge{options: t.options, rule: given, use: t.options.use(c.Name, index)}
	for n, s := range t.scans {
		if at := c.sources[n]; at >= 0 {
			c.ways[n] = j.add(s.Columns[at], t.Files[n].Path, s.Format)
		}
	}
	switch {
	case t.scans[0].Format != "lines":
		j.settle(c)
	case given.kind != "" && given.kind != kindText:
		c.Doubt = &Error{File: t.Files[0].Path, Problem: given.flag + " does not apply to lines of text", Fix: "--format csv --separator none reads a line as a cell"}
		fallthrough
	default:
		c.Type, c.Why = Type{Name: text}, "each line is a text"
	}
}

// typeIn returns the type of a column with the way in which a file writes it.
func (c *Column) typeIn(file int) Type {
	t := c.Type
	t.way = c.ways[file]
	return t
}

// Has reports whether the table has a column, whatever the case of its name.
func (t *Table) Has(column string) bool {
	return slices.ContainsFunc(t.Columns, func(c Column) bool { return strings.EqualFold(c.Name, column) })
}

// match finds the columns of a further file by their names, in whatever order they stand. places has the columns of the table by their
// names in lower case. Only JSON may lack columns or add some.
func (t *Table) match(n int, places map[string]int) error {
	s := t.scans[n]
	const fix = "name files with the same columns, or select from each and join them by `union all by name`"
	known := len(t.Columns)
	for i := range t.Columns {
		t.Columns[i].sources[n] = -1
	}
	for i, name := range columnNames(s) {
		key := strings.ToLower(name)
		if _, ok := places[key]; !ok {
			places[key] = len(t.Columns)
			t.Columns = append(t.Columns, Column{Name: name, sources: slices.Repeat([]int{-1}, len(t.scans))})
		}
		t.Columns[places[key]].sources[n] = i
	}
	if n == 0 || s.Format != "csv" && s.Format != "lines" {
		return nil
	}
	for i, c := range t.Columns {
		if (c.sources[n] < 0 || i >= known) && t.isSpare(c) {
			continue
		}
		if c.sources[n] < 0 {
			other := slices.IndexFunc(c.sources, func(at int) bool { return at >= 0 })
			return &Error{File: t.Files[n].Path, Line: s.Header, Problem: fmt.Sprintf("there is no column %s, which %s has", shown(c.Name), t.Files[other].Path), Fix: fix}
		} else if i >= known {
			return &Error{File: t.Files[n].Path, Line: s.Header, Problem: fmt.Sprintf("there is a column %s, which %s does not have", shown(c.Name), t.Files[0].Path), Fix: fix}
		}
	}
	return nil
}

// hexOf returns bytes as hexadecimal digits, for names of files.
func hexOf(b []byte) string { return hex.EncodeToString(b) }
