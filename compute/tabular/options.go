package tabular

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
)

// Options settle what a file leaves open. The zero value lets the file prove everything, and refuses what it does not
// prove. The command `peer sql` has a flag for each.
type Options struct {
	// Format is "csv", "jsonl", "lines" or "parquet". By default the name and the first bytes tell.
	Format string
	// Encoding is that of a text without a byte-order mark, such as "windows-1252". The default is UTF-8.
	Encoding string
	// Separator stands between cells: "," ";" "|" or "tab". "none" means that a line is one cell.
	Separator string
	// Quote is "none" if quotes are characters like others, or "backslash" if \" stands for a quote within quotes, as Spark writes it.
	Quote string
	// Header is the number of the line with the names of the columns, or "none". Lines above it are skipped.
	Header string
	// Totals says what becomes of rows of a CSV file that hold the sums of other rows: "skip" leaves them out, and "count" takes
	// them as rows like others. By default they are an error.
	Totals string
	// Decimal is "point" or "comma": how numbers are written that read both ways, such as 1.234.
	Decimal string
	// Dates is "dmy" or "mdy": how dates are written that read both ways, such as 01/02/2024.
	Dates string
	// Null are texts that stand for a missing value, such as "n/a". An empty cell always does.
	Null []string
	// Text names columns whose cells stay text, whatever they look like.
	Text []string
	// Types give columns their types, each as COLUMN=TYPE or COLUMN=TYPE:FORMAT. A cell that does not fit is an error of Table.Write.
	// The types are text, boolean, number, integer, double, date, time, timestamp, timestamp_ns and timestamptz. The format of a number is
	// "point" or "comma". That of a date or time is "dmy", "mdy" or one of strptime, such as %d.%m.%y.
	Types []string
	// KeepText leaves those cells text that releases without Types did not read, such as 9:05, -$5.00 and nested JSON, unless the query
	// needs their values. It has no flag: a table that such a release made is refreshed with it, and so keeps its rows.
	KeepText bool
	// Note, if not nil, is told where a file is read with a loss: times with a zone keep microseconds only, and rows of CSV without any
	// value do not count. It is also told of rows that may be no data, such as a footer, and of a header that may be a row.
	Note func(*Error)
	// Bad takes the rows that do not fit, as they stand in their files. By default such a row is an error.
	Bad func(row []byte) error
	// Use tells what a query does with a column, given its name and its index in Table.Columns. Package sql sets it. If it is nil, there is
	// no query, and all columns count as shown.
	Use func(column string, index int) Use
	// Only, if not nil, has the names in lower case of all columns that a query may read, and says that it finds none by its place.
	// Parquet files may then differ in their other columns without being copied. Package sql sets it.
	Only map[string]bool
	// Progress, if not nil, is told how many bytes of a file have been read, each time that the file is read. It is called by one goroutine
	// at a time. Package sql calls it with the path "" once all files of a query are read.
	Progress func(path string, bytes int64)

	block int   // how many bytes of text one worker takes at a time; 0 is blockSize
	size  int64 // how many bytes of a file are read; 0 is all
}

// formats are the values of Options.Format.
var formats = []string{"csv", "jsonl", "lines", "parquet"}

// validate returns an error that names the option that has a value which it cannot have.
func (o Options) validate() error {
	oneOf := func(name, value string, words ...string) error {
		for _, w := range append(words, "") {
			if value == w {
				return nil
			}
		}
		return &Error{Problem: fmt.Sprintf("--%s is %q, and must be one of %s", name, value, strings.Join(words, " "))}
	}
	for _, err := range []error{
		oneOf("format", o.Format, formats...),
		oneOf("separator", o.Separator, ",", ";", "|", "tab", "none"),
		oneOf("quote", o.Quote, "none", "backslash"),
		oneOf("totals", o.Totals, "skip", "count"),
		oneOf("decimal", o.Decimal, "point", "comma"),
		oneOf("dates", o.Dates, "dmy", "mdy"),
	} {
		if err != nil {
			return err
		}
	}
	if _, err := o.rules(); err != nil {
		return err
	}
	if _, _, err := o.headerLine(); err != nil {
		return err
	}
	if _, err := encodingOf(o.Encoding); err != nil {
		return err
	}
	return nil
}

// use returns what the query does with a column.
func (o Options) use(column string, index int) Use {
	if o.Use == nil {
		return Use{Shown: true}
	}
	return o.Use(column, index)
}

// headerLine returns the line of the header, or 0. none is set if there is no header.
func (o Options) headerLine() (line int64, none bool, err error) {
	switch o.Header {
	case "":
		return 0, false, nil
	case "none":
		return 0, true, nil
	}
	if _, err := fmt.Sscanf(o.Header, "%d", &line); err != nil || line < 1 || fmt.Sprint(line) != o.Header {
		return 0, false, &Error{Problem: fmt.Sprintf("--header is %q, and must be the number of a line, or none", o.Header)}
	}
	return line, false, nil
}

// encodingOf returns the encoding of a name, and nil for UTF-8.
func encodingOf(name string) (encoding.Encoding, error) {
	switch strings.ToLower(name) {
	case "", "utf-8", "utf8":
		return nil, nil
	case "cp437":
		return charmap.CodePage437, nil
	case "cp850":
		return charmap.CodePage850, nil
	}
	e, err := htmlindex.Get(name)
	if err != nil {
		return nil, &Error{Problem: fmt.Sprintf("--encoding is %q, which is not known; known are utf-8, utf-16le, windows-1252 and others of the Encoding Standard", name)}
	}
	return e, nil
}
