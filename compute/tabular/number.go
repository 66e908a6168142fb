package tabular

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"strconv"
)

// number tells what a text is as a number, read with a decimal point and with a decimal comma.
type number struct {
	point, comma bool // it has the digits of a number in that reading; one without separators has in both
	plain        bool // it has digits and a minus only
	exponent     bool
	negative     bool
	code         bool // it may mean something else: it has leading zeros, or is like 1E5
	long         bool // the shortest form of the nearest float64 has other digits
	inexact      bool // and it is not a float64 that was printed with more digits
	huge         bool // an int64 cannot hold it, and it is whole
	infinite     bool // it is inf or nan
	styled       bool // it has more than digits, separators and a minus in front: see plainNumber
	money        bool // the unit is a currency
	unit         []byte
	// Digits before and after the decimal separator in each reading.
	pointInt, pointScale, commaInt, commaScale int
}

// certain reports whether the text is read as a number without a given type.
func (n *number) certain() bool {
	return (n.point || n.comma) && !n.code && (n.money || len(n.unit) == 0)
}

// maxExact is how many decimal digits a float64 always keeps.
const maxExact = 15

// parseNumber reads a cell of a table.
func parseNumber(b []byte) number {
	n := parseDigits(b)
	if n.point || n.comma {
		return n
	}
	if _, ok := infinite(b); ok {
		return number{point: true, comma: true, infinite: true, styled: true}
	}
	var buffer [64]byte
	if digits, unit, ok := plainNumber(b, buffer[:0]); ok {
		if n = parseDigits(digits); n.point || n.comma {
			n.plain, n.styled, n.unit, n.money = false, true, unit, isCurrency(unit)
		}
	}
	return n
}

// infinite returns the value of a text that stands for infinity, or for what is not a number.
func infinite(b []byte) (float64, bool) {
	switch string(b) {
	case "nan", "NaN", "-nan":
		return math.NaN(), true
	case "inf", "Inf", "Infinity", "+inf", "+Inf", "+Infinity":
		return math.Inf(1), true
	case "-inf", "-Inf", "-Infinity":
		return math.Inf(-1), true
	}
	return 0, false
}

