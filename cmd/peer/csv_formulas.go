package main

import (
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/csvtext"
)

// formulas finds the cells of CSV that a spreadsheet would run as formulas, and tells the user of them.
type formulas struct{ csvtext.Formulas }

// addFlag declares --escape-formulas.
func (f *formulas) addFlag(flags *pflag.FlagSet) {
	flags.BoolVar(&f.Escape, "escape-formulas", false, "in CSV, put ' before each cell that a spreadsheet would run as a formula, so that it stays text")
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
	case f.Cells == 0:
	case f.Escape:
		c.Note("%s of %s got ' in front, so that a spreadsheet runs no formula", cli.Count(f.Cells, "cell"), cli.Visible(file))
	default:
		c.Warn("%s has %s that a spreadsheet would run as a formula, such as %.40q; --escape-formulas keeps such cells text", cli.Visible(file), cli.Count(f.Cells, "cell"), f.First)
	}
}
