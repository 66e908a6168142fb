package tabular

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// layout says where in a file its rows are, and how they are written.
type layout struct {
	Format    string // "csv", "jsonl" or "lines"
	Separator string `json:",omitempty"` // as Options.Separator has it
	Quotes    bool   `json:",omitempty"`
	// Backslash says that a backslash escapes a quote within quotes.
	Backslash bool `json:",omitempty"`
	// Header is the line with the names of the columns; 0 if there is none. Rows begin after it, or else after Skip lines.
	Header int64 `json:",omitempty"`
	Skip   int64 `json:",omitempty"`
	// Titles is how many rows stand above the header.
	Titles int      `json:",omitempty"`
	Names  []string `json:",omitempty"` // as they stand in the header; columns of JSON are found on the way
	// Trailing says that each row has a separator at its end, which the header does not have.
	Trailing bool `json:",omitempty"`
	// Spread says that the objects of JSON do not stand one in a line. They are in a list, or indented.
	Spread bool `json:",omitempty"`

	why     string // what decided the separator
	unclear *Error // says that another line may be the header
}

// dialect returns how rows are parsed.
func (l layout) dialect() dialect {
	d := dialect{quotes: l.Quotes, backslash: l.Backslash}
	switch l.Separator {
	case "", "none":
	case "tab":
		d.separator = '\t'
	default:
		d.separator = l.Separator[0]
	}
	return d
}

// maxSample is how many rows decide between separators. All others have to agree, or are errors.
const maxSample = 1000

// maxColumns is how many columns a table may have.
const maxColumns = 4096

// candidate is a table as one separator makes it of the first rows.
type candidate struct {
	layout
	cells   int // of the header
	rows    int // below the header
	fitting int // of these, how many have as many cells
	longer  int // how many have one more, which is empty
	shorter int // how many have one less
	strays  int // rows with a quote within a cell, as a wrong separator makes them
}

// share is how many rows fit, from 0 to 1.
func (c candidate) share() float64 {
	if c.rows == 0 {
		return 1
	}
	return float64(c.fitting) / float64(c.rows)
}

// findLayout finds the separator and the header of a table from the first block of its text.
func findLayout(sample []byte, o Options) (layout, error) {
	quotes, backslash := o.Quote != "none", o.Quote == "backslash"
	separators := []string{",", ";", "tab", "|"}
	why := ""
	skip := int64(0)
	if rest, ok := bytes.CutPrefix(sample, []byte("sep=")); ok && len(firstLine(rest)) == 1 {
		// Excel reads the separator from such a line.
		sample, skip = afterLine(sample), 1
		separators, why = []string{strings.ReplaceAll(string(rest[0]), "\t", "tab")}, "the line sep="
	}
	if o.Separator != "" {
		separators, why = []string{o.Separator}, "--separator"
	}
	var all []candidate
	for _, s := range separators {
		all = append(all, try(sample, layout{Format: "csv", Separator: s, Quotes: quotes, Backslash: backslash, Skip: skip, why: why}, o))
	}
	best, err := choose(all)
	if err != nil {
		return layout{}, err
	}
	if o.Header == "" {
		best = belowTitles(sample, skip, best, o)
	}
	if best.why == "" {
		best.why = "it gives each row " + counted(int64(best.cells), "cell")
		if best.cells == 1 {
			best.Separator, best.why = "none", "no separator gives all rows the same number of cells"
		}
	}
	if best.cells > maxColumns {
		return layout{}, &Error{Line: best.Header, Problem: fmt.Sprintf("the header has %d cells; a table may have %d columns", best.cells, maxColumns)}
	}
	return best.layout, nil
}

// choose returns the candidate that fits, or an error if several do.
func choose(all []candidate) (candidate, error) {
	var best *candidate
	tie := false
	better := func(a, b *candidate) (yes, same bool) {
		if whole := func(c *candidate) bool { return c.rows > 0 && c.fitting == c.rows }; whole(a) && b.share() < 0.5 || whole(b) && a.share() < 0.5 {
			return whole(a), false // the other separator stands in a title
		}
		if a.Titles != b.Titles {
			return a.Titles < b.Titles, false // it stands in an earlier row, which then is the header
		}
		if a.share() == b.share() {
			return a.strays < b.strays, a.strays == b.strays
		}
		return a.share() > b.share(), false
	}
	for i := range all {
		c := &all[i]
		if c.cells < 2 || c.Titles > 0 && c.share() < 0.5 {
			continue
		}
		if best == nil {
			best = c
			continue
		}
		yes, same := better(c, best)
		if yes {
			best, tie = c, false
		} else if same {
			tie = true
		}
	}
	if best == nil {
		return all[0], nil
	}
	if tie {
		return *best, &Error{Problem: "more than one separator gives a table", Fix: "--separator ';' or whatever stands between the cells"}
	}
	return *best, nil
}

