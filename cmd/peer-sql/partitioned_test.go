package main

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// partitionBy partitions the rows of a table by a column, as peer does for a table of the ring.
func (d *database) partitionBy(t testing.TB, of, by string, partitions int) {
	t.Helper()
	d.tables[slices.IndexFunc(d.tables, func(t table) bool { return t.Name == of })].Key = by
	query, err := d.hashed(t.Context(), "from "+name(of), by)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.splitTo(t.Context(), query, partitions, d.partsOf(of), by); err != nil {
		t.Fatal(err)
	}
}

// partsOf returns the folder with the parts of a table.
func (d *database) partsOf(table string) string {
	return filepath.Join(d.ask.Folder, "divided-"+strings.ReplaceAll(table, "/", "-"))
}

// plannedCopartitioned returns the plan of a query over co-partitioned tables, or nil.
func (d *database) plannedCopartitioned(t testing.TB, query string) *plan {
	t.Helper()
	p, tree, want, err := d.prepared(t, query)
	if err != nil {
		return nil
	}
	given := inputs{}
	for _, t := range d.tables {
		if slices.Contains(p.files, t.Name) {
			given.Tables = append(given.Tables, t)
		}
	}
	made, err := p.planCopartitioned(tree, want, given)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return made
}

// compareCopartitioned answers a query by its plan, with a task for all parts whose number modulo tasks is the same, and whole.
func (d *database) compareCopartitioned(t testing.TB, query string, p *plan, ordered bool, partitions, tasks int) {
	t.Helper()
	want := d.wholeRows(t, query, ordered)
	answers := table{Name: parts}
	for task := range tasks {
		for _, of := range p.Copartitioned {
			some := d.tables[slices.IndexFunc(d.tables, func(t table) bool { return t.Name == of })]
			defer d.view(t, some)
			all, err := d.columns(t.Context(), "from "+name(of))
			if err != nil {
				t.Fatal(err)
			}
			some.Files, some.Columns = nil, all.Columns
			for n := task; n < partitions; n += tasks {
				files, err := filepath.Glob(filepath.Join(d.partsOf(of), fmt.Sprintf("*=%d", n), "*.parquet"))
				if err != nil {
					t.Fatal(err)
				}
				some.Files = append(some.Files, files...)
			}
			d.view(t, some)
		}
		answers.Files = append(answers.Files, filepath.Join(d.ask.Folder, fmt.Sprintf("alike-%d.parquet", task)))
		d.do(t, fmt.Sprintf("copy (%s\n) to %s", p.Part, literal(answers.Files[task])))
	}
	d.view(t, answers)
	if got := d.rows(t, p.Join); got != want {
		t.Errorf("%s\nin %d parts of %v:\n%s\nwant:\n%s\npart: %s\njoin: %s", query, tasks, p.Copartitioned, got, want, p.Part, p.Join)
	}
}

// Random queries over tables with random partition keys have the same result with and without a plan.
func TestRandomCopartitioned(t *testing.T) {
	const partitions = 4
	keys := [][2]string{{"i", "i"}, {"i", "d"}, {"k", "i"}, {"s", "s"}, {"d", "e"}, {"j", "j"}, {"t", "t"}, {"d", "d"}, {"b", "s"}}
	asked, plans, _ := askRandom(t, *randomMost, func(t *testing.T, d *database, g *grammar, i int) error {
		if d.tables[0].Key == "" {
			by := keys[rand.New(rand.NewPCG(seeded.First(1)+uint64(i), 2)).IntN(len(keys))]
			d.partitionBy(t, "many", by[0], partitions)
			d.partitionBy(t, "other", by[1], partitions)
		}
		g.joined, g.keys = i%4 > 0, [2]string{d.tables[0].Key, d.tables[1].Key}
		query := g.queryText()
		if _, err := d.columns(t.Context(), query); err != nil {
			return errInvalidQuery
		}
		p := d.plannedCopartitioned(t, query)
		if p == nil {
			return noPlan("no plan")
		}
		d.compareCopartitioned(t, query, p, g.total, partitions, 4>>(i%2))
		return nil
	})
	t.Logf("%d of %d have a plan", plans, asked)
	if plans < asked/6 || asked < *randomMost/3 {
		t.Errorf("only %d of %d queries have a plan, so that the test says little", plans, asked)
	}
}

