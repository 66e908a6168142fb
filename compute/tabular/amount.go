package tabular

import (
	"bytes"
	"math"
	"strconv"
	"unicode"
)

// amount is a cell as a number, read loosely. It serves only to see whether a row has the sums of others. That is done
// before columns have their types, since the cells of such a row must not decide these.
type amount struct {
	value  [2]float64 // with a decimal point, and with a decimal comma
	unit   [2]float64 // what the last digit is worth in each reading
	digits int        // how unlikely it is that a sum has this value by chance; 0 if the cell is no amount
}

// amountOf reads a cell such as -1,200.50, 1.2e+03, "1 200,50 EUR", ($5.00) or "10 kg", or hours and minutes such as 38:30.
func amountOf(text []byte) amount {
	if bytes.ContainsFunc(text, unicode.IsLetter) {
		if unit := parseNumber(text).unit; len(unit) > 0 {
			text = bytes.Replace(text, unit, nil, 1)
		}
	}
	start := bytes.IndexFunc(text, isDigitRune)
	if start < 0 || len(text) > 40 {
		return amount{}
	}
	end := bytes.LastIndexFunc(text, isDigitRune) + 1
	if start > 0 && (text[start-1] == '.' || text[start-1] == ',') {
		start--
	}
	if !isBesideAmount(text[:start]) || !isBesideAmount(text[end:]) {
		return amount{}
	}
	a := digitsOf(text[start:end])
	if at := bytes.IndexAny(text[start:end], "eE"); at > 0 {
		if power, err := strconv.Atoi(string(text[start+at+1 : end])); err == nil && text[start+at+1] < '0' { // without a sign it may be a code
			a = digitsOf(bytes.ReplaceAll(text[start:start+at], []byte(","), []byte(".")))
			v, unit := a.value[0]*math.Pow10(power), a.unit[0]*math.Pow10(power)
			a.value, a.unit = [2]float64{v, v}, [2]float64{unit, unit}
		}
	}
	if hours, minutes, ok := bytes.Cut(text, []byte{':'}); ok && len(minutes) == 2 {
		if h, m := digitsOf(hours), digitsOf(minutes); h.digits > 0 && m.digits > 0 {
			v := 60*h.value[0] + m.value[0]
			return amount{value: [2]float64{v, v}, unit: h.unit, digits: h.digits + 1}
		}
	}
	if bytes.ContainsAny(text[:start], "-(−") || bytes.ContainsAny(text[end:], "-") {
		a.value[0], a.value[1] = -a.value[0], -a.value[1]
	}
	return a
}

func isDigitRune(c rune) bool { return c >= '0' && c <= '9' }

// isBesideAmount reports whether a text may stand before or after the digits of an amount: signs, and the code of a currency.
func isBesideAmount(text []byte) bool {
	if !bytes.ContainsFunc(text, unicode.IsLetter) {
		return true
	}
	code := bytes.Trim(text, " -+()")
	return len(code) == 3 && bytes.Equal(code, bytes.ToUpper(code)) && bytes.IndexByte(text, ' ') >= 0
}

// digitsOf reads digits with separators between them.
func digitsOf(text []byte) amount {
	var (
		all            float64
		written, zeros int  // digits from the first that is not 0, and how many of these are 0 at the end
		last           rune // separator
		run            int  // digits after it
	)
	for _, c := range string(text) {
		switch {
		case isDigitRune(c):
			all, run, zeros = 10*all+float64(c-'0'), run+1, zeros+1
			if c != '0' {
				zeros = 0
			}
			if all > 0 {
				written++
			}
		case last != 0 && run != 3 && (c != last || c != ','), c != '.' && c != ',' && c != '\'' && c != '’' && !unicode.IsSpace(c):
			return amount{} // such as a date
		default:
			last, run = c, 0
		}
	}
	a := amount{unit: [2]float64{1, 1}, digits: max(written-zeros, min(written-1, 2), 1)}
	switch last {
	case '.':
		a.unit[0] = math.Pow10(-run)
	case ',':
		a.unit[1] = math.Pow10(-run)
	}
	a.value = [2]float64{all * a.unit[0], all * a.unit[1]}
	return a
}

// sum is the sum of a column over some rows.
type sum struct {
	value       [2]float64 // as in amount
	size        [2]float64 // the sum without signs
	cells, used int        // amounts, and those of them that are not 0
}

func (s *sum) add(a amount) {
	for i, v := range a.value {
		s.value[i] += v
		s.size[i] += math.Abs(v)
	}
	s.cells++
	if a.value[0] != 0 {
		s.used++
	}
}

// is reports whether the sum equals an amount. With rounded, a long amount with decimals may differ by what rounding its terms explains.
func (s sum) is(a amount, rounded bool) bool {
	for i, v := range a.value {
		slack := s.size[i] * 1e-13
		if rounded && a.digits >= 4 && a.unit[i] < 1 {
			slack += a.unit[i] * (1 + math.Sqrt(float64(s.cells))/2)
		}
		if math.Abs(v-s.value[i]) <= slack {
			return true
		}
	}
	return false
}

// divided returns the sum with each term divided by n.
func (s sum) divided(n int) sum {
	for i := range s.value {
		s.value[i] /= float64(n)
	}
	return s
}

// hasMean reports whether an amount is the rounded mean of the terms.
func (s sum) hasMean(a amount) bool {
	for i, v := range a.value {
		if math.Abs(v-s.value[i]/float64(s.cells)) <= a.unit[i]*0.51 {
			return true
		}
	}
	return false
}
