package tabular

import (
	"bytes"
	"math/bits"
	"strings"
)

// facts are what the cells of one column have in common. They add up: those of two pieces are those of the whole.
type facts struct {
	Cells int64 // that have a value

	Point, Comma int64 `json:",omitempty"` // numbers, read with a decimal point or comma; those without either are both
	// Of the numbers: those with a separator or a style, and those that are as the field of number with that name says.
	Separated, Styled, Exponent, Negative, Long, Inexact, Huge, Infinite, Money int64 `json:",omitempty"`

	Zeros     int64 `json:",omitempty"` // numbers with a separator that end with 0
	Plus      int64 `json:",omitempty"` // numbers that begin with +
	Quoted    int64 `json:",omitempty"` // numbers in quotes; judge keeps this count for JSON only
	Addresses int64 `json:",omitempty"` // numbers that are IPv4 addresses too
	Codes     int64 `json:",omitempty"` // digits with leading zeros, such as 007
	// The digits that numbers, codes and numbers with a unit have in each reading.
	PointDigits, CommaDigits digits `json:",omitzero"`

	// Units is how many cells are a number with a unit or currency, and Unit is the first of these.
	Units int64  `json:",omitempty"`
	Unit  string `json:",omitempty"`

	Bools, Times, Nested int64 `json:",omitempty"`
	ISO, DMY, MDY        int64 `json:",omitempty"` // dates; many are day first and month first
	// Of the dates: those that are as the field or method of date with that name says.
	Clock, Zone, Short, StyledDates, Nanos, Far int64 `json:",omitempty"`

	Looks, Missing, Versions int64 `json:",omitempty"` // other cells, by their look

	Padded, Flush int64 `json:",omitempty"` // cells without quotes that begin with a blank, and that do not

	// Form is that of the first cell, and Formed how many cells have it: see addForm. Numbers and the usual dates do not count.
	Form   string `json:",omitempty"`
	Formed int64  `json:",omitempty"`

	Naming naming `json:",omitzero"`

	Seen [witnesses]witness

	shapes map[string]look // see lookOf
}

// digits has a bit for each number of digits that was seen before the decimal separator, and after it.
// Shorter has one for each number of decimals that a number has without some of its last zeros.
type digits struct{ Ints, Scales, Shorter uint64 }

func (d *digits) add(ints, scale int) {
	d.Ints |= 1 << min(uint(ints), 63)
	d.Scales |= 1 << min(uint(scale), 63)
}

// addZeros notes the zeros at the end of a number with so many decimals.
func (d *digits) addZeros(b []byte, scale int) {
	end := len(b)
	for end > 0 && !isDigit(b[end-1]) {
		end--
	}
	for ; scale > 0 && end > 0 && b[end-1] == '0'; end-- {
		scale--
		d.Shorter |= 1 << min(uint(scale), 63)
	}
}

func (d *digits) merge(next digits) {
	*d = digits{d.Ints | next.Ints, d.Scales | next.Scales, d.Shorter | next.Shorter}
}

// most returns the largest numbers of digits.
func (d *digits) most() (ints, scale int) {
	return max(bits.Len64(d.Ints)-1, 0), max(bits.Len64(d.Scales)-1, 0)
}

// witness is the first cell of a kind.
type witness struct {
	File string `json:",omitempty"`
	Line int64  `json:",omitempty"`
	Text string `json:",omitempty"`
}

// The kinds of cells of which the first is kept, to show it in messages.
const (
	noNumber = iota
	codeCell
	hugeCell
	pointOnly
	commaOnly
	eitherDecimal
	anyUnit
	otherUnit // than that of anyUnit
	noDate
	dayFirst
	monthFirst
	eitherDate
	weakDate
	nanoDate
	noZone
	anyZone
	noTime
	noBool
	anyValue  // a number, a date or a time
	lookalike // looks like one
	anyWord   // any other text
	otherWord // than that of anyWord
	twiceInObject
	notANumber
	witnesses
)

// maxWitness is how many bytes of a cell are kept.
const maxWitness = 200

