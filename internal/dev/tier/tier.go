package tier

import (
	"os"
	"testing"
)

// Variable is the environment variable that selects the second tier, if it is not empty.
const Variable = "CHORUS_E2E"

// LeftOut is the reason that the first tier gives when it skips a test of the second.
const LeftOut = "runs in `make e2e`, or with " + Variable + "=1"

func selected() bool { return os.Getenv(Variable) != "" }

// Real marks a test that needs processes, a browser, a ring on the real clock, or a bound on real time. The first tier skips it.
// The function TestX itself must call it, so that package scan finds it.
func Real(t *testing.T) {
	t.Helper()
	if !selected() {
		t.Skip(LeftOut)
	}
}

// Long marks a test that holds on a busy machine, but computes too long for the first tier, which skips it. Prefer [Size].
func Long(t *testing.T) {
	t.Helper()
	Real(t)
}

// Size returns few in the first tier, and full in the second. A test that uses it runs in both: directly, or through functions and
// variables of its package's test files, but not through methods. With -short it is up to the test to do still less.
func Size[T any](few, full T) T {
	if selected() {
		return full
	}
	return few
}

// Require fails a test of the first tier. Helpers call it before they start a process or build a program. Benchmarks may do both.
func Require(t testing.TB) {
	t.Helper()
	if _, isTest := t.(*testing.T); isTest && !selected() {
		t.Fatal("the first tier starts no process and builds no program: begin the test with tier.Real(t)")
	}
}
