package tabular

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
)

// value returns a cell as a value of the type. ok is false if it is none. whole keeps an empty text apart from no value.
// Numbers are checked by fits.
func (t *Type) value(c cell, whole bool) (v parquet.Value, ok bool) {
	if len(c.text) == 0 {
		if whole && t.Name == text {
			return parquet.ByteArrayValue([]byte{}), true
		}
		return parquet.NullValue(), true
	}
	switch t.Name {
	case text:
		return t.textValue(c)
	case bigint, decimal, double:
		return t.numberValue(c)
	case boolean:
		return parquet.BooleanValue(c.text[0] == 't' || c.text[0] == 'T'), isBool(c)
	}
	d, ok := t.date(c.text)
	switch {
	case !ok:
		return v, false
	case t.Name == timeOfDay:
		return parquet.Int64Value(d.time.Microseconds()), !d.hasNanos()
	case t.Name == day:
		return parquet.Int32Value(int32(d.at(t.dayFirst).Unix() / (24 * 60 * 60))), !d.clock || t.given && d.time == 0 && !d.zone
	case t.Name == timestampNS:
		return parquet.Int64Value(d.at(t.dayFirst).UnixNano()), !d.zone && !d.isFar()
	case t.Name == timestamp:
		return parquet.Int64Value(d.at(t.dayFirst).UnixMicro()), !d.zone && !d.hasNanos()
	}
	return parquet.Int64Value(d.at(t.dayFirst).UnixMicro()), d.zone
}

// date reads a date or a time of day.
func (t *Type) date(b []byte) (date, bool) {
	switch {
	case t.format != "":
		return parseFormat(b, t.format)
	case t.Name == timeOfDay:
		return parseTime(b)
	}
	d, ok := parseDate(b)
	return d, ok && d.reads(t.dayFirst)
}

func (t *Type) textValue(c cell) (parquet.Value, bool) {
	switch {
	case t.utc:
		d, ok := t.date(c.text)
		return parquet.ByteArrayValue(d.at(t.dayFirst).AppendFormat(nil, time.DateTime+".999999999-07")), ok
	case len(c.full) > 0 && t.padded:
		return parquet.ByteArrayValue(bytes.TrimLeft(c.full, " ")), true
	case len(c.full) > 0:
		return parquet.ByteArrayValue(c.full), true
	}
	return parquet.ByteArrayValue(c.text), true
}

func (t *Type) numberValue(c cell) (parquet.Value, bool) {
	b, point := c.text, byte('.')
	if t.comma && c.kind != jsonNumber {
		point = ','
	}
	if t.styled {
		if f, ok := infinite(b); ok {
			return parquet.DoubleValue(f), t.Name == double
		}
		var buffer [maxAmount]byte
		if digits, _, ok := plainNumber(b, buffer[:0]); ok {
			b = digits
		}
	}
	switch {
	case t.Name == double:
		var buffer [maxAmount]byte
		f, err := strconv.ParseFloat(string(normal(b, buffer[:0], point)), 64)
		return parquet.DoubleValue(f), err == nil
	case t.Wide:
		wide, ok := toWide(b, point, t.Scale)
		return parquet.FixedLenByteArrayValue(wide), ok
	case t.Name == bigint:
		if n, ok := toInt(b); ok {
			return parquet.Int64Value(n), true
		}
	}
	n, ok := toDecimal(b, point, t.Scale)
	return parquet.Int64Value(n), ok
}

// fits reports whether a cell is a number in the reading of its column, if that has numbers. A given type also takes leading zeros and units.
func (t *Type) fits(c cell) bool {
	if c.kind == jsonNumber || len(c.text) == 0 || t.Name != bigint && t.Name != decimal && t.Name != double {
		return true
	}
	n := parseNumber(c.text)
	return c.kind <= quoted && (t.comma && n.comma || !t.comma && n.point) && (t.given && !isDebit(c.text) || n.certain())
}

// isDebit reports whether an amount ends with the mark of a debit. That is a sign, and must not be dropped like a unit.
func isDebit(b []byte) bool {
	mark := b[max(0, len(b)-len(" DR")):]
	return bytes.EqualFold(mark, []byte(" DR")) || bytes.EqualFold(mark, []byte(" DB")) && mark[1] == 'D' // dB is a unit
}

// misfit returns the error for a cell that does not have the type of its column.
func (c *Column) misfit(path string, line int64, cell []byte) *Error {
	e := &Error{File: path, Line: line, Column: c.Name}
	if !c.Type.given { // the first pass has proven that this cannot be
		e.Problem, e.Fix = fmt.Sprintf("%s is no %v: the file was changed while it was read", shown(string(cell)), c.Type), "ask again once nobody writes to it"
		return e
	}
	e.Problem = fmt.Sprintf("%s does not fit %s", shown(string(cell)), c.Why)
	e.Fix = fmt.Sprintf("correct the cell or the type; or --null %s if it means that there is no value, --bad FILE to set such rows aside", shown(string(cell)))
	if d, ok := c.Type.date(cell); ok && d.hasNanos() && c.Type.Name == timestamp {
		e.Fix = "the type timestamp_ns keeps nanoseconds"
	} else if ok && !d.zone && c.Type.Name == timestampTZ {
		e.Fix = "in place of --type, use " + strings.Replace(zoneFix, "COLUMN", shellWord(c.Name), 1)
	}
	return e
}