// see keeps a cell if it is the first of its kind.
func (f *facts) see(kind int, line int64, text []byte) {
	if w := &f.Seen[kind]; w.Line == 0 {
		w.Line, w.Text = line, string(text[:min(len(text), maxWitness)])
	}
}

// has reports whether there is a cell of a kind.
func (f *facts) has(kind int) bool { return f.Seen[kind].Line > 0 }

// count adds one if a condition holds.
func count(n *int64, holds bool) {
	if holds {
		*n++
	}
}

// add counts a cell.
func (f *facts) add(c cell, line int64) {
	b := c.text
	if len(b) == 0 {
		return
	}
	f.Cells++
	if c.padded() {
		f.Padded++
	} else if c.kind == bare {
		f.Flush++
	}
	// Most dates have a minus after their year, and no number has.
	if c.kind <= quoted && len(b) > 7 && b[4] == '-' && f.addDate(c, line) {
		return
	}
	var n number
	if c.kind == jsonNumber {
		n = parseJSONNumber(b)
	} else if c.kind <= quoted {
		n = parseNumber(b)
	}
	if n.point || n.comma {
		f.addNumber(&n, c, line)
	} else if c.kind <= quoted && f.addDate(c, line) {
		return
	}
	f.see(noDate, line, b)
	if n.certain() {
		f.see(anyValue, line, b)
		f.see(noTime, line, b)
		f.see(noBool, line, b)
	} else {
		f.addOther(c, n.code, line)
	}
}

func (f *facts) addNumber(n *number, c cell, line int64) {
	b := c.text
	if n.point && !n.infinite {
		f.PointDigits.add(n.pointInt, n.pointScale)
	}
	if n.comma && !n.infinite {
		f.CommaDigits.add(n.commaInt, n.commaScale)
	}
	count(&f.Negative, n.negative)
	if n.long {
		f.Long++
		count(&f.Inexact, n.inexact)
		count(&f.Huge, n.huge)
		if n.huge || !n.plain {
			f.see(hugeCell, line, b)
		}
	}
	if n.certain() {
		count(&f.Point, n.point)
		count(&f.Comma, n.comma)
		count(&f.Quoted, c.kind == quoted && !n.infinite)
	}
	if n.plain {
		return // this is the most frequent kind
	}
	f.PointDigits.addZeros(b, n.pointScale)
	f.CommaDigits.addZeros(b, n.commaScale)
	count(&f.Exponent, n.exponent)
	switch {
	case !n.comma:
		f.see(pointOnly, line, b)
	case !n.point:
		f.see(commaOnly, line, b)
		count(&f.Addresses, len(b) >= len("1.100.100.100") && isAddress(b))
	case n.pointScale != n.commaScale:
		f.see(eitherDecimal, line, b)
	}
	if len(n.unit) > 0 {
		if f.Units++; f.Units == 1 {
			f.Unit = unitOf(b)
			f.see(anyUnit, line, b)
		} else if string(n.unit) != f.Unit {
			f.see(otherUnit, line, b)
		}
	}
	if n.certain() {
		f.Separated++
		count(&f.Zeros, b[len(b)-1] == '0')
		count(&f.Plus, b[0] == '+')
		count(&f.Styled, n.styled)
		count(&f.Infinite, n.infinite)
		count(&f.Money, n.money)
		if n.infinite && bytes.ContainsAny(b, "aA") {
			f.see(notANumber, line, b)
		}
	}
}

