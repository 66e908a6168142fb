package tabular

import (
	"fmt"
	"math/bits"
)

// This file judges two columns of different tables whose cells meet in a query. The engine converts one of them without a word.

// traits are what the type of a column does not tell about its cells.
type traits struct {
	unit   string // or currency, which its numbers have lost
	code   string // the first cell with leading zeros, if the column has codes
	uneven bool   // other cells are shorter than code, so two of them may be the same number
	width  int    // of the cells, if all are whole numbers or codes of one width, which the alphabet orders rightly
}

func (j *judge) traits() traits {
	f := &j.all
	t := traits{unit: f.Unit}
	if f.Codes > 0 && f.Codes+f.Point == f.Cells {
		t.code = f.Seen[codeCell].Text
		t.uneven = bits.TrailingZeros64(f.PointDigits.Ints) < len(t.code)
	}
	if ints, scale := f.PointDigits.most(); f.Codes+f.Point == f.Cells && scale == 0 && f.sortsAsText() {
		t.width = ints
	}
	return t
}

func (t Type) isNumber() bool { return t.Name == double || t.Name != text && hasKind(t, kindNumber) }

// CheckUnion judges a column that a union joins with a column of another table, whose name is table. It returns the error of a query that
// needs the order or the values of the joined cells, and a note for any query. Either may be nil, and both lack their file. Call it both ways.
func (c Column) CheckUnion(other Column, table string) (refusal, note *Error) {
	beside := fmt.Sprintf("a union joins it with the column %s of %s", other.Name, table)
	switch name := shellWord(c.Name); {
	case c.Type.Name == text && other.Type.isNumber() && (c.traits.width == 0 || c.traits.width != other.traits.width):
		return &Error{
			Column: c.Name, Problem: fmt.Sprintf("the column is text, and %s, whose numbers would be ordered by the alphabet", beside),
			Fix: fmt.Sprintf("--type %[1]s=number if both have numbers, --text %[1]s if both have texts; or cast the column in each select", name),
		}, nil
	case c.Type.isNumber() && other.Type.isNumber() && c.traits.unit != "" && other.traits.unit != "" && c.traits.unit != other.traits.unit:
		return &Error{
			Column: c.Name, Problem: fmt.Sprintf("the numbers are in %s, and %s, which is in %s", c.traits.unit, beside, other.traits.unit),
			Fix: "convert the numbers in each select, or cast them there if the query keeps the units apart",
		}, nil
	case (c.Type.Name == day || c.Type.Name == timestamp || c.Type.Name == timestampNS) && other.Type.Name == timestampTZ:
		return nil, &Error{
			Column: c.Name, Problem: fmt.Sprintf("the times have no zone and count as UTC, since %s, which has zones", beside),
			Fix: "--time-zone NAME gives their zone",
		}
	}
	return nil, nil
}

// CheckEqual is like [Column.CheckUnion] for two columns that a query compares for equality, as in a join. The error holds for any query.
func (c Column) CheckEqual(other Column, table string) (refusal, note *Error) {
	if c.Type.Name != text || c.traits.code == "" || !other.Type.isNumber() {
		return nil, nil
	}
	e := &Error{
		Column: c.Name,
		Problem: fmt.Sprintf("%s is a code, and its zeros do not count when it is compared with the numbers in the column %s of %s",
			shown(c.traits.code), other.Name, table),
		Fix: fmt.Sprintf("--text %s compares both as texts, --type %s=number as numbers", shellWord(other.Name), shellWord(c.Name)),
	}
	if c.traits.uneven {
		return e, nil
	}
	return nil, e
}
