package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// The function gives what avg does, to the last digit.
func TestAverage(t *testing.T) {
	e, err := open(request{})
	if err != nil {
		t.Fatal(err)
	}
	defer e.close()
	r := rand.New(rand.NewPCG(1, 2))
	for _, kind := range []string{"smallint", "integer", "bigint", "decimal(4,2)", "decimal(9,3)", "decimal(18,2)", "decimal(38,4)"} {
		most := map[string]int64{"smallint": 30000, "integer": 2e9, "bigint": 4e18, "decimal(4,2)": 99, "decimal(9,3)": 999999, "decimal(18,2)": 1e15, "decimal(38,4)": 4e18}[kind]
		var rows []string
		for range 12000 {
			rows = append(rows, fmt.Sprintf("(%d)", r.Int64N(most)-most/3))
		}
		short, ok := averaged(strings.ToUpper(kind))
		if !ok {
			t.Fatal(kind)
		}
		var groups, wrong int
		query := fmt.Sprintf(`select count(*), count(*) filter (where a <> b) from (select avg(x) as a, %s(sum(x)::varchar, count(x), %t) as b
			from (select x::%s / 1 as y, x::%s as x, row_number() over () as n from (values %s) v(x)) group by (sqrt(n) * 40)::int)`, averageName, short, kind, kind, strings.Join(rows, ","))
		if err := e.db.QueryRow(query).Scan(&groups, &wrong); err != nil {
			t.Fatal(err)
		}
		if wrong > 0 || groups < 1000 {
			t.Errorf("%s: %d of %d averages differ", kind, wrong, groups)
		}
	}
}
