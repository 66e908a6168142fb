package sql

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// outcome is a query with its rows, or a part of its error. note is a part of its notes, or "" if it has none.
type outcome struct {
	query, rows, refusal, note string
	options                    tabular.Options
	zone                       string
}

// checkOutcomes runs queries on files with some contents.
func checkOutcomes(t *testing.T, files map[string]string, all []outcome) {
	c := newCopier(t)
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(c.folder, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range all {
		var rows, refusal, notes string
		q := c.newQuery(want.query, "csv")
		q.Options, q.TimeZone = want.options, want.zone
		q.Options.Note = func(e *tabular.Error) { notes += e.Error() + "; " + e.Fix }
		a, err := Ask(t.Context(), q)
		if e := (*tabular.Error)(nil); errors.As(err, &e) {
			refusal = e.Error() + "; " + e.Fix
		} else if err != nil {
			refusal = err.Error()
		} else {
			content, _ := os.ReadFile(a.File)
			_, body, _ := strings.Cut(string(content), "\n")
			rows = strings.Join(strings.Fields(body), " ")
			_ = a.Close()
		}
		if rows != want.rows || !strings.Contains(refusal, want.refusal) || !strings.Contains(notes, want.note) || want.note == "" && notes != "" {
			t.Errorf("%s:\n got rows %q, error %q, notes %q\nwant rows %q, error %q, notes %q", want.query, rows, refusal, notes, want.rows, want.refusal, want.note)
		}
	}
}

func TestNestedJSONIsNotTakenForStructs(t *testing.T) {
	tier.Real(t)
	checkOutcomes(t, map[string]string{
		"j.jsonl": `{"u":{"n":9,"c":"DE","in":{"x":"a"}},"v":[9,10,2]}` + "\n" + `{"u":{"n":10,"c":"FR"},"v":[1]}` + "\n",
	}, []outcome{
		{query: "select max(u.n) from 'j.jsonl'", refusal: "->>"},
		{query: "select x from (select t.u['n'] as x from 'j.jsonl' t) order by x", refusal: "->>"},
		{query: "select count(*) from 'j.jsonl' where u.c like 'D%'", refusal: "->>"},
		{query: "select count(*) from 'j.jsonl' where u.c = 'DE'", refusal: "->>"},
		{query: "select len(v) from 'j.jsonl'", refusal: "json_array_length"},
		{query: "select v[1] from 'j.jsonl'", refusal: "::json::double[]"},
		{query: "select unnest(v) from 'j.jsonl'", refusal: "::json::double[]"},
		{query: "select u.n from 'j.jsonl'", rows: "9 10", note: "->>"},
		{query: "select max((u->>'n')::double), sum(u.n::int), max(u->>'c'), max(u.in->>'x') from 'j.jsonl'", rows: "10.0,19,FR,a"},
		{query: "select (v::json::double[])[1], len(v::json::varchar[]), json_array_length(v) from 'j.jsonl'", rows: "9.0,3,3 1.0,1,1"},
		{query: "select max(u->>'n') from 'j.jsonl'", rows: "9", note: "9 comes after 10"},
		{query: "select u->>'$.n' as n from 'j.jsonl' order by n", rows: "10 9", note: "9 comes after 10"},
		{query: "select len(list(v)) from 'j.jsonl'", rows: "2"},
	})
}

func TestColumnsThatMeet(t *testing.T) {
	tier.Real(t)
	checkOutcomes(t, map[string]string{
		"n.csv": "k,v\na,9\nb,10\n", "w.csv": "k,w\nc,none of it\n", "na.csv": "k,v,x\nc,NA,x\n",
		"usd.csv": "k,v\na,$5\n", "eur.csv": "k,v,x\nb,€5,x\n",
		"local.csv": "k,t\na,2024-01-01 23:30:00\n", "utc.csv": "k,t\nb,2024-01-01 23:00:00Z\n",
		"codes.csv": "k,v\na,009\nb,9\n", "padded.csv": "k,v\na,009\nb,100\n", "wide.csv": "k,v\na,200\n",
	}, []outcome{
		{query: "select max(v) from (from 'n.csv' union all by name from 'na.csv')", refusal: "--type v=number"},
		{query: "select max(v) from (from 'n.csv' union all by name from 'na.csv')", rows: "10", options: tabular.Options{Null: []string{"NA"}, Types: []string{"v=number"}}},
		{query: "from 'n.csv' union all from 'w.csv' order by 2", refusal: "--type w=number"},
		{query: "select v from 'n.csv' union select w from 'w.csv' order by v", refusal: "--type w=number"},
		{query: "select count(v), max(k) from (from 'n.csv' where v > 9 union all from 'w.csv')", rows: "2,c"},
		{query: "select max(v) from (from 'padded.csv' union all from 'wide.csv')", rows: "200"},
		{query: "select sum(v) from (from 'usd.csv' union all by name from 'eur.csv')", refusal: "which is in"},
		{query: "select sum(v) from (select v from 'usd.csv' union all select v * 2 from 'eur.csv')", rows: "15"},
		{query: "select arg_max(k, t) from (from 'local.csv' union all from 'utc.csv')", rows: "a", note: "--time-zone"},
		{query: "select arg_max(k, t) from (from 'local.csv' union all from 'utc.csv')", rows: "b", zone: "Europe/Berlin"},
		{query: "select count(*) from 'codes.csv' join 'n.csv' using (v)", refusal: "--text v"},
		{query: "select count(*) from 'n.csv' a, 'codes.csv' b where a.v = b.v", refusal: "--text v"},
		{query: "select count(*) from 'codes.csv' where v in (select v from 'n.csv')", refusal: "--text v"},
		{query: "select count(*) from 'codes.csv' join 'n.csv' using (v)", rows: "1", options: tabular.Options{Text: []string{"v"}}},
		{query: "select count(*) from 'codes.csv' join 'n.csv' using (k)", rows: "2"},
		{query: "select count(*) from 'padded.csv' join 'n.csv' using (v)", rows: "1", note: "--type v=number"},
	})
}

func TestEmptyColumnInUnion(t *testing.T) {
	tier.Real(t)
	checkOutcomes(t, map[string]string{
		"full.csv":   "k,n,d,f,day,at,t,b,s\na,9,9.50,1.0e+01,2024-01-15,2024-01-15 10:00:00Z,9:05,true,x\nb,10,10.25,9.0e+00,2023-12-31,2024-01-15 10:00:00+01,10:00,false,y\n",
		"header.csv": "k,n,d,f,day,at,t,b,s\n",
		"blank.csv":  "k,n,note\nc,,\n",
		"null.jsonl": `{"k":"d","n":null,"note":null}` + "\n",
	}, []outcome{
		{query: "from 'header.csv' union all from 'full.csv' order by n desc limit 1", rows: "b,10,10.25,9.0,2023-12-31,2024-01-15 09:00:00+00,10:00:00,false,y"},
		{query: "from 'full.csv' union all by name from 'header.csv' order by d limit 1", rows: "a,9,9.50,10.0,2024-01-15,2024-01-15 10:00:00+00,09:05:00,true,x"},
		{query: "select max(n), max(d), sum(f) from (from 'full.csv' union all by name from 'header.csv' union all by name from 'null.jsonl')", rows: "10,10.25,19.0"},
		{query: "select max(coalesce(note, k)) from (from 'blank.csv' union all by name from 'null.jsonl')", rows: "d"},
		{query: "select count(*) from (from 'blank.csv' union all by name from 'null.jsonl') where note = '5' or note like 'x%'", rows: "0"},
	})
}

func TestRemediesForTypes(t *testing.T) {
	tier.Real(t)
	checkOutcomes(t, map[string]string{
		"f.csv": "day,v,tel,took,even,t\n15.01.2024,1.5,+4930123456,PT9S,PT10S,2024-01-01 23:30:00\n16.01.2024,nan,+123,PT10S,PT20S,2024-01-01 23:00:00Z\n",
	}, []outcome{
		{query: "select substr(day, 4, 2) from 'f.csv'", refusal: `--text "day"`},
		{query: "select count(v) from 'f.csv'", rows: "2", note: "--null nan"},
		{query: "select max(v) from 'f.csv'", rows: "1.5", options: tabular.Options{Null: []string{"nan"}}},
		{query: "select tel from 'f.csv' order by tel", refusal: "--text tel"},
		{query: "select max(took) from 'f.csv'", refusal: "regexp_extract"},
		{query: "select max(regexp_extract(took, '([0-9.]+)S', 1)::double), max(even) from 'f.csv'", rows: "10.0,PT20S"},
		{query: "select max(t) from 'f.csv'", refusal: "--time-zone"},
		{query: "select max(t) from 'f.csv'", refusal: "--time-zone", options: tabular.Options{Types: []string{"t=timestamptz"}}},
		{query: "select min(t::timestamptz) from 'f.csv'", rows: "2024-01-01 23:30:00+01", zone: "Europe/Berlin", options: tabular.Options{Text: []string{"t"}}},
	})
}
