package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// spelled writes an origin as table.column, table.#position or table.*-excluded.
func spelled(o origin) string {
	switch {
	case o.Column != "":
		return o.Table + "." + o.Column
	case o.At > 0:
		return fmt.Sprintf("%s.#%d", o.Table, o.At)
	}
	return strings.Join(append([]string{o.Table + ".*"}, o.Except...), "-")
}

// Each case lists the columns that the query uses by order or by value, and the other ways after a bar if these matter.
func TestUses(t *testing.T) {
	e, err := open(request{})
	if err != nil {
		t.Fatal(err)
	}
	defer e.close()
	for query, want := range map[string]string{
		"select k, count(v) from 'f' where x = y group by k":                                 "| f.k:equal f.k:shown f.v:cast f.x:equal f.y:equal",
		"select strptime(d, '%d'), v::int, x::varchar from 'f' where k like 'a%'":            "| f.d:text f.k:text f.v:cast f.x:text",
		"select 1 from 'f' where d = '15-Jan-24' and v in ('1.10') and x = 1":                "f.x:value | f.d:equal f.d:text f.v:equal f.x:equal",
		"select 1 from 'f' where d = '2024-01-15' or v between 1 and 2":                      "f.d:value f.v:value",
		"select sum(a), max(b), stddev(c), levenshtein(d, 'x'), list_sort(list(e)) from 'f'": "f.a:value f.b:order f.c:value f.e:order",
		"select sum(a), b::interval, coalesce(c, d) from 'f' where e > 1":                    "f.a:value f.e:value | f.a:number f.b:text f.c:mixed f.c:shown f.d:mixed f.d:shown f.e:number",
		"select max(v) + 1 from 'f'":                                                         "f.v:order f.v:value",
		"select v as w from 'f' order by w":                                                  "f.v:order",
		"select v as w from 'f' where w > 1":                                                 "f.v:value f.w:value",
		"select k, v from 'f' order by 2":                                                    "f.v:order",
		"select * from 'f' order by 2":                                                       "f.#2:order",
		"select k, v from 'f' order by all":                                                  "f.k:order f.v:order",
		"select sum(v::int) as v from 'f' group by k having v > 1 order by v":                "",
		"select sum(v::int) as v from 'f' group by k having max(v) > 'a'":                    "f.v:order f.v:value",
		"with t as (select strptime(d, '%d') as d from 'f') select max(d) from t":            "",
		"with t(a) as (select v from 'f'), u as (from t) select min(a) from u":               "f.v:order",
		"select max(#2) from (from 'f') t(a, b)":                                             "f.#2:order",
		"select max(w) from (select * rename (v as w) from 'f')":                             "f.v:order f.w:order",
		"select max(v) from (select * replace (v::int as v) from 'f')":                       "",
		"select max(coalesce(nullif(trim(v), 'NA'), w)) from 'f'":                            "f.v:order f.w:order",
		"select max(case when k = 'a' then v end), arg_max(k, d) from 'f'":                   "f.d:order f.v:order",
		"select lag(k) over (partition by p order by d), first(k order by v) from 'f'":       "f.d:order f.v:order",
		"select max(b.v) from 'f' a join 'g' b using (k)":                                    "g.v:order",
		"select 1 from 'f' asof join 'g' using (k, d)":                                       "f.d:value g.d:value",
		"select max(a) from (select v as a from 'f' union all select w from 'g')":            "f.v:order g.w:order",
		"select max(v) from (from 'f' union all from 'g')":                                   "f.v:order g.v:order",
		"select max(v) from (select k from 'f' union all by name select w as v from 'g')":    "g.w:order",
		"select 1 from 'f' a where exists (from 'g' b where b.x < a.v)":                      "f.v:value g.x:value",
		"select 1 where 1 < (select first(v) from 'f')":                                      "f.v:value",
		"select max(v_1) from (select a.v, b.v from 'f' a, 'g' b)":                           "g.v:order",
		"select max(x) from (unpivot 'f' on a, b into name n value x)":                       "f.a:order f.b:order f.x:order",
		"select v.round() from 'f'":                                                          "f.v:value",
		"summarize 'f.csv'":                                                                  "f.csv.*:order",
		"summarize select * exclude (v) from 'f'":                                            "f.*-v:order",
		"describe from 'f'":               "| f.*:shown",
		"select count(*) from (from 'f')": "|",

		"with recursive r(a, b) as (select v, w from 'f' union select b, a from r) select max(a) from r": "f.v:order f.w:order",

		// What is only guessed or not known must not turn a text into a number.
		"select sum(columns('a.*')) from 'f'":    "f.*:order",
		"select max(t) from 'f' t":               "f.*:order f.t:order",
		"select no_such_function(v) from 'f'":    "f.v:order",
		"select list_filter(l, x -> 1) from 'f'": "f.l:order f.x:order",
	} {
		e.ask.SQL = query
		n, err := e.parse()
		if err != nil {
			t.Errorf("%s: %v", query, err)
			continue
		}
		var ordered, others []string
		for _, u := range n.Usage.Uses {
			list := &others
			if u.Way == byOrder || u.Way == byValue {
				list = &ordered
			}
			*list = append(*list, spelled(u.origin)+":"+string(u.Way))
		}
		slices.Sort(ordered)
		slices.Sort(others)
		if strings.Contains(want, "|") {
			ordered = slices.Concat(ordered, []string{"|"}, others)
		}
		if got := strings.Join(slices.Compact(ordered), " "); got != want {
			t.Errorf("%s:\n got %s\nwant %s", query, got, want)
		}
	}
}
