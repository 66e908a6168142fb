package tabular

import (
	"fmt"
	"strings"
	"time"
)

// directives are the letters that may follow % in the format of a date. They mean what they do for strptime.
const directives = "YymdebBaAHIMSfpzs%"

// checkFormat returns what is wrong with the format of a type, or "".
func checkFormat(kind, format string) string {
	var used []byte
	for c := cursor(format); len(c) > 0; c = c[1:] {
		if !c.take('%') {
			continue
		}
		if c.take('-'); len(c) == 0 || strings.IndexByte(directives, c[0]) < 0 {
			return fmt.Sprintf("a format may have %%%s", strings.Join(strings.Split(directives, ""), " %"))
		}
		used = append(used, c[0])
	}
	has := func(letters string) bool { return strings.ContainsAny(string(used), letters) }
	switch {
	case kind == kindTime && (!has("HIM") || has("YymdebBzs")):
		return "the format of a time has hours or minutes, and neither a date nor a zone"
	case kind == kindDate && has("HIMSfzs"):
		return "the format has a time of day, so the type is timestamp"
	case kind != kindTime && !has("s") && (!has("Yy") || !has("mbB")):
		return "the format of a date is dmy, mdy, or has a year and a month, as in %d.%m.%Y"
	case has("I") != has("p"):
		return "%I and %p go together; %H is the hour from 0 to 23"
	case kind == kindInstant && !has("zs"):
		return "the format of a timestamptz needs %z; without a zone the type is timestamp"
	case kind == kindNanos && has("zs"):
		return "a timestamp_ns has no zone; timestamptz has one, and keeps microseconds"
	}
	return ""
}

// parseFormat reads a cell by a format that has passed checkFormat.
func parseFormat(b []byte, format string) (d date, ok bool) {
	d = date{iso: true, year: 1970, first: 1, second: 1}
	c := cursor(b)
	for i := 0; i < len(format); i++ {
		switch format[i] {
		case '%':
			if i++; format[i] == '-' {
				i++
			}
			ok = d.readDirective(&c, format[i])
		case ' ':
			c.blanks()
			ok = true
		default:
			ok = c.take(format[i])
		}
		if !ok {
			return d, false
		}
	}
	return d, len(c) == 0 && exists(d.year, d.first, d.second)
}

// readDirective reads one part of a date.
func (d *date) readDirective(c *cursor, letter byte) bool {
	add := func(unit time.Duration, most, wrap int) bool {
		n, size := c.number(2)
		d.time, d.clock = d.time+time.Duration(n%wrap)*unit, true
		return size > 0 && n <= most
	}
	switch letter {
	case 'Y':
		return d.setYear(c.number(4)) && !d.short
	case 'y':
		return d.setYear(c.number(2))
	case 'm':
		d.first, _ = c.number(2)
	case 'd', 'e':
		d.second, _ = c.number(2)
	case 'b', 'B':
		d.first = nameIn(months, c.word())
	case 'a', 'A':
		return nameIn(weekdays, c.word()) > 0
	case 'H':
		return add(time.Hour, 23, 24)
	case 'I':
		return add(time.Hour, 12, 12)
	case 'M':
		return add(time.Minute, 59, 60)
	case 'S':
		return add(time.Second, 59, 60)
	case 'f':
		return d.readFraction(c)
	case 'p':
		hour, ok := c.half()
		d.time += time.Duration(hour) * time.Hour
		return ok
	case 'z':
		return len(*c) > 0 && d.readZone(c)
	case 's':
		seconds, size := c.number(11)
		t := time.Unix(int64(seconds), 0).UTC()
		d.year, d.first, d.second, d.clock, d.zone = t.Year(), int(t.Month()), t.Day(), true, true
		d.time += time.Duration(seconds%(24*60*60)) * time.Second
		return size > 0
	default:
		return c.take(letter)
	}
	return true // exists checks the month and the day
}
