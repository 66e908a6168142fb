package main

import (
	"os"
	"path/filepath"
	"testing"
)

// A product or a sum of decimals with more than 18 digits is exact, and a query without one keeps its 64 bits.
func TestDecimalOverflow(t *testing.T) {
	d := newDatabase(t)
	d.add(t, "money", "select 125000000.50::decimal(18,2) as price, 1.0852::decimal(18,4) as fx, 0.1925::decimal(18,4) as tax, 9000000000000000.00::decimal(18,2) as debt")
	for _, c := range []struct {
		expression string
		threads    int // 0 is a part
		want, kind string
	}{
		{"price * fx", 1, "135650000.542600", "DECIMAL(18,6)"},
		{"price * fx * (1 + tax)", 1, "161762625.6470505000", "DECIMAL(38,10)"},
		{"debt + debt", 1, "18000000000000000.00", "DECIMAL(38,2)"},
		{"debt - tax", 1, "8999999999999999.8075", "DECIMAL(38,4)"},
		{"sum(price * fx * (1 + tax))", 0, "161762625.6470505000", "DECIMAL(38,10)"},
		{"round(price * fx * (1 + tax), 2)", 0, "161762625.65", "DECIMAL(18,2)"},
		{"price * fx * (1 + tax)", 0, "", ""},
	} {
		e, err := open(request{SQL: "select " + c.expression + " as x from 'money'", Folder: t.TempDir(), Memory: 1 << 28})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := e.parse(); err != nil {
			t.Fatal(err)
		}
		a, err := e.run(t.Context(), inputs{Tables: d.tables, Out: "rows.csv", Threads: c.threads})
		e.close()
		rows, _ := os.ReadFile(filepath.Join(e.ask.Folder, "rows.csv"))
		switch {
		case c.want == "" && err == nil:
			t.Errorf("%s: a part has %v, which the other parts do not have", c.expression, a.Columns)
		case c.want != "" && (err != nil || string(rows) != "x\n"+c.want+"\n" || a.Columns[0].Type != c.kind):
			t.Errorf("%s: %q %v %v, want %s as %s", c.expression, rows, a, err, c.want, c.kind)
		}
	}
}
