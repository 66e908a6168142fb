package tabular

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// used returns options for a query that uses all columns in one way.
func used(u Use, o Options) Options {
	o.Use = func(string, int) Use { return u }
	return o
}

// column saves cells, which | divides, as the column v of a file. They are JSON values if the first one begins with a quote or a brace.
func column(t *testing.T, cells string) string {
	t.Helper()
	name, head, row := "f.csv", "v\tk\n", "%s\tx\n"
	if cells[0] == '"' || cells[0] == '{' {
		name, head, row = "f.jsonl", "", "{\"v\":%s}\n"
	}
	for cell := range strings.SplitSeq(cells, "|") {
		head += fmt.Sprintf(row, cell)
	}
	return save(t, name, head)
}

// reading returns the type and the values of the first column, or what stands against using it.
func reading(t *testing.T, o Options, paths ...string) string {
	t.Helper()
	o.Header = "1"
	table, err := Open(t.Context(), paths, o, "")
	var written []string
	if err == nil {
		written, err = table.Write(t.Context(), t.TempDir())
	}
	if e := (*Error)(nil); errors.As(err, &e) {
		return fmt.Sprintf("error: %v; %s", e, e.Fix)
	} else if err != nil {
		t.Fatal(err)
	}
	c := table.Columns[0]
	if c.Doubt != nil {
		return fmt.Sprintf("doubt: %v; %s", c.Doubt, c.Doubt.Fix)
	} else if c.Unread != nil {
		return fmt.Sprintf("unread: %v; %s", c.Unread, c.Unread.Fix)
	}
	var values []string
	for _, path := range written {
		for _, row := range readParquet(t, path, table.Columns) {
			values = append(values, row[0])
		}
	}
	return c.Type.String() + " " + strings.Join(values, "|")
}

// hasAll reports whether a text has the parts of a pattern, which ... divides, in their order. Without ... they must be equal.
func hasAll(got, pattern string) bool {
	if !strings.Contains(pattern, "...") {
		return got == pattern
	}
	for part := range strings.SplitSeq(pattern, "...") {
		var found bool
		if _, got, found = strings.Cut(got, part); !found {
			return false
		}
	}
	return true
}

func TestStylesAreRead(t *testing.T) {
	const tz = timestampTZ + " "
	for cells, want := range map[string]string{
		"$1,200.00|-$5.00|($5.10)|$-1.00|$ (2.00)|7":       "DECIMAL(18,2) 1200.00|-5.00|-5.10|-1.00|-2.00|7.00",
		"5.00-|+5.25|−1.5|(.5)|5.":                         "DECIMAL(18,2) -5.00|5.25|-1.50|-0.50|5.00",
		"1.000e+00|2.500e+01":                              "DOUBLE 1|25",
		"+5|-3":                                            "BIGINT 5|-3",
		"1 200,50|2\u00a0000,00|3\u202f000\u202f000|-95,5": "DECIMAL(18,2) 1200.50|2000.00|3000000.00|-95.50",
		"1'200.50|CHF 1’000.25|-3.10 CHF":                  "DECIMAL(18,2) 1200.50|1000.25|-3.10",
		"1.200,50 €|-3 €|4,00- €":                          "DECIMAL(18,2) 1200.50|-3.00|-4.00",
		"9.000000000000000222e-01|1.0e+00":                 "DOUBLE 0.9|1",
		"9.3333333333333333|-123.3333333333333333":         "DECIMAL(38,16) 9.3333333333333333|-123.3333333333333333",
		"-" + strings.Repeat("9", 38) + "|5":               "DECIMAL(38,0) -" + strings.Repeat("9", 38) + "|5",
		"1.5|inf|-inf|nan":                                 "DOUBLE 1.5|+Inf|-Inf|NaN",
		`"Infinity"|1.5|"NaN"`:                             "DOUBLE +Inf|1.5|NaN",
		"31.12.23|15.01.68|01.01.69":                       "DATE 2023-12-31|2068-01-15|1969-01-01",
		"12/31/23|1/2/24":                                  "DATE 2023-12-31|2024-01-02",
		"01/01/2024|02/02/2024":                            "DATE 2024-01-01|2024-02-02",
		"15-Jan-24|3 Sept 2023|15JAN2024|2024-Feb-29":      "DATE 2024-01-15|2023-09-03|2024-01-15|2024-02-29",
		"Monday, January 1st, 2024|2024.03.01":             "DATE 2024-01-01|2024-03-01",
		"1/15/2024 9:05|1/2/2024 12:00 AM|1/2/24 12:30pm":  "TIMESTAMP 2024-01-15 09:05:00|2024-01-02 00:00:00|2024-01-02 12:30:00",
		"Jan 15, 2024, 11:05:07\u202fPM":                   "TIMESTAMP 2024-01-15 23:05:07",
		"2024-01-15 10:00:00.123456789|1960-01-15":         "TIMESTAMP_NS 2024-01-15 10:00:00.123456789|1960-01-15 00:00:00",
		"9:05|10:30:01.5|1:00 PM":                          "TIME 09:05:00|10:30:01.5|13:00:00",
		"2024-01-15 10:00+0100|2024-01-15 10:00:00+01":     tz + "2024-01-15 09:00:00|2024-01-15 09:00:00",
		"2024-01-15 10:00 UTC|2024-01-15 10:00 -0530 IST":  tz + "2024-01-15 10:00:00|2024-01-15 15:30:00",
		"Mon, 15 Jan 2024 10:00:00 GMT":                    tz + "2024-01-15 10:00:00",
		"15/Jan/2024:10:00:00 +0100":                       tz + "2024-01-15 09:00:00",
	} {
		if got := reading(t, used(Use{Value: true}, Options{}), column(t, cells)); got != want {
			t.Errorf("%s\n got %s\nwant %s", cells, got, want)
		}
	}
}

