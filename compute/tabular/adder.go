package tabular

import (
	"bytes"
	"slices"
	"strings"
)

// levels is how deep subtotals may be nested, the grand total included.
const levels = 4

// adder adds up the columns of a CSV file, and finds the rows that have these sums.
type adder struct {
	names  []string
	asText []bool // for each column: Options.Text names it
	found  totalRows
	// weak is how many of the rows found may have their sums by chance. They count only if sure is set: another row proves that the file has totals.
	weak   int
	sure   bool
	strict bool // such rows are taken as ordinary ones

	// These describe the rows so far, without those of totals. sums[n] begins after the last row of totals of level n or higher.
	sums    [levels][]sum
	rows    int
	filled  []int     // for each column, how many cells have a value
	largest []float64 // and its largest amount, by the smaller reading
	before  [][]byte  // the cells of the last row
	seen    string    // the last label that stood in such a row

	heading *suspect // a row with a label, which may have the sums of the rows below it
	below   []sum

	amounts []amount // of the current row
}

// suspect is a row that may have totals.
type suspect struct {
	totalRow
	amounts []amount
	label   label
	top     bool // it is the first row
	at      int  // the cell with the label
	gaps    int  // cells that are empty or have the label, where other rows have a value, a number or a date
}

// evidence is the result of comparing a row with sums.
type evidence struct {
	matched, missed int // amounts that equal the sum of their column, and that do not
	digits          int // of the amounts that do
	terms           int // the largest number of terms in their sums
}

// proof says how sure it is that a row has totals.
type proof uint8

const (
	noProof    proof = iota
	faintProof       // is worth a note, and no more
	weakProof        // counts if another row proves that the file has totals
	fullProof
)

func newAdder(names, text []string, strict bool) *adder {
	n := len(names)
	a := &adder{names: names, strict: strict, filled: make([]int, n), largest: make([]float64, n), before: make([][]byte, n), below: make([]sum, n), amounts: make([]amount, n)}
	for i := range a.sums {
		a.sums[i] = make([]sum, n)
	}
	for _, name := range names {
		a.asText = append(a.asText, slices.ContainsFunc(text, func(t string) bool { return strings.EqualFold(t, name) }))
	}
	return a
}

// take looks at the next row. last says that no later row has an amount.
func (a *adder) take(line int64, cells []cell, last bool) {
	row := suspect{totalRow: totalRow{line: line, last: last}, amounts: a.amounts}
	row.label, row.at = rowLabel(cells)
	numbers, ordinary := false, false
	for i, c := range cells {
		if a.amounts[i] = (amount{}); !a.asText[i] {
			a.amounts[i] = amountOf(c.text)
		}
		numbers = numbers || a.amounts[i].digits > 0
		if len(c.text) == 0 && 10*a.filled[i] >= 9*a.rows {
			row.gaps++
		}
	}
	if row.label != noLabel && row.gaps == 0 && bytes.Equal(cells[row.at].text, a.before[row.at]) {
		row.label = noLabel // it is the name of several rows
	}
	if row.label != noLabel {
		inTyped := a.rows > 0 && len(a.before[row.at]) > 0 && looksTyped(cell{text: a.before[row.at]})
		switch {
		case !inTyped:
			// For a column of words, --text can only mean that the label is such a word.
			row.column, ordinary = a.names[row.at], a.asText[row.at]
		case !a.asText[row.at]:
			row.gaps++
		}
	}
	if ordinary || !numbers || row.label == noLabel && row.gaps == 0 && !last {
		a.add(cells)
		return
	}
	if row.label != noLabel {
		a.checkHeading()
	}
	if a.rows > 0 && a.isTotal(&row, cells) {
		row.text = joined(cells)
		a.note(row.totalRow)
		return
	}
	a.add(cells)
	if row.label != noLabel {
		row.text, row.amounts, row.top = joined(cells), slices.Clone(row.amounts), a.rows == 1
		a.heading = &row
		clear(a.below)
	}
	if row.label > nearTotal {
		a.seen = string(cells[row.at].text)
		if a.found.unclear.line == 0 {
			a.found.unclear = row.totalRow
		}
	}
}

