package live

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/tabular"
)

// What can only see one window is refused or noted, and is still parsed for the streams that have it.
func TestReach(t *testing.T) {
	const daily = " from e group by window(1 day), window_start"
	for query, want := range map[string]string{
		"select count(*)" + daily:                                                                  "",
		"select sum(count(*)) over (order by window_start)" + daily:                                "refused",
		"select lag(count(*)) over (partition by k order by e.window_end desc)" + daily:            "refused",
		"select sum(count(*)) over (order by window(1 day) rows 6 preceding)" + daily:              "refused",
		"select sum(count(*)) over (order by window_start::date)" + daily:                          "refused",
		`select window(1 day) as "Day", sum(count(*)) over (order by day) from e group by 1`:       "refused",
		"select lag(count(*)) over w" + daily + " window w as (order by window_start)":             "refused",
		"select rank() over (partition by window_start order by count(*))" + daily:                 "",
		"select rank() over (order by window_start, count(*))" + daily:                             "over (...)",
		"select sum(v) over (order by t) from e where window(1 day) is not null":                   "over (...)",
		"select count(*) / sum(count(*)) over ()" + daily:                                          "over (...)",
		"select count(*) / (select count(*) from e)" + daily:                                       "subquery",
		"select 'over (order by window_start)', extract(day from window_start), count(*) " + daily: "",
	} {
		q, err := Parse(query)
		if err != nil {
			t.Fatal(err)
		}
		got, err := q.Reach()
		if err != nil {
			got = "refused"
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

// A stream does not begin while its times are in doubt, and the flags that the error names settle them.
func TestDoubtfulTimes(t *testing.T) {
	for _, c := range []struct{ values, column, flag, dates, want string }{
		{values: "202401|202402", column: "t", want: "--type t=date:%Y%m "},
		{values: "202401|202402", column: "t", flag: "t=date:%Y%m", want: "2024-01-01T00:00:00Z"},
		{values: "202401|202402", column: "t", flag: "t=number", want: "1970-01-03T08:13:21Z"},
		{values: "2024|2025", column: "t", want: "a year"},
		{values: "240131", column: "t", flag: "t=date:%y%m%d", want: "2024-01-31T00:00:00Z"},
		{values: "240131", column: "t", want: "--type t=date:%y%m%d "},
		{values: `45292.5|"n/a"|45293`, column: "t", want: "spreadsheets"},
		{values: "0|45292|202401", column: "t", want: "1970-01-01T00:00:00Z"},
		{values: `"01/02/2024"|"03/02/2024"`, want: "--time t --dates dmy"},
		{values: `"01/02/2024 10:00"`, want: "--time t --dates dmy"},
		{values: `"01/02/2024"|"03/02/2024"`, dates: "dmy", want: "--time t"},
		{values: `"01/02/2024"|"03/02/2024"`, column: "t", dates: "dmy", want: "2024-02-01T00:00:00Z"},
	} {
		q, err := Parse("select count(*) from e group by window(1 month)")
		if err == nil {
			err = q.Configure("", tabular.Options{Types: strings.Fields(c.flag), Dates: c.dates})
		}
		if err != nil {
			t.Fatal(err)
		}
		var events [][]byte
		for value := range strings.SplitSeq(c.values, "|") {
			events = append(events, fmt.Appendf(nil, `{"t":%s}`, value))
		}
		var got string
		var refusal *Error
		if columns, err := Learn(q, events, c.column, nil); errors.As(err, &refusal) {
			got = refusal.Fix
		} else if row, err := columns.Take(q, events[0]); err == nil {
			got = time.UnixMicro(row.Time).UTC().Format(time.RFC3339)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// A stream that has begun keeps reading such numbers as seconds.
func TestStoredCounts(t *testing.T) {
	q, err := Parse("select count(*) from e group by window(1 day)")
	if err != nil {
		t.Fatal(err)
	}
	stored := Columns{Time: "t"}
	if row, err := stored.Take(q, []byte(`{"t":202401}`)); err != nil || row.Time != 202401e6 {
		t.Errorf("%+v, %v", row, err)
	}
}
