package tabular

import (
	"cmp"
	"fmt"
)

// addDates settles whether a file has the day first: by the given type, by its own cells, or by Options.Dates. It then counts all dates as ISO.
func (j *judge) addDates(f *facts) bool {
	order, doubt := j.rule.order(), (*Error)(nil)
	flag := j.options.Dates
	dmy, mdy, either := f.Seen[dayFirst], f.Seen[monthFirst], f.Seen[eitherDate]
	const rewrite = "write all dates in one way, such as 2024-12-31; or --text COLUMN"
	switch other := first(either, dmy, mdy); {
	case order != "", f.ISO+f.DMY+f.MDY == 0:
	case other.Line == 0:
		j.dates.show("ymd", "all cells show which is the year, the month and the day")
	case f.ISO > 0:
		doubt = other.problem(rewrite, "stands in a column whose other dates begin with the year")
	case dmy.Line > 0 && mdy.Line > 0:
		doubt = mdy.problem(rewrite, "has the month first, and %v the day", dmy)
	case f.has(weakDate) && (flag == "" || flag == "dmy" && mdy.Line > 0 || flag == "mdy" && dmy.Line > 0):
		doubt = f.Seen[weakDate].problem("--dates dmy or --dates mdy if the year comes last, --type COLUMN=date:%y-%m-%d if it comes first, --text COLUMN if this is no date",
			"looks like a date, and does not show where its year is")
	case dmy.Line > 0:
		order = "dmy"
		j.dates.show(order, fmt.Sprintf("%v has the day first", dmy))
	case mdy.Line > 0:
		j.dates.show("mdy", fmt.Sprintf("%v has the month first", mdy))
	case flag != "":
		order = flag
		j.dates.show(order, "--dates "+flag)
	default:
		doubt = either.problem("--dates dmy if the day comes first, --dates mdy if the month does", "and all other dates of the column in this file read both ways, since no day is above 12")
	}
	j.dates.doubt = cmp.Or(j.dates.doubt, doubt)
	f.ISO, f.DMY, f.MDY = f.ISO+max(f.DMY, f.MDY), 0, 0
	return order == "dmy"
}

// zoneFix is the remedy for a column that has times with and without a zone.
const zoneFix = "--text COLUMN and a cast to timestamptz, with --time-zone NAME for the times that have no zone"

// inferDate returns the type of a column that has mostly dates.
func (j *judge) inferDate(aside bool) verdict {
	f := &j.all
	switch {
	case j.dates.doubt != nil:
		return inDoubt(j.dates.doubt)
	case f.has(anyZone) && f.has(noZone):
		w := f.Seen[noZone]
		return inDoubt(w.problem("write all times with their distance to UTC, or none; or "+zoneFix, "has no time zone, and %s has one", f.Seen[anyZone].beside(w)))
	case f.ISO < f.Cells && !aside:
		return inDoubt(stray(f.Seen[noDate], "dates"))
	}
	v := verdict{Type: Type{Name: day}, why: j.dates.why}
	if f.Short > 0 {
		v.why += "; the years 69 to 99 are 1969 to 1999, and 00 to 68 are 2000 to 2068"
	}
	switch {
	case f.Zone > 0 && f.Nanos > 0:
		return j.inferNanos(v)
	case f.Zone > 0:
		v.Type.Name = timestampTZ
	case f.Nanos > 0 && f.Far > 0:
		return unreadText(f.Seen[nanoDate].problem("cast the column to timestamp, which keeps microseconds; or --text COLUMN", "has nanoseconds, which only times from 1678 to 2261 can keep"))
	case f.Nanos > 0:
		v.Type.Name = timestampNS
	case f.Clock > 0:
		v.Type.Name = timestamp
	}
	if f.StyledDates > 0 {
		return j.unlessText(v)
	}
	return v
}

// inferNanos returns the type of times with a zone and nanoseconds. SQL has no type for them, so they are text unless the query needs
// more than their order.
func (j *judge) inferNanos(v verdict) verdict {
	w := j.all.Seen[nanoDate]
	v.Type.Name = timestampTZ
	switch {
	case j.use.Text:
		return j.unlessText(v)
	case j.use.Value:
		v.note = j.cutNanos()
		return v
	case j.use.Order && !j.use.alphabetServes(j.all.orderedForm()):
		return verdict{Type: Type{Name: text, utc: true}, why: fmt.Sprintf("%v has nanoseconds, so the times are ordered as texts in UTC", w)}
	}
	v = plainText("%v has nanoseconds and a zone; it is a %s where a query calculates with it", w, timestampTZ)
	v.unread = w.problem("--type COLUMN=timestamptz reads times to the microsecond", "was kept as text, since a time with a zone cannot keep nanoseconds")
	v.numeric = true // so a copy of the column is read in the same way
	return v
}

// cutNanos returns the note that times lose their last digits.
func (j *judge) cutNanos() *Error {
	return j.all.Seen[nanoDate].problem("--type COLUMN=timestamptz accepts that", "and the other times are cut to microseconds, which is what a time with a zone keeps")
}
