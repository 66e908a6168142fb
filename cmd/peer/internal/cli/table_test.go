package cli

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTable(t *testing.T) {
	var out strings.Builder
	table := NewTable("NAME", "N\t", "NOTE")
	table.Row("élan", 7, "x")
	table.Row("b", 1234, "")
	table.Write(&Console{}, &out)
	want := "" +
		"NAME     N  NOTE\n" +
		"élan     7  x\n" +
		"b     1234\n"
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("table (-want +got):\n%s", diff)
	}
}
