package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// database is an engine that has tables, each in several Parquet files. It answers many queries, which is much faster
// than an engine for each.
type database struct {
	*engine
	tables []table
}

func newDatabase(t testing.TB) *database {
	t.Helper()
	e, err := open(request{Folder: t.TempDir(), Memory: 1 << 29})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.close)
	d := &database{engine: e}
	d.do(t, "set TimeZone = 'UTC'")
	return d
}

func (d *database) do(t testing.TB, statement string) {
	t.Helper()
	if _, err := d.db.ExecContext(t.Context(), statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

// add makes a table. Each query gives the rows of one file.
func (d *database) add(t testing.TB, name string, queries ...string) {
	t.Helper()
	made := table{Name: name}
	for i, q := range queries {
		made.Files = append(made.Files, filepath.Join(d.ask.Folder, fmt.Sprintf("%d-%d.parquet", len(d.tables), i)))
		d.do(t, fmt.Sprintf("copy (%s) to %s", q, literal(made.Files[i])))
	}
	d.tables = append(d.tables, made)
	d.view(t, made)
}

// view has a table read its files.
func (d *database) view(t testing.TB, v table) {
	t.Helper()
	d.do(t, fmt.Sprintf("create or replace view %s as %s", name(v.Name), v.rows("")))
}

// rows returns the answer to a query, and its columns.
func (d *database) rows(t testing.TB, query string) string {
	t.Helper()
	columns, err := d.columns(t.Context(), query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	file := filepath.Join(d.ask.Folder, "rows")
	d.do(t, fmt.Sprintf("copy (%s\n) to %s (format csv, header false, force_quote *, nullstr 'NULL')", query, literal(file)))
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%v\n%s", columns.Columns, b)
}

// planned returns the plan of a query that cuts one table.
func (d *database) planned(t testing.TB, query string) (*plan, error) {
	t.Helper()
	p, tree, want, err := d.prepared(t, query)
	if err != nil {
		return nil, err
	}
	return p.plan(tree, want, false)
}

// prepared returns a planner for a query.
func (d *database) prepared(t testing.TB, query string) (*planner, tree, *answer, error) {
	t.Helper()
	d.ask.SQL = query
	need, err := d.parse()
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	given := inputs{}
	for _, t := range d.tables {
		if slices.Contains(need.Files, t.Name) {
			given.Tables = append(given.Tables, t)
		}
	}
	want, err := d.columns(t.Context(), d.queryText())
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	p, tree, err := d.prepare(t.Context(), given, want.Columns)
	return p, tree, want, err
}

// partitionedSets answers a query by its plan, in so many parts.
func (d *database) partitionedSets(t testing.TB, p *plan, cuts int) string {
	t.Helper()
	cut := d.tables[slices.IndexFunc(d.tables, func(t table) bool { return t.Name == p.Table })]
	answers := table{Name: parts}
	for i := range cuts {
		some := table{Name: cut.Name, Files: cut.Files[len(cut.Files)*i/cuts : len(cut.Files)*(i+1)/cuts]}
		if len(some.Files) == 0 {
			continue
		}
		d.view(t, some)
		answers.Files = append(answers.Files, filepath.Join(d.ask.Folder, fmt.Sprintf("part-%d.parquet", i)))
		d.do(t, fmt.Sprintf("copy (%s\n) to %s", p.Part, literal(answers.Files[len(answers.Files)-1])))
	}
	d.view(t, cut)
	d.view(t, answers)
	return d.rows(t, p.Join)
}

// reads returns the files that a query needs, as peer is told.
func (d *database) reads(t testing.TB, query string) string {
	t.Helper()
	d.ask.SQL = query
	need, err := d.parse()
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return strings.Join(need.Files, " ")
}

// compare answers a query by its plan, in so many parts, and whole.
func (d *database) compare(t testing.TB, query string, p *plan, ordered bool, cuts ...int) {
	t.Helper()
	if whole, part, join := d.reads(t, query), d.reads(t, p.Part), d.reads(t, p.Join); part != whole || join != parts {
		t.Errorf("%s\nreads %s\npart reads %s\njoin reads %s", query, whole, part, join)
	}
	want := d.wholeRows(t, query, ordered)
	for _, n := range cuts {
		if got := d.partitionedSets(t, p, n); got != want {
			t.Errorf("%s\nin %d parts:\n%s\nwant:\n%s\npart: %s\njoin: %s", query, n, got, want, p.Part, p.Join)
		}
	}
}

func sorted(rows string) string {
	return strings.Join(slices.Sorted(strings.Lines(rows)), "")
}

// small is a database of sales and people.
func small(t testing.TB) *database {
	d := newDatabase(t)
	d.ask.Folder = filepath.Join(d.ask.Folder, "a=b") // which DuckDB may take for a column
	if err := os.Mkdir(d.ask.Folder, 0o700); err != nil {
		t.Fatal(err)
	}
	var sales []string
	for i := range 5 {
		sales = append(sales, fmt.Sprintf(`select n as id, ['North', 'South', null, 'West', ''][n %% 5 + 1] as region, (((n * 7919) %% 1000 - 300) / 4)::decimal(18,2) as price,
			((n * 31) %% 50)::int as amount, n * 0.1::double as weight, date '2024-01-01' + (n * 13 %% 90)::int as day, n %% 7 as person from range(%d, %d) r(n)`, i*100, i*100+i*25))
	}
	d.add(t, "sales/*.csv", sales...)
	d.add(t, "people.csv", "select n as id, 'P' || n as name, n % 3 as team from range(3) r(n)", "select n as id, 'P' || n as name, n % 3 as team from range(3, 6) r(n)")
	return d
}

func TestDistribute(t *testing.T) {
	d := small(t)
	for _, c := range []struct {
		query string
		want  string // the cut table, or why there is none
	}{
		{"from 'sales/*.csv'", "sales/*.csv"},
		{"select id, price * 2, price * 2 from 'sales/*.csv' where region = 'North' -- all", "sales/*.csv"},
		{"select * from 'sales/*.csv' limit 7 offset 60", "sales/*.csv"},
		{"select id, upper(region) as region from 'sales/*.csv' order by price, region, id desc limit 20 offset 3;", "sales/*.csv"},
		{"select * from 'sales/*.csv' order by day desc, amount + id, 1", "sales/*.csv"},
		{"select distinct region, amount % 3 from 'sales/*.csv' order by all", "sales/*.csv"},
		{"select count(*), count(region), sum(price), avg(price), min(day), max(region), avg(amount), sum(id) from 'sales/*.csv'", "sales/*.csv"},
		{"select count(*), sum(price), min(id) from 'sales/*.csv' where id < 0", "sales/*.csv"},
		{"select Region, sum(price * amount) as total, avg(amount)::decimal(9,3) from 'sales/*.csv' s group by s.region having count(*) > 2 order by total desc, 1", "sales/*.csv"},
		{"select upper(region) as region, month(day) as m, sum(price) + 1 as p, p * 2 as q from 'sales/*.csv' group by region, m order by region nulls first, m, q limit 5 offset 1", "sales/*.csv"},
		{"select region, count(distinct person), sum(amount) filter (where id % 2 = 0) as s, count(distinct person) * 2 from 'sales/*.csv' group by all order by all", "sales/*.csv"},
		{"select count(distinct person) filter (where amount > 30), sum(distinct person) from 'sales/*.csv'", "several expressions"},
		{"select 'all' as what, count(distinct region) from 'sales/*.csv' where id < 0", "sales/*.csv"},
		{"select 1 from 'sales/*.csv' having count(*) > 3", "sales/*.csv"},
		{"select avg(price), avg(amount::smallint), avg(id::decimal(4,1)), avg(id::bigint) from 'sales/*.csv' group by person order by person", "sales/*.csv"},
		{"select sum(weight) from 'sales/*.csv'", "sum of DOUBLE depends on the order of the rows"},
		{"select region, sum(price) from 'sales/*.csv' group by region limit 2", "a limit without `order by`"},
		{"select median(price) from 'sales/*.csv'", "the function median cannot be distributed"},
		{"select *, -price as minus from 'sales/*.csv' order by minus, id", "sales/*.csv"},
		{"select upper(region) as id, price from 'sales/*.csv' order by -id, id", "sales/*.csv"},
		{"select name, sum(price) from 'sales/*.csv' s join 'people.csv' p on s.person = p.id group by name order by name", "sales/*.csv"},
		{"select s.id, name from 'sales/*.csv' s left join 'people.csv' p on person = p.id order by s.id", "sales/*.csv"},
		{"select s.id, name from 'people.csv' p left join 'sales/*.csv' s on person = p.id order by s.id, name", "people.csv"},
		{"select p.id, count(s.id) from 'people.csv' p full join 'sales/*.csv' s on person = p.id group by all order by all", "a join that needs all its rows"},
		{"select s.id, name from 'sales/*.csv' s join 'people.csv' p on person = p.id", "the order of its rows follows from how they are joined"},
		{"select a.id from 'sales/*.csv' a, 'sales/*.csv' b where a.id = b.id order by 1", "more than once"},
		{"with s as (select region, price * amount as total from 'sales/*.csv' where price > 0) select region, sum(total) from s group by 1 order by 1", "sales/*.csv"},
		{"with s(r, t) as (select region, sum(price) as total from 'sales/*.csv' group by 1) select r, t, t * 2 as \"double\" from s where t > 0 order by t, r", "sales/*.csv"},
		{"select n, count(*) from (select person, count(*) as n from 'sales/*.csv' group by person) group by n order by n", "sales/*.csv"},
		{"select count(*) from (select distinct region, person from 'sales/*.csv')", "sales/*.csv"},
		{"select region, sum(price) from (select * from 'sales/*.csv' order by price, id limit 20) group by region order by region", "sales/*.csv"},
		{"select count(*) from 'sales/*.csv' where person in (select id from 'people.csv' where team = 1)", "sales/*.csv"},
		{"select count(*) from 'sales/*.csv' s where exists (from 'people.csv' p where p.id = s.person and team < s.amount)", "sales/*.csv"},
		{"select id from 'sales/*.csv' where price > (select avg(id) from 'people.csv') order by id", "sales/*.csv"},
		{"select id from 'sales/*.csv' where weight > (select avg(weight) from 'sales/*.csv') order by id", "avg of DOUBLE depends on the order of the rows"},
		{"select name from 'people.csv' p where id < (select sum(weight) from 'sales/*.csv' s where s.person = p.id) order by id", "sum of DOUBLE depends on the order of the rows"},
		{"select (select sum(s.amount)) from 'sales/*.csv' s", "may belong to the query around it"},
		{"select id, (select max(id + s.amount) from 'people.csv') as m from 'sales/*.csv' s order by id", "sales/*.csv"},
		{"select (select max(s.amount) from 'people.csv') as m from 'sales/*.csv' s", "may belong to the query around it"},
		{"select id, rank() over (order by price) from 'sales/*.csv' order by id", "a window needs all rows"},
		{"select region, sum(price) as total, rank() over (order by sum(price) desc), sum(sum(price)) over () from 'sales/*.csv' group by region order by total", "sales/*.csv"},
		{"select region, person, sum(price) as total, rank() over (partition by region order by total desc) as place from 'sales/*.csv' group by region, person qualify place <= 2 order by all", "sales/*.csv"},
		{"select * from (select region, person, sum(price) as total, dense_rank() over (partition by region order by sum(price) desc) as place from 'sales/*.csv' group by 1, 2) where place < 3 order by all", "sales/*.csv"},
		{"select region, person, row_number() over (partition by region order by count(*), person) as n from 'sales/*.csv' group by 1, 2 order by all", "sales/*.csv"},
		{"select region, person, row_number() over (partition by region order by count(*)) as n from 'sales/*.csv' group by 1, 2 order by all", "an order that its window leaves open"},
		{"select *, sum(n) over (order by n) from (select region, count(*) as n from 'sales/*.csv' group by 1) order by 1", "sales/*.csv"},
		{"select *, row_number() over () from (select region, count(*) as n from 'sales/*.csv' group by 1) order by 1", "an order that may be another one in parts"},
		{"select region, sum(price) * 100 / (select max(id) from 'people.csv') as x from 'sales/*.csv' group by region having count(*) > (select min(team) from 'people.csv') order by 1", "sales/*.csv"},
		{"select count(*), (select max(id) from 'people.csv') from 'sales/*.csv' where id < 0", "sales/*.csv"},
		{"select count(distinct person), (select max(id) from 'people.csv') from 'sales/*.csv'", "beside `distinct` aggregates"},
		{"select 'x', person, count(*) from 'sales/*.csv' group by all order by all", "sales/*.csv"},
		{"select person from 'sales/*.csv' group by person order by person", "sales/*.csv"},
		{"select id, day < current_date, current_date - day > 1 as today from 'sales/*.csv' where day < now() and today() > day", "sales/*.csv"},
		{"select count_if(price > 0), countif(id < 0) from 'sales/*.csv'", "sales/*.csv"},
		{"select count(*) from 'sales/*.csv' where person in (select p.id from 'people.csv' p, range(2) limit 3)", "takes any rows"},
		{"select ifnull(region, '-') as r, count(*), min(concat(region, '!')) from 'sales/*.csv' group by r order by r", "sales/*.csv"},
		{"select name, (select count(*) from 'sales/*.csv' s where s.person = p.id) from 'people.csv' p order by name", "people.csv"},
		{"select distinct region from 'sales/*.csv' limit 2", "any of its distinct rows"},
		{"select random() from 'sales/*.csv'", "the function random cannot be distributed"},
		{"select row_number() over () from 'sales/*.csv'", "a window needs all rows"},
		{"from 'sales/*.csv' using sample 3", "sample cannot be distributed"},
		{"describe from 'sales/*.csv'", "what its columns are"},
		{"select 1", "reads no file"},
	} {
		got := c.want
		p, err := d.planned(t, c.query)
		if err == nil {
			got = p.Table
		} else if !strings.Contains(err.Error(), c.want) {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.query, got, c.want)
		} else if err == nil {
			d.compare(t, c.query, p, true, 1, 2, 5)
			if testing.Verbose() {
				t.Logf("%s\n%s\n%s", c.query, p.Part, p.Join)
			}
		}
	}
}

// A query that cannot be distributed has a plan with one part. Its values are the same after they travelled as Parquet.
func TestOnePart(t *testing.T) {
	d := small(t)
	for _, query := range []string{
		"select region, median(price) as middle, sum(sum(id)) over () as all_ids from 'sales/*.csv' group by region order by middle desc, region nulls first;",
		"select id as a, id + 1 as a, id % 3 as \"b \"\" c\" from 'sales/*.csv' order by 1 desc limit 7 -- the last ones",
		`select interval '1 month 2 days' as i, ['a, b', 'it''s', null, 'null', '', ' x', '"', '\', ']'] as l, {'a': 1, 'b b': 'c, d'} as st, map {'k': 1.5} as m,
			id::hugeint * 100000000000000000000 as h, '101'::bit as bits, '\xC3'::blob as bytes, null as nothing, timestamp_ns '2024-01-01 10:00:00.123456789' as ns
			from 'people.csv' order by id desc`,
	} {
		_, _, want, _ := d.prepared(t, query)
		p := d.onePart(t.Context(), inputs{Tables: d.tables[:1]}, want.Columns)
		if strings.Contains(query, "people") {
			p.Table = "people.csv"
		}
		d.compare(t, query, p, true, 1)
	}
	if d.onePart(t.Context(), inputs{}, nil) != nil {
		t.Error("a query without files has parts")
	}
}

// The child answers a division as its documentation says, while the kernel keeps sockets from it.
func TestDistributeByChild(t *testing.T) {
	tier.Real(t)
	d := small(t)
	link := filepath.Join(t.TempDir(), "peer-sql")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(self, link); err != nil {
		t.Fatal(err)
	}
	for query, want := range map[string]string{
		"select count(*) as n from 'sales/*.csv'":                                                      `{"plan":{"table":"sales/*.csv","part":"SELECT count_star() AS c0 FROM 'sales/*.csv'","join":"SELECT CAST(COALESCE(sum(c0), 0) AS BIGINT) AS n FROM 'parts'","most":0},"why":"","next":true}`,
		"select median(price) from 'sales/*.csv'":                                                      `{"plan":null,"why":"the function median cannot be distributed","next":true}`,
		"select p.id, count(s.id) from 'people.csv' p left join 'sales/*.csv' s using (id) group by 1": `{"plan":null,"why":"sales/*.csv is in a subquery, or in a join that needs all its rows","next":true}`,
		"select x from 'sales/*.csv'":                                                                  `{"error":"Binder Error`,
	} {
		given := inputs{Distribute: true}
		for _, t := range d.tables {
			if strings.Contains(query, t.Name) {
				given.Tables = append(given.Tables, t)
			}
		}
		var in bytes.Buffer
		to := json.NewEncoder(&in)
		if err := errors.Join(to.Encode(request{SQL: query, Folder: t.TempDir(), Memory: 1 << 28}), to.Encode(given)); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(link)
		// The program ends when its input does, so that this stays open until the answer is there.
		pipe, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := pipe.Write(in.Bytes()); err != nil {
			t.Fatal(err)
		}
		answers := bufio.NewReader(out)
		_, _ = answers.ReadString('\n') // what the query needs
		got, err := answers.ReadString('\n')
		if err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s %v\nwant %s", query, got, err, want)
		}
		if strings.Contains(want, `"next":true`) { // the rows of the parts are asked for by the same process
			fmt.Fprintln(pipe, `{"sql":"select 1 as one"}`)
			_, _ = answers.ReadString('\n')
			fmt.Fprintln(pipe, `{"out":"rows.csv"}`)
			if got, err := answers.ReadString('\n'); !strings.HasPrefix(got, `{"columns":[{"name":"one","type":"INTEGER"}],"rows":1`) {
				t.Errorf("after %s: %s %v", query, got, err)
			}
		}
		_ = pipe.Close()
		_ = cmd.Wait()
	}
}

// The lists have no function that DuckDB does not have, or that it would not answer in the same way each time.
func TestLists(t *testing.T) {
	d := newDatabase(t)
	for _, list := range [][]string{scalars, decomposable} {
		for _, name := range list {
			var known, varies int
			if err := d.db.QueryRow("select count(*), count(*) filter (where stability <> 'CONSISTENT') from duckdb_functions() where function_name = "+literal(name)).Scan(&known, &varies); err != nil {
				t.Fatal(err)
			}
			if known == 0 || varies > 0 {
				t.Errorf("%s: %d functions, of which %d vary", name, known, varies)
			}
		}
	}
}
