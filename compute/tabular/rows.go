package tabular

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
)

// rowReader gives the rows of a block, each with a cell for every column. One goroutine uses it.
type rowReader struct {
	layout
	path    string
	foreign bool // see source
	null    []string
	names   []string // of the columns; those of JSON grow as they are met, unless fixed is set
	fixed   bool
	bad     func(row []byte) // takes rows that cannot be read; nil if these are errors
	totals  []int64          // lines at which rows begin that are left out, in order

	cells   []cell
	blank   bool  // the last row is an empty line, or has separators alone
	void    int64 // the line of the first blank row that has a cell for each column
	objects       // of JSON
}

// read calls fn for each row of a block, with its number of line and its bytes. The cells are valid during the call. They are nil for an empty row.
func (r *rowReader) read(b block, fn func(line int64, raw []byte, cells []cell) error) error {
	clean := utf8.Valid(b.text) && !(r.foreign && bytes.ContainsRune(b.text, utf8.RuneError))
	line := b.line
	for rest := b.text; len(rest) > 0; {
		cells, after, wrong := r.row(rest)
		raw := rest[:len(rest)-len(after)]
		here := line
		line += countLines(raw)
		rest = after
		if r.Spread {
			raw = bytes.TrimSuffix(raw, []byte{objectMark})
		}
		if b.long && (len(after) == 0 || wrong != nil && wrong.open) {
			return r.tooLong(here, wrong)
		}
		if _, total := slices.BinarySearch(r.totals, here); total || here <= r.Header || here <= r.Skip || r.Spread && r.blank {
			continue
		}
		if !clean && wrong == nil {
			wrong = r.encoding(raw)
		}
		if wrong != nil {
			if r.bad != nil {
				r.bad(raw)
				continue
			}
			return &Error{File: r.path, Line: here, Cell: wrong.cell, Problem: wrong.problem, Fix: r.remedy(raw, wrong)}
		}
		if r.blank {
			if r.Format == "csv" && len(cells) >= len(r.names) && r.void == 0 {
				r.void = here
			}
			raw, cells = nil, nil
		}
		if err := fn(here, raw, cells); err != nil {
			return err
		}
	}
	return nil
}

// remedy returns the fix for a row that cannot be read. If the row hints at another way to write tables, the flag for that comes first.
func (r *rowReader) remedy(raw []byte, wrong *rowError) string {
	switch {
	case r.Quotes && !r.Backslash && bytes.Contains(raw, []byte(`\"`)) && utf8.Valid(raw):
		return `--quote backslash if \" stands for a quote, as in the files of Spark; or else ` + wrong.fix
	case r.mayBeOneColumn():
		return oneColumnFix + "; or else " + wrong.fix
	}
	return wrong.fix
}

// tooLong says that a row does not end. It cannot be set aside as a bad row, since the rows after it cannot be found.
func (r *rowReader) tooLong(line int64, wrong *rowError) *Error {
	e := &Error{File: r.path, Line: line, Problem: fmt.Sprintf("a row is longer than %d MiB", maxRecord>>20), Fix: "divide the row, or remove it"}
	if wrong != nil && wrong.open {
		e.Cell, e.Problem, e.Fix = wrong.cell, e.Problem+": "+wrong.problem, wrong.fix
	}
	return e
}

// marksNulls reports whether empty cells are a row of nulls as `peer sql` writes it: the last cell has quotes, and the first has none
// unless it is the only one. The empty rows of a spreadsheet have no quotes, or have them in all cells.
func (r *rowReader) marksNulls(cells []cell) bool {
	n := len(cells)
	return n > 0 && n >= len(r.names) && cells[n-1].kind == quoted && (n == 1 || cells[0].kind != quoted)
}

