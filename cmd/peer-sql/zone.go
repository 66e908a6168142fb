package main

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// shortZones are the zones with three letters that a query may name. ICU has more, which mislead: its BST is the time of Bangladesh, and
// its EST has no summer time.
var shortZones = []string{"UTC", "GMT", "CET", "EET", "MET", "WET"}

// checkZone returns an error if the zone of the query is not in the IANA database. DuckDB would also take offsets such as UTC+1, whose
// sign people read in both ways.
func (e *engine) checkZone() error {
	zone := e.ask.TimeZone
	if zone == "" || e.zone == zone {
		return nil
	}
	if len(zone) == 3 && !slices.Contains(shortZones, strings.ToUpper(zone)) {
		return &failure{fmt.Sprintf("%q is no name of a time zone: an abbreviation can stand for several", zone), "zone"}
	}
	var nearest string
	err := e.db.QueryRow(`select name from (
		select name, greatest(jaro_similarity(lower(name), lower($1)), 0.99 * jaro_similarity(lower(split_part(name, '/', -1)), lower($1))) as likeness
		from pg_timezone_names()) where likeness > 0.85 order by likeness desc, name limit 1`, zone).Scan(&nearest)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return &failure{fmt.Sprintf("there is no time zone %q", zone), "zone"}
	case err != nil:
		return explain(err)
	case strings.EqualFold(nearest, zone):
		e.zone = zone
		return nil
	case strings.ContainsAny(zone, "0123456789"): // the nearest name would have the opposite sign
		return &failure{fmt.Sprintf("%q is no name of a time zone: name a place, not an offset", zone), "zone"}
	}
	return &failure{fmt.Sprintf("there is no time zone %q; the nearest name is %s", zone, nearest), "zone"}
}
