package live

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Column is what a stream remembers of a column, so that package tabular gives it the same type in each window.
type Column struct {
	Name string `json:"name"`
	// Kind is "number", "boolean", "date", "time", "instant" or "clock" if the column takes only such values. With any other kind
	// it takes all values.
	Kind string `json:"kind"`
	// Whole and Scale are the most digits seen before and after the point, in unquoted numbers. Float means that some have an exponent.
	Whole int  `json:"whole,omitempty"`
	Scale int  `json:"scale,omitempty"`
	Float bool `json:"float,omitempty"`
	// Examples are some other values of the column, in JSON, one a line.
	Examples string `json:"examples,omitempty"`
}

// Columns is the inferred schema of a stream, and part of its saved state. The first values of a column decide its kind, and a value that fits
// once always fits. So replaying the events gives the same result.
type Columns struct {
	Time string `json:"time"` // the column with the event's time
	// Dates is "dmy" or "mdy" if the first events have shown in which order that column has the day and the month.
	Dates string   `json:"dates,omitempty"`
	List  []Column `json:"list,omitempty"`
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

// Row is an event as a query wants it.
type Row struct {
	Time int64 // microseconds since 1970
	// Cells are members of a JSON object, with a comma before each. The name of a member is the number of its column.
	Cells []byte
}

// Take converts an event to a Row, and updates the schema. If the event cannot be used, the error is a *Misfit and the schema is unchanged.
func (c *Columns) Take(q *Question, event []byte) (r Row, err error) {
	list, err := members(event)
	if err != nil {
		return r, &Misfit{Problem: err.Error()}
	}
	at := slices.IndexFunc(list, func(m member) bool { return m.name == c.Time })
	if at < 0 {
		at = slices.IndexFunc(list, func(m member) bool { return strings.EqualFold(m.name, c.Time) })
	}
	if at < 0 {
		return r, &Misfit{Problem: fmt.Sprintf("it has no column %s, which must have its time", c.Time)}
	}
	if r.Time, err = q.timeOf(c, list[at].value); err != nil {
		return r, err
	}
	misfit := func(format string, args ...any) (Row, error) {
		return Row{Time: r.Time}, &Misfit{Problem: fmt.Sprintf(format, args...), Timed: true}
	}
	var changed []Column // copies, until all values have been seen
	var places []int     // their indexes
	added := 0           // how many of them are new
	for _, m := range list {
		if !q.Uses(m.name) || q.isNull(m.value) {
			continue
		}
		if slices.ContainsFunc(changed, func(c Column) bool { return strings.EqualFold(c.Name, m.name) }) {
			return misfit("it has two columns %.60s", m.name)
		}
		at, col := c.find(m.name)
		if at == len(c.List) {
			at += added
			added++
		}
		if at >= maxColumns {
			return misfit("it has a further column %.60s, and there are %d already", m.name, maxColumns)
		}
		if col.Kind == "" {
			col = q.learn(col.Name, [][]byte{m.value})
		}
		if !q.fit(&col, m.value) {
			return misfit("%s is %.60s, in a column of kind %s; --null %.60[2]s if it means that there is no value, or --type %[1]s=TYPE", m.name, m.value, col.Kind)
		}
		changed, places = append(changed, col), append(places, at)
		r.Cells = fmt.Appendf(r.Cells, `,"%d":%s`, at, m.value)
	}
	for i, at := range places {
		c.put(at, changed[i])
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

// put sets the column at a place that find has returned.
func (c *Columns) put(at int, col Column) {
	if at >= len(c.List) {
		c.List = append(c.List, col)
	} else {
		c.List[at] = col
	}
}

// isNull reports whether a JSON value stands for no value.
func (q *Question) isNull(value []byte) bool {
	if bytes.Equal(value, []byte("null")) || bytes.Equal(value, []byte(`""`)) {
		return true
	}
	var text string
	return len(q.options.Null) > 0 && value[0] == '"' && json.Unmarshal(value, &text) == nil && slices.Contains(q.options.Null, text)
}

// sample has the values of some events, by column.
type sample struct {
	names  []string            // in the order in which they came first
	values map[string][][]byte // by the name in lower case
}

func (q *Question) sample(events [][]byte) sample {
	s := sample{values: make(map[string][][]byte)}
	for _, e := range events {
		list, _ := members(e) // Take says what is wrong with such an event
		for _, m := range list {
			key := strings.ToLower(m.name)
			known := s.values[key] != nil
			if q.isNull(m.value) || !known && len(s.names) == maxColumns {
				continue
			}
			if s.values[key] = append(s.values[key], m.value); !known {
				s.names = append(s.names, m.name)
			}
		}
	}
	return s
}

// Learn infers the schema from the first events of a table. If timeColumn is "", it picks the only column that is a time in all events. The
// columns in texts are text, whatever their values look like.
func Learn(q *Question, events [][]byte, timeColumn string, texts []string) (c *Columns, err error) {
	s := q.sample(events)
	if timeColumn == "" {
		if timeColumn, err = q.findTime(s); err != nil {
			return nil, err
		}
	}
	if err := q.checkCounts(timeColumn, s.values[strings.ToLower(timeColumn)]); err != nil {
		return nil, err
	}
	c = &Columns{Time: timeColumn, Dates: q.findOrder(timeColumn, s.values[strings.ToLower(timeColumn)])}
	for _, name := range s.names {
		if q.Uses(name) {
			c.List = append(c.List, q.learn(name, s.values[strings.ToLower(name)]))
		}
	}
	for _, name := range texts {
		at, col := c.find(name)
		c.put(at, Column{Name: col.Name, Kind: kindGivenText})
	}
	return c, nil
}
