package tabular

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// maxAmount is how many bytes a number with signs and a unit has at most.
const maxAmount = 80

// plainNumber appends a number as banks and spreadsheets write it, such as ($1,200.50), 5.00-, +5 or 1 200,50 €, with nothing but a minus
// in front. Points and commas stay as they are, and parseDigits checks them. unit is the currency or other unit beside the number.
func plainNumber(b, to []byte) (digits, unit []byte, ok bool) {
	start := 0
	for start < len(b) && start < 12 && !isDigit(b[start]) {
		start++
	}
	if start == len(b) || !isDigit(b[start]) || len(b) > maxAmount {
		return nil, nil, false
	}
	if start > 0 && (b[start-1] == '.' || b[start-1] == ',') {
		start--
	}
	end := len(b)
	for !isDigit(b[end-1]) {
		end--
	}
	var a affixes
	if !a.before(b[:start]) || !a.after(b[end:]) || a.open || a.signs > 1 {
		return nil, nil, false
	}
	if a.negative {
		to = append(to, '-')
	}
	to, ok = ungroup(b[start:end], to)
	return to, a.unit, ok
}

// affixes are what stands before and after the digits of a number.
type affixes struct {
	signs    int
	negative bool
	open     bool // a parenthesis is not closed yet
	unit     []byte
}

// before reads signs, a parenthesis and a currency, in any order.
func (a *affixes) before(b []byte) bool {
	for len(b) > 0 {
		c, size := utf8.DecodeRune(b)
		switch {
		case isBlank(c):
		case c == '+' || c == '-' || c == '−' || c == '(':
			a.signs++
			a.negative, a.open = c != '+', c == '('
		default:
			size = bytes.IndexFunc(b, func(c rune) bool { return isBlank(c) || c == '+' || c == '-' || c == '−' || c == '(' })
			next := ' '
			if size < 0 {
				size, next = len(b), '0'
			} else if b[size] == '-' {
				next = '-'
			}
			// A blank follows the letters of a currency: SEK-12 and EUR12 are codes.
			if a.unit != nil || !isCurrency(b[:size]) || next != ' ' && isLetter(b[size-1]) {
				return false
			}
			a.unit = b[:size]
		}
		b = b[size:]
	}
	return true
}

// after reads a minus, a parenthesis and a unit: a sign such as % and €, or a blank and up to four letters such as kg and EUR.
func (a *affixes) after(b []byte) bool {
	if string(b) == "." { // as numpy writes 5.0
		return true
	}
	for blank := false; len(b) > 0; {
		c, size := utf8.DecodeRune(b)
		switch {
		case isBlank(c):
		case c == ')' && a.open:
			a.open = false
		case c == '-' || c == '−':
			a.signs++
			a.negative = true
		default:
			if size = bytes.IndexFunc(b, func(c rune) bool { return isBlank(c) || c == ')' && a.open || c == '-' }); size < 0 {
				size = len(b)
			}
			if a.unit != nil || size > 4 || c == '.' || c == ',' || unicode.IsLetter(c) && !blank {
				return false
			}
			a.unit = b[:size]
		}
		b, blank = b[size:], isBlank(c)
	}
	return true
}

// ungroup appends digits without the blanks or apostrophes that stand between thousands.
func ungroup(b, to []byte) ([]byte, bool) {
	for first := true; ; first = false {
		n := countDigits(b)
		c, size := utf8.DecodeRune(b[n:])
		more := isBlank(c) || c == '\'' || c == '’'
		if first && more && (n == 0 || n > 3 || b[0] == '0') || !first && n != 3 {
			return nil, false
		}
		if !more {
			return append(to, b...), true
		}
		to, b = append(to, b[:n]...), b[n+size:]
	}
}

// isBlank reports whether a character is a space: an ordinary, a no-break or a thin one.
func isBlank(c rune) bool { return c == ' ' || c == '\u00a0' || c == '\u202f' || c == '\u2009' }

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

// isCurrency reports whether a unit is the sign of a currency, such as € or US$, or the name of a common one.
func isCurrency(unit []byte) bool {
	switch string(unit) {
	case "":
		return false
	case "AUD", "BRL", "CAD", "CHF", "CNY", "CZK", "DKK", "EUR", "GBP", "HKD", "HUF", "INR", "JPY", "KRW", "MXN", "NOK", "NZD", "PLN",
		"RUB", "SEK", "SGD", "USD", "ZAR", "kr", "kr.", "zł", "Kč", "Ft", "Fr.":
		return true
	}
	c, size := utf8.DecodeLastRune(unit)
	country := unit[:len(unit)-size]
	return !isLetter(unit[len(unit)-1]) && unicode.Is(unicode.Sc, c) && len(country) <= 2 &&
		!bytes.ContainsFunc(country, func(c rune) bool { return c < 'A' || c > 'Z' })
}

// unitOf returns the currency or other unit beside the number in a cell, or "".
func unitOf(b []byte) string { return string(parseNumber(b).unit) }
