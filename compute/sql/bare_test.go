package sql

import "testing"

func TestBare(t *testing.T) {
	for text, want := range map[string]string{
		"-- totals\nselect 1; -- done":         "select 1",
		"/* a /* b */ c */ select 1 ;; /**/\n": "select 1",
		"\ufeffselect 1 -- one\n, 2;\r\n":      "select 1 -- one\n, 2",
		"select 'it''s -- ;' -- it's":          "select 'it''s -- ;'",
		`select 1 as "a--;";`:                  `select 1 as "a--;"`,
		`select e'\'--''\\' -- x`:              `select e'\'--''\\'`,
		`select date'\' -- x`:                  `select date'\'`,
		"select $a$ -- $$; $a$, a$b$ -- x":     "select $a$ -- $$; $a$, a$b$",
		"select 1; select 2;":                  "select 1; select 2",
		"select 'open; -- x":                   "select 'open; -- x",
		"select 1 /* open":                     "select 1 /* open",
		"-- nothing":                           "",
		"$":                                    "$",
	} {
		if got := Bare(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
