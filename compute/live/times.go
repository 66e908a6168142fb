package live

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/compute/tabular"
)

// reader returns the reader for the times of a column. order is "dmy" or "mdy" if the events have shown it, and else "".
func (q *Question) reader(column, order string) tabular.TimeReader {
	if r, given := q.readers[strings.ToLower(column)]; given {
		return r
	}
	if order != "" {
		return ordered[order]
	}
	return q.times
}

// ordered has the readers for dates whose order is known.
var ordered = map[string]tabular.TimeReader{"dmy": orderedReader("dmy"), "mdy": orderedReader("mdy")}

func orderedReader(order string) tabular.TimeReader {
	r, err := tabular.NewTimeReader("t", tabular.Options{Types: []string{"t=timestamp:" + order}})
	if err != nil {
		panic(err) // the options are constant
	}
	return r
}

// timeOf returns the time of an event, in microseconds since 1970. The error is a *Misfit.
func (q *Question) timeOf(c *Columns, value []byte) (int64, error) {
	t, ok := q.reader(c.Time, c.Dates).Read(value)
	if ok && !t.Zone && q.Spec.Zone != nil {
		year, month, day := t.At.Date()
		t.At = time.Date(year, month, day, t.At.Hour(), t.At.Minute(), t.At.Second(), t.At.Nanosecond(), q.Spec.Zone)
		if !t.Clock && t.At.Day() != day { // the zone has skipped midnight
			t.At = t.At.Add(time.Hour)
		}
	}
	given := q.types[strings.ToLower(c.Time)]
	if !ok && value[0] != '"' && !strings.Contains(given, "%") {
		if format := digitsFormat(value); format != "" && given == "" {
			return 0, &Misfit{Problem: fmt.Sprintf("%s is %s, which may be a date or a count since 1970; --type %[1]s=timestamp:%[3]s or --type %[1]s=number says which", c.Time, value, format)}
		}
		t.At, ok = unixTime(value)
	}
	if ok && t.At.Year() > 1 { // programs write the year 1 for no time
		return t.At.UnixMicro(), nil
	}
	if _, either := ordered["dmy"].Read(value); !ok && either && c.Dates == "" && given == "" {
		return 0, &Misfit{Problem: fmt.Sprintf("%s is %.60s, which reads in two ways; --dates dmy or --dates mdy says which", c.Time, value)}
	}
	return 0, &Misfit{Problem: fmt.Sprintf("%s is %.60s, and must be a time such as \"2026-01-31T12:00:00Z\"", c.Time, value)}
}

// digitsFormat returns the format of a number that is a date without separators, such as 20260131, or "" for any other number.
func digitsFormat(number []byte) string {
	const layout, format = "20060102150405", "%Y%m%d%H%M%S"
	n := len(number)
	if n != 8 && n != 12 && n != 14 {
		return ""
	}
	if t, err := time.Parse(layout[:n], string(number)); err != nil || t.Year() < 1900 || t.Year() > 2099 {
		return ""
	}
	return format[:n-2]
}

// checkCounts returns an *Error if all numbers among the first values of the time column are more likely short dates than seconds of
// January 1970. One number alone does not show that, since counts that begin at 0 pass through all of them.
func (q *Question) checkCounts(column string, values [][]byte) error {
	var numbers []string
	for _, v := range values {
		if _, ok := unixTime(v); ok {
			numbers = append(numbers, string(v))
		}
	}
	if len(numbers) == 0 || q.types[strings.ToLower(column)] != "" {
		return nil
	}
	all := func(fits func(string) bool) bool {
		return !slices.ContainsFunc(numbers, func(n string) bool { return !fits(n) })
	}
	doubt := func(fix string) error {
		return &Error{
			fmt.Sprintf("%s is %s, which may be a date or a count since 1970", column, numbers[0]),
			fmt.Sprintf("%s; --type %s=number if it counts seconds", fix, column),
		}
	}
	for _, form := range [][2]string{{"200601", "%Y%m"}, {"060102", "%y%m%d"}} {
		if all(func(n string) bool {
			t, err := time.Parse(form[0], n)
			return err == nil && t.Year() >= 1900 && t.Year() <= 2099
		}) {
			return doubt(fmt.Sprintf("--type %s=date:%s if it is a date", column, form[1]))
		}
	}
	// The second range has the days from 1997 on if counted since 1970, and up to 2099 if counted as spreadsheets do.
	if all(func(n string) bool {
		f, err := strconv.ParseFloat(n, 64)
		return err == nil && (f >= 1900 && f < 2100 || f >= 10_000 && f < 73_051)
	}) {
		return doubt("if it is a year, or counts days as spreadsheets do, append the events with dates such as \"2026-01-31\"")
	}
	return nil
}

