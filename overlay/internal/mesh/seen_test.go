package mesh

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// Comparing views tells which peers are lost, found, and back again.
func TestPeersSeen(t *testing.T) {
	peer := func(id string, seq uint64) chord.Peer {
		return chord.Peer{ID: chord.PeerID(id), Incarnation: 1, Seq: seq, Indexes: []uint32{1}}
	}
	var s PeersSeen
	s.Init()
	look := func(peers ...chord.Peer) string {
		lost, found, back := s.Update(chord.NewView("me", append(peers, peer("me", 1))))
		changed := len(s.Dirty) > 0
		if changed {
			<-s.Dirty
		}
		return fmt.Sprint(lost, found, back, changed, len(s.Present), len(s.Former))
	}
	for i, tt := range []struct{ got, want string }{
		{look(peer("a", 1), peer("b", 1)), "[] [a b] [] true 2 0"},
		{look(peer("a", 1), peer("b", 1)), "[] [] [] false 2 0"},
		{look(peer("a", 1)), "[b] [] [] true 1 1"},
		{look(peer("a", 2)), "[] [a] [] true 1 1"}, // it was away between two looks
		{look(peer("a", 2), peer("b", 1)), "[] [b] [b] true 2 0"},
	} {
		if tt.got != tt.want {
			t.Errorf("look %d: %s, want %s", i, tt.got, tt.want)
		}
	}
}

// A peer is away from the first view that lacks it, also for those who ask before the views are compared.
func TestLostSince(t *testing.T) {
	a, me := chord.Peer{ID: "a", Incarnation: 1, Indexes: []uint32{1}}, chord.Peer{ID: "me", Incarnation: 1, Indexes: []uint32{1}}
	with, without := chord.NewView("me", []chord.Peer{a, me}), chord.NewView("me", []chord.Peer{me})
	var s PeersSeen
	s.Init()
	s.Update(with)
	if p := s.Lost("a", with); p.ID != "a" || !p.Gone.IsZero() {
		t.Errorf("a peer that is there: %+v", p)
	}
	since := s.Lost("a", without).Gone
	s.Update(without)
	if after := s.Lost("a", without).Gone; since.IsZero() || !after.Equal(since) {
		t.Errorf("gone since %v before the views were compared, since %v after", since, after)
	}
	if p := s.Lost("a", with); p.ID != "a" || !p.Gone.IsZero() {
		t.Errorf("a peer that is back: %+v", p)
	}
	s.Update(with)
	if p := s.Lost("a", with); p.ID != "a" || !p.Gone.IsZero() {
		t.Errorf("a peer that came back: %+v", p)
	}
}

// The peers that dropped out of the view are remembered up to a bound.
func TestFormerPeersAreBounded(t *testing.T) {
	var s PeersSeen
	s.Init()
	for i := range 2 * MaxFormer {
		s.Remember(SeenPeer{Peer: chord.Peer{ID: chord.PeerID(fmt.Sprint(i))}})
	}
	const some = 8
	if len(s.Former) != MaxFormer || len(s.Some(some)) != some {
		t.Errorf("%d former peers, %d of them", len(s.Former), len(s.Some(some)))
	}
}

// A peer that is forgotten while it lingers in the view stays forgotten, unless it turns out to live.
func TestRetireInView(t *testing.T) {
	view := func(seq uint64) *chord.View {
		return chord.NewView("me", []chord.Peer{{ID: "b", Incarnation: 1, Seq: seq, Indexes: []uint32{1}}})
	}
	for name, c := range map[string]struct {
		age     time.Duration
		seq     uint64
		retired bool
	}{
		"lingers":    {0, 1, true},
		"stays":      {2 * lingers, 1, false},
		"new record": {0, 2, false},
	} {
		var s PeersSeen
		s.Init()
		s.Update(view(1))
		s.Retire("b")
		s.retired["b"] = s.retired["b"].Add(-c.age)
		s.Update(view(c.seq))
		s.Update(chord.NewView("me", nil))
		if got := s.IsRetired("b"); got != c.retired {
			t.Errorf("%s: retired is %v", name, got)
		}
	}
}
