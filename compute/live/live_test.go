package live

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestParse(t *testing.T) {
	for _, c := range []struct{ sql, table, files, spec string }{
		{"select page, count(*) from clicks group by page, window(1 minute)", "clicks", "", "1m0s"},
		{"select count(*) from Clicks c group by WINDOW ( 90 s , every 30 seconds );", "Clicks", "", "1m30s/30s"},
		{`select extract(hour from t), count(*) from "my clicks" where a is distinct from b group by all, window(1 day)`, "my clicks", "", "24h0m0s"},
		{"-- from nothing\nselect /* from /* x */ y */ 'it''s from z', window(2 hours) from clicks join 'pages.csv' p using (page), 'a.csv' group by all", "clicks", "pages.csv a.csv", "2h0m0s"},
		{"with a as (select * from clicks), b(x) as (from a select page) select count(*) from b, a group by window(1 week)", "clicks", "", "168h0m0s"},
		{"select x from (select page as x, window(1 m) from clicks) window w as (order by x)", "clicks", "", "1m0s"},
		{"from clicks select count(*) group by window(10s)", "clicks", "", "10s"},
		{"select $$ from x $$, e'\\' from y', count(*) from range(3) r, clicks where t in (select t from clicks) group by window(1 s, every 100 ms)", "clicks", "", "1s/100ms"},
	} {
		q, err := Parse(c.sql)
		if err != nil {
			t.Errorf("%s: %v", c.sql, err)
			continue
		}
		spec := q.Spec.Size.String()
		if q.Spec.Every > 0 {
			spec += "/" + q.Spec.Every.String()
		}
		if files := strings.Join(q.Files, " "); q.Table != c.table || files != c.files || spec != c.spec {
			t.Errorf("%s\n table %q, files %q, windows %s", c.sql, q.Table, files, spec)
		}
	}
	for _, c := range []struct{ sql, want string }{
		{"", "no window"},
		{"select count(*) from clicks", "no window"},
		{"select 'window(1 minute)' from clicks -- window(1 minute)", "no window"},
		{"select count(*) from clicks group by window(1 minute", "not closed"},
		{"select count(*) from clicks group by window()", "how long"},
		{"select count(*) from clicks group by window(0 minutes)", "how long"},
		{"select count(*) from clicks group by window(1 fortnight)", "how long"},
		{"select count(*) from clicks group by window(1 month, every 1 day)", "both whole months"},
		{"select count(*) from clicks group by window(2 years)", "1 to 12"},
		{"select count(*) from clicks group by window(1 minute, 10 seconds)", "how long"},
		{"select count(*) from clicks group by window(1 minute, every 2 minutes)", "at most the first"},
		{"select window(1 minute) from clicks group by window(2 minutes)", "two kinds"},
		{"select count(*) from 'clicks.csv' group by window(1 minute)", "no table that grows"},
		{"select count(*) from a, b group by window(1 minute)", "a and b"},
		{"select " + strings.Repeat("1, ", 30000) + "1 from a group by window(1 minute)", "bytes"},
	} {
		var e *Error
		if _, err := Parse(c.sql); !errors.As(err, &e) || !strings.Contains(e.Problem, c.want) || e.Fix == "" {
			t.Errorf("%.80s: %v, want %q", c.sql, err, c.want)
		}
	}
}

