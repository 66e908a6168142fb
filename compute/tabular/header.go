package tabular

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxTitles is how many rows with several cells may stand above a header that is found.
const maxTitles = 20

// sampleRow is one of the first rows of a file.
type sampleRow struct {
	line     int64
	cells    []cell
	afterGap bool // an empty row stands above it
}

// belowTitles looks whether the row that was taken for the header is a title with several cells, such as "Report,2024,Q1". That shows
// in a row below it which has names where all later rows have numbers or dates. If the rows above that one look like titles, it
// becomes the header. Otherwise the layout gets an error that asks for --header.
func belowTitles(sample []byte, skip int64, c candidate, o Options) candidate {
	if c.cells < 2 {
		return c
	}
	rows := firstRows(sample, skip, c)
	for k := 1; k < len(rows)-1 && k <= maxTitles; k++ {
		if !hasNamesOnly(rows[k].cells) {
			continue
		}
		proofs := namedColumns(rows[k].cells, rows[k+1:], o.Null)
		if proofs == 0 {
			continue
		}
		if slices.EqualFunc(names(rows[k].cells), c.Names, strings.EqualFold) {
			return c // the header stands there again, which scan.check refuses
		}
		line := rows[k].line
		o.Header = strconv.FormatInt(line, 10)
		below := try(sample, layout{Format: c.Format, Separator: c.Separator, Quotes: c.Quotes, Backslash: c.Backslash, Skip: skip, why: c.why}, o)
		switch {
		case below.share() < 0.5:
		case areTitles(rows[:k], rows[k], proofs):
			below.Titles = c.Titles + k
			return below
		case !mayBeHeader(rows[k], c.Names, proofs, o):
		case k == 1 || proofs > 1 && !slices.ContainsFunc(rows[1:k], func(r sampleRow) bool { return filled(r.cells) == len(rows[k].cells) }):
			c.unclear = &Error{
				Line:    line,
				Problem: fmt.Sprintf("this row has words where all rows below it have numbers or dates, so line %d may be a title: %s", c.Header, shown(strings.Join(names(rows[k].cells), " "))),
				Fix:     fmt.Sprintf("--header %d if it has the names of the columns, --header %d if it is a row; remove it if it has units", line, c.Header),
			}
		}
		return c
	}
	return c
}

// usualNames are frequent names of columns that hold numbers or dates.
var usualNames = []string{
	"amount", "qty", "quantity", "price", "value", "count", "cost", "revenue", "balance", "date", "day", "time", "year", "id",
	"betrag", "menge", "preis", "datum", "montant", "prix", "importe", "precio", "fecha",
}

// mayBeHeader reports whether a row with words in columns of numbers is more likely a header than a row with bad cells.
// above has the texts of the first row, and proofs is the result of namedColumns.
func mayBeHeader(row sampleRow, above []string, proofs int, o Options) bool {
	among := func(list []string) func(string) bool {
		return func(name string) bool {
			return slices.ContainsFunc(list, func(other string) bool { return strings.EqualFold(name, other) })
		}
	}
	switch {
	case slices.ContainsFunc(above, among(o.textColumns())): // the user knows the first row as the header
		return false
	case slices.ContainsFunc(above, among(usualNames)):
		return proofs > 1 && o.Bad == nil
	case slices.ContainsFunc(names(row.cells), among(usualNames)):
		return true
	}
	wordy := slices.ContainsFunc(above, func(name string) bool { return strings.ContainsAny(name, " 0123456789") })
	return o.Bad == nil && (proofs > 1 || row.afterGap || wordy)
}

// firstRows returns some rows of a sample that have a value, from the candidate's header on.
func firstRows(sample []byte, skip int64, c candidate) []sampleRow {
	var rows []sampleRow
	d, gap := c.dialect(), false
	for rest, line := sample, skip+1; len(rest) > 0 && len(rows) < 5*maxTitles; {
		cells, after, wrong := d.row(rest, nil)
		if wrong != nil && wrong.open && len(rows) > 0 {
			break
		}
		if wrong == nil && filled(cells) > 0 && line >= c.Header {
			rows = append(rows, sampleRow{line, cells, gap})
		}
		gap = filled(cells) == 0
		line += countLines(rest[:len(rest)-len(after)])
		rest = after
	}
	return rows
}

// hasNamesOnly reports whether a row may be a header: it has different words in all cells. The first and the last may be empty.
func hasNamesOnly(cells []cell) bool {
	seen := make(map[string]bool)
	for i, c := range cells {
		if len(c.text) == 0 && (i == 0 || i == len(cells)-1) {
			continue
		}
		if len(c.text) == 0 || seen[string(c.text)] || looksTyped(c) {
			return false
		}
		seen[string(c.text)] = true
	}
	return len(seen) > 1
}

// noValue are words that people write into a cell that has no value.
var noValue = []string{"na", "n/a", "n.a.", "#n/a", "nan", "null", "none", "nil", "unknown", "missing", "pending", "tbd", "error", "inf"}

// namedColumns returns in how many columns a row has a name, and the rows below it have only numbers or dates.
func namedColumns(header []cell, below []sampleRow, null []string) int {
	isNull := func(c cell) bool {
		return len(c.text) == 0 || slices.Contains(null, string(c.text)) || slices.Contains(noValue, strings.ToLower(string(c.text)))
	}
	n := 0
	for i, name := range header {
		if isNull(name) || !startsWithLetter(name.text) || bytes.ContainsAny(name.text, "0123456789") {
			continue
		}
		typed, words := 0, 0
		for _, r := range below {
			switch {
			case i >= len(r.cells) || isNull(r.cells[i]):
			case looksTyped(r.cells[i]):
				typed++
			case totalLabel(r.cells[i].text) == noLabel:
				words++
			}
		}
		if typed > 0 && words == 0 {
			n++
		}
	}
	return n
}

// areTitles reports whether rows are texts about the table whose header follows them, and not a table with rows of their own.
// proofs is the result of namedColumns.
func areTitles(rows []sampleRow, header sampleRow, proofs int) bool {
	width := len(header.cells)
	for i, r := range rows {
		narrow := len(r.cells) < width && filled(r.cells) < filled(header.cells)
		sparse := len(r.cells) > 2 && filled(r.cells[1:]) < filled(header.cells[1:])
		labelled := slices.ContainsFunc(r.cells, func(c cell) bool { return bytes.HasSuffix(c.text, []byte{':'}) })
		sure := len(rows) == 1 && proofs > 1 && (header.afterGap || slices.ContainsFunc(r.cells, looksTyped))
		if !labelled && !sure && !sparse && !narrow {
			return false
		}
		if i == 0 && narrow && len(rows) > 2 && !labelled && !header.afterGap {
			return false // it may be the header of another table
		}
	}
	return true
}