// row returns the cells of the first row of a text, and what follows it. It sets r.blank.
func (r *rowReader) row(text []byte) ([]cell, []byte, *rowError) {
	switch r.Format {
	case "lines":
		line, after, _ := bytes.Cut(text, []byte{'\n'})
		r.cells = append(r.cells[:0], cell{text: line, kind: quoted})
		return r.cells, after, nil
	case "jsonl":
		end := byte('\n')
		if r.Spread {
			end = objectMark
		}
		object, after, _ := bytes.Cut(text, []byte{end})
		wrong := r.object(object)
		return r.cells, after, wrong
	}
	cells, after, wrong := r.dialect().row(text, r.cells[:0])
	r.cells = cells
	r.blank = filled(cells) == 0 && !r.marksNulls(cells)
	if wrong == nil && !r.blank {
		cells, wrong = r.fit(cells)
	}
	for i := range cells {
		if len(r.null) > 0 && slices.Contains(r.null, string(cells[i].text)) {
			cells[i].text = nil
		}
	}
	return cells, after, wrong
}

// fit returns a cell for each column, or an error if the row has another number of them.
func (r *rowReader) fit(cells []cell) ([]cell, *rowError) {
	switch n := len(r.names); {
	case !r.Trailing && len(cells) == n, r.Trailing && len(cells) == n+1 && len(cells[n].text) == 0:
		return cells[:n], nil
	case r.Trailing && len(cells) == n:
		return cells, &rowError{problem: "the row has one cell less than the others, which end with a separator", fix: "correct the row, or set such rows aside with --bad FILE"}
	}
	return cells, r.count(len(cells))
}

// count says that a row has another number of cells than the header.
func (r *rowReader) count(cells int) *rowError {
	than := fmt.Sprintf("the header in line %d has %d", r.Header, len(r.names))
	if r.Header == 0 {
		than = fmt.Sprintf("the first row has %d", len(r.names))
	}
	return &rowError{
		problem: fmt.Sprintf("the row has %s, and %s", counted(int64(cells), "cell"), than),
		fix:     "correct the row, or set such rows aside with --bad FILE; --header LINE if the names of the columns stand in another line, --separator if another character stands between cells",
	}
}

// encodings are those in which a cell is shown that is not UTF-8.
var encodings = []struct {
	name string
	encoding.Encoding
}{
	{"windows-1252", charmap.Windows1252},
	{"windows-1250", charmap.Windows1250},
	{"windows-1251", charmap.Windows1251},
	{"cp437", charmap.CodePage437},
	{"gbk", simplifiedchinese.GBK},
	{"shift_jis", japanese.ShiftJIS},
	{"euc-kr", korean.EUCKR},
}

// encoding returns an error if a row has bytes that its encoding does not allow.
func (r *rowReader) encoding(raw []byte) *rowError {
	if r.foreign {
		if bytes.ContainsRune(raw, utf8.RuneError) {
			return &rowError{problem: "the row has bytes that the encoding of the file does not allow: " + shown(string(firstLine(raw))), fix: "--encoding names another one"}
		}
		return nil
	}
	if utf8.Valid(raw) {
		return nil
	}
	at, text := 0, raw
	for i, c := range r.cells {
		if !utf8.Valid(c.text) {
			at, text = i+1, c.text
			break
		}
	}
	var readings []string
	for _, e := range encodings {
		s, err := e.NewDecoder().Bytes(text)
		if err == nil && !bytes.ContainsFunc(s, func(c rune) bool { return c == utf8.RuneError || c < ' ' || c >= 0x7f && c < 0xa0 }) {
			readings = append(readings, fmt.Sprintf("%s in %s", shown(string(s)), e.name))
		}
	}
	if len(readings) == 0 {
		return &rowError{cell: at, problem: "the cell is not UTF-8, nor text in another usual encoding: " + shown(string(text)), fix: "--encoding names that of the file"}
	}
	return &rowError{cell: at, problem: "the cell is not UTF-8; it is " + strings.Join(readings, ", "), fix: "--encoding windows-1252, or the one in which the cell reads right"}
}
