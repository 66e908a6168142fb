package tabular

import (
	"fmt"
	"strings"
)

// judge decides the type of one column. Each file settles by itself how it writes numbers and dates, and the type covers the cells of all.
type judge struct {
	options Options
	rule    rule
	use     Use

	all            facts // as if all files had decimal points, and dates that begin with the year
	numbers, dates finding
	typed          witness // the first cell of a file that has only numbers, only dates or only times
}

// finding is what the files show about the way in which they write numbers, or dates.
type finding struct {
	way   string // of the first file that shows one
	why   string
	doubt *Error // about the first file that reads in two ways
}

// show notes the way of a file.
func (f *finding) show(way, why string) {
	if f.way == "" {
		f.way, f.why = way, why
	} else if f.way != way {
		f.why = "each file shows in which way it writes them"
	}
}

// verdict is the type of a column, why it is that one, and what stands against using it. The errors lack the name of the column.
type verdict struct {
	Type          Type
	why           string
	doubt, unread *Error // see Column
	note          *Error // see Options.Note
	numeric       bool   // see Column
}

func (w witness) String() string { return fmt.Sprintf("%s in line %d", shown(w.Text), w.Line) }

// beside is String for a message about another cell, which may be in another file.
func (w witness) beside(other witness) string {
	if w.File != other.File {
		return w.String() + " of " + w.File
	}
	return w.String()
}

// problem returns an error about a cell. The message begins with the cell, and COLUMN in the fix stands for the name of its column.
func (w witness) problem(fix, format string, args ...any) *Error {
	return &Error{File: w.File, Line: w.Line, Problem: shown(w.Text) + " " + fmt.Sprintf(format, args...), Fix: fix}
}

// inDoubt returns a verdict for a column that stays text, and must not be used before an option settles what it is.
func inDoubt(e *Error) verdict { return verdict{Type: Type{Name: text}, why: "in doubt", doubt: e} }

// unreadText returns a verdict for a column that can be used as text, and not by value.
func unreadText(e *Error) verdict {
	return verdict{Type: Type{Name: text}, why: "it looks like values, and is not read as such", unread: e}
}

func plainText(format string, args ...any) verdict {
	return verdict{Type: Type{Name: text}, why: fmt.Sprintf(format, args...)}
}

// add takes the facts of the next file, and returns how that file writes the column.
func (j *judge) add(f facts, path, format string) way {
	for i := range f.Seen {
		f.Seen[i].File = path
	}
	if format == "csv" {
		f.Quoted = 0 // quotes tell nothing about the type there
	}
	w := way{comma: j.addNumbers(&f), dayFirst: j.addDates(&f), padded: f.Padded > 0 && f.Flush == 0}
	if j.typed.Line == 0 && max(f.Point-f.Infinite, f.ISO, f.Times) == f.Cells {
		j.typed = f.Seen[anyValue]
	}
	j.all.merge(&f)
	return w
}

// decide returns the type that the cells of one file have, whatever a query does with them. With Options.Bad it is the type of most cells.
func (f *facts) decide(o Options) verdict {
	j := judge{options: o}
	j.add(*f, "", "csv")
	return j.infer(o.Bad != nil)
}

// settle gives a column its type. With Options.Bad a column that the query reads gets the type of most cells, and the others are bad.
func (j *judge) settle(c *Column) {
	var v verdict
	if j.rule.kind != "" {
		v = j.given()
	} else if v = j.infer(false); j.options.Bad != nil && (v.doubt != nil && j.use.Any() || v.unread != nil && j.byValue()) {
		v = j.infer(true)
	}
	if w := j.all.Seen[notANumber]; w.Line > 0 && v.Type.Name == double && j.rule.kind == "" && (j.byValue() || j.use.Cast) {
		v.note = w.problem("--null "+w.Text+" if it means that there is no value, --type COLUMN=double if it is a value", "counts as a value that is larger than all numbers")
	}
	c.traits = j.traits()
	names := strings.NewReplacer("--text COLUMN", "--text "+shellWord(c.Name), "--type COLUMN", "--type "+shellWord(c.Name))
	for _, e := range []*Error{v.doubt, v.unread, v.note} {
		if e != nil {
			e.Column, e.Fix = c.Name, names.Replace(e.Fix)
		}
	}
	if v.note != nil && j.options.Note != nil {
		j.options.Note(v.note)
	}
	c.Type, c.Why, c.Doubt, c.Unread, c.Numeric = v.Type, v.why, v.doubt, v.unread, v.numeric
	if c.Unread != nil && !j.use.Mixed {
		c.Form = j.all.orderedForm()
	}
}

