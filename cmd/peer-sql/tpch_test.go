package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// tpch is a database with the tables of TPC-H, of so many thousandths of their smallest size.
func tpch(t testing.TB, size int) *database {
	d := newDatabase(t)
	// r(n, i) is a number that looks random; i tells the columns of a row apart.
	d.do(t, "create macro r(n, i, most) as (hash(n * 100 + i) % most)::int")
	d.do(t, "create macro pick(n, i, list) as list[r(n, i, len(list)) + 1]")
	d.do(t, "create macro money(n, i, most) as (r(n, i, most * 100) / 100)::decimal(15, 2)")
	d.do(t, "create macro on_day(n, i) as date '1992-01-01' + r(n, i, 2400)")
	// There are more keys to refer to in larger tables.
	keys := strings.NewReplacer("{C}", fmt.Sprint(100*size), "{P}", fmt.Sprint(120*size), "{S}", fmt.Sprint(40*size), "{10}", fmt.Sprint(10*size))
	add := func(name, columns string, rows, files int) {
		if files > 1 {
			rows *= size
		}
		columns = keys.Replace(columns)
		var pieces []string
		for i := range files {
			pieces = append(pieces, fmt.Sprintf("select %s from range(%d, %d) x(n)", columns, rows*i/files, rows*(i+1)/files))
		}
		d.add(t, name, pieces...)
	}
	nations := "['ALGERIA', 'ARGENTINA', 'BRAZIL', 'CANADA', 'EGYPT', 'ETHIOPIA', 'FRANCE', 'GERMANY', 'INDIA', 'INDONESIA', 'IRAN', 'IRAQ', 'JAPAN', 'JORDAN', 'KENYA', 'MOROCCO', 'MOZAMBIQUE', 'PERU', 'CHINA', 'ROMANIA', 'SAUDI ARABIA', 'VIETNAM', 'RUSSIA', 'UNITED KINGDOM', 'UNITED STATES']"
	regions := "[0, 1, 1, 1, 4, 0, 3, 3, 2, 2, 4, 4, 2, 4, 0, 0, 0, 1, 2, 3, 4, 2, 3, 3, 1]"
	add("region", "n::int as r_regionkey, ['AFRICA', 'AMERICA', 'ASIA', 'EUROPE', 'MIDDLE EAST'][n + 1] as r_name", 5, 1)
	add("nation", "n::int as n_nationkey, "+nations+"[n + 1] as n_name, "+regions+"[n + 1] as n_regionkey", 25, 1)
	add("supplier", `n as s_suppkey, 'Supplier#' || n as s_name, 'street ' || n as s_address, r(n, 1, 25) as s_nationkey, '1' || n as s_phone,
		money(n, 2, 9000) - 900 as s_acctbal, pick(n, 3, ['none', 'Customer Complaints']) as s_comment`, 40, 3)
	add("part", `n as p_partkey, pick(n, 1, ['forest green', 'green', 'forest', 'red']) || n as p_name, 'M' || n % 5 as p_mfgr, pick(n, 2, ['Brand#12', 'Brand#23', 'Brand#45']) as p_brand,
		pick(n, 3, ['PROMO BRASS', 'MEDIUM POLISHED TIN', 'ECONOMY STEEL', 'LARGE BRASS']) as p_type, r(n, 4, 50) + 1 as p_size,
		pick(n, 5, ['SM CASE', 'MED BOX', 'LG BOX', 'SM BOX', 'MED CASE']) as p_container`, 120, 4)
	add("partsupp", "n // 4 as ps_partkey, (n // 4 + (n % 4) * {10}) % {S} as ps_suppkey, r(n, 1, 9999) as ps_availqty, money(n, 2, 1000) as ps_supplycost", 480, 4)
	add("customer", `n as c_custkey, 'Customer#' || n as c_name, 'road ' || n as c_address, r(n, 1, 25) as c_nationkey, pick(n, 2, ['13', '31', '23', '99']) || '-' || n as c_phone,
		money(n, 3, 9000) - 900 as c_acctbal, pick(n, 4, ['BUILDING', 'MACHINERY']) as c_mktsegment, 'c' || n as c_comment`, 150, 4)
	add("orders", `n as o_orderkey, r(n, 1, {C}) as o_custkey, pick(n, 2, ['F', 'O', 'P']) as o_orderstatus, money(n, 3, 100000) as o_totalprice, on_day(n, 4) as o_orderdate,
		pick(n, 5, ['1-URGENT', '2-HIGH', '3-MEDIUM', '5-LOW']) as o_orderpriority, 0 as o_shippriority, pick(n, 6, ['special requests', 'none', 'a']) as o_comment`, 1500, 6)
	add("lineitem", `n // 4 as l_orderkey, r(n, 1, {P}) as l_partkey, (r(n, 1, {P}) + r(n, 2, 4) * {10}) % {S} as l_suppkey, n % 4 as l_linenumber, (r(n, 3, 50) + 1)::decimal(15, 2) as l_quantity,
		money(n, 4, 50000) as l_extendedprice, (r(n, 5, 11) / 100)::decimal(15, 2) as l_discount, (r(n, 6, 9) / 100)::decimal(15, 2) as l_tax, pick(n, 7, ['R', 'A', 'N']) as l_returnflag,
		pick(n, 8, ['O', 'F']) as l_linestatus, on_day(n // 4, 4) + 5 + r(n, 9, 90) as l_shipdate, on_day(n // 4, 4) + 30 + r(n, 10, 60) as l_commitdate,
		on_day(n // 4, 4) + 20 + r(n, 11, 100) as l_receiptdate, pick(n, 12, ['DELIVER IN PERSON', 'NONE']) as l_shipinstruct, pick(n, 13, ['MAIL', 'SHIP', 'AIR', 'REG AIR']) as l_shipmode`, 6000, 8)
	return d
}

// Each query of TPC-H that can be distributed has the same answer as whole. There are 20.
func TestTPCH(t *testing.T) {
	text, err := os.ReadFile("testdata/tpch.sql")
	if err != nil {
		t.Fatal(err)
	}
	d := tpch(t, 1)
	var cuts []string
	for i, query := range strings.Split(strings.TrimSuffix(strings.TrimSpace(string(text)), ";"), ";\n") {
		p, err := d.planned(t, query)
		if err != nil {
			cuts = append(cuts, "-")
			continue
		}
		cuts = append(cuts, p.Table)
		if rows := d.rows(t, query); strings.Count(rows, "\n") < 2 {
			t.Errorf("query %d has no rows, so that the test says nothing", i+1)
		}
		d.compare(t, query, p, true, 1, 3)
	}
	want := "lineitem part lineitem orders lineitem lineitem lineitem lineitem lineitem lineitem - lineitem customer lineitem supplier partsupp part orders lineitem supplier orders -"
	if got := strings.Join(cuts, " "); got != want {
		t.Errorf("these tables are cut:\n%s\nwant\n%s", got, want)
	}
}