// parseDigits reads a number that has digits, separators, an exponent and a minus in front at most.
func parseDigits(b []byte) (n number) {
	digits := b
	if n.negative = len(b) > 0 && b[0] == '-'; n.negative {
		digits = b[1:]
	}
	if len(digits) == 0 || digits[0] > '9' {
		return number{}
	}
	i := countDigits(digits)
	if i == len(digits) {
		n.point, n.comma, n.code = true, true, digits[0] == '0' && i > 1
		n.plain = !n.code
		n.pointInt, n.commaInt = i, i
		n.long, n.inexact = i > maxExact, i > maxExact
		if i > precision {
			_, ok := toInt(b)
			n.huge = !ok
		}
		return n
	}
	n.pointInt, n.pointScale, n.point = n.read(digits, '.', ',')
	n.commaInt, n.commaScale, n.comma = n.read(digits, ',', '.')
	return n
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// countDigits returns how many digits a text begins with.
func countDigits(b []byte) int {
	n := 0
	for n < len(b) && isDigit(b[n]) {
		n++
	}
	return n
}

// read reads a number without its sign, with these separators of decimals and of thousands. ok is false if it is none.
func (n *number) read(all []byte, decimal, group byte) (ints, scale int, ok bool) {
	ints = countDigits(all)
	b := all[ints:]
	if len(b) > 0 && b[0] == group && (ints == 0 || ints > 3 || all[0] == '0') {
		return 0, 0, false
	}
	for ; len(b) > 0 && b[0] == group; b = b[4:] {
		if countDigits(b[1:]) != 3 {
			return 0, 0, false
		}
		ints += 3
	}
	if len(b) > 0 && b[0] == decimal {
		if scale = countDigits(b[1:]); scale == 0 {
			return 0, 0, false
		}
		b = b[1+scale:]
	}
	if ints+scale == 0 {
		return 0, 0, false
	}
	power := 0 // digits of the exponent
	if len(b) > 0 {
		// No program writes thousands before an exponent, so 1.000e+00 has a decimal point.
		if len(b) < 2 || b[0]|0x20 != 'e' || ints > countDigits(all) {
			return 0, 0, false
		}
		signed := b[1] == '-' || b[1] == '+'
		if b = b[1:]; signed {
			b = b[1:]
		}
		if power = countDigits(b); power == 0 || power > 3 || power < len(b) {
			return 0, 0, false
		}
		// 1E5 may be the name of a part. Programs write 1e+05 or 1.5e5 for a number.
		n.exponent, n.code = true, !signed && ints+1+power == len(all)
	}
	n.code = n.code || all[0] == '0' && ints > 1
	if ints+scale > maxExact || power == 3 {
		var buffer [64]byte
		n.measure(normal(all, buffer[:0], decimal))
		n.huge = power == 0 && scale == 0 && ints > precision
	}
	return ints, scale, true
}

// measure finds out whether a float64 keeps the digits of a number that has a decimal point.
func (n *number) measure(b []byte) {
	f, err := strconv.ParseFloat(string(b), 64)
	var ours, theirs, printed [64]byte
	digits := significant(b, ours[:0])
	prints := func(decimals int) bool {
		return err == nil && bytes.Equal(digits, significant(strconv.AppendFloat(printed[:0], f, 'e', decimals, 64), theirs[:0]))
	}
	if !prints(-1) {
		n.long = true
		n.inexact = n.inexact || !prints(len(digits)-1)
	}
}

// parseJSONNumber is parseNumber for JSON, which has no other reading and no codes.
func parseJSONNumber(b []byte) number {
	n := parseDigits(b)
	if !n.point { // the exponent has more than three digits
		n.point, n.exponent = true, true
		n.measure(b)
	}
	n.comma, n.code = n.plain, false
	return n
}

// normal appends a number with a decimal point and without separators of thousands.
func normal(b, to []byte, decimal byte) []byte {
	for _, c := range b {
		switch {
		case c == decimal:
			to = append(to, '.')
		case c != '.' && c != ',':
			to = append(to, c)
		}
	}
	return to
}

// significant appends the digits of a number without zeros at either end.
func significant(b, to []byte) []byte {
	for _, c := range b {
		if c == 'e' || c == 'E' {
			break
		}
		if isDigit(c) {
			to = append(to, c)
		}
	}
	return bytes.Trim(to, "0")
}

// toInt reads a number that is known to have digits and a sign only.
func toInt(b []byte) (int64, bool) {
	if len(b) > 0 && len(b) < 19 {
		negative := b[0] == '-'
		if negative {
			b = b[1:]
		}
		var v int64
		for _, c := range b {
			if c < '0' || c > '9' {
				return 0, false
			}
			v = v*10 + int64(c-'0')
		}
		if negative {
			v = -v
		}
		return v, len(b) > 0
	}
	v, err := strconv.ParseInt(string(b), 10, 64)
	return v, err == nil
}

// toDecimal reads a number as an integer of its smallest unit, with scale digits after the decimal separator.
func toDecimal(b []byte, decimal byte, scale int) (int64, bool) {
	var v int64
	after, negative := -1, false
	for i, c := range b {
		switch {
		case c == '-' && i == 0:
			negative = true
		case c == decimal:
			after = 0
		case c == '0' && after == scale: // 5.0 is a whole number
		case c >= '0' && c <= '9':
			if v > (math.MaxInt64-9)/10 {
				return 0, false
			}
			v = v*10 + int64(c-'0')
			if after >= 0 {
				after++
			}
		case c != '.' && c != ',':
			return 0, false
		}
	}
	for after = max(after, 0); after < scale; after++ {
		if v > math.MaxInt64/10 {
			return 0, false
		}
		v *= 10
	}
	if negative {
		v = -v
	}
	return v, after == scale
}

// toWide is toDecimal for up to 38 digits. It returns 16 bytes in two's complement, the highest first, as Parquet keeps them.
func toWide(b []byte, decimal byte, scale int) ([]byte, bool) {
	var high, low, carry uint64
	digits, after := 0, -1
	push := func(digit byte) {
		over, product := bits.Mul64(low, 10)
		low, carry = bits.Add64(product, uint64(digit), 0)
		if high = high*10 + over + carry; high|low != 0 {
			digits++
		}
	}
	for i, c := range b {
		switch {
		case c == decimal:
			after = 0
		case isDigit(c):
			if push(c - '0'); after >= 0 {
				after++
			}
		case c != '.' && c != ',' && (c != '-' || i > 0):
			return nil, false
		}
	}
	for after = max(after, 0); after < scale; after++ {
		push(0)
	}
	if b[0] == '-' {
		low, carry = bits.Sub64(0, low, 0)
		high = -high - carry
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 16), high), low), after == scale && digits <= widePrecision
}
