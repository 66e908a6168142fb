package ring

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// A peer that comes back into view is counted by what has brought it back.
func TestHealerCounts(t *testing.T) {
	r := newHealer(nil)
	old := time.Now().Add(-2 * triedLasts)
	r.tried["memory"] = attempt{by: ByMemory, at: time.Now()}
	r.tried["kademlia"] = attempt{by: ByKademlia, at: time.Now()}
	r.tried["hinted long ago"] = attempt{by: ByMemory, at: old}
	r.Update(nil, []chord.PeerID{"memory", "kademlia", "hinted long ago", "new", "back"}, []chord.PeerID{"hinted long ago", "back"})
	if got, want := r.Stats(), [FoundByCount]uint64{ByMemory: 1, ByKademlia: 1, ByRing: 2}; got != want {
		t.Errorf("counted %v, want %v", got, want)
	}
	if len(r.tried) != 0 {
		t.Errorf("%d hints are kept", len(r.tried))
	}
	select {
	case <-r.wake:
		t.Error("a search is wanted though nobody was lost")
	default:
	}
	r.Update([]chord.PeerID{"gone"}, nil, nil)
	if len(r.wake) != 1 {
		t.Error("a loss wants no search")
	}
}

// A loss brings a search soon. A ring that loses somebody every second is not searched all the time.
func TestSearchesInRestlessRing(t *testing.T) {
	now := time.Now()
	s := schedule{pause: searchCalm, next: now.Add(searchCalm)}
	if s.lost(now, false); s.next.After(now.Add(searchFirst)) {
		t.Errorf("the first search comes after %v", s.next.Sub(now))
	}
	searches := 0
	for end := now.Add(time.Hour); now.Before(end); now = now.Add(time.Second) {
		if !now.Before(s.next) {
			s.searched(now, false)
			searches++
		}
		s.lost(now, false)
	}
	if least, most := int(time.Hour/searchCalm), int(2*time.Hour/searchCalm)+10; searches < least || searches > most {
		t.Errorf("%d searches within an hour, want %d to %d", searches, least, most)
	}
	if s.lost(now, true); s.next.After(now.Add(searchAlone)) {
		t.Errorf("a peer that is suddenly alone searches after %v", s.next.Sub(now))
	}
}
