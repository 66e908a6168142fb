package main

import (
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
)

// Whatever a query looks like, it has no plan, or the same rows by it. Questions that end with `order by all` have them in the
// same order.
func TestForms(t *testing.T) {
	text, err := os.ReadFile("testdata/forms.sql")
	if err != nil {
		t.Fatal(err)
	}
	d := odd(t, rand.New(rand.NewPCG(7, 1)))
	plans := 0
	for query := range strings.SplitSeq(strings.TrimSpace(string(text)), ";\n") {
		query = strings.TrimSuffix(query, ";")
		if _, err := d.columns(t.Context(), query); err != nil {
			t.Errorf("%s: %v", query, err)
			continue
		}
		p, err := d.planned(t, query)
		if why := noPlan(""); err != nil && !errors.As(err, &why) {
			t.Errorf("%s: %v", query, err)
		}
		if err != nil {
			t.Logf("%s\n%v", query, err)
			continue
		}
		plans++
		t.Logf("%s\n%s\n%s", query, p.Part, p.Join)
		d.compare(t, query, p, strings.HasSuffix(query, "order by all"), 1, 4)
	}
	if plans < 30 {
		t.Errorf("only %d have a plan", plans)
	}
}
