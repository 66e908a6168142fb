package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

var randomMost = flag.Int("queries", 300, "how many random queries are asked")

// grammar makes queries over the tables of odd.
type grammar struct {
	*rand.Rand
	tables []string  // aliases in the scope
	total  bool      // the query has one order
	joined bool      // it joins tables by columns of one or of several types
	keys   [2]string // the columns by which 'many' and 'other' are partitioned; "": none
}

func (g *grammar) pick(all ...string) string { return all[g.IntN(len(all))] }

// some joins between least and most results of a function.
func (g *grammar) some(least, most int, one func() string) string {
	all := make([]string, least+g.IntN(most-least+1))
	for i := range all {
		all[i] = one()
	}
	return strings.Join(all, ", ")
}

// col names a column, whose type the name says: i, j and k are whole numbers, d and e decimal ones.
func (g *grammar) col(names string) string {
	name := string(names[g.IntN(len(names))])
	if len(g.tables) == 1 && g.IntN(2) == 0 {
		return name // which may be that of an answer, too
	}
	return g.pick(g.tables...) + "." + name
}

// named gives an expression a name, which may be that of a column.
func (g *grammar) named(e string) string {
	return e + g.pick("", "", "", " as s", " as i", " as z", " as d")
}

func (g *grammar) number() string {
	switch g.IntN(8) {
	case 0:
		return fmt.Sprintf("(%s %s %s)", g.col("ijk"), g.pick("+", "-", "%"), g.pick("3", "7", g.col("ijk")))
	case 1:
		return fmt.Sprintf("(%s * %s)", g.col("de"), g.pick("2", "1.5", g.col("i")))
	case 2:
		return fmt.Sprintf("coalesce(%s, %s)", g.col("jd"), g.pick("0", "-1"))
	case 3:
		return fmt.Sprintf("case when %s then %s else %s end", g.condition(), g.col("ijk"), g.pick("0", "null"))
	case 4:
		return "length(" + g.word() + ")"
	}
	return g.col("ijkde")
}

func (g *grammar) word() string {
	return g.pick(g.col("s"), g.col("s"), "upper("+g.col("s")+")", "left("+g.col("s")+", 1)", g.col("s")+" || 'x'", "coalesce("+g.col("s")+", '')")
}

func (g *grammar) condition() string {
	switch g.IntN(9) {
	case 0:
		return g.word() + g.pick(" like '%a%'", " = ''", " is null", " in ('a', 'B', '')", " > 'a'")
	case 1:
		return fmt.Sprintf("%s between date '2024-01-05' and date '2024-02-%02d'", g.col("t"), g.IntN(28)+1)
	case 2:
		return fmt.Sprintf("(%s %s %s)", g.condition(), g.pick("and", "or"), g.condition())
	case 3:
		return "not " + g.col("b")
	case 4:
		return g.col("ijk") + g.pick(" in ", " not in ") + "(select " + g.pick("i", "k", "i + 1") + " from 'other' where " + g.pick("i > 2", "s <> 'a'", "true") + ")"
	case 5:
		return g.pick("", "not ") + "exists (select 1 from 'other' o where o.i = " + g.col("ijk") + g.pick("", " and o.d > 0") + ")"
	}
	return g.col("ijkde") + g.pick(" > ", " < ", " <> ", " >= ") + g.pick("0", "1", "2.5", "-3")
}

func (g *grammar) value() string {
	return g.pick(g.number(), g.number(), g.word(), g.col("t"), g.col("b"), g.col("f"), "month("+g.col("t")+")")
}

