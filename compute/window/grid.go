package window

import (
	"cmp"
	"time"
)

// origin is where windows are counted from: Monday, 3 January 2000, UTC. So a week begins on Monday, and the windows are those of
// DuckDB's time_bucket. Months are counted from January 2000.
var origin = time.Date(2000, time.January, 3, 0, 0, 0, 0, time.UTC).UnixMicro()

const day = 24 * time.Hour

// grid computes with windows by their numbers. It counts in units, which are microseconds, or the days or months of a time zone.
// Window k begins at unit k*every. All times are microseconds since 1970.
type grid struct {
	size, every int64          // in units
	delay       int64          // in microseconds
	zone        *time.Location // nil: the unit is a microsecond
	months      bool           // the unit is a month
}

func (s Spec) grid() grid {
	delay := s.Delay.Microseconds()
	switch {
	case s.Months > 0:
		return grid{int64(s.Months), int64(cmp.Or(s.EveryMonths, s.Months)), delay, cmp.Or(s.Zone, time.UTC), true}
	case s.Zone != nil && s.Size%day == 0 && s.every()%day == 0:
		return grid{int64(s.Size / day), int64(s.every() / day), delay, s.Zone, false}
	}
	return grid{size: s.Size.Microseconds(), every: s.every().Microseconds(), delay: delay}
}

func (g grid) start(k int64) int64 { return g.begins(k * g.every) }
func (g grid) end(k int64) int64   { return g.begins(k*g.every + g.size) }

// length returns the length of some window, in microseconds.
func (g grid) length() int64 { return g.end(0) - g.start(0) }

// last returns the last window that a time is in.
func (g grid) last(t int64) int64 { return floorDiv(g.unit(t), g.every) }

// first returns the first window that a time is in.
func (g grid) first(t int64) int64 { return floorDiv(g.unit(t)-g.size, g.every) + 1 }

// open returns the first window that ends after the mark.
func (g grid) open(mark int64) int64 {
	if mark == NoMark {
		return -1 << 62 / g.every
	}
	return g.first(mark)
}

// begins returns the time at which a unit begins.
func (g grid) begins(unit int64) int64 {
	switch {
	case g.zone == nil:
		return origin + unit
	case g.months:
		return g.midnight(time.Date(2000, time.January+time.Month(unit), 1, 0, 0, 0, 0, time.UTC))
	}
	return g.midnight(time.Date(2000, time.January, 3+int(unit), 0, 0, 0, 0, time.UTC))
}

// midnight returns the first moment at which the clocks of the zone show a date, or a later one. Some zones change their clocks at
// midnight, so that 00:00 is missing or comes twice, and time.Date does not say which moment it returns then.
func (g grid) midnight(date time.Time) int64 {
	for t := date.Add(-day).In(g.zone); ; {
		_, offset := t.Zone()
		_, changes := t.ZoneBounds()
		at := max(date.Unix()-int64(offset), t.Unix())
		if changes.IsZero() || at < changes.Unix() || !changes.After(t) {
			return at * 1e6
		}
		t = changes
	}
}

// unit returns the unit that a time is in.
func (g grid) unit(t int64) int64 {
	if g.zone == nil {
		return t - origin
	}
	year, month, date := time.UnixMicro(t).In(g.zone).Date()
	unit := int64(year-2000)*12 + int64(month-time.January)
	if !g.months {
		unit = floorDiv(time.Date(year, month, date, 0, 0, 0, 0, time.UTC).UnixMicro()-origin, day.Microseconds())
	}
	if g.begins(unit+1) <= t { // the clocks were set back across midnight
		unit++
	}
	return unit
}

func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}
