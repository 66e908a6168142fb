package tabular

import (
	"bytes"
	"strings"
	"unicode"
)

// facts are what the cells of one column have in common. They add up: those of two pieces are those of the whole.
type facts struct {
	Cells int64 // that have a value

	Point, Comma int64 // numbers, read with a decimal point or comma; those without either are both
	Separated    int64 // numbers with a separator of decimals or thousands
	Exponent     int64
	Long, Huge   int64 // numbers that a float64, or an int64, does not hold exactly
	Codes        int64 // digits that are no number, such as 007
	// The most digits before and after the decimal separator.
	PointInt, PointScale, CommaInt, CommaScale int

	Bools         int64
	ISO, DMY, MDY int64 // dates; many are day first and month first
	Clock, Zone   int64 // dates with a time of day, and with its distance to UTC

	Padded, Flush int64 // cells without quotes that begin with a blank, and that do not

	// Units is how many cells are a number with Unit beside it.
	Units int64
	Unit  string

	Naming naming `json:",omitzero"`

	Seen [witnesses]witness
}

// witness is the first cell of a kind.
type witness struct {
	File string `json:",omitempty"`
	Line int64
	Text string
}

// The kinds of cells of which the first is kept, to show it in messages.
const (
	noNumber = iota
	codeCell
	hugeCell
	pointOnly
	commaOnly
	eitherDecimal
	noDate
	dayFirst
	monthFirst
	eitherDate
	noZone
	anyZone
	noBool
	twiceInObject
	witnesses
)