// addDate counts a cell if it is a date.
func (f *facts) addDate(c cell, line int64) bool {
	b := c.text
	d, ok := parseDate(b)
	if !ok {
		return false
	}
	if d.styled || len(b) > len("2024-01-15 10:00:00.123456Z") {
		f.addForm(c)
	}
	count(&f.ISO, d.iso)
	count(&f.DMY, d.dmy)
	count(&f.MDY, d.mdy)
	switch {
	case d.iso:
	case !d.mdy:
		f.see(dayFirst, line, b)
	case !d.dmy:
		f.see(monthFirst, line, b)
	case d.first != d.second:
		f.see(eitherDate, line, b)
	}
	count(&f.Clock, d.clock)
	count(&f.Short, d.short)
	count(&f.StyledDates, d.styled)
	count(&f.Far, d.isFar())
	if d.weak {
		f.see(weakDate, line, b)
	}
	if d.hasNanos() {
		f.Nanos++
		f.see(nanoDate, line, b)
	}
	if d.zone {
		f.Zone++
		f.see(anyZone, line, b)
	} else {
		f.see(noZone, line, b)
	}
	f.see(anyValue, line, b)
	f.see(noNumber, line, b)
	f.see(noTime, line, b)
	f.see(noBool, line, b)
	return true
}

// addOther counts a cell that is neither a number nor a date.
func (f *facts) addOther(c cell, code bool, line int64) {
	b := c.text
	f.see(noNumber, line, b)
	f.addForm(c)
	count(&f.Nested, c.kind == jsonNested)
	if isBool(c) {
		f.Bools++
	} else {
		f.see(noBool, line, b)
	}
	if _, ok := parseTime(b); ok {
		f.Times++
		f.see(anyValue, line, b)
		return
	}
	f.see(noTime, line, b)
	if code && (b[0] == '0' || bytes.HasPrefix(b, []byte("-0"))) && isDigit(b[len(b)-1]) {
		f.Codes++
		f.see(codeCell, line, b)
		return
	}
	l := likeText
	if c.kind <= quoted {
		l = lookOf(b, &f.shapes)
	}
	switch l {
	case likeValue:
		f.Looks++
		f.see(lookalike, line, b)
	case likeMissing:
		f.Missing++
	case likeVersion:
		f.Versions++
	case likeText:
		if f.see(anyWord, line, b); !f.has(otherWord) && f.Seen[anyWord].Text != string(b[:min(len(b), maxWitness)]) {
			f.see(otherWord, line, b)
		}
	}
}

// isBool reports whether a cell is true or false.
func isBool(c cell) bool {
	return c.kind == jsonBool || c.kind <= quoted && (len(c.text) == 4 || len(c.text) == 5) &&
		(strings.EqualFold(string(c.text), "true") || strings.EqualFold(string(c.text), "false"))
}

// counts returns all counts.
func (f *facts) counts() [37]*int64 {
	return [...]*int64{
		&f.Cells, &f.Point, &f.Comma, &f.Separated, &f.Styled, &f.Exponent, &f.Negative, &f.Long, &f.Inexact, &f.Huge, &f.Infinite, &f.Money,
		&f.Zeros, &f.Plus, &f.Quoted, &f.Addresses, &f.Codes, &f.Units, &f.Bools, &f.Times, &f.Nested, &f.ISO, &f.DMY, &f.MDY,
		&f.Clock, &f.Zone, &f.Short, &f.StyledDates, &f.Nanos, &f.Far, &f.Looks, &f.Missing, &f.Versions, &f.Padded, &f.Flush,
		&f.Naming.Objects, &f.Naming.Shared,
	}
}

// merge adds the facts of what follows in the same column.
func (f *facts) merge(next *facts) {
	if f.Units == 0 {
		f.Unit = next.Unit
	} else if f.Unit != next.Unit && !f.has(otherUnit) {
		f.Seen[otherUnit] = next.Seen[anyUnit]
	}
	if f.has(anyWord) && !f.has(otherWord) && f.Seen[anyWord].Text != next.Seen[anyWord].Text {
		f.Seen[otherWord] = next.Seen[anyWord]
	}
	if f.Cells == 0 || f.Form == next.Form {
		f.Form, f.Formed = next.Form, f.Formed+next.Formed
	}
	more := next.counts()
	for i, n := range f.counts() {
		*n += *more[i]
	}
	f.PointDigits.merge(next.PointDigits)
	f.CommaDigits.merge(next.CommaDigits)
	for i := range f.Seen {
		if !f.has(i) {
			f.Seen[i] = next.Seen[i]
		}
	}
}
