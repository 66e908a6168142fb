package live

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
)

// The kinds of columns that take only values of their kind.
const (
	kindBool    = "boolean"
	kindNumber  = "number"
	kindInstant = "instant" // a time with its zone
	kindTime    = "time"
	kindDate    = "date"
	kindClock   = "clock" // a time of day
)

// The kinds of columns that take all values.
const (
	kindGivenText = "given text" // the user says so
	kindText      = "text"       // the first values had no other type: see staysText
	kindJSON      = "json"       // objects and lists
	kindOpen      = "open"       // package tabular decides for each window
)

const (
	// examples is how many of its first values a column keeps, and moreExamples how many it keeps with those that show more of its type.
	examples     = 8
	moreExamples = 12
	// maxExample bounds the bytes of an example.
	maxExample = 48
)

// aWord is a value that has no type but text.
var aWord = []byte(`"some words"`)

// kindOf returns the kind for a type of package tabular.
func kindOf(t tabular.Type) string {
	switch t.Name {
	case "BIGINT", "DECIMAL", "DOUBLE":
		return kindNumber
	case "BOOLEAN":
		return kindBool
	case "DATE":
		return kindDate
	case "TIME":
		return kindClock
	case "TIMESTAMP", "TIMESTAMP_NS":
		return kindTime
	case "TIMESTAMP WITH TIME ZONE":
		return kindInstant
	}
	return kindText
}

// judge returns the column that package tabular infers from these values. With aside, values that do not fit the others are ignored.
func (q *Question) judge(name string, use tabular.Use, aside bool, values ...[]byte) tabular.Column {
	o := tabular.Options{Dates: q.options.Dates, Decimal: q.options.Decimal, Use: func(string, int) tabular.Use { return use }}
	if aside {
		o.Bad = func([]byte) error { return nil }
	}
	c, _ := tabular.JudgeJSON(name, values, o) // only Options.Types can be wrong
	return c
}

// isPlain reports whether a column is text, and does not look like anything else.
func isPlain(c tabular.Column) bool {
	return kindOf(c.Type) == kindText && c.Doubt == nil && c.Unread == nil && !c.Numeric
}

// useOf tells how the query uses a column. Before Study each counts as shown and grouped.
func (q *Question) useOf(name string) tabular.Use {
	if q.use == nil {
		return tabular.Use{Shown: true, Equal: true}
	}
	u := q.use(name, 0)
	u.Shown = true // the query names it
	return u
}

func byValue(u tabular.Use) bool { return u.Order || u.Value }

// refuses reports whether a query fails on a column.
func refuses(c tabular.Column, u tabular.Use) bool {
	return c.Doubt != nil || c.Unread != nil && byValue(u)
}

// learn infers a column from its first values. The column accepts only values of their kind if a single word among them would fail the query.
func (q *Question) learn(name string, values [][]byte) Column {
	if q.types[strings.ToLower(name)] != "" {
		return Column{Name: name, Kind: kindOpen}
	}
	col, use := Column{Name: name}, q.useOf(name)
	first := q.judge(name, use, byValue(use), values...)
	switch col.Kind = kindOf(first.Type); {
	case !slices.ContainsFunc(values, func(v []byte) bool { return v[0] != '{' && v[0] != '[' }):
		return Column{Name: name, Kind: kindJSON}
	case col.Kind == kindText && !byValue(use):
		return col
	case col.Kind == kindText && isPlain(first):
	case col.Kind == kindText, !refuses(q.judge(name, use, false, append(slices.Clip(values), aWord)...), use):
		col.Kind = kindOpen
	}
	values = slices.DeleteFunc(slices.Clone(values), func(v []byte) bool { return !q.fit(&col, v) })
	// Later values may show what the first ones leave open, such as whether the day comes first.
	want := q.judge(name, use, false, values...)
	for _, v := range values {
		has := q.judge(name, use, false, col.examples()...)
		if has.Type == want.Type && refuses(has, use) == refuses(want, use) {
			break
		}
		if with := q.judge(name, use, false, append(col.examples(), v)...); with.Type != has.Type || refuses(with, use) != refuses(has, use) {
			col.keep(v, moreExamples)
		}
	}
	return col
}

