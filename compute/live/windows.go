package live

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // for peers whose system has no time zones

	"github.com/chorus-net/chorus/compute/window"
)

// readSpec reads what stands in window(...): 1 minute, or 1 minute, every 10 seconds.
func readSpec(list []token) (s window.Spec, err error) {
	wrong := &Error{"window(...) does not say how long a window is", "window(1 minute), or window(1 minute, every 10 seconds)"}
	size, rest, ok := readLength(list)
	if s.Size, s.Months = size.time, size.months; !ok {
		return s, wrong
	}
	if len(rest) > 0 && rest[0].is(",") {
		rest = rest[1:]
		if len(rest) == 0 {
			return s, wrong
		}
	}
	if len(rest) > 0 {
		if !rest[0].is("every") {
			return s, wrong
		}
		every, rest, ok := readLength(rest[1:])
		if !ok || len(rest) > 0 {
			return s, wrong
		}
		if every != size {
			s.Every, s.EveryMonths = every.time, every.months
		}
	}
	if err := s.Check(); err != nil {
		return s, &Error{err.Error(), wrong.Fix}
	}
	return s, nil
}

const day = 24 * time.Hour

// length is a duration, or a number of months.
type length struct {
	time   time.Duration
	months int
}

// units are the words behind the number of a length, in the singular.
var units = map[string]length{
	"ms": {time: time.Millisecond}, "millisecond": {time: time.Millisecond},
	"s": {time: time.Second}, "sec": {time: time.Second}, "second": {time: time.Second},
	"m": {time: time.Minute}, "min": {time: time.Minute}, "minute": {time: time.Minute},
	"h": {time: time.Hour}, "hour": {time: time.Hour},
	"d": {time: day}, "day": {time: day},
	"w": {time: 7 * day}, "week": {time: 7 * day},
	"month": {months: 1}, "quarter": {months: 3}, "year": {months: 12},
}

// readLength reads a number and its unit.
func readLength(list []token) (l length, rest []token, ok bool) {
	if len(list) < 2 || list[0].kind != number || list[1].kind != word {
		return l, nil, false
	}
	n, err := strconv.ParseInt(list[0].text, 10, 32)
	unit, known := units[list[1].text]
	if !known {
		unit, known = units[strings.TrimSuffix(list[1].text, "s")]
	}
	l = length{time.Duration(n) * unit.time, int(min(n, 1<<20)) * unit.months}
	return l, list[2:], err == nil && known && n > 0 && l.time/time.Duration(n) == unit.time
}

// String writes the length in the largest unit that divides it.
func (l length) String() string {
	n, word := int64(l.months), "month"
	for _, name := range []string{"millisecond", "second", "minute", "hour", "day", "week"} {
		if unit := units[name].time; l.months == 0 && l.time%unit == 0 {
			n, word = int64(l.time/unit), name
		}
	}
	if n != 1 {
		word += "s"
	}
	return fmt.Sprint(n, " ", word)
}

// loadZone returns the time zone of a name, and nil for UTC.
func loadZone(name string) (zone *time.Location, err error) {
	if name == "" || strings.EqualFold(name, "UTC") {
		return zone, nil
	}
	if zone, err = time.LoadLocation(name); err != nil || name == "Local" { // each peer has another local zone
		return nil, &Error{fmt.Sprintf("the time zone %.60q is not known", name), "take a name such as --time-zone Europe/Berlin"}
	}
	return zone, nil
}

// Local returns a time that is given in microseconds since 1970, in the time zone of the query.
func (q *Question) Local(micros int64) time.Time {
	t := time.UnixMicro(micros).In(cmp.Or(q.Spec.Zone, time.UTC))
	if _, offset := t.Zone(); offset%60 != 0 { // RFC 3339 cannot write the offsets of the time before zones
		return t.UTC()
	}
	return t
}

// Windows describes the windows of the query, such as "1 day in Europe/Berlin". Queries with the same text have the same windows.
func (q *Question) Windows() string {
	s := q.Spec
	text := length{s.Size, s.Months}.String()
	if every := (length{s.Every, s.EveryMonths}); every != (length{}) {
		text += ", every " + every.String()
	}
	if s.Size%day == 0 && s.Every%day == 0 {
		text += " in " + cmp.Or(s.Zone, time.UTC).String()
	}
	return text
}
