package tabular

import (
	"regexp"
	"strings"
	"sync"
)

// This file finds texts whose alphabetical order is that of their values, such as 09:05 and 21:30. A query may order by these, even if
// they are not read as values.

// appendForm appends the form of a cell: its text with 9 for each digit. The digits of a distance to UTC stay, since they must be equal.
func appendForm(to, b []byte) []byte {
	clock := false
	for i, c := range b {
		switch {
		case isDigit(c):
			c = '9'
		case c == ':':
			clock = true
		case clock && (c == '+' || c == '-'):
			return append(to, b[i:]...)
		}
		to = append(to, c)
	}
	return to
}

// addForm counts a cell if it has the form of the first one. It gives up after a cell that has not.
func (f *facts) addForm(c cell) {
	if f.Formed != f.Cells-1 || len(c.text) > maxDate || len(c.full) > len(c.text) {
		return
	}
	var buffer [maxDate]byte
	form := appendForm(buffer[:0], c.text)
	if f.Formed == 0 {
		f.Form = string(form)
	}
	count(&f.Formed, f.Form == string(form))
}

// orderedForms matches the forms that have their largest unit first: dates, times, durations, and one number before a word.
var orderedForms = sync.OnceValue(func() *regexp.Regexp {
	const clock = `(?:9+(?::9+){1,2}(?:[.,]9+)?|99h)(?: ?(?:Z|UTC|[A-Z]{2,4}T))?(?: ?[-+][\d:]+)?`
	return regexp.MustCompile(`^(?:9999[-/.]99[-/.]99[ T_]` + clock + `|9999年99月99日|` + clock + `|9+ [a-z]{3,}|P[9.YMWDTHS]+)$`)
})

// orderedForm returns the form that all cells have, if the alphabet orders them by their values. Otherwise it returns "".
func (f *facts) orderedForm() string {
	someDates := f.ISO > 0 && f.ISO < f.Cells // the others may have the day before the month
	if f.Formed == f.Cells && !someDates && (orderedForms().MatchString(f.Form) || f.ISO > 0 && f.Form == "9999.99.99") {
		return f.Form
	}
	return ""
}

// alphabetServes reports whether a query gets the right answer from texts that all have one ordered form.
func (u Use) alphabetServes(form string) bool {
	if form == "" || u.Mixed {
		return false
	}
	if u.Value {
		for bound := range strings.SplitSeq(u.Bounds, "\n") {
			if string(appendForm(nil, []byte(bound))) != form {
				return false
			}
		}
	}
	return true
}

// Refuses reports whether Unread is the error of a query that uses the column in this way.
func (c Column) Refuses(u Use) bool {
	return c.Unread != nil && (u.Order || u.Value) && !u.alphabetServes(c.Form)
}