// What looks like values and was not read is an error by value, which names the place and a flag.
func TestLookalikesAreUnread(t *testing.T) {
	for _, cells := range []string{
		"NA|NA|NA|9|100", "pending|pending|pending|9|100", "null|null|-|2024-01-15", "$5.00|€7.00", "$1,200|$95", "5%|7 kg|100 g",
		"1.2k|950|3M", "1,23,456.00|12,34,567.00", "100.00 CR|5.00 DR", "<0.5|>100|~7", "1E5|2E7", "007|9|100", "007.50|0100.00",
		"01/02/24|03/04/24", "24-01-15|24-02-20", "1.2.24|15.3.24", "15. März 2024|3. Mai 2024", "15 stycznia 2024", "Jan-24|Feb-24", "March 2024",
		"1/2024|12/2023", "Q1 2024|Q4 2023", "Jan 15 10:00:00", "Mon Jan 15 10:00:00 CET 2024", "2024-01-15 10:00:00 PST", "15.01.2024 9.05",
		"2024-01-15 10:00 Europe/Berlin", "2024-01-15 10:00:00.1234567891", "2024年1月15日", "25:30|100:05:00", "9:05+01", "9am|11 p.m.", "1h 30m|45m 10s",
		"3 days 04:00:00", "31.02.2024", "0." + strings.Repeat("123", 14) + "|10.5", "1.2345678901234567890123e+5|1e+00",
	} {
		if got := reading(t, Options{}, column(t, cells)); !hasAll(got, `unread: ...f.csv: line ..., column v: "...--`) {
			t.Errorf("%s: %s", cells, got)
		}
	}
}

