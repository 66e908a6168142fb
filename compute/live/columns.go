package live

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// The kinds of columns.
const (
	kindBool    = "boolean"
	kindNumber  = "number"
	kindText    = "text"
	kindInstant = "instant" // a time with its zone
	kindTime    = "time"
	kindDate    = "date"
	kindJSON    = "json" // objects and lists
)

// Column is what is known of a column.
type Column struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	// Digits before and behind the point that numbers have at most. Float means that some have an exponent.
	Whole int  `json:"whole,omitempty"`
	Scale int  `json:"scale,omitempty"`
	Float bool `json:"float,omitempty"`
}

// Columns are the columns that a question works with. They are part of what a stream saves. The first value of a column
// decides its kind, and whatever fits once fits for ever: so whoever reads the events again comes to the same.
type Columns struct {
	Time string   `json:"time"` // the column with the event's time
	List []Column `json:"list,omitempty"`
}

// maxColumns bounds the columns that `select *` can have.
const maxColumns = 1000

// Misfit tells why an event cannot be used.
type Misfit struct {
	Problem string
	Timed   bool // the event has a time, which Take returns beside the error
}

// Error implements error.
func (m *Misfit) Error() string { return m.Problem }

// Row is an event as a question wants it.
type Row struct {
	Time int64 // microseconds since 1970
	// Cells are members of a JSON object, with a comma before each. The name of a member is the number of its column.
	Cells []byte
}

// Take reads an event. The error is a *Misfit if it cannot be used, and the columns are then as they were.
func (c *Columns) Take(q *Question, event []byte) (r Row, err error) {
	list, err := members(event)
	if err != nil {
		return r, &Misfit{Problem: err.Error()}
	}
	timed := false
	var changed []Column // copies, until all values have been seen
	var places []int     // of them
	added := 0           // of which so many are new
	for _, m := range list {
		if m.name == c.Time {
			if r.Time, timed = timeOf(m.value); !timed {
				return r, &Misfit{Problem: fmt.Sprintf("%s is %.60s, and must be a time such as \"2026-01-31T12:00:00Z\"", c.Time, m.value)}
			}
		}
		if !q.Uses(m.name) || bytes.Equal(m.value, []byte("null")) || bytes.Equal(m.value, []byte(`""`)) {
			continue
		}
		if slices.ContainsFunc(changed, func(c Column) bool { return strings.EqualFold(c.Name, m.name) }) {
			return r, &Misfit{Problem: fmt.Sprintf("it has two columns %.60s", m.name)}
		}
		at, col := c.find(m.name)
		if at == len(c.List) {
			at += added
			added++
		}
		if at >= maxColumns {
			return r, &Misfit{Problem: fmt.Sprintf("it has a further column %.60s, and there are %d already", m.name, maxColumns)}
		}
		value := m.value
		if !col.fit(value) {
			return r, &Misfit{Problem: fmt.Sprintf("%s is %.60s, in a column of kind %s", m.name, value, col.Kind)}
		}
		if col.Kind == kindJSON || value[0] == '{' || value[0] == '[' {
			if value, err = json.Marshal(string(value)); err != nil {
				return r, err
			}
		}
		changed, places = append(changed, col), append(places, at)
		r.Cells = fmt.Appendf(r.Cells, `,"%d":%s`, at, value)
	}
	if !timed {
		return r, &Misfit{Problem: fmt.Sprintf("it has no column %s, which must have its time", c.Time)}
	}
	for i, at := range places {
		if at >= len(c.List) {
			c.List = append(c.List, changed[i])
		} else {
			c.List[at] = changed[i]
		}
	}
	return r, nil
}

// find returns a column and its place. One that is new comes behind the others. SQL does not tell capitals from small letters.
func (c *Columns) find(name string) (int, Column) {
	for i := range c.List {
		if c.List[i].Name == name {
			return i, c.List[i]
		}
	}
	for i := range c.List {
		if strings.EqualFold(c.List[i].Name, name) {
			return i, c.List[i]
		}
	}
	return len(c.List), Column{Name: name}
}

