package placement

import (
	"testing"
	"time"
)

// A shard that gets nowhere pauses for longer each time, until it gets on, its
// configuration changes, or the ring does.
func TestBackoffs(t *testing.T) {
	s, now := newBackoffs(), time.Now()
	check := func(what string, epoch uint64, after time.Duration, stuck, due bool) {
		t.Helper()
		if isStuck, isDue := s.due(7, epoch, now.Add(after)); isStuck != stuck || isDue != due {
			t.Errorf("%s, after %v: stuck %t, due %t", what, after, isStuck, isDue)
		}
	}
	check("at first", 1, 0, false, true)
	for _, pause := range []time.Duration{1, 2, 4, 8, 16, 16} {
		s.note(7, 1, false, now)
		check("got nowhere", 1, pause*time.Second-1, true, false)
		check("got nowhere", 1, pause*time.Second, true, true)
	}
	s.endPauses()
	check("the ring changed", 1, 0, true, true)
	s.note(7, 1, false, now)
	check("the ring changed to no avail", 1, 15*time.Second, true, false)
	check("another epoch", 2, 0, false, true)
	check("nothing is left of the last", 1, 0, false, true)
	s.note(7, 2, false, now)
	s.note(7, 2, true, now)
	check("got on", 2, 0, false, true)
}
