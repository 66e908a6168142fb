package tabular

import (
	"cmp"
	"fmt"
	"math/bits"
)

// addNumbers settles whether a file has decimal commas: by the given type, by its own cells, or by Options.Decimal. It then counts all
// numbers as if they had points.
func (j *judge) addNumbers(f *facts) bool {
	sign, doubt := "", (*Error)(nil)
	point, comma, either := f.Seen[pointOnly], f.Seen[commaOnly], f.Seen[eitherDecimal]
	switch {
	case j.rule.isNumber() && j.rule.format != "":
		sign = j.rule.format
	case point.Line > 0 && comma.Line > 0:
		doubt = comma.problem("write all numbers in one way; or --text COLUMN", "has a decimal comma, and %v a decimal point", point)
	case comma.Line > 0:
		sign = "comma"
		j.numbers.show(sign, fmt.Sprintf("%v has a decimal comma", comma))
	case point.Line > 0:
		j.numbers.show("point", fmt.Sprintf("%v has a decimal point", point))
	case either.Line > 0 && j.options.Decimal == "":
		doubt = either.problem("--decimal point or --decimal comma", "reads both ways, with a separator of decimals or of thousands")
	case either.Line > 0:
		sign = j.options.Decimal
		j.numbers.show(sign, "--decimal "+sign)
	}
	j.numbers.doubt = cmp.Or(j.numbers.doubt, doubt)
	if sign == "comma" || doubt != nil && f.Comma > f.Point {
		f.Point, f.PointDigits = f.Comma, f.CommaDigits
	}
	return sign == "comma"
}

// numberDoubt returns why the numbers of a column cannot be compared with each other, or nil.
func (j *judge) numberDoubt() *Error {
	f := &j.all
	if j.numbers.doubt == nil && f.has(otherUnit) && (j.rule.kind != "" || f.Money > 1) {
		w := f.Seen[otherUnit]
		return w.problem("put the unit into a column of its own; or --text COLUMN", "has another unit than %s", f.Seen[anyUnit].beside(w))
	}
	return j.numbers.doubt
}

// numberType returns the type for the digits of a column. exact is false if no type keeps them all.
func (f *facts) numberType() (t Type, exact bool) {
	const money = 4 // with more digits a column is a measurement, for which float64 is what people expect
	ints, scale := f.PointDigits.most()
	switch {
	case f.Exponent > 0 || f.Infinite > 0 || ints+scale > widePrecision:
	case scale == 0 && f.Huge == 0:
		return Type{Name: bigint}, true
	case scale <= money || f.Long > 0:
		return Type{Name: decimal, Scale: scale, Wide: ints+scale > precision}, true
	}
	return Type{Name: double}, f.Inexact == 0
}

func (j *judge) tooLong() *Error {
	f := &j.all
	return first(f.Seen[hugeCell], f.Seen[anyValue]).problem("--type COLUMN=double rounds the numbers to about 16 digits; or --text COLUMN",
		"stands in a column of numbers whose digits no type keeps")
}

// inferNumber returns the type of a column that has mostly numbers.
func (j *judge) inferNumber(aside bool) verdict {
	f := &j.all
	if f.Point < f.Cells && !aside && j.numbers.doubt == nil {
		return inDoubt(stray(f.Seen[noNumber], "numbers"))
	}
	if doubt := j.numberDoubt(); doubt != nil {
		return inDoubt(doubt)
	}
	t, exact := f.numberType()
	if !exact && f.sortsAsText() {
		return plainText("%v is too long to be exact as a number", f.Seen[hugeCell])
	} else if !exact {
		return unreadText(j.tooLong())
	}
	t.styled = f.Styled > 0
	v := verdict{Type: t, why: cmp.Or(j.numbers.why, "all cells are whole numbers")}
	if f.Money > 0 {
		v.why += "; the currency is " + f.Unit
	}
	if reason := j.staysText(); reason != "" {
		v = plainText("%v %s; it is a %v where a query needs its value", f.Seen[anyValue], reason, t)
		if v.numeric = true; !f.sortsAsText() {
			v.unread = f.Seen[anyValue].problem("--type COLUMN=number if the column has numbers, or --text COLUMN if it has texts", "%s, so it may be a text or a number", reason)
		}
		return v
	}
	if t.styled || t.Wide || t.Name == double && f.Long > 0 {
		return j.unlessText(v)
	}
	return v
}

// staysText returns why a column of numbers is text for this query, or "". Such cells may be codes or versions, which would change as
// numbers. So they are numbers only where the query needs that.
func (j *judge) staysText() string {
	f, use := &j.all, j.use
	ints, scale := f.PointDigits.most()
	oneScale := bits.OnesCount64(f.PointDigits.Scales) == 1
	merges := f.Zeros > 0 && !oneScale // "1.1" and "1.10" would become one
	var reason string
	switch {
	case f.Quoted > 0 && (f.Quoted+f.Infinite == f.Point || merges):
		if oneScale && scale >= 2 && !use.Equal && !use.Text {
			return "" // amounts, which keep their digits
		}
		reason = "is in quotes"
	case f.Huge > 0 && scale == 0:
		reason = "is among numbers as long as codes"
	case f.Styled > 0 && scale == 0 && f.Money+f.Negative+f.Infinite+f.Exponent == 0:
		reason = "is among numbers with signs or blanks as in phone numbers"
	default:
		return ""
	}
	const zip = 5 // digits
	orderedAsText := f.sortsAsText() && (use.Equal || use.Text || merges || scale == 0 && ints >= zip)
	switch {
	case use.Value:
		return ""
	case merges && use.Equal && (f.Exponent > 0 || f.PointDigits.Shorter&f.PointDigits.Scales != 0): // groups must stay apart
	case use.Shown && f.Plus > 0 && scale == 0 && ints >= phoneDigits: // phone numbers must keep their +
	case use.Order && !orderedAsText:
		return ""
	case use.Cast && !use.Text && (!use.Shown && !use.Equal || scale > 0 && (j.numbers.way == "comma" || ints > 3)):
		// Nobody sees the cells, or they may have separators that SQL cannot cast.
		return ""
	}
	return reason
}

// phoneDigits is how many digits a phone number has at least.
const phoneDigits = 8

// sortsAsText reports whether the alphabet is the right order for the numbers of a column. It is if they have the same width, or are phone numbers.
func (f *facts) sortsAsText() bool {
	ints, scale := f.PointDigits.most()
	if f.Plus == f.Point && scale == 0 && bits.TrailingZeros64(f.PointDigits.Ints) >= phoneDigits {
		return true
	}
	return bits.OnesCount64(f.PointDigits.Ints) == 1 && ints < 63 && f.Negative+f.Exponent+f.Infinite == 0 &&
		(f.Separated == 0 || ints <= 3 && (f.Styled == 0 || f.Plus == f.Point))
}

// inferCode returns the verdict for digits of which some have leading zeros. They are text. If they differ in width, and most are numbers
// or have decimals, the alphabet is hardly the order that is meant.
func (j *judge) inferCode() verdict {
	f := &j.all
	w := f.Seen[codeCell]
	v := plainText("%v has leading zeros", w)
	if _, scale := f.PointDigits.most(); (f.Point > f.Codes || scale > 0) && (bits.OnesCount64(f.PointDigits.Ints) > 1 || f.Negative > 0) {
		v.unread = w.problem("--type COLUMN=number if the column has numbers, or --text COLUMN if it has codes", "has leading zeros, and stands among numbers of other lengths")
	}
	return v
}
