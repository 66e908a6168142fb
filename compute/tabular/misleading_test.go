package tabular

import (
	"strings"
	"testing"
)

// These files would give wrong answers if they were read without an error.
func TestMisleadingSpellingsAreRefused(t *testing.T) {
	for _, c := range []struct {
		text string
		o    Options
		want string
	}{
		{"k;v\na;192.168.100.200\nb;192.168.100.201\n", Options{Decimal: "comma"}, "IP address"},
		{"k,v\na,58.91 DR\n", Options{Types: []string{"v=number"}}, "does not fit"},
		{"k,v,note\na,1.250000e+03,x\nb,-2.500000e-01,y\nTotal,1.249750e+03,\n", Options{}, "total"},
	} {
		table, err := Open(t.Context(), []string{save(t, "f.csv", c.text)}, c.o, "")
		if err == nil {
			err = table.Check(t.Context())
		}
		if err == nil && table.Columns[1].Unread != nil {
			err = table.Columns[1].Unread
		}
		if err == nil || !strings.Contains(strings.ToLower(err.Error()), strings.ToLower(c.want)) {
			t.Errorf("%q: %v, want an error with %q", c.text, err, c.want)
		}
	}
}
