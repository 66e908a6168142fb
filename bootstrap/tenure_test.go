package bootstrap

import (
	"os"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

func TestStays(t *testing.T) {
	const ends = time.Hour
	a, b := chord.PeerID(testID(t, 1)), chord.PeerID(testID(t, 2))
	s := NewStays(ends)
	at := func(d time.Duration) time.Time { return epoch.Add(d) }
	stayed := func(s *Stays, id chord.PeerID, d, want time.Duration) {
		t.Helper()
		if got := s.Of(id, at(d)); got != want {
			t.Errorf("after %v: %v, want %v", d, got, want)
		}
	}
	stayed(s, a, 0, 0)
	s.Came(a, at(0))
	s.Came(a, at(time.Hour)) // no news
	stayed(s, a, 2*time.Hour, 2*time.Hour)
	s.Left(a, at(2*time.Hour))
	stayed(s, a, 3*time.Hour, 2*time.Hour)
	s.Came(a, at(2*time.Hour+6*time.Minute))
	stayed(s, a, 2*time.Hour+6*time.Minute, 66*time.Minute) // ten times over
	s.Left(a, at(4*time.Hour))
	s.Came(a, at(5*time.Hour))
	stayed(s, a, 5*time.Hour, 0)

	// Whoever comes and goes all the time gets nowhere.
	for i := range 100 {
		s.Came(b, at(time.Duration(2*i)*20*time.Second))
		s.Left(b, at(time.Duration(2*i+1)*20*time.Second))
	}
	stayed(s, b, 2*time.Hour, 20*time.Second)
}

func TestStaysAreKept(t *testing.T) {
	h := openHome(t, t.TempDir())
	a, b := chord.PeerID(testID(t, 1)), chord.PeerID(testID(t, 2))
	s := h.Stays(time.Hour, epoch)
	s.Came(a, epoch)
	s.Came(b, epoch)
	s.Left(b, epoch.Add(100*time.Minute))
	if err := h.SaveStays(s, epoch.Add(2*time.Hour)); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		restarted, a, b time.Duration // after the save, and the tenures when they are seen then
	}{
		{time.Minute, 111 * time.Minute, 0},
		{-time.Second, 2 * time.Hour, 0}, // the clock was set back a little
		{time.Hour, 0, 0},
		{-2 * time.Hour, 0, 0}, // it is wrong now, or was
	} {
		now := epoch.Add(2*time.Hour + tt.restarted)
		again := h.Stays(time.Hour, now)
		for id, want := range map[chord.PeerID]time.Duration{a: tt.a, b: tt.b} {
			if again.Came(id, now); again.Of(id, now) != want {
				t.Errorf("restarted after %v: %v, want %v", tt.restarted, again.Of(id, now), want)
			}
		}
	}
	for _, text := range []string{
		"not this", `{"format":2,"at":"2025-11-23T04:00:00Z","peers":[]}`,
		`{"format":1,"at":"2025-11-23T04:00:00Z","peers":[{"id":"x","stayed_ms":5}]}`,
		`{"format":1,"at":"2025-11-23T04:00:00Z","peers":[{"id":"x","stayed_ms":-5}]}`,
	} {
		if err := os.WriteFile(h.Path(StaysFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := h.Stays(time.Hour, epoch).Of(a, epoch); got != 0 {
			t.Errorf("%s: %v", text, got)
		}
	}
}

// The table stays bounded, with those that have been there longest.
func TestStaysAreBounded(t *testing.T) {
	s := NewStays(time.Hour)
	for i := range 3 * maxTenures {
		s.Came(chord.PeerID(rune(i)), epoch.Add(time.Duration(i)*time.Millisecond))
	}
	if len(s.of) > 2*maxTenures {
		t.Errorf("%d stays", len(s.of))
	}
	if s.Of(chord.PeerID(rune(0)), epoch.Add(time.Hour)) != time.Hour {
		t.Error("the first one is forgotten")
	}
}