func TestUses(t *testing.T) {
	for _, c := range []struct {
		sql  string
		uses bool // a column that is not named
	}{
		{"select page, count(*), sum(a * b) from clicks group by page, window(1 minute)", false},
		{"select * from clicks where window(1 minute) is not null", true},
		{"select c.* from clicks c where window(1 minute) is not null", true},
		{"select to_json(c) from clicks as c where window(1 minute) is not null", true},
		{"select c.page, clicks.page from clicks c where window(1 minute) is not null", false},
		{"select 2 * 3, max(columns('a.*')) from clicks group by window(1 minute)", true},
	} {
		q, err := Parse(c.sql)
		if err != nil {
			t.Fatal(err)
		}
		if !q.Uses("Page") && strings.Contains(c.sql, "page") || q.Uses("other") != c.uses {
			t.Errorf("%s: uses page %v, other %v", c.sql, q.Uses("Page"), q.Uses("other"))
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("with a as (select * from clicks) select window(1 minute, every 2 s), 'x' from a join \"b\" -- c")
	f.Add("select e'\\")
	f.Add("select window(1s) from\"")
	f.Add("$a$ /* window(1 m) from ((")
	f.Fuzz(func(t *testing.T, text string) {
		at := 0
		for _, token := range tokens(text) {
			if token.from < at || token.to <= token.from || token.to > len(text) {
				t.Fatalf("a token from %d to %d, after %d", token.from, token.to, at)
			}
			at = token.to
		}
		if q, err := Parse(text); err == nil && (q.Table == "" || q.Spec.Check() != nil) {
			t.Errorf("%+v", q)
		}
	})
}

func TestColumns(t *testing.T) {
	q, err := Parse("select *, window(1 minute) from clicks")
	if err != nil {
		t.Fatal(err)
	}
	sample := [][]byte{
		[]byte(`{"t":"2026-01-01T10:00:00Z","page":"a","n":1,"mixed":1,"day":"2026-01-01"}`),
		[]byte(`{"t":"2026-01-01T10:00:01+01:00","page":"2026-01-01","n":2.5,"mixed":"x","day":"2026-01-01"}`),
	}
	c, err := Learn(q, sample, "", []string{"code"})
	if err != nil || c.Time != "t" {
		t.Fatalf("%+v, %v", c, err)
	}
	for _, e := range []struct{ event, want string }{
		{string(sample[0]), ""},
		{string(sample[1]), ""},
		{`{"t":"2026-01-01T10:00:00Z","n":12.125,"code":7,"new":true,"list":[1,{"a":"}"}]}`, ""},
		{` { "t" : "2026-01-01 10:00:00Z" , "n" : null , "page" : "" , "list":"x", "esc\"aped" : "a\\" } `, ""},
		{`{"t":"2026-01-01T10:00:00Z","n":"n/a"}`, `n is "n/a", in a column of kind number; --null "n/a" if`},
		{`{"t":"2026-01-01T10:00:00Z","N":3,"n":4}`, "two columns"},
		{`{"t":"yesterday"}`, "must be a time"},
		{`{"page":"a"}`, "no column t"},
		{`[1]`, "no JSON object"},
		{`{"t"`, "no JSON object"},
		{`{"t":"2026-01-01T10:00:00Z","more":1,"n":"n/a"}`, "kind number"},
	} {
		before := fmt.Sprint(c.List)
		r, err := c.Take(q, []byte(e.event))
		var m *Misfit
		if e.want == "" && (err != nil || r.Time == 0) || e.want != "" && (!errors.As(err, &m) || !strings.Contains(m.Problem, e.want) || fmt.Sprint(c.List) != before) {
			t.Errorf("%s: %+v, %v", e.event, r, err)
		}
	}
	var types []string
	for _, col := range c.List {
		types = append(types, col.Name+" "+col.Kind)
	}
	want := `t instant, page text, n number, mixed text, day date, code given text, new boolean, list json, esc"aped text`
	if got := strings.Join(types, ", "); got != want {
		t.Errorf("types %s\nwant  %s", got, want)
	}
	for _, sample := range [][][]byte{nil, {[]byte(`{"a":1}`)}, {[]byte(`{"a":"2026-01-01 10:00:00","b":"2026-01-01 10:00:00"}`)}} {
		if c, err := Learn(q, sample, "", nil); err == nil {
			t.Errorf("%s: the time is in %q", sample, c.Time)
		}
	}
}

// engine returns the real engine, which `make peer-sql` builds.
func engine(t *testing.T) Engine {
	t.Helper()
	return Engine{Path: programs.SQL(t), Folder: t.TempDir()}
}

func TestAnswer(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	e := engine(t)
	names := filepath.Join(t.TempDir(), "names.csv")
	if err := os.WriteFile(names, []byte("page,name\na,Start\nb,Help\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	e.Files = func(string) ([]string, error) { return []string{names}, nil }
	events := []string{
		`{"t":"2026-01-01T10:00:00Z","page":"a","n":1.50,"who":{"id":1}}`,
		`{"t":"2026-01-01T10:00:10Z","page":"a","n":2}`,
		`{"t":"2026-01-01T10:00:20Z","page":"b"}`,
		`{"t":"2026-01-01T10:01:00Z","page":"b","n":3}`,
		`{"t":"2026-01-01T10:02:00Z","page":"c"}`,
	}
	for _, c := range []struct {
		sql, want string
		onePass   bool
	}{
		{
			"select page, count(*) as n from clicks group by page, window(1 minute) order by page; -- done",
			`10:00:00 {"page":"a","n":2} {"page":"b","n":1} 10:01:00 {"page":"b","n":1} 10:02:00 {"page":"c","n":1}`,
			true,
		},
		{
			"select page, count(*) as n, window_end from clicks group by page, window(1 minute), window_end order by page desc limit 1",
			`10:00:00 {"page":"b","n":1} 10:01:00 {"page":"b","n":1} 10:02:00 {"page":"c","n":1}`,
			false,
		},
		{
			"select name, count(*) as n from clicks join 'names.csv' using (page) where page in ('a', 'b') group by 1, window(1 minute) having count(*) > 0 order by all",
			`10:00:00 {"name":"Help","n":1} {"name":"Start","n":2} 10:01:00 {"name":"Help","n":1}`,
			true,
		},
		{
			"select name, count(t) as n from clicks right join 'names.csv' p using (page) group by name, window(1 minute) order by all",
			`10:00:00 {"name":"Help","n":1} {"name":"Start","n":2} 10:01:00 {"name":"Help","n":1} {"name":"Start","n":0} 10:02:00 {"name":"Help","n":0} {"name":"Start","n":0}`,
			false,
		},
		{
			"select window(1 minute) as w, sum(n) as total from clicks group by all",
			`10:00:00 {"w":"2026-01-01 10:00:00","total":3.50} 10:01:00 {"w":"2026-01-01 10:01:00","total":3.00} 10:02:00 {"w":"2026-01-01 10:02:00","total":null}`,
			true,
		},
		{
			"select name, hour(t) as h, who->>'id' as id, window_start from Clicks c join 'names.csv' p using (page) where window(1 minute) is not null order by t limit 1",
			`10:00:00 {"name":"Start","h":10,"id":"1"} 10:01:00 {"name":"Help","h":10,"id":null}`,
			false,
		},
		{
			"with few as (select * exclude (who) from clicks where page <> 'c') select count(*) as n, max(few.n) as most from few group by window(1 minute)",
			`10:00:00 {"n":3,"most":2.00} 10:01:00 {"n":1,"most":3.00}`,
			false,
		},
		{
			"select page, page from clicks where window(1 minute) is not null and page = 'c'",
			`10:02:00 {"page":"c","page_1":"c"}`,
			false,
		},
	} {
		q, err := Parse(c.sql)
		if err != nil {
			t.Fatal(err)
		}
		q.Spec.Delay = 0
		columns := &Columns{Time: "t"}
		s, err := window.New(q.Spec)
		if err != nil {
			t.Fatal(err)
		}
		var list []window.Event
		for i, event := range events {
			row, err := columns.Take(q, []byte(event))
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, window.Event{Position: int64(i), Time: row.Time, Row: row.Cells})
		}
		out, err := s.Step(time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), list, true)
		if err != nil {
			t.Fatal(err)
		}
		answers, err := q.Answer(t.Context(), e, columns, out.Complete)
		if err != nil {
			t.Errorf("%s: %v", c.sql, err)
			continue
		}
		if (q.place > 0) != c.onePass {
			t.Errorf("%s: asked in one pass: %v", c.sql, !c.onePass)
		}
		var got []string
		for i, rows := range answers {
			start := q.clock(out.Complete[i].Start)
			prefix := fmt.Sprintf(`{"window_start":"%s","window_end":"%s",`, start, q.clock(out.Complete[i].End))
			if len(rows) > 0 {
				got = append(got, start[11:19])
			}
			for _, row := range rows {
				got = append(got, strings.Replace(string(row), prefix, "{", 1))
			}
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.sql, got, c.want)
		}
	}
	if left, _ := os.ReadDir(e.Folder); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestProve(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	e := engine(t)
	for _, c := range []struct{ sql, want string }{
		{"select page, count(*) from clicks group by page, window(1 minute)", ""},
		{"select pages, count(*) from clicks group by pages, window(1 minute)", "pages"},
		{"select page, from from clicks group by page, window(1 minute)", "syntax"},
		{"select page, count(*) from clicks group by page, window(1 minute); drop table x", "syntax"},
		{"select count(*) from clicks, read_csv('/etc/passwd') group by window(1 minute)", "read_csv"},
		{"select count(*) from clicks join 'missing.csv' using (page) group by window(1 minute)", "missing.csv"},
	} {
		q, err := Parse(c.sql)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		columns := &Columns{Time: "t", List: []Column{{Name: "page", Kind: kindText}}}
		if err := q.Prove(ctx, e, columns, nil); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.sql, err)
		}
	}
}

