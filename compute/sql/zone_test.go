package sql

import (
	"errors"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestTimeZone(t *testing.T) {
	tier.Real(t)
	t.Setenv("TZ", "Asia/Tokyo")
	const query = "select t, t::date as day, month(t) as month, timestamp '2024-07-01 12:00'::timestamptz as noon from (select timestamptz '2024-01-31 23:30:00Z' as t)"
	for _, c := range []struct{ zone, before, want string }{
		{"", "", "2024-01-31 23:30:00+00,2024-01-31,1,2024-07-01 12:00:00+00"},
		{"Europe/Berlin", "", "2024-02-01 00:30:00+01,2024-02-01,2,2024-07-01 12:00:00+02"},
		{"", "-- a report\nSET TIME ZONE 'America/New_York';\n-- its rows\n", "2024-01-31 18:30:00-05,2024-01-31,1,2024-07-01 12:00:00-04"},
	} {
		q := realQuery(t, c.before+query)
		q.TimeZone = c.zone
		if _, got := written(t, q, "csv"); got != "t,day,month,noon\n"+c.want+"\n" {
			t.Errorf("%s%s: %s, want %s", c.zone, c.before, got, c.want)
		}
	}
}

func TestUnknownTimeZone(t *testing.T) {
	tier.Real(t)
	for zone, want := range map[string]string{"berlin": "Europe/Berlin", "BST": "abbreviation", "UTC+1": "no", "Mars": "no time zone"} {
		q := realQuery(t, "select 1")
		q.TimeZone, q.Out = zone, "csv"
		_, err := Ask(t.Context(), q)
		if e := (*Error)(nil); !errors.As(err, &e) || e.Kind != KindZone || !strings.Contains(e.Text, want) {
			t.Errorf("%s: %v, want %q", zone, err, want)
		}
	}
}

// An engine of an earlier release would ignore the zone.
func TestTimeZoneNeedsAnEngineThatKnowsIt(t *testing.T) {
	tier.Real(t)
	q := newQuery(t, "answer", "a\n1\n")
	q.TimeZone = "Europe/Berlin"
	if _, err := Ask(t.Context(), q); !errors.Is(err, errOld) {
		t.Errorf("a query: %v, want %v", err, errOld)
	}
	part := Part{SQL: InZone(q.TimeZone, "answer"), Engine: q.Engine, Folder: t.TempDir()}
	if _, err := part.Answer(t.Context()); !errors.Is(err, errOld) {
		t.Errorf("a part: %v, want %v", err, errOld)
	}
}
