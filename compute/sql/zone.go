package sql

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
)

// A query that is stored or sent to other peers carries its time zone in its text: see InZone. So remembered parts of different zones
// have different names, and an earlier release refuses the text instead of answering it in UTC.

// withZones follows the version in Parts.Engine if a query has a time zone. Only peers that know zones take tasks of that name.
const withZones = "-zones"

// zoneStatement matches the beginning of a text that InZone returns.
var zoneStatement = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)^\s*set\s+time\s?zone\s*(?:=|to\s)?\s*'((?:[^']|'')+)'\s*;\s*`)
})

// InZone returns a text for Question.SQL that runs a query in a time zone, as Question.TimeZone does:
//
//	set TimeZone = 'Europe/Berlin'; select ...
//
// For UTC, and for the zone "", it returns the query as it is.
func InZone(zone, query string) string {
	if isUTC(zone) {
		return query
	}
	return "set TimeZone = '" + strings.ReplaceAll(zone, "'", "''") + "'; " + query
}

func isUTC(zone string) bool { return zone == "" || strings.EqualFold(zone, "UTC") }

// cutZone undoes InZone. The zone is "" if the text names none.
func cutZone(text string) (zone, query string) {
	m := zoneStatement().FindStringSubmatch(text)
	if m == nil {
		return "", text
	}
	return strings.ReplaceAll(m[1], "''", "'"), text[len(m[0]):]
}

// takeZone moves a zone from the text of the query to Question.TimeZone, which is "" for UTC afterwards.
func (q *Question) takeZone() error {
	zone, query := cutZone(Bare(q.SQL))
	if zone != "" {
		if q.TimeZone != "" && !strings.EqualFold(zone, q.TimeZone) {
			return &Error{KindZone, fmt.Sprintf("the query sets the time zone %s, but is asked in %s", zone, q.TimeZone)}
		}
		q.TimeZone, q.SQL = zone, Bare(query)
	}
	if isUTC(q.TimeZone) {
		q.TimeZone = ""
	}
	return nil
}

// inZone puts a zone into all texts of the plans. It returns the name of the engines that can answer them.
func (d *planSet) inZone(zone, engine string) string {
	if zone == "" {
		return engine
	}
	plans := []*Plan{d.Plan}
	if d.Alike != nil {
		plans = append(plans, &d.Alike.Plan)
	}
	if d.Moved != nil {
		plans = append(plans, &d.Moved.Plan)
		for i := range d.Moved.Moves {
			d.Moved.Moves[i].Rows = InZone(zone, d.Moved.Moves[i].Rows)
		}
	}
	for _, p := range plans {
		if p != nil {
			p.Part, p.Join = InZone(zone, p.Part), InZone(zone, p.Join)
		}
	}
	return engine + withZones
}
