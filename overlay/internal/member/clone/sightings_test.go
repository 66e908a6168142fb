package clone

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// A copied home is reported once in a while, and however many identities are claimed to be copied, few
// are remembered.
func TestSightings(t *testing.T) {
	var s sightings
	began := time.Now()
	if len(s.recent(began)) > 0 {
		t.Error("something was seen before the first sighting")
	}
	for i, test := range []struct {
		after time.Duration
		news  bool
	}{{0, true}, {time.Minute, false}, {sightingAge, false}, {3 * sightingAge, true}} {
		if news := s.note("p", Sighting{At: began.Add(test.after)}); news != test.news {
			t.Errorf("sighting %d is news: %t", i, news)
		}
	}
	now := began.Add(3 * sightingAge)
	for i := range 2 * maxSightings {
		s.note(chord.PeerID(fmt.Sprint(i)), Sighting{At: now})
	}
	if list := s.recent(now); len(list) != maxSightings || list["p"].At != now {
		t.Errorf("%d identities are remembered", len(list))
	}
	if list := s.recent(now.Add(sightingAge)); len(list) > 0 {
		t.Errorf("%d sightings are remembered for too long", len(list))
	}
	if !s.note("late", Sighting{At: now.Add(2 * sightingAge)}) || len(s.last) != 1 {
		t.Errorf("old sightings leave no room for a new one: %d", len(s.last))
	}
}