func (g *grammar) aggregate() string {
	filter := g.pick("", "", "", " filter (where "+g.condition()+")")
	switch g.IntN(13) {
	case 12:
		return g.pick("any_value", "first", "last") + "(" + g.value() + ")"
	case 9:
		return "count_if(" + g.condition() + ")"
	case 10:
		return "(select " + g.pick("max(i)", "sum(d)", "avg(e)", "min(s)") + " from 'other' where " + g.pick("i > 1", "false", "k = 3") + ")"
	case 11:
		return fmt.Sprintf("%s over (%s order by %s%s)", g.pick("rank()", "dense_rank()", "cume_dist()", "sum(count(*))", "max(count(*))"),
			g.pick("", "", "partition by count(*) % 3"), g.pick("count(*)", "max("+g.col("ijks")+")"), g.pick("", " desc"))
	case 0:
		return "count(*)" + filter
	case 1:
		return "count(" + g.value() + ")" + filter
	case 2, 3:
		return "sum(" + g.pick(g.col("ijkde"), g.number()) + ")" + filter
	case 4:
		return "avg(" + g.col("ijkde") + ")" + filter
	case 5:
		return g.pick("bool_and", "bool_or") + "(" + g.condition() + ")" + filter
	case 6:
		return "count(distinct " + g.pick(g.tables[0]+".i", g.tables[0]+".s") + ")" + filter
	}
	return g.pick("min", "max") + "(" + g.value() + ")" + filter
}

// source returns what follows `from`.
func (g *grammar) source() string {
	if g.joined {
		return g.joins()
	}
	g.tables = []string{"m"}
	switch g.IntN(8) {
	case 0:
		g.tables = []string{"m", "o"}
		return fmt.Sprintf("'many' m %s 'other' o on m.%s = o.%s", g.pick("join", "left join", "right join"), g.pick("i", "k", "s"), "i::varchar")
	case 1, 2:
		g.tables = []string{"m", "o"}
		return fmt.Sprintf("'many' m %s 'other' o on m.%s = o.%s", g.pick("join", "left join", "right join", "join"), g.pick("i", "k", "j"), g.pick("i", "k"))
	case 3:
		return "'many' m " + g.pick("semi", "anti") + " join 'other' o on m.k = o.i"
	case 4:
		inside := g.pick("where "+g.condition(), "")
		g.tables = []string{"x"}
		return "(select *, i + 1 as z from 'many' m " + inside + ") x"
	case 5:
		g.tables = []string{"x"}
		return "(select distinct * exclude (e, f) replace (i % 3 as i), 0::decimal(9, 4) as e, 0.5::double as f from 'many') x"
	}
	return "'many' m"
}

// joins returns two or three tables, whose keys may be missing or there several times.
func (g *grammar) joins() string {
	equal := func(a, b string) string {
		if g.keys[0] != "" && g.IntN(4) > 0 {
			key := func(of string) string {
				if of == "m" {
					return of + "." + g.keys[0]
				}
				return of + "." + g.keys[1]
			}
			return key(a) + " = " + key(b)
		}
		return a + "." + g.pick("i = "+b+".i", "i = "+b+".i", "s = "+b+".s", "k = "+b+".i", "d = "+b+".d", "i = "+b+".d", "e = "+b+".d", "j = "+b+".j", "t = "+b+".t", "i < "+b+".i")
	}
	kind := func() string { return g.pick(" ", " ", " left ", " right ", " full ") + "join " }
	also := func() string {
		return g.pick("", "", " and m.d > 0", " and o.k < 12", " or m.i = 3", " and "+equal("m", "o"))
	}
	g.tables = []string{"m", "o"}
	switch g.IntN(10) {
	case 0:
		return "'many' m" + kind() + "'other' o using (" + g.pick("i", "s", "i, k", "d") + ")"
	case 1:
		g.tables = []string{"m"}
		return "'many' m " + g.pick("semi", "anti") + " join 'other' o on " + equal("m", "o") + also()
	case 2:
		return "(select * from 'many' where " + g.pick("i > 0", "s <> 'a'") + ") m" + kind() + "'other' o on " + equal("m", "o") + also()
	case 3: // groups that are whole in a partition, or not
		g.tables = []string{"o"}
		return "'other' o" + kind() + "(select " + g.pick("i, count(*) as n", "i, max(s) as s", "i + 1 as i, sum(k) as k") + " from 'many' group by " + g.pick("1", "i") + ") m on " + equal("o", "m")
	case 4:
		g.tables = []string{"m", "o", "n"}
		return "'many' m" + kind() + "'other' o on " + equal("m", "o") + kind() + "'other' n on " + equal(g.pick("m", "o"), "n") + also()
	case 5:
		g.tables = []string{"m", "o", "n"}
		return "'many' m, 'other' o, 'other' n where " + equal("m", "n") + " and " + equal("n", "o") + " and true"
	case 6:
		return "'many' m, 'other' o where " + equal("m", "o") + also() + " and true"
	case 7:
		return "'many' m" + kind() + "(select i as k, k as i, d, s, t, j, e, b, f from 'other') o on " + equal("m", "o")
	}
	return "'many' m" + kind() + "'other' o on " + equal("m", "o") + also()
}