func TestTextStaysText(t *testing.T) {
	for _, cells := range []string{
		"Ada|May|June|Nan", "NaN|NaN|Ada|Bob", "12 Main Street|5 Oak Ave|221B Baker St|3 May Road", "A1|B12|M25|H1|Q4", "12A|14C|3F|21K", "007|012|100",
		"01067|10115|NA|NA|NA", "1.2.3|1.10.0|2.0.1", "1.2.10|1.3.11|1.2.3", "v1.2|v1.10", "2024.1.2|2024.10.1", "192.168.100.200|192.168.100.201",
		"192.168.100.200|10.0.0.1", "10.0.0.1:80|10.0.0.2:8080", "00:11:22:33:44:55", "550e8400-e29b-41d4-a716-446655440000", "123-45-6789", "555-1234",
		"+4930123456|+491711234567", "+49 30 123456|(030) 123-456|030 123 456", "40-47-84|20-00-55", "SEK-12|EUR7|INV-2024-001", "2024-01|2023-12", "2024-Q1|2024-W05",
		"978-3-16-148410-0", "1234 AB|5678 CD", "SW1A 1AA", "113803|PC 17599|A/5 21171", "2024-01-15 10:00:00 disk full", "report-2024-01-15.txt", "1,2,3|4,5,6",
	} {
		if got := reading(t, used(Use{Shown: true, Order: true}, Options{}), column(t, cells)); got != "VARCHAR "+cells {
			t.Errorf("%s: %s", cells, got)
		}
	}
}

func TestUseChoosesReading(t *testing.T) {
	const versions, nanos = `"1.1"|"1.10"|"1.2"`, "2024-01-15T11:30:00.223456789+02:00|2024-01-15T10:00:00Z"
	for _, c := range []struct {
		cells string
		use   Use
		want  string
	}{
		{versions, Use{Shown: true}, "VARCHAR 1.1|1.10|1.2"},
		{versions, Use{Shown: true, Cast: true}, "VARCHAR 1.1|1.10|1.2"},
		{"+4930123456", Use{Shown: true, Cast: true}, "VARCHAR +4930123456"},
		{versions, Use{Equal: true, Order: true}, "VARCHAR 1.1|1.10|1.2"},
		{versions + `|"10.1"`, Use{Equal: true, Order: true}, "unread: ...--type v=number...--text v"},
		{`"9.5"|"100.00"`, Use{Value: true}, "DECIMAL(18,2) 9.50|100.00"},
		{`"9.5"|"100.00"`, Use{Order: true}, "DECIMAL(18,2) 9.50|100.00"},
		{`"9,5"|"100"`, Use{Cast: true}, "DECIMAL(18,1) 9.5|100.0"},
		{`"9.50"|"100.00"`, Use{Shown: true}, "DECIMAL(18,2) 9.50|100.00"},
		{`"10115"|"20095"`, Use{Equal: true, Order: true}, "VARCHAR 10115|20095"},
		{`"10115"|"20095"|"01067"`, Use{Equal: true, Order: true}, "VARCHAR 10115|20095|01067"},
		{"+44|+49", Use{Shown: true}, "VARCHAR +44|+49"},
		{"+44|+5", Use{Order: true}, "BIGINT 44|5"},
		{"1/15/2024 9:05", Use{Text: true}, "unread: ...as text"},
		{"15 Jan 2024 10:00", Use{Text: true}, "unread: ...as text"},
		{"+5%|-3%", Use{Text: true}, "unread: ...--type v=number"},
		{"-$5.00", Use{Text: true}, "unread: ...as text"},
		{"1/15/2024 09:05", Use{Text: true}, "TIMESTAMP 2024-01-15 09:05:00"},
		{nanos, Use{Shown: true}, "unread: ...--type v=timestamptz"},
		{nanos, Use{Order: true}, "VARCHAR 2024-01-15 09:30:00.223456789+00|2024-01-15 10:00:00+00"},
		{nanos, Use{Value: true}, timestampTZ + " 2024-01-15 09:30:00.223456|2024-01-15 10:00:00"},
	} {
		noted := false
		got := reading(t, used(c.use, Options{Note: func(*Error) { noted = true }}), column(t, c.cells))
		if !hasAll(got, c.want) || noted != (c.cells == nanos && c.use.Value) {
			t.Errorf("%s, %+v, noted %v\n got %s\nwant %s", c.cells, c.use, noted, got, c.want)
		}
	}
}

