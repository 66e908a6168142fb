package stream

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A clock that is set while a stream runs does not shift its windows.
func TestClockIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c clock
		off, peers, asked := -2*time.Hour, 5, 0
		now := func() time.Duration {
			machine := func() time.Time { return time.Now().Round(0).Add(off) }
			return c.at(machine, func() (time.Duration, bool) {
				if asked++; peers < 3 {
					return 0, false
				}
				return off, true
			}).Sub(time.Now().Round(0))
		}
		want := func(what string, error time.Duration, comparisons int) {
			t.Helper()
			if got := now(); got != error || asked != comparisons {
				t.Errorf("%s: %v off after %d comparisons, want %v after %d", what, got, asked, error, comparisons)
			}
		}
		want("a clock that is behind", 0, 1)
		time.Sleep(time.Minute)
		want("a minute later", 0, 1)
		off = 0
		want("it was set", 0, 2)
		time.Sleep(clockEvery + time.Second)
		want("much later", 0, 3)
		peers = 1
		time.Sleep(clockEvery + time.Second)
		want("alone", 0, 4)
		off = time.Hour
		want("it was set wrongly, and nobody can tell", time.Hour, 5)
		peers = 5
		time.Sleep(clockSoon + time.Second)
		want("others are back", 0, 6)
	})
}

// Callers share one comparison. It holds no lock while it waits for other peers: that would stop the virtual clock here.
func TestClockIsComparedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c clock
		var callers sync.WaitGroup
		asked := 0
		for range 3 {
			callers.Go(func() {
				got := c.at(time.Now, func() (time.Duration, bool) {
					asked++
					time.Sleep(clockTime)
					return time.Hour, true
				})
				if behind := time.Since(got); behind != time.Hour {
					t.Errorf("the clock was corrected by %v, want an hour", behind)
				}
			})
		}
		callers.Wait()
		if asked != 1 {
			t.Errorf("%d comparisons", asked)
		}
	})
}
