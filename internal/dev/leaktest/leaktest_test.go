package leaktest

import (
	"testing"
	"time"
)

// A goroutine that takes its time to end is no leak.
func TestFindWaits(t *testing.T) {
	go time.Sleep(2 * time.Second) // longer than goleak waits
	if err := Find(); err != nil {
		t.Error(err)
	}
}