func TestGivenTypes(t *testing.T) {
	for _, c := range [][3]string{
		{"V=date:%d.%m.%y", "1.2.24|31.12.99", "DATE 2024-02-01|1999-12-31"},
		{"v=date:%Y%m%d", "20240115", "DATE 2024-01-15"},
		{"v=date:%b-%y", "Jan-24", "DATE 2024-01-01"},
		{"v=date:dmy", "01/02/2024|2024-03-04 00:00", "DATE 2024-02-01|2024-03-04"},
		{"v=timestamp:%a %b %e %I:%M:%S.%f %p %Y", "Mon Jan  1 12:05:06.5 am 2024", "TIMESTAMP 2024-01-01 00:05:06.5"},
		{"v=timestamp:%d.%m.%Y %H.%M %z", "15.01.2024 9.05 +01", timestampTZ + " 2024-01-15 08:05:00"},
		{"v=timestamp:%s", "1705312800", timestampTZ + " 2024-01-15 10:00:00"},
		{"v=time:%Hh%M", "9h05", "TIME 09:05:00"},
		{"v=number", "007|1.5|12", "DECIMAL(18,1) 7.0|1.5|12.0"},
		{"v=number", "12,5 %|7%", "DECIMAL(18,1) 12.5|7.0"},
		{"v=number", `"1.1"|"1.10"`, "DECIMAL(18,2) 1.10|1.10"},
		{"v=number:comma", "1.234", "BIGINT 1234"},
		{"v=integer", "5.0|6", "BIGINT 5|6"},
		{"v=double", "1E5|0." + strings.Repeat("3", 40), "DOUBLE 100000|0.3333333333333333"},
		{"v=text", "1.10|1.1", "VARCHAR 1.10|1.1"},
		{"v=number", "1.234", "doubt: ...--decimal"},
		{"v=number", "1 kg|5 g", "doubt: ...line 3...another unit"},
		{"v=number", "1|n/a", `error: ...f.csv: line 3, column v: "n/a" does not fit --type v=number...--bad`},
		{"v=number:point", "1,5", "error: ...line 2...does not fit"},
		{"v=integer", "1.5", "error: ...line 2...does not fit"},
		{"v=date:mdy", "31/12/2024", "error: ...line 2...does not fit"},
		{"v=date", "2024-01-15 10:00", "error: ...line 2...does not fit"},
		{"v=timestamp:%Y-%m-%d %H:%M:%S.%f", "2024-01-15 10:00:00.123456789", "error: ...timestamp_ns"},
		{"v=money", "1", "error: ...the types are text, number"},
		{"v", "1", "error: ...COLUMN=TYPE"},
		{"v=date:DD.MM.YYYY", "1", "error: ...%d.%m.%Y"},
		{"v=date:%Y-%m-%q", "1", "error: ...a format may have %Y"},
		{"v=number:de", "1", "error: ...point or comma"},
	} {
		if got := reading(t, Options{Types: []string{c[0]}}, column(t, c[1])); !hasAll(got, c[2]) {
			t.Errorf("%s, %s\n got %s\nwant %s", c[0], c[1], got, c[2])
		}
	}
	var bad string
	o := Options{Types: []string{"v=date:%d.%m.%y"}, Bad: func(row []byte) error { bad += string(row); return nil }}
	if got := reading(t, o, column(t, "1.2.24|30.2.24")); got != "DATE 2024-02-01" || bad != "30.2.24\tx\n" {
		t.Errorf("%s, and %q is set aside", got, bad)
	}
}

func TestEachFileSpeaksForItself(t *testing.T) {
	for _, c := range []struct {
		one, other string
		o          Options
		want       string
	}{
		{"25/01/2024", "02/03/2024", Options{Dates: "mdy"}, "DATE 2024-01-25|2024-02-03"},
		{"25/01/2024", "02/03/2024", Options{}, `doubt: ..."02/03/2024"...--dates`},
		{"1.5", "1.234|2.500", Options{Decimal: "comma"}, "DECIMAL(18,1) 1.5|1234.0|2500.0"},
		{"1.5", "1.234", Options{}, `doubt: ..."1.234"...--decimal`},
		{"1,5", "1.234,56", Options{}, "DECIMAL(18,2) 1.50|1234.56"},
		{"9007199254740993", "0.25", Options{}, "DECIMAL(18,2) 9007199254740993.00|0.25"},
		{"9007199254740993", "1e-05", Options{}, "unread: ...=double"},
		{"2024-01-15", "1/16/2024 9:05", Options{}, "TIMESTAMP 2024-01-15 00:00:00|2024-01-16 09:05:00"},
		{"2024-01-15 10:00Z", "2024-01-15 10:00", Options{}, "doubt: ...has no time zone...f.csv has one"},
		{"100", "a|b|c", Options{}, `unread: ..."a" stands in a column of numbers, as in ...f.csv`},
		{"$1.50", "2,50 €", Options{}, "unread: ...another unit"},
	} {
		if got := reading(t, c.o, column(t, c.one), column(t, c.other)); !hasAll(got, c.want) {
			t.Errorf("%s beside %s\n got %s\nwant %s", c.one, c.other, got, c.want)
		}
	}
}