// try reads the first rows with one separator. A first row with a quote within a cell is the header only if the rows below it fit as
// well as they do with the next one: it is more often a title.
func try(sample []byte, l layout, o Options) candidate {
	c := tryFrom(sample, l, o, true)
	if c.strays > 0 && o.Header == "" {
		if other := tryFrom(sample, l, o, false); other.cells > 1 && (other.share() > c.share() || c.share() < 0.5) {
			return other
		}
	}
	return c
}

// tryFrom is try. strays says whether the header may have a quote within a cell.
func tryFrom(sample []byte, l layout, o Options, strays bool) candidate {
	c := candidate{layout: l}
	d := l.dialect()
	at, none, _ := o.headerLine()
	number := l.Skip + 1
	var above []candidate // the rows before the one that may be the header
	var cells []cell
	for rest := sample; len(rest) > 0 && c.rows+len(above) < maxSample; {
		var after []byte
		var wrong *rowError
		cells, after, wrong = d.row(rest, cells[:0])
		here := number
		number += countLines(rest[:len(rest)-len(after)])
		rest = after
		if at > here || wrong == nil && filled(cells) == 0 {
			continue
		}
		if wrong != nil {
			if wrong.open && c.cells > 0 && len(sample) >= sampleSize/2 {
				break // the sample may end within the cell
			}
			c.rows++
			continue
		}
		if slices.ContainsFunc(cells, hasStrayQuote) {
			if c.strays++; c.cells == 0 && !strays {
				continue
			}
		}
		switch {
		case c.cells > 0:
			c.count(cells)
		case at == 0 && !none && isTitle(cells):
			above = append(above, candidate{layout: layout{Header: here, Names: names(cells)}, cells: len(cells)})
		default:
			c.take(cells, here, none)
			c.Titles = len(above)
		}
	}
	if c.cells == 0 && len(above) > 0 {
		// There is nothing but rows of one cell, so the first is the header of one column.
		c.Header, c.Names, c.cells, c.rows, c.fitting = above[0].Header, above[0].Names, above[0].cells, len(above)-1, len(above)-1
	}
	c.allowTrailing()
	return c
}

// hasStrayQuote reports whether a cell without quotes around it has one within.
func hasStrayQuote(c cell) bool { return c.kind == bare && bytes.IndexByte(c.text, '"') >= 0 }

// count counts a row below the header.
func (c *candidate) count(cells []cell) {
	c.rows++
	switch {
	case len(cells) == c.cells:
		c.fitting++
	case len(cells) == c.cells+1 && len(cells[c.cells].text) == 0:
		c.longer++
	case len(cells) == c.cells-1:
		c.shorter++
	}
}

// allowTrailing accepts a separator at the end of each row but not of the header, or the other way round. It does not if some rows
// have as many cells as the header, since the others may then have a separator within a cell, which shifts the cells after it.
func (c *candidate) allowTrailing() {
	switch {
	case c.fitting > 0 || c.cells < 2:
	case 2*c.longer > c.rows:
		c.Trailing, c.fitting = true, c.longer
	case 2*c.shorter > c.rows && c.cells > 2 && c.Names[c.cells-1] == "":
		c.cells--
		c.Names, c.fitting = c.Names[:c.cells], c.shorter
	}
}

// take makes a row the header, or the first row if there is none.
func (c *candidate) take(cells []cell, line int64, none bool) {
	c.cells = len(cells)
	if none {
		c.Skip, c.rows, c.fitting = line-1, 1, 1
		c.Names = make([]string, len(cells))
		return
	}
	c.Header, c.Names = line, names(cells)
}

// isTitle reports whether a row above a table is a text about it: it has something in its first cell alone.
func isTitle(cells []cell) bool { return filled(cells) == 1 && len(cells[0].text) > 0 }

// filled returns how many cells have a value.
func filled(cells []cell) int {
	n := 0
	for _, c := range cells {
		if len(c.text) > 0 {
			n++
		}
	}
	return n
}

// names returns the texts of a header.
func names(cells []cell) []string {
	all := make([]string, len(cells))
	for i, c := range cells {
		all[i] = strings.Join(strings.Fields(string(c.text)), " ")
	}
	return all
}
