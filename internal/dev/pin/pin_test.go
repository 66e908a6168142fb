package pin

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder takes the failures of Lines.
type recorder struct {
	testing.TB
	said []string
}

func (r *recorder) Helper() {}
func (r *recorder) Errorf(format string, a ...any) {
	r.said = append(r.said, fmt.Sprintf(format, a...))
}

func TestLines(t *testing.T) {
	golden := filepath.Join(t.TempDir(), "golden.txt")
	Lines(t, golden, []string{"b", "a"}, true)

	for _, c := range []struct {
		offered []string
		want    []string // one for each failure
	}{
		{[]string{"a", "b"}, nil},
		{[]string{"a"}, []string{"rely on it: b"}},
		{[]string{"a", "b", "c"}, []string{`lacks 1 lines, such as "c"`}},
	} {
		r := &recorder{TB: t}
		Lines(r, golden, c.offered, false)
		if len(r.said) != len(c.want) {
			t.Fatalf("%v: %q", c.offered, r.said)
		}
		for i := range c.want {
			if !strings.Contains(r.said[i], c.want[i]) {
				t.Errorf("%v: %q, want %q", c.offered, r.said[i], c.want[i])
			}
		}
	}

	// Rewriting adds, and never forgets.
	r := &recorder{TB: t}
	Lines(r, golden, []string{"a", "c"}, true)
	if b, err := os.ReadFile(golden); err != nil || string(b) != "a\nb\nc\n" || len(r.said) != 1 {
		t.Errorf("%q, %v, %q", b, err, r.said)
	}
}
