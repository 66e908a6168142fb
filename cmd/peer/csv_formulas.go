package main

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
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

// raw does what cell does, for the current cell of a reader. It returns the cell with its quotes and its separator.
func (f *formulas) raw(in *cellReader) []byte {
	start := bytes.TrimPrefix(in.raw, []byte{'"'})
	if len(start) == 0 || strings.IndexByte(formulaStarts, start[0]) < 0 {
		return in.raw
	}
	if text := in.text(); f.cell(text) == text {
		return in.raw
	}
	return slices.Concat(in.raw[:len(in.raw)-len(start)], []byte{'\''}, start)
}

// tell says on standard error what was found in a file, or in standard output if file is "".
func (f *formulas) tell(c *cli.Console, file string) {
	if file == "" {
		if cli.IsTerminal(c.Out) {
			return
		}
		file = "the CSV"
	}
	switch {
	case f.cells == 0:
	case f.escape:
		c.Note("%s of %s got ' in front, so that a spreadsheet runs no formula", cli.Count(f.cells, "cell"), cli.Visible(file))
	default:
		c.Warn("%s has %s that a spreadsheet would run as a formula, such as %.40q; --escape-formulas keeps such cells text", cli.Visible(file), cli.Count(f.cells, "cell"), f.first)
	}
}