// after returns what follows the groups. The answer has so many columns.
func (g *grammar) after(columns int) string {
	if !g.total { // ties and groups come in an order that the query leaves open
		return g.pick("", "", fmt.Sprintf("order by %d", 1+g.IntN(columns))+g.pick("", " desc limit 5", " limit 9 offset 2"))
	}
	order := "order by all" + g.pick("", " desc", " nulls first")
	if g.IntN(3) > 0 {
		by := g.Perm(columns)
		var all []string
		if g.IntN(2) == 0 {
			all = append(all, g.pick("s", "i", "z", "i + 1", "s || 'x'", "z desc", g.value(), g.aggregate()))
		}
		for _, i := range by {
			all = append(all, fmt.Sprint(i+1)+g.pick("", " desc", " nulls first", " desc nulls last"))
		}
		order = "order by " + strings.Join(all, ", ")
	}
	return order + g.pick("", "", fmt.Sprintf(" limit %d", g.IntN(30)), fmt.Sprintf(" limit %d offset %d", g.IntN(30), g.IntN(10)))
}

func (g *grammar) queryText() string {
	g.total = g.IntN(3) > 0
	from := " from " + g.source()
	if strings.HasSuffix(from, " and true") {
		from += " and " + g.condition()
	} else if g.IntN(2) == 0 {
		from += " where " + g.condition()
	}
	columns := g.IntN(4) + 1
	list := func(one func() string) string {
		return g.some(columns, columns, func() string { return g.named(one()) })
	}
	switch g.IntN(6) {
	case 0:
		return "select " + list(g.value) + from + " " + g.after(columns)
	case 1:
		return "select distinct " + list(g.value) + from + " " + g.after(columns)
	case 2:
		return "select " + list(g.aggregate) + from
	case 3: // another query around the groups
		inner := fmt.Sprintf("select %s as g, %s as n, %s as a%s group by 1", g.value(), "count(*)", g.aggregate(), from)
		return "with q as (" + inner + ") select " + g.pick("n, count(*), max(g), min(a)", "n % 3, sum(n), count(a)") + " from q where n > " + g.pick("0", "1") + " group by 1 " + g.after(3)
	}
	keys := g.IntN(2) + 1
	having := g.pick("", "", " having count(*) > 1", " having "+g.aggregate()+" is not null")
	return "select " + g.some(keys, keys, func() string { return g.named(g.value()) }) + ", " + list(g.aggregate) + from + " group by " + g.pick(map[int]string{1: "1", 2: "1, 2"}[keys], "all", g.col("is")+", z", "rollup ("+g.col("is")+", "+g.col("kb")+")") + having + " " + g.after(keys+columns)
}