// Rows are set aside only for a column that the query reads.
func TestBadFollowsUse(t *testing.T) {
	for use, want := range map[Use]int{{}: 0, {Shown: true}: 1, {Value: true}: 1} {
		bad := 0
		reading(t, used(use, Options{Bad: func([]byte) error { bad++; return nil }}), column(t, "1|2|PC 17599"))
		if bad != want {
			t.Errorf("%+v: %d rows are set aside, want %d", use, bad, want)
		}
	}
}

func TestTimeReader(t *testing.T) {
	for _, c := range []struct {
		value string
		o     Options
		want  string
	}{
		{`"2024-01-15 10:00:00.123456789+01"`, Options{}, "2024-01-15T09:00:00.123456789Z"},
		{`"15\/01\/2024 9:05"`, Options{Dates: "mdy"}, "2024-01-15T09:05:00Z"},
		{`"01/02/2024"`, Options{Dates: "dmy"}, "2024-02-01T00:00:00Z"},
		{`20260101`, Options{Types: []string{"t=date:%Y%m%d"}}, "2026-01-01T00:00:00Z"},
		{`"01/02/2024"`, Options{}, ""},
		{`"15/01/2024"`, Options{Types: []string{"t=date:mdy"}}, ""},
		{`20260101`, Options{}, ""},
		{`null`, Options{}, ""},
	} {
		r, err := NewTimeReader("T", c.o)
		got, ok := r.Read([]byte(c.value))
		if err != nil || ok != (c.want != "") || ok && got.At.Format(time.RFC3339Nano) != c.want {
			t.Errorf("%s: %v, %v, %v; want %q", c.value, got, ok, err, c.want)
		}
	}
}

// A cell that decides a type can be converted to it.
func FuzzCells(f *testing.F) {
	for _, cell := range []string{"($1,200.50)", "1 200,5 €", "-.5e-300", "1e+999", "1,5e+3", "Mon, 1st Jan 24 9:05 pm GMT+1", "31.12.23", "9:05", "-12,345,678,901,234,567,890"} {
		f.Add(cell, "5")
		f.Add(cell, cell)
	}
	f.Fuzz(func(t *testing.T, one, other string) {
		var all facts
		cells := []cell{{text: []byte(one)}, {text: []byte(other)}}
		for i, c := range cells {
			all.add(c, int64(i+1))
		}
		j := judge{use: Use{Value: true}}
		w := j.add(all, "", "csv")
		typ := j.infer(false).Type
		typ.way = w
		for _, c := range cells {
			if _, ok := typ.value(c, false); !ok || !typ.fits(c) {
				t.Errorf("%q and %q are %v, and %q cannot be converted", one, other, typ, c.text)
			}
		}
	})
}

func TestJudgeJSON(t *testing.T) {
	values := [][]byte{[]byte(`"9.5"`), []byte(`null`), []byte(`"n/a"`), []byte(`100`)}
	if c, err := JudgeJSON("v", values, Options{}); err != nil || c.Doubt == nil || c.Doubt.Line != 3 {
		t.Errorf("%+v, %v; want a doubt about the third value", c, err)
	}
	if c, err := JudgeJSON("v", values, Options{Null: []string{"n/a"}}); err != nil || c.Type.String() != "DECIMAL(18,1)" {
		t.Errorf("%+v, %v; want decimals", c, err)
	}
}
