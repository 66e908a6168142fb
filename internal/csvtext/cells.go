package csvtext

import (
	"bufio"
	"bytes"
	"io"
	"math"
	"strings"
)

// Reader reads CSV cell by cell. Unlike encoding/csv it keeps all bytes, such as quotes, and CRLF inside of them.
type Reader struct {
	*bufio.Scanner
	ends        [256]bool // the separators and the line end
	raw         []byte    // the cell, with its quotes and the separator or line end after it
	ended       bool      // raw has such an end
	row, column int       // of the cell, from 0
}

// NewReader returns a reader for cells that any of the characters in separators may separate.
func NewReader(from io.Reader, separators string) *Reader {
	r := &Reader{Scanner: bufio.NewScanner(from), column: -1}
	for _, c := range []byte(separators + "\n") {
		r.ends[c] = true
	}
	r.Buffer(nil, math.MaxInt)
	r.Split(r.split)
	return r
}

// split is a bufio.SplitFunc.
func (r *Reader) split(data []byte, atEOF bool) (int, []byte, error) {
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

// Next moves to the next cell, and reports whether there is one.
func (r *Reader) Next() bool {
	if r.column++; r.EndsRow() {
		r.row, r.column = r.row+1, 0
	}
	more := r.Scan()
	r.raw = r.Bytes()
	return more
}

// EndsRow reports whether the cell is the last of its line.
func (r *Reader) EndsRow() bool { return r.ended && bytes.HasSuffix(r.raw, []byte{'\n'}) }

// cell returns the cell with its quotes, and without what ends it.
func (r *Reader) cell() []byte {
	switch {
	case r.EndsRow():
		return bytes.TrimSuffix(r.raw[:len(r.raw)-1], []byte{'\r'})
	case r.ended:
		return r.raw[:len(r.raw)-1]
	}
	return r.raw
}

// Value returns the text of the cell.
func (r *Reader) Value() string {
	text, quoted := strings.CutPrefix(string(r.cell()), `"`)
	if !quoted {
		return text
	}
	return strings.ReplaceAll(strings.TrimSuffix(text, `"`), `""`, `"`)
}
