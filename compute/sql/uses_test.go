package sql

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// ordinary returns a folder with files that have nothing wrong with them.
func ordinary(t *testing.T) copier {
	c := newCopier(t)
	for name, content := range map[string]string{
		"nested.jsonl": `{"o":{"a":1},"s":"x"}` + "\n" + `{"o":null,"s":"y"}` + "\n",
		"prices.jsonl": `{"v":"100"}` + "\n" + `{"v":"9.50"}` + "\n",
		"times.csv":    "t,took,short,day\n21:30,48:00:00,9:00:00,2024.01.15\n09:05,25:10:00,30:00:00,2023.12.31\n",
		"zones.csv":    "k,t\na,2024-01-15T11:30:00.123456789+02:00\nb,2024-01-15T10:00:00.123456789+01:00\nc,2024-01-15T09:45:00.123456789+00:00\n",
		"header.csv":   "k,v\n",
		"blank.csv":    "k,v\na,\n",
	} {
		if err := os.WriteFile(filepath.Join(c.folder, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestOrdinaryQueriesAreAnswered(t *testing.T) {
	tier.Real(t)
	c := ordinary(t)
	for query, want := range map[string]string{
		"select count(v) from (select o as v from 'nested.jsonl' union all select s from 'nested.jsonl') where v like 'y'": "1",
		"select length(coalesce(o, s)) from 'nested.jsonl' where s = 'y'":                                                  "1",
		"select v from 'prices.jsonl' group by v order by v limit 1":                                                       "9.50",
		"select min(t) from 'times.csv' where t like '%:%' and t > '08:00'":                                                "09:05",
		"select max(took), max(t::interval) from 'times.csv'":                                                              "48:00:00,21:30:00",
		"select day from 'times.csv' where day >= '2024.01.01'":                                                            "2024.01.15",
		"select sum(v), count(*) from 'header.csv'":                                                                        ",0",
		"select avg(v), sum(coalesce(v, 0)) from 'blank.csv'":                                                              ",0",
		"select count(*) from 'blank.csv' where v >= '2024-01-01'":                                                         "0",

		// The alphabet would be wrong for these.
		"select max(ltrim(took, '4')) from 'times.csv'":                                       "refused took",
		"select max(took) from 'times.csv' full join (select '9:00:00' as took) using (took)": "refused took",
		"select max(short) from 'times.csv'":                                                  "refused short",
		"select count(*) from 'times.csv' where took > '9:00:00'":                             "refused took",
		"select max(coalesce(took, '9:00:00')) from 'times.csv'":                              "refused took",
		"select max(t) from 'zones.csv' where t like '2024%'":                                 "refused t",
	} {
		c.want(query, tabular.Options{}, want)
	}
}

func TestCopyKeepsAlphabeticalOrder(t *testing.T) {
	tier.Real(t)
	c := ordinary(t)
	c.keep(Ask(t.Context(), c.newQuery("select took, short, coalesce(took, short) as either from 'times.csv' where short <> ''", "parquet")))
	c.want("select max(either) from 'copy.parquet'", tabular.Options{}, "refused either")
	c.keep(Ask(t.Context(), c.newQuery("from 'times.csv'", "parquet")))
	c.want("select max(took) from 'copy.parquet'", tabular.Options{}, "48:00:00")
	c.want("select max(short) from 'copy.parquet'", tabular.Options{}, "refused short")
}

func TestFieldsTellWhatCellsAre(t *testing.T) {
	tier.Real(t)
	c := ordinary(t)
	type row struct {
		T, Day, O string
		Price     float64
	}
	var got []row
	query := "select t, day, o, v as price from 'times.csv' positional join 'nested.jsonl' positional join 'prices.jsonl' limit 1"
	for r, err := range Query[row](t.Context(), c.newQuery(query, "")) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, r)
	}
	if want := []row{{"21:30", "2024.01.15", `{"a":1}`, 100}}; !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
