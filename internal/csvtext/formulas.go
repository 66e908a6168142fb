package csvtext

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Formulas finds the cells of a CSV file that a spreadsheet would run as formulas.
type Formulas struct {
	Escape bool   // put ' before each such cell, so that it stays text
	Cells  int    // how many were found
	First  string // the text of the first one
}

// formulaStarts are the characters with which a formula can begin.
const formulaStarts = "=+-@\t\r"

// negativeNumber matches the cells that begin like a formula, and that a spreadsheet shows as they are.
var negativeNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-(\d+[.,]?\d*|\.\d+)([eE][+-]?\d+)?$`) })

// Cell returns what is written for the text of a cell, and counts it if it is a formula.
func (f *Formulas) Cell(text string) string {
	if text == "" || strings.IndexByte(formulaStarts, text[0]) < 0 || negativeNumber().MatchString(text) {
		return text
	}
	if f.Cells++; f.Cells == 1 {
		f.First = text
	}
	if f.Escape {
		return "'" + text
	}
	return text
}

// Raw does what Cell does, for the current cell of a reader. It returns the cell with its quotes and its separator.
func (f *Formulas) Raw(in *Reader) []byte {
	start := bytes.TrimPrefix(in.raw, []byte{'"'})
	if len(start) == 0 || strings.IndexByte(formulaStarts, start[0]) < 0 {
		return in.raw
	}
	if text := in.Value(); f.Cell(text) == text {
		return in.raw
	}
	return slices.Concat(in.raw[:len(in.raw)-len(start)], []byte{'\''}, start)
}