// unixTime reads a number of seconds, milliseconds, microseconds or nanoseconds since 1970. Its size tells which: seconds
// reach up to the year 5138, and milliseconds begin in 1973.
func unixTime(number []byte) (t time.Time, ok bool) {
	f, err := strconv.ParseFloat(string(number), 64)
	if err != nil {
		return t, false
	}
	switch size := math.Abs(f); {
	case size < 1e11:
		return time.UnixMicro(int64(math.Round(f * 1e6))), true
	case size < 1e14:
		return time.UnixMicro(int64(math.Round(f * 1e3))), true
	case size < 1e17:
		return time.UnixMicro(int64(f)), true
	case size < 9e18:
		if nanos, err := strconv.ParseInt(string(number), 10, 64); err == nil { // a float64 would round it, maybe into the next window
			return time.Unix(0, nanos), true
		}
		return time.UnixMicro(int64(f / 1e3)), true
	}
	return t, false
}

// findOrder returns whether the values of a column have the day or the month first, or "" if they do not show it.
func (q *Question) findOrder(column string, values [][]byte) string {
	if _, given := q.readers[strings.ToLower(column)]; given {
		return ""
	}
	shows := func(order, other string) bool {
		return slices.ContainsFunc(values, func(v []byte) bool {
			_, sure := q.times.Read(v)
			_, reads := ordered[order].Read(v)
			_, both := ordered[other].Read(v)
			return sure && reads && !both
		})
	}
	switch dmy, mdy := shows("dmy", "mdy"), shows("mdy", "dmy"); {
	case dmy == mdy:
		return ""
	case dmy:
		return "dmy"
	}
	return "mdy"
}

// findTime returns the only column of a sample whose values are all times. A date alone counts if the user has given the column its type.
func (q *Question) findTime(s sample) (string, error) {
	var times []string
	var near *Error // about the first column that a flag would make the time
	for _, name := range s.names {
		values := s.values[strings.ToLower(name)]
		r, clock := q.reader(name, q.findOrder(name, values)), false
		other := slices.ContainsFunc(values, func(v []byte) bool {
			t, ok := r.Read(v)
			clock = clock || t.Clock
			return !ok
		})
		_, given := q.readers[strings.ToLower(name)]
		if !other && (clock || given) {
			times = append(times, name)
		} else if near == nil {
			near = nearTime(name, values, !other)
		}
	}
	switch {
	case len(s.names) == 0:
		return "", &Error{"the table has no events yet, so the column with their time is not known", "--time COLUMN"}
	case len(times) == 0 && near != nil:
		return "", near
	case len(times) == 0:
		return "", &Error{"no column of the table is a time", "--time COLUMN, which may also have seconds or milliseconds since 1970"}
	case len(times) > 1:
		return "", &Error{fmt.Sprintf("several columns are times: %s", strings.Join(times, ", ")), "--time " + times[0]}
	}
	return times[0], nil
}

// nearTime returns the flags that make a column the time of its events, or nil if it has no dates. dates says that all its values were read as dates.
func nearTime(column string, values [][]byte, dates bool) *Error {
	if dates {
		return &Error{fmt.Sprintf("no column of the table has times of day, and %s has dates", column), "--time " + column}
	}
	for _, r := range ordered {
		if !slices.ContainsFunc(values, func(v []byte) bool { _, ok := r.Read(v); return !ok }) {
			return &Error{
				fmt.Sprintf("%s is %.60s, which reads in two ways", column, values[0]),
				fmt.Sprintf("--time %s --dates dmy if the day comes first, --time %[1]s --dates mdy if the month does", column),
			}
		}
	}
	return nil
}
