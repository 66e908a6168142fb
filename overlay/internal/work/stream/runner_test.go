package stream

import (
	"testing"
	"time"
)

// An idle stream saves its mark too, but less often than one that has read events.
func TestSaveDue(t *testing.T) {
	for _, c := range []struct {
		age         time.Duration
		dirty, want bool
	}{{time.Second, true, false}, {10 * time.Second, true, true}, {10 * time.Second, false, false}, {time.Minute, false, true}} {
		r := runner{saved: time.Unix(1000, 0), dirty: c.dirty}
		if got := r.saveDue(r.saved.Add(c.age)); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
