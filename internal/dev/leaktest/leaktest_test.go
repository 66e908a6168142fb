package leaktest

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

// A goroutine that takes its time to end is no leak.
func TestFindWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		known := goleak.IgnoreCurrent()
		go time.Sleep(2 * time.Second) // longer than goleak waits
		if err := Find(known); err != nil {
			t.Error(err)
		}
	})
}
