package repair

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

func TestSafeTime(t *testing.T) {
	voter := func(peer string, incarnation uint64) store.Voter {
		return store.Voter{Peer: chord.PeerID(peer), Incarnation: incarnation}
	}
	self, b, c := voter("a", 1), voter("b", 2), voter("c", 3)
	config := store.Config{Epoch: 1, Voters: []store.Voter{self, b, c}}
	now := time.Now()
	var a SafeTimes
	expect := func(what string, c store.Config, want time.Time) {
		t.Helper()
		if got := a.Since(7, c, self, now); !got.Equal(want) {
			t.Errorf("%s: safe time %v, want %v", what, got, want)
		}
	}
	expect("alone", store.Config{Epoch: 1, Voters: []store.Voter{self}}, now)
	expect("nobody was asked", config, time.Time{})
	a.Note(7, config, b.Peer, now.Add(-time.Second))
	a.Note(8, config, c.Peer, now)
	a.Note(7, config, "stranger", now)
	expect("one was not asked", config, time.Time{})
	a.Note(7, config, c.Peer, now.Add(-time.Minute))
	expect("the oldest counts", config, now.Add(-time.Minute))
	a.Note(7, config, c.Peer, now.Add(-time.Millisecond))
	expect("a newer one replaces it", config, now.Add(-time.Second))
	back := store.Config{Epoch: 2, Voters: []store.Voter{self, b, voter("c", 4)}}
	expect("another disk", back, time.Time{})
	a.Note(7, back, c.Peer, now)
	expect("that was asked", back, now.Add(-time.Second))
	expect("no voter", store.Config{Epoch: 3, Voters: []store.Voter{b, c}}, time.Time{})
}