// What DuckDB takes for equal is in the same part of all tables that can be joined part by part, whatever the types.
func TestEqualKeysAreTogether(t *testing.T) {
	d := newDatabase(t)
	const values = "'0', '-0', '7', '-7', '7.5', '-7.50', '0.1', '100', '1200.00', '127', '255', '9007199254740993', '9223372036854775807', '18446744073709551615', null, " +
		"'', 'a', 'A', 'é', 'true', 'false', '2024-01-31', '2024-01-31 00:00:00', '2024-01-31 10:00:00.5', '1969-12-31 23:59:59+00', 'infinity', '6ecd8c99-4036-403d-bf84-cf8400f67836'"
	kinds := append([]string{
		"DECIMAL(4,0)", "DECIMAL(9,2)", "DECIMAL(18,4)", "DECIMAL(18,17)", "DECIMAL(38,0)", "DECIMAL(38,10)",
		"HUGEINT", "DOUBLE", "TIME",
	}, keyKinds...)
	p := &planner{engine: d.engine, copartitioned: true}
	pairs := 0
	for _, a := range kinds {
		for _, b := range kinds {
			if p.kindOf(a) == "" || p.kindOf(a) != p.kindOf(b) {
				continue
			}
			var of [2]string
			for i, kind := range []string{a, b} {
				var err error
				if of[i], err = d.hashed(t.Context(), fmt.Sprintf("select distinct try_cast(v as %s) as k from (values (%s)) _(v)", kind, strings.ReplaceAll(values, ", ", "), (")), "K"); err != nil {
					t.Fatal(err)
				}
			}
			var equal, apart int
			if err := d.db.QueryRowContext(t.Context(), fmt.Sprintf("select count(*), count_if(a.part <> b.part) from (%s) a join (%s) b on a.k = b.k or a.k is null and b.k is null", of[0], of[1])).Scan(&equal, &apart); err != nil {
				t.Fatalf("%s and %s: %v", a, b, err)
			}
			if pairs++; apart > 0 || equal < 2 {
				t.Errorf("%d of %d equal keys of %s and %s are in different parts", apart, equal, a, b)
			}
		}
	}
	if pairs < 100 {
		t.Errorf("only %d pairs of types can be joined", pairs)
	}
	// These never change, since tables of all releases have to fit together.
	for value, want := range map[string]uint64{"7::tinyint": 4838530986245240410, "7.00": 4838530986245240410, "null::int": 0, "'é'": 8054489590243458038} {
		query, err := d.hashed(t.Context(), "select "+value+" as k", "k")
		if err != nil {
			t.Fatal(err)
		}
		var got uint64
		if err := d.db.QueryRowContext(t.Context(), "select part from ("+query+")").Scan(&got); err != nil || got != want {
			t.Errorf("%s has the hash %d, want %d: %v", value, got, want, err)
		}
	}
	if _, err := d.hashed(t.Context(), "select 1.5::double as k", "k"); err == nil || !strings.Contains(err.Error(), "which is DOUBLE") {
		t.Errorf("%v, want that DOUBLE cannot be a key", err)
	}
}

// How queries over partitioned tables are planned.
func TestCopartitioned(t *testing.T) {
	d := small(t)
	d.partitionBy(t, "sales/*.csv", "person", 8)
	d.partitionBy(t, "people.csv", "id", 8)
	for query, want := range map[string]string{
		"select name, sum(price) from 'sales/*.csv' s join 'people.csv' p on s.person = p.id group by name order by name":         "sales/*.csv people.csv",
		"select p.id, count(s.id) from 'people.csv' p full join 'sales/*.csv' s on person = p.id group by all order by all":       "sales/*.csv people.csv",
		"select p.id, median(price) as m from 'people.csv' p left join 'sales/*.csv' s on person = p.id group by p.id order by 1": "sales/*.csv people.csv",
		"select person, median(price), count(distinct region), count(distinct day) from 'sales/*.csv' group by all order by 1":    "sales/*.csv",
		"select person, sum(price) as total from 'sales/*.csv' group by person having total > 9 order by total desc, 1 limit 3":   "sales/*.csv",
		"select region, median(price) from 'sales/*.csv' group by region order by 1":                                              "",
		"select a.id from 'sales/*.csv' a join 'sales/*.csv' b using (person) where b.id < 9 order by 1":                          "sales/*.csv",
		"select count(*) from 'sales/*.csv'":                                             "",
		"select s.id from 'sales/*.csv' s join 'people.csv' p on s.id = p.id order by 1": "",
	} {
		p := d.plannedCopartitioned(t, query)
		if p == nil {
			p = new(plan)
		}
		if got := strings.Join(p.Copartitioned, " "); got != want {
			t.Errorf("%s\nreads the parts of %q, want %q", query, got, want)
		}
		if len(p.Copartitioned) > 0 {
			d.compareCopartitioned(t, query, p, true, 8, 4)
		}
	}
}