// What is asked in one pass has the same answer window by window.
func TestOnePass(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	e := engine(t)
	r := rand.New(rand.NewPCG(1, 1))
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	columns, windows := &Columns{Time: "t"}, make([]window.Window, 5)
	all, err := Parse("select *, window(1 minute) from clicks")
	if err != nil {
		t.Fatal(err)
	}
	for i := range windows {
		windows[i] = window.Window{Start: int64(i) * 60e6, End: int64(i+1) * 60e6}
		for range 1 + r.IntN(30) {
			event := fmt.Sprintf(`{"t":"1970-01-01T00:0%d:%02dZ","a":%s,"b":%s,"c":%s}`, i, r.IntN(60), pick("null", `"x"`, `"y"`, `"z"`), pick("null", "1", "2", "-3"), pick("0.5", "1.25", "null"))
			row, err := columns.Take(all, []byte(event))
			if err != nil {
				t.Fatal(err)
			}
			windows[i].Events = append(windows[i].Events, window.Event{Row: row.Cells})
		}
	}
	for range 10 {
		sql := "select " + pick("", "distinct ") + pick("a", "upper(a) as u", "a, b") + ", " + pick("count(*)", "sum(c)", "count(distinct b)", "min(t)", "list(c)", "max(b) filter (where c > 1)") + " as v" +
			" from clicks " + pick("", "where b > 0 ", "where a is distinct from 'x' ") + "group by " + pick("a, b, window(1 minute)", "window(1 minute), a, b") +
			pick("", " having count(*) > 1", " having sum(b) > 0") + " order by a, b"
		if strings.Contains(sql, "distinct upper") || strings.Contains(sql, "distinct a,") {
			sql = strings.TrimSuffix(sql, " order by a, b") + " order by all"
		}
		q, err := Parse(sql)
		if err != nil {
			t.Fatal(err)
		}
		if q.place == 0 {
			t.Fatalf("%s: it is not asked in one pass", sql)
		}
		together, err := q.Answer(t.Context(), e, columns, windows)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		q.place = 0
		apart, err := q.Answer(t.Context(), e, columns, windows)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		if got, want := fmt.Sprintf("%s", together), fmt.Sprintf("%s", apart); got != want {
			t.Errorf("%s\n in one pass %s\nby itself    %s", sql, got, want)
		}
	}
}

func BenchmarkAnswer(b *testing.B) {
	path := programs.SQL(b)
	for _, c := range []struct{ windows, rows int }{{1, 100}, {1, 100000}, {64, 100}, {1000, 100}} {
		b.Run(fmt.Sprintf("windows=%d/rows=%d", c.windows, c.rows), func(b *testing.B) {
			q, err := Parse("select page, count(*) from clicks group by page, window(1 minute)")
			if err != nil {
				b.Fatal(err)
			}
			columns := &Columns{Time: "t"}
			windows := make([]window.Window, c.windows)
			for w := range windows {
				for i := range c.rows {
					row, err := columns.Take(q, fmt.Appendf(nil, `{"t":"2026-01-01T10:00:00Z","page":"page %d","other":"abcdefghijklmnopqrstuvwxyz"}`, i%20))
					if err != nil {
						b.Fatal(err)
					}
					windows[w].Events = append(windows[w].Events, window.Event{Row: row.Cells})
				}
			}
			for b.Loop() {
				if _, err := q.Answer(b.Context(), Engine{Path: path, Folder: b.TempDir()}, columns, windows); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
