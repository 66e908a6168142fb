package sql

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// everyType has values of each type of DuckDB that can be a column: as SQL, as the text of a cell, and as JSON. The JSON is the text
// in quotes if it is "", and the text itself if it is "=".
var everyType = []struct{ kind, sql, text, json string }{
	{"BOOLEAN", "true", "true", "="},
	{"TINYINT", "-128", "-128", "="},
	{"SMALLINT", "-32768", "-32768", "="},
	{"INTEGER", "2147483647", "2147483647", "="},
	{"BIGINT", "9223372036854775807", "9223372036854775807", "="},
	{"UTINYINT", "255", "255", "="},
	{"USMALLINT", "65535", "65535", "="},
	{"UINTEGER", "4294967295", "4294967295", "="},
	{"UBIGINT", "18446744073709551615", "18446744073709551615", "="},
	{"HUGEINT", "9007199254740993", "9007199254740993", "="},
	{"HUGEINT", "'-99999999999999999999999999999999999999'", "-99999999999999999999999999999999999999", "="},
	{"UHUGEINT", "'99999999999999999999999999999999999999'", "99999999999999999999999999999999999999", "="},
	{"BIGNUM", "'123456789012345678901234567890123456789012345'", "123456789012345678901234567890123456789012345", "="},
	{"DECIMAL(9,2)", "1.1", "1.10", "="},
	{"DECIMAL(9,0)", "100", "100", "="},
	{"DECIMAL(18,8)", "'1234567890.12345678'", "1234567890.12345678", "="},
	{"DECIMAL(20,20)", "'-0.12345678901234567891'", "-.12345678901234567891", "-0.12345678901234567891"},
	{"DECIMAL(38,10)", "'1234567890123456789012345678.0123456789'", "1234567890123456789012345678.0123456789", "="},
	{"FLOAT", "0.1", "0.1", "0.10000000149011612"},
	{"DOUBLE", "'0.30000000000000004'", "0.30000000000000004", "="},
	{"DOUBLE", "1e20", "1e+20", "100000000000000000000.0"},
	{"DOUBLE", "'5e-324'", "5e-324", "="},
	{"DOUBLE", "'1.7976931348623157e308'", "1.7976931348623157e+308", "1.7976931348623157e308"},
	{"DOUBLE", "0 / 0", "nan", `"NaN"`},
	{"DOUBLE", "'-inf'", "-inf", `"-Infinity"`},
	{"VARCHAR", `e'NaN, "é"\r\n.5 \\'`, "NaN, \"é\"\r\n.5 \\", `"NaN, \"é\"\r\n.5 \\"`},
	{"BLOB", `'\x00ab\xFF'`, `\x00ab\xFF`, `"\\x00ab\\xFF"`},
	{"BIT", "'0101'", "0101", ""},
	{"UUID", "'01234567-89ab-cdef-0123-456789abcdef'", "01234567-89ab-cdef-0123-456789abcdef", ""},
	{"ENUM('a,)', 'it''s')", "'it''s'", "it's", ""},
	{"DATE", "'2024-02-29'", "2024-02-29", ""},
	{"TIME", "'23:59:59.000001'", "23:59:59.000001", ""},
	{"TIME_NS", "'10:00:00.123456789'", "10:00:00.123456789", ""},
	{"TIME WITH TIME ZONE", "'10:00:00+00'", "10:00:00+00", ""},
	{"TIMESTAMP_S", "'2024-01-01 10:00:01'", "2024-01-01 10:00:01", ""},
	{"TIMESTAMP_MS", "'2024-01-01 10:00:00.123'", "2024-01-01 10:00:00.123", ""},
	{"TIMESTAMP", "'2024-01-01 10:00:00.123456'", "2024-01-01 10:00:00.123456", ""},
	{"TIMESTAMP_NS", "'2024-01-01 10:00:00.123456789'", "2024-01-01 10:00:00.123456789", ""},
	{"TIMESTAMP WITH TIME ZONE", "'2024-01-01 10:00:00.5Z'", "2024-01-01 15:30:00.5+05:30", ""},
	{"TIMESTAMP WITH TIME ZONE", "'1850-01-01 10:00:00Z'", "1850-01-01 10:00:00+00", ""},
	{"INTERVAL", "'1 month 2 days 1000 hours 1.007 seconds'", "1 month 2 days 1000:00:01.007", ""},
	{"JSON", `'{"a":1.10,"b":[0.12345678901234567890123,"\""]}'`, `{"a":1.10,"b":[0.12345678901234567890123,"\""]}`, "="},
	{"GEOMETRY", "'POINT (1 2)'", "POINT (1 2)", ""},
	{"VARIANT", "5", "5", "="},
	{"HUGEINT[]", "[9007199254740993, null]", "[9007199254740993, NULL]", "[9007199254740993,null]"},
	{"HUGEINT[1][]", "[[9007199254740993]]", "[[9007199254740993]]", "="},
	{"DOUBLE[]", "['inf', '1.5']", "[inf, 1.5]", `["Infinity",1.5]`},
	{"MAP(HUGEINT, DECIMAL(3,2))", "map{9007199254740993: 1.1}", "{9007199254740993=1.10}", `{"9007199254740993":1.10}`},
	{`STRUCT("a, ""b" HUGEINT, s STRUCT(d DECIMAL(3,2)))`, `{'a, "b': 9007199254740993, 's': null}`, `{'a, "b': 9007199254740993, 's': NULL}`, `{"a, \"b":9007199254740993,"s":null}`},
	{"UNION(k HUGEINT, t VARCHAR)", "9007199254740993", "9007199254740993", `{"k":9007199254740993}`},
}