// odd is a database with what goes wrong: missing values, empty texts, equal rows, decimals of several scales, and files
// without rows.
func odd(t testing.TB, r *rand.Rand) *database {
	d := newDatabase(t)
	value := func(all ...any) any { return all[r.IntN(len(all))] }
	rows := func(n int) string {
		all := []string{"(0, 0, 0, 0, 0, '', date '2024-01-01', true, '0')"}
		for range n {
			all = append(all, fmt.Sprintf("(%d, %v, %d, %.2f, %.4f, %v, date '2024-01-01' + %d, %v, %v)", r.IntN(8)-2, value("null", r.Int64N(1e15)-5e14, 3, 5), r.IntN(20),
				float64(r.IntN(2000)-1000)/100, float64(r.IntN(200000)-100000)/10000, value("null", "''", "'a'", "'B'", "'é'", "'ab'", "' a'"), r.IntN(60), value("true", "false", "null"), value("null", "'-0.5'", "'1e300'", "'0.1'", "'nan'")))
		}
		return "select i::int as i, j::bigint as j, k::smallint as k, d::decimal(9, 2) as d, e::decimal(18, 4) as e, s::varchar as s, t, b, f::double as f from (values " +
			strings.Join(all, ", ") + ") v(i, j, k, d, e, s, t, b, f) offset 1"
	}
	d.add(t, "many", rows(40), rows(0), rows(1), rows(30), rows(0), rows(25), rows(60))
	d.add(t, "other", rows(6), rows(5))
	return d
}

// Random queries have the same answers whole and distributed, in so many parts.
func TestRandomQueries(t *testing.T) {
	asked, plans, why := askRandom(t, *randomMost, func(t *testing.T, d *database, g *grammar, i int) error {
		query := g.queryText()
		if _, err := d.columns(t.Context(), query); err != nil {
			return errInvalidQuery // the grammar does not know all rules about names
		}
		p, err := d.planned(t, query)
		if err == nil {
			d.compare(t, query, p, g.total, 7, 1+i%3)
		}
		return err
	})
	t.Logf("%d of %d have a plan; others: %v", plans, asked, why)
	if plans < asked*2/3 || asked < *randomMost/2 {
		t.Errorf("only %d of %d queries have a plan, so that the test says little", plans, asked)
	}
}

// Random queries have the same answers whole and shuffled.
func TestRandomShuffles(t *testing.T) {
	asked, plans, _ := askRandom(t, *randomMost, func(t *testing.T, d *database, g *grammar, i int) error {
		g.joined = true
		query := g.queryText()
		if _, err := d.columns(t.Context(), query); err != nil {
			return errInvalidQuery
		}
		p := d.moved(t, query, 1)
		if p == nil {
			return noPlan("no plan")
		}
		d.compareMoved(t, query, p, g.total, 2+i%3)
		return nil
	})
	t.Logf("%d of %d have a plan", plans, asked)
	if plans < asked/5 || asked < *randomMost/3 {
		t.Errorf("only %d of %d queries have a plan, so that the test says little", plans, asked)
	}
}

var errInvalidQuery = errors.New("DuckDB refuses the query")

// askRandom has a function ask so many random queries. It counts them, and those for which the function returns no error.
func askRandom(t *testing.T, most int, ask func(t *testing.T, d *database, g *grammar, i int) error) (asked, plans int, why map[string]int) {
	const together = 50 // queries that have the same database
	var mutex sync.Mutex
	why = map[string]int{}
	t.Run("from", func(t *testing.T) {
		for first := 0; first < most; first += together {
			t.Run(fmt.Sprint(seeded.First(1)+uint64(first)), func(t *testing.T) {
				t.Parallel()
				var d *database
				for i := first; i < min(first+together, most) && !t.Failed(); i++ {
					seed := seeded.First(1) + uint64(i)
					if d == nil || seed%together == 0 {
						d = odd(t, rand.New(rand.NewPCG(seed/together, 1)))
					}
					err := ask(t, d, &grammar{Rand: rand.New(rand.NewPCG(seed, 0))}, i)
					if t.Failed() {
						t.Logf("repeat with CHORUS_SEED=%d and -queries 1", seed)
					}
					if errors.Is(err, errInvalidQuery) {
						continue
					}
					mutex.Lock()
					asked++
					if err != nil {
						why[err.Error()]++
					} else {
						plans++
					}
					mutex.Unlock()
				}
			})
		}
	})
	return asked, plans, why
}
