package tabular

import (
	"bytes"
	"strings"
	"time"
	"unicode/utf8"
)

// parseTime reads a time of day without a date: 9:05, 14:05:09.25, 2:05 PM.
func parseTime(b []byte) (d date, ok bool) {
	c := cursor(b)
	return d, d.readClock(&c) && len(c) == 0 && !d.hasNanos()
}

// readClock reads a time of day.
func (d *date) readClock(c *cursor) bool {
	hour, size := c.number(2)
	if size == 0 || !c.take(':') {
		return false
	}
	minute, ok := c.two(59)
	d.clock, d.styled = true, d.styled || size == 1
	d.time = time.Duration(minute) * time.Minute
	if ok && c.take(':') {
		var second int
		second, ok = c.two(59)
		d.time += time.Duration(second) * time.Second
		if comma := c.take(','); comma || c.take('.') {
			d.styled = d.styled || comma
			ok = ok && d.readFraction(c)
		}
	}
	rest := *c
	rest.blanks()
	if afternoon, found := rest.half(); found {
		*c, d.styled, ok = rest, true, ok && hour <= 12
		hour = hour%12 + afternoon
	}
	d.time += time.Duration(hour) * time.Hour
	return ok && hour < 24
}

// readFraction reads the decimals of a second. It returns false if they go beyond nanoseconds.
func (d *date) readFraction(c *cursor) bool {
	nanos, size := c.number(9)
	for range 9 - size {
		nanos *= 10
	}
	c.skip("0")
	d.time += time.Duration(nanos)
	d.styled = d.styled || d.hasNanos()
	return size > 0 && countDigits(*c) == 0
}

// readZone reads the distance to UTC, if there is one: Z, UTC, +01, +0100, +01:00, GMT+1, +0100 CET.
func (d *date) readZone(c *cursor) bool {
	if len(*c) == 0 {
		return true
	}
	c.take(' ')
	d.zone = true
	name := string(c.word())
	if name != "" && name != "Z" && name != "UTC" && name != "GMT" {
		return false
	}
	sign := time.Duration(1)
	if c.take('-') {
		sign = -1
	} else if !c.take('+') {
		d.styled = d.styled || name == "GMT"
		return name != ""
	}
	hours, size := c.number(2)
	offset := time.Duration(hours) * time.Hour
	d.styled = d.styled || name != "" || size == 1
	for unit := time.Minute; unit >= time.Second && (c.take(':') || countDigits(*c) > 0); unit /= 60 {
		n, ok := c.two(59)
		if !ok {
			return false
		}
		offset += time.Duration(n) * unit
		d.styled = d.styled || unit == time.Second
	}
	if rest := *c; rest.take(' ') && isZoneName(rest.word()) {
		*c, d.styled = rest, true
	}
	d.time -= sign * offset
	return size > 0 && hours <= 15
}

// isZoneName reports whether a word is like UTC, CET and PST.
func isZoneName(word []byte) bool {
	return len(word) >= 3 && len(word) <= 5 && !bytes.ContainsFunc(word, func(c rune) bool { return c < 'A' || c > 'Z' }) &&
		(word[len(word)-1] == 'T' || string(word) == "UTC" || string(word) == "MSK" || string(word) == "MEZ" || string(word) == "MESZ")
}

// cursor is the part of a cell that is not read yet.
type cursor []byte

// take passes over a character, if it is the next.
func (c *cursor) take(b byte) bool {
	if len(*c) == 0 || (*c)[0] != b {
		return false
	}
	*c = (*c)[1:]
	return true
}

// skip passes over all characters of a set, and reports whether there was one.
func (c *cursor) skip(set string) bool {
	before := len(*c)
	for len(*c) > 0 && strings.IndexByte(set, (*c)[0]) >= 0 {
		*c = (*c)[1:]
	}
	return len(*c) < before
}

// blanks is skip for all kinds of spaces.
func (c *cursor) blanks() bool {
	before := len(*c)
	for r, size := utf8.DecodeRune(*c); isBlank(r); r, size = utf8.DecodeRune(*c) {
		*c = (*c)[size:]
	}
	return len(*c) < before
}

// number reads up to so many digits, and returns how many there were.
func (c *cursor) number(most int) (value, digits int) {
	b := *c
	for digits < len(b) && digits < most && isDigit(b[digits]) {
		value = value*10 + int(b[digits]-'0')
		digits++
	}
	*c = b[digits:]
	return value, digits
}

// two reads two digits, whose value is at most this one.
func (c *cursor) two(most int) (int, bool) {
	value, digits := c.number(2)
	return value, digits == 2 && value <= most
}

// word reads ASCII letters.
func (c *cursor) word() []byte {
	b, n := *c, 0
	for n < len(b) && isLetter(b[n]) {
		n++
	}
	*c = b[n:]
	return b[:n]
}

// half reads AM or PM, and returns the hour at which that half of the day begins.
func (c *cursor) half() (hour int, ok bool) {
	if len(*c) == 0 || (*c)[0]|0x20 != 'a' && (*c)[0]|0x20 != 'p' {
		return 0, false
	}
	for i, name := range [...]string{"am", "pm", "a.m.", "p.m."} {
		if len(*c) >= len(name) && bytes.EqualFold((*c)[:len(name)], []byte(name)) {
			*c = (*c)[len(name):]
			return i % 2 * 12, true
		}
	}
	return 0, false
}