// realQuery returns a query for the real engine.
func realQuery(t *testing.T, text string) Question {
	t.Helper()
	return Question{SQL: text, Engine: programs.SQL(t), Cache: t.TempDir()}
}

// written returns the file with the rows of a query.
func written(t *testing.T, q Question, format string) (file, content string) {
	t.Helper()
	q.Out = format
	a, err := Ask(t.Context(), q)
	if err != nil {
		t.Fatalf("as %s: %v", format, err)
	}
	t.Cleanup(func() { _ = a.Close() })
	b, err := os.ReadFile(a.File)
	if err != nil {
		t.Fatal(err)
	}
	return a.File, string(b)
}

// typesQuery returns a query with a column for each of everyType. Its first row has the values, and its second one nulls. It leaves
// out the types in without.
func typesQuery(t *testing.T, without ...string) Question {
	t.Helper()
	columns := []string{"id"}
	for i, c := range everyType {
		if kind, _, _ := strings.Cut(c.kind, "("); slices.Contains(without, kind) {
			continue
		}
		value := fmt.Sprintf("(%s)::%s", c.sql, c.kind)
		// unnest takes arrays, which case does not.
		columns = append(columns, fmt.Sprintf("unnest([%s, null]) as c%d", value, i))
	}
	q := realQuery(t, "select unnest([1, 2]) as "+strings.Join(columns, ", "))
	q.TimeZone = "Asia/Kolkata"
	return q
}

