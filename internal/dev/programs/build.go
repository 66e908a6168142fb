package programs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// Peer returns the absolute path of the program peer: $CHORUS_PEER, or else bin/tests/peer, which it brings up to date.
// No peer-sql may lie beside it, since peer would use that one in the tests that need another engine, or none.
func Peer(t testing.TB) string {
	t.Helper()
	tier.Require(t)
	if path := os.Getenv("CHORUS_PEER"); path != "" {
		return path
	}
	return Build(t, "peer", "./cmd/peer")
}

// Build returns the absolute path of a program, bin/tests/NAME, which it builds in the root of the checkout. The arguments are flags
// of `go build` and a package. One name must always have the same arguments.
func Build(t testing.TB, name string, args ...string) string {
	t.Helper()
	return build(t, filepath.Join("tests", name), nil, append([]string{"-ldflags=-s -w"}, args...)...)
}

// Wasm is Build for a module of WebAssembly.
func Wasm(t testing.TB, name string, args ...string) string {
	t.Helper()
	return build(t, filepath.Join("tests", name), []string{"GOOS=wasip1", "GOARCH=wasm"}, args...)
}

// builds holds a func() error for each path, which builds it once in this process.
var builds sync.Map

// build runs `go build`, which does not link a file again that is up to date. So the tests of all packages share one.
func build(t testing.TB, name string, env []string, args ...string) string {
	t.Helper()
	tier.Require(t)
	root := checkout(t)
	path := filepath.Join(root, "bin", name)
	once, _ := builds.LoadOrStore(path, sync.OnceValue(func() error {
		cmd := exec.Command("go", slices.Concat([]string{"build", "-o", path}, args)...)
		cmd.Dir, cmd.Env = root, append(os.Environ(), env...)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", name, err, out)
		}
		return nil
	}))
	if err := once.(func() error)(); err != nil {
		t.Fatal(err)
	}
	return path
}

// Env returns the variables that a program needs of the test's environment, as NAME=VALUE. With `make cover` they tell it where to
// write its coverage.
func Env() []string {
	env := []string{"TMPDIR=" + os.TempDir(), "PATH=" + os.Getenv("PATH")}
	if Covered() {
		env = append(env, "GOCOVERDIR="+os.Getenv("CHORUS_COVER"))
	}
	return env
}

// Covered reports whether `make cover` runs the test.
func Covered() bool { return os.Getenv("CHORUS_COVER") != "" }
