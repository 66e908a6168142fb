package pin

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// Lines fails for each line of the golden file that is not among offered, which is what the code
// has now. It also fails for a line that the file lacks, unless rewrite is set: then the line is
// added. Lines leave the file by hand alone, so a break is never pinned by accident.
func Lines(t testing.TB, golden string, offered []string, rewrite bool) {
	t.Helper()
	b, err := os.ReadFile(golden)
	if err != nil && (!rewrite || !errors.Is(err, fs.ErrNotExist)) {
		t.Fatal(err)
	}
	pinned := strings.FieldsFunc(string(b), func(r rune) bool { return r == '\n' })
	for _, line := range pinned {
		if !slices.Contains(offered, line) {
			t.Errorf("gone, though programs may rely on it: %s", line)
		}
	}
	fresh := slices.DeleteFunc(slices.Clone(offered), func(line string) bool { return slices.Contains(pinned, line) })
	switch {
	case len(fresh) == 0:
	case !rewrite:
		t.Errorf("%s lacks %d lines, such as %q: run this test with -rewrite to add them", golden, len(fresh), fresh[0])
	default:
		all := append(pinned, fresh...)
		slices.Sort(all)
		if err := os.WriteFile(golden, []byte(strings.Join(slices.Compact(all), "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
