package programs

import (
	"os"
	"path/filepath"
	"testing"
)

// SQL returns the absolute path of peer-sql: $CHORUS_SQL, or bin/peer-sql.
func SQL(t testing.TB) string {
	t.Helper()
	return find(t, "CHORUS_SQL", "peer-sql", "")
}

// Release returns the absolute path of the program peer as of an earlier commit. It is COMMIT/peer in the folder $CHORUS_RELEASES,
// or in bin/releases. RELEASES in the Makefile lists the commits.
func Release(t testing.TB, commit string) string {
	t.Helper()
	return find(t, "CHORUS_RELEASES", "releases", filepath.Join(commit, "peer"))
}

// find returns the file below the place that a variable names, or else below bin/TARGET, which `make TARGET` builds.
func find(t testing.TB, variable, target, below string) string {
	t.Helper()
	place := os.Getenv(variable)
	required := place != ""
	if !required {
		place = filepath.Join(checkout(t), "bin", target)
	}
	path := filepath.Join(place, below)
	if !filepath.IsAbs(path) {
		t.Fatalf("%s is %q, and must be an absolute path", variable, place)
	}
	switch _, err := os.Stat(path); {
	case err != nil && required:
		t.Fatalf("%s is set, but: %v", variable, err)
	case err != nil:
		t.Skipf("needs %s: make %s", path, target)
	}
	return path
}

// checkout returns the root of the checkout in which the test runs. The test's own module may lie below it.
func checkout(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "ARCHITECTURE.md")); err == nil {
			return dir
		}
	}
	t.Fatalf("the test does not run in a checkout (%v)", err)
	return ""
}
