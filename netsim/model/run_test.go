package model

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestRunLookups(t *testing.T) {
	rep, err := Run(t.Context(), Settings{Peers: 40, Seed: 1, Positions: 4, Duration: 20 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	b, _ := json.Marshal(rep)
	t.Logf("%s", b)
	l := rep.Lookups
	if l.N < 500 || l.Failed != 0 || l.WrongOwner != 0 || l.OneHop < 0.995 {
		t.Errorf("lookups in a calm ring: %+v", l)
	}
}

func TestRunRepeats(t *testing.T) {
	s := Settings{Peers: 20, Seed: 7, Positions: 2, Churn: 20 * time.Second, Loss: 0.02, Duration: 20 * time.Second}
	a, err := Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	b, err := Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	a.WallS, a.RSSMiB, b.WallS, b.RSSMiB = 0, 0, 0, 0
	x, _ := json.Marshal(a)
	y, _ := json.Marshal(b)
	if string(x) != string(y) {
		t.Errorf("one seed, two runs:\n%s\n%s", x, y)
	}
}

// TestRunStops ends the context in the middle of a virtual second that has a million
// lookups, or while the peers of a large ring are made to stand.
func TestRunStops(t *testing.T) {
	tier.Real(t)
	for _, s := range []Settings{
		{Peers: 4, Formed: true, Lookups: MaxLookups, Duration: time.Hour},
		{Peers: 50_000, Formed: true},
		{Peers: 4, Formed: true, Keys: MaxKeys},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		start := time.Now()
		_, err := Run(ctx, s)
		cancel()
		if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took > 20*time.Second {
			t.Errorf("%d peers, %v lookups a second, %d keys: %v after %v", s.Peers, s.Lookups, s.Keys, err, took)
		}
	}
}

func TestSplitHeals(t *testing.T) {
	splits := []struct{ peers, rings int }{{24, 2}, {40, 4}}
	for _, c := range tier.Size(splits[:1], splits) {
		rep, err := Run(t.Context(), Settings{
			Peers: c.peers, Rings: c.rings, Seed: 3, Positions: 4, Lookups: 5,
			Split: 2 * time.Minute, Churn: 20 * time.Minute, Duration: 3 * time.Minute,
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%d rings: healed in %.1f s with %.0f KB a peer", c.rings, rep.HealS, rep.HealBytes/1000)
		if rep.HealS < 0 || rep.HealS > 30 {
			t.Errorf("%d rings healed in %v s", c.rings, rep.HealS)
		}
		if rep.WrongHealed != 0 {
			t.Errorf("%d lookups named a wrong owner after that", rep.WrongHealed)
		}
	}
}

// TestKilledAndSplitHeals counts from the end of the split alone, though peers were killed
// when it began.
func TestKilledAndSplitHeals(t *testing.T) {
	const split = 20 * time.Second
	rep, err := Run(t.Context(), Settings{Peers: 40, Seed: 1, Formed: true, Lookups: 5, Kill: 0.2, Split: split, Duration: 3 * split})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("healed in %.1f s with %.0f KB a peer", rep.HealS, rep.HealBytes/1000)
	if rep.HealS <= 0 || rep.HealS >= split.Seconds() {
		t.Errorf("healed in %v s", rep.HealS)
	}
}

func TestFingersOnly(t *testing.T) {
	rep, err := Run(t.Context(), Settings{Peers: 64, Seed: 1, Positions: 2, FingersOnly: true, Duration: 60 * time.Second, Lookups: 20})
	if err != nil {
		t.Fatal(err)
	}
	b, _ := json.Marshal(rep)
	t.Logf("%s", b)
	if l := rep.Lookups; l.Failed != 0 || l.WrongOwner != 0 || l.MeanHops > 5 {
		t.Errorf("lookups by fingers: %+v", l)
	}
}

// TestKeysSpread has peers join one after another: they choose their positions as well
// as if each knew all before it, which is far better than chance.
func TestKeysSpread(t *testing.T) {
	var load [2]float64
	for i, formed := range []bool{false, true} {
		rep, err := Run(t.Context(), Settings{Peers: 24, Seed: 1, Keys: 20_000, Formed: formed, PlainChord: formed})
		if err != nil {
			t.Fatal(err)
		}
		load[i] = rep.LoadMax
		if rep.PlainChord != nil && rep.LoadMax > rep.PlainChord.LoadMax {
			t.Errorf("the fullest peer holds %.2f of the mean, in plain Chord %.2f", rep.LoadMax, rep.PlainChord.LoadMax)
		}
	}
	if load[0] != load[1] {
		t.Errorf("the fullest peer holds %.3f of the mean, by exact knowledge %.3f", load[0], load[1])
	}
}
