package wait

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// recorder keeps the message of a failure, which would fail a real test.
type recorder struct {
	testing.TB
	said string
}

func (r *recorder) Error(args ...any) { r.said += fmt.Sprint(args...) }
func (r *recorder) Fatal(args ...any) { r.Fatalf("%s", fmt.Sprint(args...)) }

func (r *recorder) Fatalf(format string, args ...any) {
	r.said += fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestWaits(t *testing.T) {
	never := func() bool { return false }
	lost := func() error { return errors.New("not found") }
	for _, tt := range []struct {
		name string
		wait func(t testing.TB)
		took time.Duration
		said string
	}{
		{"at once", func(t testing.TB) { For(t, "x", func() bool { return true }) }, 0, ""},
		{"later", func(t testing.TB) {
			began := time.Now()
			For(t, "x", func() bool { return time.Since(began) >= time.Minute })
		}, time.Minute, ""},
		{"a check that outlasts the limit is followed by another", func(t testing.TB) {
			checks := 0
			For(t, "x", func() bool { time.Sleep(time.Hour); checks++; return checks == 2 })
		}, 2 * time.Hour, ""},
		{"never", func(t testing.TB) { For(t, "a leader", never) }, Patience, "waited 3m0s: a leader"},
		{"own limit", func(t testing.TB) { Within(time.Second).Until(t, "get", lost) }, time.Second, "waited 1s: get: not found"},
		{"silent channel", func(t testing.TB) { Receive(t, "x", make(chan int)) }, Patience, "waited 3m0s: x"},
		{"channel", func(t testing.TB) { t.Error(Receive(t, "x", time.After(time.Second)).Second()) }, time.Second, "1"},
		{"no error", func(t testing.TB) { NoError(t, nil) }, 0, ""},
		{"error", func(t testing.TB) { NoError(t, lost()) }, 0, "not found"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, began, done := &recorder{TB: t}, time.Now(), make(chan struct{})
				go func() {
					defer close(done)
					tt.wait(r)
				}()
				<-done
				if took := time.Since(began); r.said != tt.said || took < tt.took || took > tt.took+maxPause {
					t.Errorf("said %q after %v, want %q after %v", r.said, took, tt.said, tt.took)
				}
			})
		})
	}
}