// shellWord returns a name as it has to be typed in a flag.
func shellWord(name string) string {
	if strings.ContainsAny(name, " \t\"'$&()*;<>?[\\]`|#!") {
		return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	return name
}

func (j *judge) byValue() bool { return j.use.Value || j.use.Order }

// infer returns the type that all cells have. If most have one, the column is in doubt, unless the others are set aside.
func (j *judge) infer(aside bool) verdict {
	f := &j.all
	n, numbers, dates := f.Cells, f.Point, f.ISO
	if numbers == f.Infinite && numbers < n {
		numbers = 0 // NaN also stands for a missing text
	}
	switch {
	case n == 0 && j.use.Number && !j.use.Text:
		return verdict{Type: Type{Name: bigint}, why: "it has no values, and the query takes it for numbers"}
	case n == 0 && j.use.Stacked && !j.use.Text && !j.use.Value && (j.use.Order || !j.use.Equal) && !j.options.KeepText:
		// In a union this type gives way to any other, whereas text would make texts of the other tables' numbers.
		return verdict{Type: Type{Name: boolean}, why: "it has no values, and takes the type of the other columns of a union"}
	case n == 0:
		return plainText("it has no values")
	case f.Nested == n:
		// SQL would take each text that meets a JSON value for JSON too.
		return j.checkNested(verdict{Type: Type{Name: text, nested: !j.use.Equal && !j.use.Mixed && !j.use.Value && !j.options.KeepText}, why: "all cells are JSON objects or lists"})
	case f.Bools == n:
		return verdict{Type: Type{Name: boolean}, why: "all cells are true or false"}
	case f.Addresses > 0 && f.Addresses == numbers && j.options.Decimal != "comma":
		return plainText("%v is an IP address", f.Seen[anyValue])
	case f.Addresses > 0 && f.Addresses == numbers: // the option may be meant for another column
		return unreadText(f.Seen[anyValue].problem("--type COLUMN=number:comma if the column has numbers, or --text COLUMN", "may be an IP address or a number"))
	case f.Versions > 0 && dates > 0 && dates == f.Short && (4*f.Versions >= n || f.has(weakDate)):
		return plainText("%v is like a version", f.Seen[noDate])
	case 2*dates >= n && dates > f.Codes:
		return soften(j.inferDate(aside), 2*(dates-f.StyledDates) < n)
	case f.Codes > 0 && 2*(numbers+f.Codes) >= n-f.Missing:
		return j.inferCode()
	case 2*numbers >= n:
		return soften(j.inferNumber(aside), 2*(numbers-f.Styled) < n || f.Quoted+f.Infinite == numbers)
	case f.Times == n, aside && 2*f.Times >= n:
		return j.unlessText(verdict{Type: Type{Name: timeOfDay}, why: "all cells are times of day"})
	case f.Units == n && !f.has(otherUnit):
		e := f.Seen[anyUnit].problem("--type COLUMN=number to leave the unit out; or --text COLUMN to take the cells as text", "has a unit beside its number, as all cells of the column")
		return soften(inDoubt(e), j.options.Use != nil) // a query may show such cells, or take them apart
	case 2*f.Bools >= n && aside:
		return verdict{Type: Type{Name: boolean}, why: "most cells are true or false; rows with others are bad"}
	case 2*f.Bools >= n:
		return inDoubt(stray(f.Seen[noBool], "true and false"))
	}
	return j.inferText(numbers)
}

// soften lets a column in doubt be used as text, if it may well be text: its cells are JSON strings, or in a style that codes have too.
func soften(v verdict, mayBeText bool) verdict {
	if v.doubt != nil && mayBeText {
		return unreadText(v.doubt)
	}
	return v
}

// unlessText returns the verdict, unless the query uses the cells as text. It is for styles that SQL cannot cast, which queries take apart themselves.
func (j *judge) unlessText(v verdict) verdict {
	serves, why := j.use.alphabetServes(j.all.orderedForm()), "a query used it as such"
	switch {
	case j.use.Text:
	case j.use.Value && serves && v.Type.Name != timeOfDay: // as in day >= '2024.01.15'
	case j.options.KeepText && (serves || !j.byValue()):
		why = "an older release made the table"
	default:
		return v
	}
	return unreadText(j.all.Seen[anyValue].problem("--type COLUMN="+kindOf(v.Type)+" to use the column by value only, or --text COLUMN to use it as text only",
		"is a %v, and the column was read as text since %s", v.Type, why))
}

// kindOf returns what --type calls a type.
func kindOf(t Type) string {
	switch t.Name {
	case bigint, decimal, double:
		return kindNumber
	case timestampTZ:
		return kindInstant
	}
	return strings.ToLower(t.Name)
}

// inferText returns the verdict for a column that has no type but text. It is unread if half of its cells look like values, not counting
// words such as NA; or if all other cells are one word; or if one of the files has values only.
func (j *judge) inferText(numbers int64) verdict {
	f := &j.all
	values := numbers + f.ISO + f.Times + f.Looks
	if !f.has(otherUnit) && 2*f.Units >= f.Cells {
		values = max(values, f.Units)
	}
	others := f.Cells - values - f.Missing - (f.Point - numbers)
	odd, like := f.Seen[noNumber], "numbers"
	if f.ISO > max(numbers, f.Times) {
		odd, like = f.Seen[noDate], "dates"
	} else if f.Times > numbers {
		odd, like = f.Seen[noTime], "times"
	}
	switch {
	case values == 0, values < others && (f.has(otherWord) || f.Versions+f.Codes+f.Nested > 0) && j.typed.Line == 0:
		return plainText("%v is neither a number nor a date", first(f.Seen[anyWord], f.Seen[noNumber], f.Seen[noDate]))
	case isDuration([]byte(f.Seen[lookalike].Text)):
		return unreadText(f.Seen[lookalike].problem(`take the numbers out, as in regexp_extract(d, '([0-9.]+)S', 1)::double for the seconds of d; --text COLUMN if it is text`,
			"looks like a duration, and cannot be read as one"))
	case f.has(lookalike):
		return unreadText(f.Seen[lookalike].problem(typeFix, "looks like a number, a date or a time, and cannot be read as one"))
	case j.typed.Line > 0:
		return unreadText(stray(odd, like+", as in "+j.typed.File))
	}
	return unreadText(stray(odd, like))
}

// typeFix is the remedy for cells in a form that is not known.
const typeFix = "--type COLUMN=TYPE:FORMAT reads the column, as in number:comma or date:%d.%m.%y; --text COLUMN if it is text"

// first returns the first of some witnesses that exists.
func first(all ...witness) witness {
	for _, w := range all {
		if w.Line > 0 {
			return w
		}
	}
	return witness{}
}

// stray returns the error for a cell that does not fit its column.
func stray(w witness, like string) *Error {
	fix := fmt.Sprintf("correct the cell; or --null %s if it means that there is no value, --text COLUMN if the column is text, --bad FILE to set such rows aside", shown(w.Text))
	if lookOf([]byte(w.Text), new(map[string]look)) == likeValue {
		fix += ", --type COLUMN=TYPE:FORMAT to give the type"
	}
	return w.problem(fix, "stands in a column of %s", like)
}
