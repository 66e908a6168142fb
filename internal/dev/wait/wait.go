package wait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Mark begins the message of a test that failed only because it ran out of time. The command testrun looks for it.
const Mark = "[out of time]"

// Patience is the default time limit. It is generous, since only a test that fails waits that long.
const Patience = 3 * time.Minute

// A condition is checked often at first, and at least every maxPause later on.
const (
	minPause = time.Millisecond
	maxPause = 50 * time.Millisecond
)

// Limit says how long to wait, and how the test fails afterwards. The zero value waits for [Patience], and fails with [Mark].
type Limit struct {
	time   time.Duration
	strict bool
}

// Strict is the limit for data that must be there. Its failure is a wrong result, and the test is not run again.
var Strict = Limit{strict: true}

// Within returns a limit of d that fails with [Mark].
func Within(d time.Duration) Limit { return Limit{time: d} }

// Within returns l with a time limit of d.
func (l Limit) Within(d time.Duration) Limit {
	l.time = d
	return l
}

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
		case l.strict:
			t.Fatalf("still wrong after %v: %s", l.time, why())
		default:
			Expired(t, "waited %v: %s", l.time, why())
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
		Expired(t, "waited %v: %s", Patience, what)
	}
	return v
}

// NoError ends the test if err is not nil. If err says that a deadline passed, the test ran out of time.
// So do not use it for a call that waits for data, such as the next event of a watch.
func NoError(t testing.TB, err error) {
	t.Helper()
	var timeout interface{ Timeout() bool }
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		Expired(t, "%v", err)
	case err != nil:
		t.Fatal(err)
	}
}

// Expired ends a test that ran out of time by a limit of its own, such as a case of a select statement.
// If the test has failed before, the message has no [Mark], because time was not its only trouble.
func Expired(t testing.TB, format string, args ...any) {
	t.Helper()
	if !t.Failed() {
		format = Mark + " " + format
	}
	t.Fatalf(format, args...)
}
