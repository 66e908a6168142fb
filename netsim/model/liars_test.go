package model

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// Peers that lie mislead lookups that believe whoever they ask, and hardly any that do not.
func TestLiars(t *testing.T) {
	tier.Long(t)
	run := func(s Settings) LookupReport {
		t.Helper()
		s.Peers, s.Seed, s.Positions, s.Liars, s.Duration = 80, 1, 4, 0.2, 20*time.Second
		rep, err := Run(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		l := rep.Lookups
		t.Logf("%d liars, %d Sybils, wary %v, fingers only %v: %.4f right, %d past a silent owner, %.1f messages", rep.Liars, rep.Sybils, s.Wary, s.FingersOnly, l.Right, l.Bypassed, float64(l.Messages)/float64(l.N))
		if rep.Liars != 16 || l.N < 500 || l.Bypassed == 0 || l.Abandoned != 0 {
			t.Errorf("%+v", rep)
		}
		return l
	}
	if l := run(Settings{FingersOnly: true}); l.Right > 0.9 {
		t.Errorf("the lies mislead nobody: %.4f right", l.Right)
	}
	for _, s := range []Settings{{Wary: true}, {Wary: true, FingersOnly: true}, {Wary: true, Sybils: 20}} {
		if l := run(s); l.Right < 0.99 {
			t.Errorf("%.4f right", l.Right)
		}
	}
}

// Lookups that believe nobody alone find their way among peers that die and come, too.
func TestWary(t *testing.T) {
	for _, s := range []Settings{
		{Peers: 60, Churn: 2 * time.Minute, FingersOnly: true},
		{Peers: 60, Kill: 0.5, SuccessorPeers: 20},
	} {
		s.Seed, s.Positions, s.Wary, s.Duration = 1, 4, true, 20*time.Second
		rep, err := Run(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		if l := rep.Lookups; l.N < 500 || l.Failed != 0 || l.Right < 0.995 {
			t.Errorf("%+v", l)
		}
	}
}

// Who knows the whole ring asks its owner alone, though it would believe no other peer.
func TestWaryOneHop(t *testing.T) {
	rep, err := Run(t.Context(), Settings{Peers: 60, Seed: 1, Positions: 4, Formed: true, Wary: true, Duration: 20 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if l := rep.Lookups; l.N < 500 || l.Right < 1 || l.OneHop < 0.99 || float64(l.Messages) > 2.1*float64(l.N) {
		t.Errorf("%+v", l)
	}
}

// A lookup that believes nobody alone asks an owner again whose first answer was lost, or came too
// late: a peer on a busy machine is not dead.
func TestWaryAsksTwice(t *testing.T) {
	for _, table := range []int{0, -1} {
		x := &experiment{
			World: NewWorld(chord.Config{TableSize: table, Wary: true}, 1),
			s:     Settings{Peers: 60, Positions: 4, FingersOnly: table < 0, Formed: true}.withDefaults(), rep: &Report{}, keys: rand.New(rand.NewPCG(1, 2)),
		}
		if err := x.form(t.Context()); err != nil {
			t.Fatal(err)
		}
		dropped := make(map[chord.ID]bool)
		x.Tamper = func(_ *Peer, m *chord.Message) bool {
			for _, id := range m.Finds {
				if m.To == x.owners.of(id) && !dropped[id] {
					dropped[id] = true
					return false
				}
			}
			return true
		}
		lookups := 0
		x.OnLookup = func(_ *Peer, res chord.LookupResult) {
			lookups++
			if owner := x.owners.of(res.Target); res.Err != nil || res.Owner.ID != owner {
				t.Errorf("table of %d: found %s, not %s: %v", table, res.Owner.ID, owner, res.Err)
			}
		}
		for range 50 {
			x.Lookup(x.pick(1)[0], x.target())
			x.let(t, 5*time.Second)
		}
		if lookups < 50 || len(dropped) < 40 {
			t.Errorf("%d lookups, of which %d lost a request", lookups, len(dropped))
		}
	}
}
