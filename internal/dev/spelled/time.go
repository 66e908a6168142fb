package spelled

import (
	"math/rand/v2"
	"strings"
	"time"
)

// timeStyle is a way to write times.
type timeStyle struct {
	layout string // of package time; ~ marks an hour without a leading zero
	format string // the same for --type
	order  string // "dmy" or "mdy" if the cells may not show which
	demand Demand
}

var dayStyles = []timeStyle{
	{"2006-01-02", "%Y-%m-%d", "", Plain},
	{"2006-01-02", "%Y-%m-%d", "", Plain},
	{"2006/01/02", "%Y/%m/%d", "", Plain},
	{"02.01.2006", "%d.%m.%Y", "dmy", Plain},
	{"02/01/2006", "%d/%m/%Y", "dmy", Plain},
	{"2-1-2006", "%d-%m-%Y", "dmy", Plain},
	{"01/02/2006", "%m/%d/%Y", "mdy", Plain},
	{"1/2/2006", "%m/%d/%Y", "mdy", Plain},
	{"2 Jan 2006", "%d %b %Y", "", Plain},
	{"Jan 2, 2006", "%b %d, %Y", "", Plain},
	{"02-Jan-06", "%d-%b-%y", "", Plain},
	{"02.01.06", "%d.%m.%y", "dmy", Settled},
	{"1/2/06", "%m/%d/%y", "mdy", Settled},
	{"Monday, January 2, 2006", "%A, %B %d, %Y", "", Settled},
	{"02Jan2006", "%d%b%Y", "", Settled},
}

var clockStyles = []timeStyle{
	{layout: "15:04:05", format: "%H:%M:%S"},
	{layout: "15:04", format: "%H:%M"},
	{layout: "~15:04", format: "%H:%M"},
	{layout: "3:04 PM", format: "%I:%M %p"},
	{layout: "03:04:05 PM", format: "%I:%M:%S %p"},
}

// instantStyles are those of Go, PostgreSQL, pandas, strftime and BigQuery.
var instantStyles = []timeStyle{
	{layout: time.RFC3339Nano},
	{layout: "2006-01-02 15:04:05.999999999-07"},
	{layout: "2006-01-02 15:04:05.000000000-07:00"},
	{layout: "2006-01-02T15:04:05.999999999-0700"},
	{layout: "2006-01-02 15:04:05.999999999 UTC"},
}

func newTimeStyle(r *rand.Rand, kind timeKind) timeStyle {
	day, clock := pick(r, dayStyles...), pick(r, clockStyles...)
	switch kind {
	case minutes:
		day.layout, day.format = day.layout+" "+clock.layout, day.format+" "+clock.format
		return day
	case instants:
		return pick(r, instantStyles...)
	case clocks:
		return clock
	default:
		return day
	}
}

// write returns a time in the style. An instant gets a zone by chance.
func (s timeStyle) write(r *rand.Rand, at time.Time) string {
	if strings.Contains(s.layout, "07") {
		minutes := pick(r, 0, 60, 120, -480, 330)
		if strings.HasSuffix(s.layout, "-07") {
			minutes -= minutes % 60
		}
		at = at.In(time.FixedZone("", 60*minutes))
	}
	return strings.NewReplacer("~0", "", "~", "").Replace(at.Format(s.layout))
}