// see keeps a cell if it is the first of its kind.
func (f *facts) see(kind int, line int64, text []byte) {
	if w := &f.Seen[kind]; w.Line == 0 {
		*w = witness{Line: line, Text: string(text[:min(len(text), 200)])}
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
	var n number
	switch c.kind {
	case bare, quoted:
		n = parseNumber(b)
	case jsonNumber:
		n = parseJSONNumber(b)
	default: // others are no numbers
	}
	if n.plain && !n.huge {
		// This is the most frequent kind, so it does without what follows.
		f.Point++
		f.Comma++
		f.PointInt, f.CommaInt = max(f.PointInt, n.pointInt), max(f.CommaInt, n.commaInt)
		if n.long {
			f.Long++
		}
	} else {
		f.addNumber(n, b, line)
	}
	f.addDate(c, n, line)
	if isBool(c) {
		f.Bools++
	} else {
		f.see(noBool, line, b)
	}
}

func (f *facts) addNumber(n number, b []byte, line int64) {
	switch {
	case n.code:
		f.Codes++
		f.see(codeCell, line, b)
		return
	case n.huge:
		f.Huge++
		f.see(hugeCell, line, b)
	case n.long:
		f.Long++
		f.see(hugeCell, line, b)
	}
	if n.exponent {
		f.Exponent++
	}
	if n.point {
		f.Point++
		f.PointInt, f.PointScale = max(f.PointInt, n.pointInt), max(f.PointScale, n.pointScale)
	}
	if n.comma {
		f.Comma++
		f.CommaInt, f.CommaScale = max(f.CommaInt, n.commaInt), max(f.CommaScale, n.commaScale)
	}
	switch {
	case !n.point && !n.comma:
		f.see(noNumber, line, b)
		if u := unitOf(b); u != "" && (f.Units == 0 || u == f.Unit) {
			f.Units++
			f.Unit = u
		}
		return
	case !n.comma:
		f.see(pointOnly, line, b)
	case !n.point:
		f.see(commaOnly, line, b)
	case !n.plain && !n.exponent:
		f.see(eitherDecimal, line, b)
	}
	if !n.plain {
		f.Separated++
	}
}

func (f *facts) addDate(c cell, n number, line int64) {
	if n.plain || c.kind > quoted {
		f.see(noDate, line, c.text)
		return
	}
	d, ok := parseDate(c.text)
	if !ok {
		f.see(noDate, line, c.text)
		return
	}
	switch {
	case d.iso:
		f.ISO++
	case d.dmy && d.mdy:
		f.DMY++
		f.MDY++
		f.see(eitherDate, line, c.text)
	case d.dmy:
		f.DMY++
		f.see(dayFirst, line, c.text)
	default:
		f.MDY++
		f.see(monthFirst, line, c.text)
	}
	if d.clock {
		f.Clock++
	}
	if d.zone {
		f.Zone++
		f.see(anyZone, line, c.text)
	} else {
		f.see(noZone, line, c.text)
	}
}

// unitOf returns what stands beside a number in a cell, or "" if that is no unit: the sign of a currency before it, or
// after it a sign such as % and €, or a blank and up to four letters such as kg and EUR.
func unitOf(b []byte) string {
	isNumber := func(c rune) bool { return c >= '0' && c <= '9' || c == '.' || c == ',' || c == '-' }
	start := bytes.TrimLeftFunc(b, func(c rune) bool { return unicode.Is(unicode.Sc, c) || c == ' ' })
	number := bytes.TrimRightFunc(start, func(c rune) bool { return !isNumber(c) })
	unit := start[len(number):]
	if len(start) < len(b) {
		if len(unit) > 0 {
			return ""
		}
		unit = b[:len(b)-len(start)]
	}
	if len(number) == 0 || len(unit) == 0 || len(unit) > 5 || unicode.IsLetter([]rune(string(unit))[0]) {
		return ""
	}
	if n := parseNumber(number); !n.point && !n.comma {
		return ""
	}
	return string(trim(unit))
}

// isBool reports whether a cell is true or false.
func isBool(c cell) bool {
	return c.kind == jsonBool || c.kind <= quoted && (len(c.text) == 4 || len(c.text) == 5) &&
		(strings.EqualFold(string(c.text), "true") || strings.EqualFold(string(c.text), "false"))
}

// parseJSONNumber is parseNumber for JSON, which has no other reading and no codes.
func parseJSONNumber(b []byte) number {
	n := parseNumber(b)
	if n.plain {
		return n
	}
	ints, scale, exponent, _, ok := reading([]byte(strings.TrimPrefix(string(b), "-")), '.', 0)
	n = number{point: true, exponent: exponent || !ok, pointInt: ints, pointScale: scale}
	n.long = !keepsDigits(b)
	return n
}

// merge adds the facts of what follows in the same column.
func (f *facts) merge(next *facts) {
	for _, p := range [][2]*int64{
		{&f.Cells, &next.Cells},
		{&f.Point, &next.Point},
		{&f.Comma, &next.Comma},
		{&f.Separated, &next.Separated},
		{&f.Exponent, &next.Exponent},
		{&f.Long, &next.Long},
		{&f.Huge, &next.Huge},
		{&f.Codes, &next.Codes},
		{&f.Bools, &next.Bools},
		{&f.ISO, &next.ISO},
		{&f.DMY, &next.DMY},
		{&f.MDY, &next.MDY},
		{&f.Clock, &next.Clock},
		{&f.Zone, &next.Zone},
		{&f.Padded, &next.Padded},
		{&f.Flush, &next.Flush},
		{&f.Naming.Objects, &next.Naming.Objects},
		{&f.Naming.Shared, &next.Naming.Shared},
	} {
		*p[0] += *p[1]
	}
	for _, p := range [][2]*int{
		{&f.PointInt, &next.PointInt}, {&f.PointScale, &next.PointScale}, {&f.CommaInt, &next.CommaInt}, {&f.CommaScale, &next.CommaScale},
	} {
		*p[0] = max(*p[0], *p[1])
	}
	switch {
	case f.Units == 0:
		f.Units, f.Unit = next.Units, next.Unit
	case f.Unit == next.Unit:
		f.Units += next.Units
	}
	for i := range f.Seen {
		if f.Seen[i].Line == 0 {
			f.Seen[i] = next.Seen[i]
		}
	}
}

// own says that a file writes a column in another way than others.
type own struct {
	number   bool // the decimal separator is the other one
	date     bool // dates do not begin with the year, and dayFirst tells more
	dayFirst bool
	padded   bool // a blank before each cell is no part of it
}

// contradicts reports whether there are cells that no one way of writing covers.
func (f *facts) contradicts() bool {
	has := func(kind int) bool { return f.Seen[kind].Line > 0 }
	return has(pointOnly) && has(commaOnly) || has(dayFirst) && has(monthFirst) || f.ISO > 0 && f.DMY+f.MDY > 0
}

// normalize turns the facts of a file that proves how it writes numbers or dates into those of a file with a decimal point and
// dates that begin with the year.
func (f *facts) normalize() own {
	var o own
	has := func(kind int) bool { return f.Seen[kind].Line > 0 }
	if has(commaOnly) && !has(pointOnly) {
		o.number = true
		f.Point, f.PointInt, f.PointScale, f.Comma, f.CommaInt, f.CommaScale = f.Comma, f.CommaInt, f.CommaScale, f.Point, f.PointInt, f.PointScale
		f.Seen[pointOnly], f.Seen[commaOnly] = f.Seen[commaOnly], witness{}
	}
	if f.ISO == 0 && has(dayFirst) != has(monthFirst) {
		o.date, o.dayFirst = true, has(dayFirst)
		f.ISO, f.DMY, f.MDY = max(f.DMY, f.MDY), 0, 0
		f.Seen[dayFirst], f.Seen[monthFirst], f.Seen[eitherDate] = witness{}, witness{}, witness{}
	}
	return o
}
