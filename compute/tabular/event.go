package tabular

import (
	"bytes"
	"slices"
	"strings"
	"time"
)

// jsonCell returns the cell that a JSON value is. It has no text if the value is null, one of Options.Null, or no JSON.
func jsonCell(value []byte, null []string) cell {
	p := jsonParser{text: bytes.TrimSpace(value)}
	c, ok := p.value()
	if !ok || c.kind == quoted && slices.Contains(null, string(c.text)) {
		return cell{}
	}
	return c
}

// JudgeJSON returns the column that a file of JSON Lines has whose rows have these values under one name. The line in an error is the
// number of the value, from 1. Cells are not checked against a type that the options give.
func JudgeJSON(name string, values [][]byte, o Options) (Column, error) {
	rules, err := o.rules()
	if err != nil {
		return Column{}, err
	}
	var f facts
	for i, value := range values {
		f.add(jsonCell(value, o.Null), int64(i+1))
	}
	c := Column{Name: name}
	j := judge{options: o, rule: rules[strings.ToLower(name)], use: o.use(name, 0)}
	j.add(f, "", "jsonl")
	j.settle(&c)
	return c, nil
}

// TimeReader reads the times of one column value by value, as those of events that arrive. It may be used by several goroutines.
type TimeReader struct {
	format string
	order  string // dmy, mdy or ""
	given  bool   // the order is that of a given type, so no cell overrules it
}

// Time is a date, with a time of day if Clock is set. Without Zone, At shows in UTC what the cell says.
type Time struct {
	At          time.Time
	Clock, Zone bool
}

// NewTimeReader returns a reader that follows Options.Types and Options.Dates. It returns an error if these are wrong.
func NewTimeReader(column string, o Options) (TimeReader, error) {
	if err := o.validate(); err != nil {
		return TimeReader{}, err
	}
	rules, err := o.rules()
	r := rules[strings.ToLower(column)]
	if r.order() != "" {
		return TimeReader{order: r.order(), given: true}, err
	}
	return TimeReader{format: r.pattern(), order: o.Dates}, err
}

// Read returns the time in a JSON value. ok is false if there is none, or if it reads in two ways that no option settles. A number is
// a time only by a given format, such as %Y%m%d.
func (r TimeReader) Read(value []byte) (t Time, ok bool) {
	c := jsonCell(value, nil)
	var d date
	if r.format != "" {
		d, ok = parseFormat(c.text, r.format)
	} else {
		d, ok = parseDate(c.text)
	}
	dayFirst := r.order == "dmy"
	switch {
	case !ok, r.order == "" && (d.weak || d.dmy && d.mdy && d.first != d.second):
		return t, false
	case !r.given && !d.weak && d.dmy != d.mdy:
		dayFirst = d.dmy
	}
	return Time{At: d.at(dayFirst), Clock: d.clock, Zone: d.zone}, d.reads(dayFirst)
}
