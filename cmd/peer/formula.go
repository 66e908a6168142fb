package main

import (
	"bufio"
	"bytes"
	"io"
	"math"
	"regexp"
	"strings"
	"sync"

	"github.com/spf13/pflag"
)

// formulas finds the cells of a CSV file that a spreadsheet would run as formulas. All CSV that peer writes passes through it.
type formulas struct {
	escape bool   // the flag --escape-formulas
	cells  int    // how many were found
	first  string // the text of the first one
}

// addFlag declares --escape-formulas.
func (f *formulas) addFlag(flags *pflag.FlagSet) {
	flags.BoolVar(&f.escape, "escape-formulas", false, "in CSV, put ' before each cell that a spreadsheet would run as a formula, so that it stays text")
}

// formulaStarts are the characters with which a formula can begin.
const formulaStarts = "=+-@\t\r"

// negativeNumber matches the cells that begin like a formula, and that a spreadsheet shows as they are.
var negativeNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-(\d+[.,]?\d*|\.\d+)([eE][+-]?\d+)?$`) })

// cell returns what is written for the text of a cell, and counts it if it is a formula.
func (f *formulas) cell(text string) string {
	if text == "" || strings.IndexByte(formulaStarts, text[0]) < 0 || negativeNumber().MatchString(text) {
		return text
	}
	if f.cells++; f.cells == 1 {
		f.first = text
	}
	if f.escape {
		return "'" + text
	}
	return text
}

// copy copies CSV, and passes each cell through f.cell. numbers tells which columns hold numbers below the header, so that -inf stays.
func (f *formulas) copy(to io.Writer, in *cellReader, numbers []bool) error {
	for in.next() {
		written := in.raw
		start := bytes.TrimPrefix(written, []byte{'"'})
		isNumber := in.row > 0 && in.column < len(numbers) && numbers[in.column]
		if !isNumber && len(in.cell()) > 0 && len(start) > 0 && strings.IndexByte(formulaStarts, start[0]) >= 0 {
			if text := in.text(); f.cell(text) != text {
				written = append([]byte(string(written[:len(written)-len(start)])+"'"), start...)
			}
		}
		if _, err := to.Write(written); err != nil {
			return err
		}
	}
	return in.Err()
}

// tell says on standard error what was found in a file, or in standard output if file is "".
func (f *formulas) tell(c *console, file string) {
	if file == "" {
		if isTerminal(c.out) {
			return
		}
		file = "the CSV"
	}
	switch {
	case f.cells == 0:
	case f.escape:
		c.note("%s of %s got ' in front, so that a spreadsheet runs no formula", count(f.cells, "cell"), visible(file))
	default:
		c.warn("%s has %s that a spreadsheet would run as a formula, such as %.40q; --escape-formulas keeps such cells text", visible(file), count(f.cells, "cell"), f.first)
	}
}

// cellReader reads CSV cell by cell. Unlike encoding/csv it keeps all bytes, such as quotes, and CRLF inside of them.
type cellReader struct {
	*bufio.Scanner
	ends        [256]bool // the separators and the line end
	raw         []byte    // the cell, with its quotes and the separator or line end after it
	ended       bool      // raw has such an end
	row, column int       // of the cell, from 0
}

// newCellReader returns a reader for cells between which stands one of some separators.
func newCellReader(from io.Reader, separators string) *cellReader {
	r := &cellReader{Scanner: bufio.NewScanner(from), column: -1}
	for _, c := range []byte(separators + "\n") {
		r.ends[c] = true
	}
	r.Buffer(nil, math.MaxInt)
	r.Split(r.split)
	return r
}

// split is a bufio.SplitFunc.
func (r *cellReader) split(data []byte, atEOF bool) (int, []byte, error) {
	quoted := false
	for i, c := range data {
		if c == '"' && data[0] == '"' {
			quoted = !quoted
		} else if r.ends[c] && !quoted {
			r.ended = true
			return i + 1, data[:i+1], nil
		}
	}
	if !atEOF || len(data) == 0 {
		return 0, nil, nil
	}
	r.ended = false
	return len(data), data, nil
}

// next moves to the next cell, and reports whether there is one.
func (r *cellReader) next() bool {
	if r.column++; r.endsRow() {
		r.row, r.column = r.row+1, 0
	}
	more := r.Scan()
	r.raw = r.Bytes()
	return more
}

// endsRow reports whether the cell is the last of its line.
func (r *cellReader) endsRow() bool { return r.ended && bytes.HasSuffix(r.raw, []byte{'\n'}) }

// cell returns the cell with its quotes, and without what ends it.
func (r *cellReader) cell() []byte {
	switch {
	case r.endsRow():
		return bytes.TrimSuffix(r.raw[:len(r.raw)-1], []byte{'\r'})
	case r.ended:
		return r.raw[:len(r.raw)-1]
	}
	return r.raw
}

// text returns the text of the cell.
func (r *cellReader) text() string {
	text, quoted := strings.CutPrefix(string(r.cell()), `"`)
	if !quoted {
		return text
	}
	return strings.ReplaceAll(strings.TrimSuffix(text, `"`), `""`, `"`)
}