// add counts a row that has no totals.
func (a *adder) add(cells []cell) {
	a.rows++
	for i, c := range cells {
		a.before[i] = append(a.before[i][:0], c.text...)
		if len(c.text) > 0 {
			a.filled[i]++
		}
		if v := a.amounts[i]; v.digits > 0 {
			for level := range a.sums {
				a.sums[level][i].add(v)
			}
			a.below[i].add(v)
			a.largest[i] = max(a.largest[i], min(v.value[0], v.value[1]))
		}
	}
}

// note adds a row to those of totals.
func (a *adder) note(row totalRow) {
	if len(a.found.lines) == 0 {
		a.found.first = row
	}
	a.found.lines = append(a.found.lines, row.line)
}

// isTotal reports whether a row has totals of the rows above it. If so, it begins the next group of rows.
func (a *adder) isTotal(row *suspect, cells []cell) bool {
	for level, sums := range a.sums {
		e := a.compare(row, sums, cells)
		p := a.judge(e, row, cells)
		switch {
		case p == noProof:
			continue
		case p == faintProof, p == weakProof && a.strict:
			if e.terms >= 2 && a.found.possible.line == 0 {
				a.found.possible = totalRow{line: row.line, text: joined(cells)}
			}
			continue
		case p == weakProof:
			a.weak++
		default:
			a.sure = true
		}
		for _, lower := range a.sums[:min(level+1, levels-1)] {
			clear(lower)
		}
		a.found.unclear, a.heading = totalRow{}, nil
		return true
	}
	if !row.last || row.label != maybeTotal && row.label != sureTotal {
		return false
	}
	times, e := a.multiple(row, cells)
	if !a.hasFormOfTotal(row, cells) && (times == 0 || e.digits < 3 || e.terms < 4) {
		return false
	}
	if a.found.possible.line == row.line {
		a.found.possible = totalRow{}
	} else if a.compare(row, a.sums[levels-1], cells).matched == 0 {
		a.found.unequal, a.found.times = totalRow{line: row.line, text: joined(cells)}, times
	}
	return true
}

// multiple returns how many times the rows above a row have its amounts, or 0. They have them twice in a pivot table, where each group
// has a row of subtotals that looks like others.
func (a *adder) multiple(row *suspect, cells []cell) (int, evidence) {
	sums := make([]sum, len(cells))
	for times := 2; times <= levels; times++ {
		for i, s := range a.sums[levels-1] {
			sums[i] = s.divided(times)
		}
		if e := a.compare(row, sums, cells); e.matched > 0 && e.terms > times && e.solid() {
			return times, e
		}
	}
	return 0, evidence{}
}

// hasFormOfTotal reports whether a last row has totals whatever its amounts are. They may be out of date, or include rows that a filter hid.
func (a *adder) hasFormOfTotal(row *suspect, cells []cell) bool {
	if a.asText[row.at] || string(cells[row.at].text) == a.seen {
		return false
	}
	if len(cells) == 2 && row.gaps == 0 && row.label == maybeTotal {
		v := row.amounts[1-row.at].value
		return max(v[0], v[1]) >= a.largest[1-row.at]
	}
	return row.label == sureTotal || row.gaps > 0
}

// compare compares the amounts of a row with sums. cells is nil for a row that stands above these.
func (a *adder) compare(row *suspect, sums []sum, cells []cell) evidence {
	var e evidence
	for i, v := range row.amounts {
		switch {
		case v.digits == 0 || sums[i].cells == 0:
		case row.label == noLabel && v.value[0] == 3 && string(a.before[i]) == "2": // the column numbers the rows
			e.missed++
		case row.label == average && sums[i].hasMean(v), row.label != average && sums[i].is(v, row.label != noLabel || row.gaps > 0):
			if v.value[0] != 0 {
				e.matched, e.digits, e.terms = e.matched+1, e.digits+v.digits, max(e.terms, sums[i].used)
			}
		case cells == nil || !bytes.Equal(cells[i].text, a.before[i]): // or else it is the key of the group, such as a year
			e.missed++
		}
	}
	return e
}

