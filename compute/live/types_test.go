package live

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestTimes(t *testing.T) {
	const moment = "2026-01-02T03:04:05Z"
	seconds := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).Unix()
	for _, c := range []struct {
		values     string // the last one is read, after Learn has seen all
		zone, flag string
		want       string
	}{
		{values: `"2026-01-02T04:04:05+01:00"`, want: moment},
		{values: `"2026-01-02 03:04:05+00"`, want: moment},
		{values: `"2026-01-02T04:04:05+0100"`, want: moment},
		{values: `"2026-01-02 03:04:05 UTC"`, zone: "Asia/Tokyo", want: moment},
		{values: `"2026-01-02 03:04:05"`, want: moment},
		{values: `"2026-01-02 04:04:05"`, zone: "Europe/Berlin", want: moment},
		{values: `"2018-11-04"`, zone: "America/Sao_Paulo", want: "2018-11-04T03:00:00Z"},
		{values: `"31.12.2025 10:00"|"02.01.2026 03:04:05"`, want: moment},
		{values: `"02.01.2026 03:04:05"`, want: "--dates dmy"},
		{values: fmt.Sprint(seconds), want: moment},
		{values: fmt.Sprint(seconds, "000"), want: moment},
		{values: fmt.Sprint(seconds, "000000"), want: moment},
		{values: fmt.Sprint(seconds, "999999999"), want: moment},
		{values: "20260102", want: "--type t=timestamp:%Y%m%d "},
		{values: "20260102030405", want: "--type t=timestamp:%Y%m%d%H%M%S "},
		{values: "20260102", flag: "t=date:%Y%m%d", want: "2026-01-02T00:00:00Z"},
		{values: "20260102", flag: "t=number", want: "1970-08-23T11:48:22Z"},
		{values: "20261302", flag: "t=date:%Y%m%d", want: "must be a time"},
		{values: `"0001-01-01T00:00:00Z"`, want: "must be a time"},
		{values: `"2026-02-30T00:00:00Z"`, want: "must be a time"},
		{values: `"soon"`, want: "must be a time"},
		{values: "true", want: "must be a time"},
		{values: "null", want: "must be a time"},
		{values: "1e99", want: "must be a time"},
	} {
		q, err := Parse("select count(*) from clicks group by window(1 day)")
		if err != nil {
			t.Fatal(err)
		}
		if err := q.Configure(c.zone, tabular.Options{Types: strings.Fields(c.flag)}); err != nil {
			t.Fatal(err)
		}
		var events [][]byte
		for value := range strings.SplitSeq(c.values, "|") {
			events = append(events, fmt.Appendf(nil, `{"t":%s}`, value))
		}
		columns, err := Learn(q, events, "t", nil)
		if err != nil {
			t.Fatal(err)
		}
		row, err := columns.Take(q, events[len(events)-1])
		got := time.UnixMicro(row.Time).UTC().Format(time.RFC3339)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// daily runs a stream that selects something from each day of March 2024, window by window. days are the values of the column v, by day. The
// stream learns its columns from the first day. daily returns what each day gives, and a file with all events.
func daily(t *testing.T, selected, zone string, o tabular.Options, days ...string) (results []string, file string) {
	t.Helper()
	e := engine(t)
	q, err := Parse("select " + selected + " from e group by window(1 day)")
	if err == nil {
		err = errors.Join(q.Configure(zone, o), q.Study(t.Context(), e))
	}
	if err != nil {
		t.Fatal(err)
	}
	var columns *Columns
	var all []byte
	for i, values := range days {
		var events [][]byte
		for value := range strings.SplitSeq(values, "|") {
			events = append(events, fmt.Appendf(nil, `{"t":"2024-03-%02dT12:00:00Z","day":%d,"v":%s}`+"\n", i+1, i, value))
			all = append(all, events[len(events)-1]...)
		}
		if columns == nil {
			if columns, err = Learn(q, events, "t", o.Text); err != nil {
				t.Fatal(err)
			}
		}
		var w window.Window
		result := ""
		for _, event := range events {
			if row, err := columns.Take(q, event); err != nil {
				result += "apart "
			} else {
				w.Events = append(w.Events, window.Event{Row: row.Cells})
			}
		}
		rows, err := q.Answer(t.Context(), e, columns, []window.Window{w})
		if f := Failure(err); f != nil {
			result += "failed: " + f.Problem + "; " + f.Fix
		} else if err != nil {
			t.Fatal(err)
		} else if len(rows[0]) > 0 {
			result += "{" + strings.SplitN(string(rows[0][0]), ",", 3)[2]
		}
		results = append(results, result)
	}
	file = filepath.Join(t.TempDir(), "e.jsonl")
	if err := os.WriteFile(file, all, 0o600); err != nil {
		t.Fatal(err)
	}
	return results, file
}

// A window gives what the same query gives on the whole table, although its own values do not show their type.
func TestSameAsWholeTable(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	for _, c := range []struct {
		selected string
		days     []string
		options  tabular.Options
		zone     string
	}{
		{selected: "max(v) m", days: []string{`"9.50"|"100.00"`, `"20"|"3"`}},
		{selected: "sum(v) s", days: []string{`1.25|2`, `3|4`, `null`}},
		{selected: "sum(v) s", days: []string{`"1.200,50"`, `"1.234"`}},
		{selected: "max(v) m", days: []string{`"31.12.2023"|"05.01.2024"`, `"01.02.2024"|"02.01.2024"`}},
		{selected: "list(distinct v order by v) l", days: []string{`"1.1"|"1.10"`, `"1.2"|"1.20"`}},
		{selected: "count(distinct v) n, any_value(v) a", days: []string{`"01067"`, `"10115"|"SW1A"`}},
		{selected: "any_value(v) a, max(v->>'id') i", days: []string{`{"id":1}`, `null`}},
		{selected: "sum(v) s", days: []string{`1|"n/a"`, `"n/a"`}, options: tabular.Options{Null: []string{"n/a"}}},
		{selected: "max(v) m", days: []string{`"240201"`}, options: tabular.Options{Types: []string{"v=date:%y%m%d"}}},
		{selected: "max(hour(t)) h, max(t) m", days: []string{`1`}, zone: "Asia/Tokyo"},
	} {
		got, file := daily(t, c.selected, c.zone, c.options, c.days...)
		a, err := sql.Ask(t.Context(), sql.Question{
			SQL:    fmt.Sprintf("select %s from '%s' group by day order by day", c.selected, file),
			Engine: engine(t).Path, Cache: t.TempDir(), Out: "jsonl", Options: c.options, TimeZone: c.zone,
		})
		if err != nil {
			t.Errorf("%s of %s: %v", c.selected, c.days, err)
			continue
		}
		want, err := os.ReadFile(a.File)
		if got := strings.Join(got, "\n") + "\n"; errors.Join(err, a.Close()) != nil || got != string(want) {
			t.Errorf("%s of %s: the stream gives\n%sthe table gives\n%s%v", c.selected, c.days, got, want, err)
		}
	}
}

// Where the whole table would be refused, the event is kept apart or the window fails. No window compares numbers by the alphabet.
func TestValuesThatDoNotFit(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	for _, c := range []struct {
		selected   string
		days, want []string
	}{
		{"max(v) m", []string{`9|100|"n/a"`, `"n/a"|"12ms"|7`}, []string{`apart {"m":100}`, `apart apart {"m":7}`}},
		{"max(v) m", []string{`"n/a"`, `9|100`}, []string{`{"m":"n/a"}`, `failed: column v: "n/a" stands in a column of numbers; correct`}},
		{"count(distinct v) n", []string{`1|2|"A7"`, `3|"A8"`}, []string{`{"n":3}`, `{"n":2}`}},
		{"count(*) filter (v::int > 1) n", []string{`"x"`, `"2"`}, []string{"failed: Conversion Error", `{"n":1}`}},
	} {
		got, _ := daily(t, c.selected, "", tabular.Options{}, c.days...)
		for i := range got {
			if !strings.HasPrefix(got[i], c.want[i]) || strings.Contains(got[i], "--bad") {
				t.Errorf("%s of %s: day %d gives %s, want %s", c.selected, c.days, i+1, got[i], c.want[i])
			}
		}
	}
	for _, err := range []error{
		&sql.Error{Kind: sql.KindMemory, Text: "the engine ran out of memory"}, &sql.Error{Kind: sql.KindDisk}, &sql.Error{Kind: sql.KindInternal},
		&sql.Error{Kind: sql.KindQuestion, Text: "Catalog Error: no such function"}, &tabular.Error{File: "joined.parquet", Column: "a"}, os.ErrPermission,
	} {
		if f := Failure(err); f != nil {
			t.Errorf("%#v sets a window aside", err)
		}
	}
}

// A joined file is read by the flags of the stream, and a doubt in it is not lost in the copy.
func TestCopy(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	e := engine(t)
	file := filepath.Join(t.TempDir(), "prices.csv")
	if err := os.WriteFile(file, []byte("page,price\na,9\nb,100\nc,n/a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, null := range [][]string{nil, {"n/a"}} {
		q, err := Parse("select max(price) from clicks join '" + file + "' using (page) group by window(1 day)")
		if err != nil || q.Configure("", tabular.Options{Null: null, Text: []string{"user"}}) != nil {
			t.Fatal(err)
		}
		files, err := q.Copy(t.Context(), e, file, nil)
		var doubt *tabular.Error
		if null == nil && (!errors.As(err, &doubt) || doubt.Column != "price") || null != nil && (err != nil || len(files) != 1) {
			t.Errorf("with --null %q: %q, %v", null, files, err)
		}
	}
}