// fit reports whether a value can be in the column, and widens the column if need be.
func (c *Column) fit(value []byte) bool {
	kind, n := kindOf(value)
	if c.Kind == "" {
		c.Kind = kind
	}
	switch {
	case c.Kind == kindText || c.Kind == kindJSON:
		return true
	case c.Kind == kindDate && kind == kindTime:
		c.Kind = kindTime
	case c.Kind == kindTime && kind == kindDate:
	case c.Kind != kind:
		return false
	}
	c.Whole, c.Scale, c.Float = max(c.Whole, n.Whole), max(c.Scale, n.Scale), c.Float || n.Float
	return true
}

// kindOf returns the kind of a value, and the digits of a number.
func kindOf(value []byte) (kind string, n Column) {
	switch value[0] {
	case '{', '[':
		return kindJSON, n
	case 't', 'f':
		return kindBool, n
	case '"':
		if _, kind, ok := parseTime(string(value[1 : len(value)-1])); ok {
			return kind, n
		}
		return kindText, n
	}
	digits := bytes.TrimPrefix(value, []byte("-"))
	whole, rest, _ := bytes.Cut(digits, []byte("."))
	n.Float = bytes.ContainsAny(value, "eE")
	n.Whole, n.Scale = len(whole), len(rest)
	return kindNumber, n
}

// sqlType returns the type that SQL gives the column. Numbers with up to four decimals are exact, as in package tabular.
func (c Column) sqlType() string {
	const money, long, longest = 4, 18, 38
	switch c.Kind {
	case kindBool:
		return "BOOLEAN"
	case kindInstant:
		return "TIMESTAMP WITH TIME ZONE"
	case kindTime:
		return "TIMESTAMP"
	case kindDate:
		return "DATE"
	case kindNumber:
	default:
		return "VARCHAR"
	}
	digits := c.Whole + c.Scale
	switch {
	case c.Float || c.Scale > money || digits > longest:
		return "DOUBLE"
	case c.Scale == 0 && digits <= long:
		return "BIGINT"
	case c.Scale == 0:
		return "HUGEINT"
	case digits <= long:
		return fmt.Sprintf("DECIMAL(%d,%d)", long, c.Scale)
	}
	return fmt.Sprintf("DECIMAL(%d,%d)", longest, c.Scale)
}

// Learn returns the columns of a question after some events of its table. It finds the column that has the time, if that is not given: the only one
// that is a time in all events. Columns of mixed kinds become text, as do those in texts.
func Learn(q *Question, events [][]byte, timeColumn string, texts []string) (*Columns, error) {
	c := &Columns{Time: timeColumn}
	seen := map[string]string{} // kinds by name
	var order []string
	for _, e := range events {
		list, err := members(e)
		if err != nil {
			continue
		}
		for _, m := range list {
			if bytes.Equal(m.value, []byte("null")) || bytes.Equal(m.value, []byte(`""`)) {
				continue
			}
			kind, _ := kindOf(m.value)
			was, known := seen[m.name]
			switch {
			case !known && len(order) < maxColumns:
				order = append(order, m.name)
				seen[m.name] = kind
			case known && was != kind && (was == kindDate || was == kindTime) && (kind == kindDate || kind == kindTime):
				seen[m.name] = kindTime
			case known && was != kind:
				seen[m.name] = kindText
			}
		}
	}
	if timeColumn == "" {
		var times []string
		for _, name := range order {
			if k := seen[name]; k == kindInstant || k == kindTime {
				times = append(times, name)
			}
		}
		switch {
		case len(order) == 0:
			return nil, &Error{"the table has no events yet, so the column with their time is not known", "--time COLUMN"}
		case len(times) == 0:
			return nil, &Error{"no column of the table is a time", "--time COLUMN, which may also have seconds or milliseconds since 1970"}
		case len(times) > 1:
			return nil, &Error{fmt.Sprintf("several columns are times: %s", strings.Join(times, ", ")), "--time " + times[0]}
		}
		c.Time = times[0]
	}
	for _, name := range order {
		if q.Uses(name) {
			if _, old := c.find(name); old.Kind == "" {
				c.List = append(c.List, Column{Name: name, Kind: seen[name]})
			}
		}
	}
	for _, name := range texts {
		at, col := c.find(name)
		if col.Kind = kindText; at == len(c.List) {
			c.List = append(c.List, col)
		} else {
			c.List[at] = col
		}
	}
	return c, nil
}
