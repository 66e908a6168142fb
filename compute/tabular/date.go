package tabular

import (
	"bytes"
	"time"
)

// date tells what a text is as a date.
type date struct {
	iso, dmy, mdy bool // 2024-12-31, 2024/12/31 or 31 Dec 2024; 31.12.2024; 12/31/2024. Some are both of the latter.
	clock         bool // a time of day follows
	zone          bool // and its distance to UTC
	short         bool // the year has two digits
	weak          bool // it may also be a version such as 1.2.10, or begin with the year, such as 24-01-15
	styled        bool // it has more than a four-digit year, a month, a day and a time as in ISO 8601: see judge.unlessText
	year          int
	first, second int           // month and day, or in the order in which they stand
	time          time.Duration // since midnight, in UTC if there is a zone; may be negative or above a day then
}

// maxDate is how many bytes a date with its time has at most.
const maxDate = 64

// parseDate reads a cell. ok is false if it is no date in any reading.
func parseDate(b []byte) (d date, ok bool) {
	if len(b) < len("1/2/24") || len(b) > maxDate {
		return d, false
	}
	c := cursor(b)
	if !d.readNumbers(&c) {
		if c, d = cursor(b), (date{}); !d.readNamed(&c) {
			return d, false
		}
		d.styled = d.styled || len(c) > 0
	}
	d.styled = d.styled || d.short
	if len(c) == 0 {
		return d, true
	}
	if !c.take('T') && !c.take(' ') {
		if d.styled = true; !c.take(',') && (d.short || !c.take(':')) { // Jan 15 10:00:00 has no year
			return d, false
		}
	}
	d.styled = c.blanks() || d.styled
	d.weak = false
	return d, d.readClock(&c) && d.readZone(&c) && len(c) == 0
}

// readNumbers reads a day of three numbers.
func (d *date) readNumbers(c *cursor) bool {
	a, sizeA := c.number(4)
	if sizeA == 0 || sizeA == 3 || len(*c) == 0 {
		return false
	}
	separator := (*c)[0]
	if separator != '-' && separator != '/' && separator != '.' {
		return false
	}
	c.take(separator)
	b, sizeB := c.number(2)
	if !c.take(separator) {
		return false
	}
	last, size := c.number(4)
	if sizeA == 4 {
		d.year, d.first, d.second = a, b, last
		d.iso = size <= 2 && exists(a, b, last)
		d.styled = separator == '.'
		// 2024.1.2 is more often a version.
		return d.iso && (separator != '.' || sizeB == 2 && size == 2)
	}
	if d.first, d.second = a, b; !d.setYear(last, size) {
		return false
	}
	d.dmy, d.mdy = exists(d.year, b, a), exists(d.year, a, b)
	d.weak = d.short && (separator == '.' && (sizeA < 2 || sizeB < 2 || !d.dmy) || separator == '-' && sizeA == 2 && exists(2000+a, b, last))
	return d.dmy || d.mdy
}

// setYear takes a year of two or four digits. As in POSIX, 69 to 99 are 1969 to 1999, and 00 to 68 are 2000 to 2068.
func (d *date) setYear(year, digits int) bool {
	const pivot = 69
	d.year, d.short = year, digits == 2
	if d.short && year < pivot {
		d.year += 2000
	} else if d.short {
		d.year += 1900
	}
	return digits == 2 || digits == 4
}

// readNamed reads a day that names its month: 31 Jan 2024, 31-Jan-24, 2024-Jan-31, Wed, January 31st, 2024.
func (d *date) readNamed(c *cursor) bool {
	word := c.word()
	if nameIn(weekdays, word) > 0 {
		c.skip(" ,.")
		d.styled, word = true, c.word()
	}
	if len(word) > 0 {
		if !d.setMonth(word) {
			return false
		}
		d.gap(c)
	}
	day, size := c.number(4)
	if rest := *c; size == 0 {
		return false
	} else if ending := string(rest.word()); ending == "st" || ending == "nd" || ending == "rd" || ending == "th" {
		*c, d.styled = rest, true
	}
	if d.gap(c); d.first == 0 {
		if !d.setMonth(c.word()) {
			return false
		}
		d.gap(c)
	}
	year, digits := c.number(4)
	if size == 4 && len(word) == 0 {
		day, size, year, digits, d.styled = year, digits, day, size, true
	}
	d.second = day
	d.iso = size <= 2 && d.setYear(year, digits) && exists(d.year, d.first, day)
	return d.iso
}

// setMonth takes the name of a month.
func (d *date) setMonth(name []byte) bool {
	d.first = nameIn(months, name)
	d.styled = d.styled || d.first == int(time.September) && len(name) == len("Sept")
	return d.first > 0
}

// gap passes over what stands between the parts of a day that names its month.
func (d *date) gap(c *cursor) {
	if !c.skip(" -,.") {
		c.take('/')
		d.styled = true
	}
}

// The English names of months and weekdays, which have their first three letters to themselves.
var (
	months   = []string{"january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november", "december"}
	weekdays = []string{"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"}
)

// nameIn returns the number of a name in a list, from 1, or 0. The first three letters of a name count too, and so does Sept.
func nameIn(names []string, word []byte) int {
	if len(word) < 3 {
		return 0
	}
	for i, name := range names {
		if word[0]|0x20 == name[0] && (len(word) == 3 || len(word) == len(name) || len(word) == 4 && name == "september") &&
			bytes.EqualFold(word, []byte(name[:len(word)])) {
			return i + 1
		}
	}
	return 0
}

// exists reports whether the calendar has a day.
func exists(year, month, day int) bool {
	if year < 1 || month < 1 || month > 12 || day < 1 || day > 31 {
		return false
	}
	return day <= 28 || time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Day() == day
}

// reads reports whether the date exists when it is read day first, or month first.
func (d *date) reads(dayFirst bool) bool { return d.iso || dayFirst && d.dmy || !dayFirst && d.mdy }

// at returns the time, read day first or month first if the date does not show which.
func (d *date) at(dayFirst bool) time.Time {
	month, day := d.first, d.second
	if !d.iso && dayFirst {
		month, day = day, month
	}
	return time.Date(d.year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Add(d.time)
}

// hasNanos reports whether the time has digits beyond microseconds.
func (d *date) hasNanos() bool { return d.time%time.Microsecond != 0 }

// isFar reports whether an int64 of nanoseconds since 1970 may not reach the date.
func (d *date) isFar() bool { return d.year < 1678 || d.year > 2261 }