// fit reports whether a value can be in a column, and notes what it shows of the column.
func (q *Question) fit(c *Column, value []byte) bool {
	number := value[0] == '-' || isDigit(value[0])
	switch c.Kind {
	case kindGivenText, kindJSON:
		return true
	case kindText, kindOpen:
		if q.types[strings.ToLower(c.Name)] == "" && !q.staysText(*c, false) {
			c.keep(value, examples)
		}
		return true
	case kindBool:
		if value[0] == 't' || value[0] == 'f' {
			return true
		}
	case kindNumber:
		if number {
			whole, rest, _ := bytes.Cut(bytes.TrimPrefix(value, []byte("-")), []byte("."))
			if bytes.ContainsAny(value, "eE") {
				c.Float = true
			} else {
				c.Whole, c.Scale = max(c.Whole, len(whole)), max(c.Scale, len(rest))
			}
			return true
		}
	}
	kind, sure := q.kindAlone(c.Name, value)
	most := examples
	if kind == kindTime && c.Kind == kindDate {
		c.Kind, most = kindTime, moreExamples+1
	}
	fits := kind == c.Kind || kind == kindDate && c.Kind == kindTime
	if fits && sure {
		c.keep(value, most)
	}
	return fits
}

// kindAlone returns the kind of a value by itself. sure is false if it reads in two ways, such as 1.234: other values may settle that.
func (q *Question) kindAlone(name string, value []byte) (kind string, sure bool) {
	if value[0] == '"' {
		t, sure := q.times.Read(value)
		either := false
		if !sure {
			t, either = ordered["dmy"].Read(value)
		}
		switch {
		case !sure && !either:
		case t.Zone:
			return kindInstant, sure
		case t.Clock:
			return kindTime, sure
		default:
			return kindDate, sure
		}
	}
	use := tabular.Use{Value: true}
	c := q.judge(name, use, false, value)
	if sure = !refuses(c, use); !sure {
		c = q.judge(name, use, false, value, []byte(`"0.5"`))
	}
	return kindOf(c.Type), sure
}

// staysText reports whether a column is text in every window, even one whose values look like numbers. A column that began as text stays text
// if the query does not need its value. Otherwise a few values prove too little: "n/a" may be the first in a column of amounts. Then it is
// text only if proven is set and the column has all its examples.
func (q *Question) staysText(c Column, proven bool) bool {
	if c.Kind != kindText {
		return c.Kind == kindGivenText
	}
	use := q.useOf(c.Name)
	return !byValue(use) || proven && len(c.examples()) >= examples && isPlain(q.judge(c.Name, use, false, c.examples()...))
}

// keep adds a value to the examples, unless they have it or are so many.
func (c *Column) keep(value []byte, most int) {
	if strings.Count(c.Examples, "\n") >= most || len(value) > maxExample {
		return
	}
	if line := string(value) + "\n"; !strings.Contains("\n"+c.Examples, "\n"+line) && strings.Count(line, "\n") == 1 {
		c.Examples += line
	}
}

// standIns are examples for columns that have none, as in the state of an earlier release.
var standIns = map[string]string{
	kindBool: "true", kindInstant: `"2000-01-01T00:00:00Z"`, kindTime: `"2000-01-01 00:00:00"`, kindDate: `"2000-01-01"`, kindJSON: "{}",
}

// examples returns values that represent the column's past values. They take part in each window's type inference, but belong to no window.
func (c Column) examples() (list [][]byte) {
	for line := range strings.Lines(cmp.Or(c.Examples, standIns[c.Kind])) {
		list = append(list, []byte(strings.TrimSuffix(line, "\n")))
	}
	if c.Float {
		list = append(list, []byte("1e+00"))
	}
	if c.Whole > 0 && !c.Float {
		list = append(list, []byte("1"+strings.Repeat("0", c.Whole-1)))
	}
	if c.Scale > 0 && !c.Float {
		list = append(list, []byte("0."+strings.Repeat("0", c.Scale-1)+"1"))
	}
	return list
}