// solid reports whether the amounts that differ from their sums leave no doubt. A row of totals may have averages or shares in some columns.
func (e evidence) solid() bool { return e.missed == 0 || e.digits >= 2+e.missed && e.terms >= 2 }

// isLong reports whether the sums have enough digits and terms to be no chance in a first or last row with a label.
func (e evidence) isLong() bool {
	return e.digits >= 3 && e.terms >= 2 || e.digits >= 2 && e.terms >= 3
}

// judge says whether it is more than chance that some amounts of a row equal the sums above it. The less the row says
// about itself, the more digits and terms it takes: 1, 2, 3 and 10, 20, 30 are ordinary data.
func (a *adder) judge(e evidence, row *suspect, cells []cell) proof {
	more := len(a.found.lines) > 0 // the file has such rows
	full := false
	switch {
	case e.matched == 0:
		return noProof
	case row.label == sureTotal, row.label == maybeTotal && row.gaps > 0 && e.missed <= e.matched:
		return fullProof
	case !e.solid():
		return noProof
	case row.label == noLabel:
		return a.judgeUnlabelled(e, row, cells)
	case e.terms >= 2:
		full = more || row.gaps > 0 || e.digits >= 3 || row.last && e.isLong()
	}
	if full || row.label == maybeTotal && row.last {
		return fullProof
	}
	return weakProof
}

// judgeUnlabelled is judge for a row without a known label.
func (a *adder) judgeUnlabelled(e evidence, row *suspect, cells []cell) proof {
	words, dates := 0, 0 // cells that are no amounts, without those that repeat the key of the group
	for i, c := range cells {
		if len(c.text) > 0 && row.amounts[i].digits == 0 && (row.gaps == 0 || !bytes.Equal(c.text, a.before[i])) {
			words++
			if looksTyped(c) {
				dates++
			}
		}
	}
	if row.gaps == 0 || words > 0 {
		// The row reads like others, so only its digits tell.
		long := e.digits >= 5 && (e.terms >= 3 || row.gaps > 0) || e.digits >= 6 && e.matched >= 2
		switch {
		case !row.last || dates > 0 || e.missed > 0 || e.terms < 2:
		case long:
			return fullProof
		case e.isLong() && e.terms >= 3:
			return faintProof
		}
		return noProof
	}
	switch {
	case row.amounts[0].digits > 0 && !bytes.Equal(cells[0].text, a.before[0]) && (e.missed > 0 || e.terms < 2 || e.terms < 3 && e.digits+row.gaps < 4):
		return noProof // the first cell is the number of the row
	case e.terms < 2:
		if row.last && e.digits >= 4 && row.gaps >= 2 {
			return fullProof
		}
	case e.digits >= 5, e.digits+row.gaps+min(e.terms-2, 1) >= 3 && (row.last || len(a.found.lines) > 0):
		return fullProof
	}
	return weakProof
}

// checkHeading looks whether the last row with a label has the sums of the rows that have followed it.
func (a *adder) checkHeading() {
	row := a.heading
	if a.heading = nil; row == nil {
		return
	}
	switch e := a.compare(row, a.below, nil); {
	case e.matched == 0 || e.terms < 2 || !e.solid():
	case row.label == nearTotal && (!row.top || !e.isLong()), e.digits < 2 && !a.sure:
		if a.found.possible.line == 0 && (row.top || e.isLong()) {
			a.found.possible = row.totalRow
		}
	default:
		a.note(row.totalRow)
		a.sure = true
		if a.found.unclear.line == row.line {
			a.found.unclear = totalRow{}
		}
	}
}