func TestEveryTypeIsWritten(t *testing.T) {
	tier.Real(t)
	q := typesQuery(t)
	_, lines := written(t, q, "jsonl")
	var values, nulls map[string]json.RawMessage
	d := json.NewDecoder(strings.NewReader(lines))
	if err := errors.Join(d.Decode(&values), d.Decode(&nulls)); err != nil {
		t.Fatalf("%v in %s", err, lines)
	}
	for i, c := range everyType {
		want, column := c.json, fmt.Sprint("c", i)
		switch want {
		case "":
			want = `"` + c.text + `"`
		case "=":
			want = c.text
		}
		if string(values[column]) != want || string(nulls[column]) != "null" {
			t.Errorf("%s as JSON: %s and %s, want %s and null", c.kind, values[column], nulls[column], want)
		}
	}
	for format, null := range map[string]string{"csv": "", "cells": "NULL"} {
		_, text := written(t, q, format)
		rows, err := csv.NewReader(strings.NewReader(strings.ReplaceAll(text, "\r", "<CR>"))).ReadAll() // which would drop it
		if err != nil {
			t.Fatal(err)
		}
		rows = rows[len(rows)-2:]
		for i, c := range everyType {
			if got := strings.ReplaceAll(rows[0][i+1], "<CR>", "\r"); got != c.text || rows[1][i+1] != null {
				t.Errorf("%s as %s: %q and %q, want %q and %q", c.kind, format, got, rows[1][i+1], c.text, null)
			}
		}
	}
}

// A file that a query wrote has the same values, cast to their types.
func TestEveryTypeReadsBack(t *testing.T) {
	tier.Real(t)
	for _, format := range []string{"parquet", "csv", "jsonl"} {
		q := typesQuery(t)
		file, _ := written(t, q, format)
		var columns []string
		for i, c := range everyType {
			read := fmt.Sprint("c", i)
			switch nested := strings.HasSuffix(c.kind, "]") || strings.HasPrefix(c.kind, "MAP") || strings.HasPrefix(c.kind, "STRUCT"); {
			case strings.HasPrefix(c.kind, "UNION"):
				if c.kind = "HUGEINT"; format != "csv" {
					read += ".k"
				}
			case c.text == "nan":
				c.sql = "'nan'" // without the sign of 0/0
				read = fmt.Sprintf("abs(%s::double)", read)
			case c.kind == "GEOMETRY", c.kind == "BIT", c.kind == "BIGNUM":
				read += "::varchar"
			case nested && format == "jsonl":
				read += "::json"
			}
			columns = append(columns, fmt.Sprintf("(%s)::%s::varchar is not distinct from (case when id = 1 then (%s)::%[2]s::varchar end) as c%[4]d", read, c.kind, c.sql, i))
		}
		q.SQL = fmt.Sprintf("select %s from '%s'", strings.Join(columns, ", "), filepath.ToSlash(file))
		rows := 0
		for same, err := range Query[map[string]bool](t.Context(), q) {
			if err != nil {
				t.Errorf("%s: %v", format, err)
				break
			}
			rows++
			for i, c := range everyType {
				if !same[fmt.Sprint("c", i)] {
					t.Errorf("%s, row %d: %s::%s has changed", format, rows, c.sql, c.kind)
				}
			}
		}
		if rows != 2 {
			t.Errorf("%s: %d rows, want 2", format, rows)
		}
	}
}

// The rows of a durable query pass through Parquet.
func TestEveryTypeIsDurable(t *testing.T) {
	tier.Real(t)
	q := typesQuery(t, "UNION", "VARIANT")
	q.Files = newQuery(t, "", "a\n1\n").Files
	q.SQL += `, ['{"a":1.10}'::json] as list from 'a.csv'`
	_, want := written(t, q, "jsonl")
	q.Durable = true
	q.Peers = func(ctx context.Context, p Parts) ([]string, error) {
		table := filepath.Join(p.Folder, "table.parquet")
		rows, err := io.ReadAll(p.Cut[0])
		if err := errors.Join(err, os.WriteFile(table, rows, 0o600)); err != nil {
			return nil, err
		}
		file, err := Part{SQL: p.SQL, Engine: q.Engine, Folder: p.Folder, Memory: defaultMemory, Tables: map[string][]string{p.Table: {table}}}.Answer(ctx)
		part := filepath.Join(p.Folder, "part.parquet")
		return []string{part}, errors.Join(err, os.Rename(file, part))
	}
	if _, got := written(t, q, "jsonl"); got != want {
		t.Errorf("durable:\n%s\nwant\n%s", got, want)
	}
	q.SQL, q.Out = "select [5::variant] as v from 'a.csv'", "jsonl"
	if _, err := Ask(t.Context(), q); err == nil || !strings.Contains(err.Error(), "cast it to json") {
		t.Errorf("%v, want that a variant is refused", err)
	}
}

