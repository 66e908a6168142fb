package wait

import (
	"fmt"
	"testing"
	"time"
)

// Patience is the default time limit. It is generous, since only a test that fails waits that long.
const Patience = 3 * time.Minute

// A condition is checked often at first, and at least every maxPause later on.
const (
	minPause = time.Millisecond
	maxPause = 50 * time.Millisecond
)

// Limit says how long to wait. The zero value waits for [Patience].
type Limit struct{ time time.Duration }

// Within returns a limit of d.
func Within(d time.Duration) Limit { return Limit{time: d} }

// For waits until holds returns true. The text what names the condition.
func (l Limit) For(t testing.TB, what string, holds func() bool) {
	t.Helper()
	l.Holds(t, holds, func() string { return what })
}

// Until waits until check returns nil. A failure shows the last error.
func (l Limit) Until(t testing.TB, what string, check func() error) {
	t.Helper()
	var err error
	l.Holds(t, func() bool { err = check(); return err == nil }, func() string { return fmt.Sprintf("%s: %v", what, err) })
}

// Holds waits until holds returns true. If the time runs out, it calls why for the text of the failure.
func (l Limit) Holds(t testing.TB, holds func() bool, why func() string) {
	t.Helper()
	if l.time == 0 {
		l.time = Patience
	}
	for began := time.Now(); ; {
		// The last check begins after the limit, so that a pause of the whole machine does not fail the test.
		waited := time.Since(began)
		switch {
		case holds():
			return
		case waited < l.time:
			time.Sleep(min(max(waited/8, minPause), maxPause))
		default:
			t.Fatalf("waited %v: %s", l.time, why())
		}
	}
}

// For is [Limit.For] with the default limit.
func For(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Limit{}.For(t, what, holds)
}

// Until is [Limit.Until] with the default limit.
func Until(t testing.TB, what string, check func() error) {
	t.Helper()
	Limit{}.Until(t, what, check)
}

// Holds is [Limit.Holds] with the default limit.
func Holds(t testing.TB, holds func() bool, why func() string) {
	t.Helper()
	Limit{}.Holds(t, holds, why)
}

// Receive returns the next value of c, or the zero value if c is closed. It waits for [Patience] at most.
func Receive[T any](t testing.TB, what string, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(Patience):
		t.Fatalf("waited %v: %s", Patience, what)
	}
	return v
}

// NoError ends the test if err is not nil.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
