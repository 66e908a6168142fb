package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// parse returns what DuckDB and this program make of a query, without running it.
func parse(t *testing.T, sql string) (needs, error) {
	t.Helper()
	e, err := open(request{SQL: sql})
	if err != nil {
		t.Fatal(err)
	}
	defer e.close()
	return e.parse()
}

func TestNeeds(t *testing.T) {
	for _, c := range []struct {
		sql, files, columns string
		all                 bool
	}{
		{"select region, sum(amount) from 'sales/*.csv' group by region", "sales/*.csv", "amount region", false},
		{"select * from 'a.csv' where x > 1 limit 3", "a.csv", "x", false},
		{"select * from 'a.csv' order by 2", "a.csv", "", true},
		{"select * from 'a.csv' order by all", "a.csv", "", true},
		{"select max(columns(*)) from 'a.csv'", "a.csv", "", true},
		{"select max(b) from (select * from 'a.csv') t(a, b)", "a.csv", "b", true},
		{"select max(t) from 'a.csv' t", "a.csv", "t", true},
		{"from 'a.csv' natural join 'b.csv'", "a.csv b.csv", "", true},
		{"from 'a.csv' join 'b.csv' using (id)", "a.csv b.csv", "id", false},
		{"with x as (from 'a.csv' select a) select count(*) from x, \"X\" y", "a.csv", "a", false},
		{"describe from 'a.csv'", "a.csv", "", false},
		{"select (select max(Amount) from 'b.csv') -- from 'c.csv'", "b.csv", "amount", false},
		{"select 'é', a from 'é.csv'", "é.csv", "a", false},
		{"select sum(x) over (partition by y) from range(3) t(x)", "", "x y", true},
	} {
		n, err := parse(t, c.sql)
		if err != nil || strings.Join(n.Files, " ") != c.files || strings.Join(n.Columns, " ") != c.columns || n.All != c.all {
			t.Errorf("%s: %+v %v", c.sql, n, err)
		}
	}
}

// What writes or reaches outside is refused by its name before anything runs.
func TestRefused(t *testing.T) {
	for sql, want := range map[string]string{
		"create table a as select 1":                     "create is not a query",
		"copy (select 1) to 'x'":                         "copy is not a query",
		"attach 'x.db'":                                  "attach is not a query",
		"set threads = 4":                                "set is not a query",
		"pragma version":                                 "pragma is not a query",
		"select * from read_csv('x.csv')":                "read_csv is not available",
		"select (select max(content) from read_text(a))": "read_text is not available",
		"from glob('*')":                                 "glob is not available",
		"from query('drop table x')":                     "query is not available",
		"from enable_logging()":                          "enable_logging is not available",
		"from sales.csv":                                 "there is no table sales.csv",
		"select 1; drop table x":                         "not a query",
		"select 1; select 2":                             "2 statements",
		"pivot 'a' on b using sum(c)":                    "pivot needs its values",
		"selec 1":                                        "syntax error",
		"":                                               "0 statements",
	} {
		_, err := parse(t, sql)
		var f *failure
		if !errors.As(err, &f) || !strings.Contains(f.Text, want) || !slices.Contains([]string{"refused", "question"}, f.Kind) {
			t.Errorf("%s: %v, want %s", sql, err, want)
		}
	}
}

// If a query came past examine, DuckDB's settings would still keep it from other files.
func TestReadsNothingElse(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret.txt")
	if err := os.WriteFile(secret, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		"select content from read_text(" + literal(secret) + ")",
		"from " + literal(secret),
		"select * from glob(" + literal(filepath.Dir(secret)+"/*") + ")",
	} {
		folder := t.TempDir()
		e, err := open(request{SQL: sql, Folder: folder, Memory: 1 << 28})
		if err != nil {
			t.Fatal(err)
		}
		a, err := e.run(t.Context(), inputs{Out: "rows.csv"})
		rows, _ := os.ReadFile(filepath.Join(folder, "rows.csv"))
		if err == nil && a.Rows > 0 || strings.Contains(string(rows), "secret") {
			t.Errorf("%s: %s", sql, rows)
		}
		e.close()
	}
}