func TestParquetRefusesWhatItWouldChange(t *testing.T) {
	tier.Real(t)
	for value, want := range map[string]string{
		"[{'n': '100000000000000000000000000000000000000'::hugeint}]": "more than 38 digits",
		"'340282366920938463463374607431768211455'::uhugeint":         "more than 38 digits",
		"interval 7 microseconds":                                     "epoch()",
		"interval 2000 hours":                                         "epoch()",
		"-interval 1 day":                                             "epoch()",
	} {
		q := realQuery(t, "select "+value+" as x")
		q.Out = "parquet"
		_, err := Ask(t.Context(), q)
		if e := (*Error)(nil); !errors.As(err, &e) || e.Kind != KindQuestion || !strings.Contains(e.Text, "column x: ") || !strings.Contains(e.Text, want) {
			t.Errorf("%s: %v, want %q", value, err, want)
		}
	}
}

func TestJSONHasEachNameOnce(t *testing.T) {
	tier.Real(t)
	_, got := written(t, realQuery(t, `select 1 as a, 2 as a, 3 as "A", row(4, '') as a_1, null as n`), "jsonl")
	if want := `{"a":1,"a_1":2,"A_2":3,"a_1_1":{"v1":4,"v2":""},"n":null}` + "\n"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestQueryKeepsValues(t *testing.T) {
	tier.Real(t)
	type inner struct {
		At   time.Time
		Rate float32
	}
	type row struct {
		Sum     *big.Int
		Price   json.Number
		Ratio   *float64
		Nanos   time.Time
		Zoned   time.Time
		Took    time.Duration
		Blob    []byte
		List    []inner
		Large   any
		Small   any
		Missing *time.Time
	}
	q := realQuery(t, `select 9007199254740993::hugeint as sum, 1.10 as price, 0 / 0 as ratio, timestamp_ns '2024-01-01 10:00:00.123456789' as nanos,
		timestamptz '2024-01-31 23:30:00Z' as zoned, interval '1 day -90 seconds' as took, 'abcd'::blob as blob, [{'at': date '2024-02-29', 'rate': '-inf'::float}] as list,
		[9007199254740993] as large, 2 as small, null::date as missing`)
	q.TimeZone = "Europe/Berlin"
	nan := math.NaN()
	want := []row{{
		Sum: big.NewInt(9007199254740993), Price: "1.10", Ratio: &nan, Nanos: time.Date(2024, 1, 1, 10, 0, 0, 123456789, time.UTC),
		Zoned: time.Date(2024, 1, 31, 23, 30, 0, 0, time.UTC), Took: 24*time.Hour - 90*time.Second, Blob: []byte("abcd"),
		List: []inner{{time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC), float32(math.Inf(-1))}}, Large: []any{json.Number("9007199254740993")}, Small: 2.0,
	}}
	var got []row
	for r, err := range Query[row](t.Context(), q) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, r)
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateNaNs(), cmp.Comparer(func(a, b *big.Int) bool { return a.Cmp(b) == 0 })); diff != "" {
		t.Fatal(diff)
	}
	if month := got[0].Zoned.Month(); month != time.February {
		t.Errorf("the time is in %v, want February as in Berlin", month)
	}
	for r, err := range Query[map[string]any](t.Context(), q) {
		if ratio, _ := r["ratio"].(float64); err != nil || r["sum"] != json.Number("9007199254740993") || r["price"] != 1.1 || !math.IsNaN(ratio) {
			t.Errorf("%v %v", r, err)
		}
	}
	for _, err := range Query[struct{ Took time.Duration }](t.Context(), realQuery(t, "select interval 1 month as took")) {
		if err == nil {
			t.Error("a month has become a time.Duration")
		}
	}
}
