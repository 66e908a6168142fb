package scan

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTests(t *testing.T) {
	dir := t.TempDir()
	for name, source := range map[string]string{
		"a_test.go": `var rounds = flag.Int("rounds", tier.Size(1, 9), "")
			func start() { exec.Command("sh"); start() }
			func TestMain(m *testing.M) { start() }
			func TestLong(t *testing.T) { tier.Long(t) }
			func TestSized(t *testing.T) { virtual(t, sized) }`,
		"b_test.go": `func sized(t *testing.T) { use(*rounds) }
			func TestReal(t *testing.T) { tier.Real(t); start(); sized(t) }
			func TestUnmarked(t *testing.T) { start() }
			func TestNamesakes(t *testing.T) { rounds := 1; use(rounds, x.start, config{start: 1}) }`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("package p\n"+source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tests, err := Tests(dir)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, test := range tests {
		got = append(got, fmt.Sprintf("%s real=%t long=%t exec=%t", test.Name, test.Real, test.Long, test.Uses["exec.Command"]))
	}
	if diff := cmp.Diff([]string{
		"TestLong real=false long=true exec=false",
		"TestNamesakes real=false long=false exec=false",
		"TestReal real=true long=false exec=true",
		"TestSized real=false long=true exec=false",
		"TestUnmarked real=false long=false exec=true",
	}, got); diff != "" {
		t.Error(diff)
	}
}
