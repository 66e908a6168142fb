package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// roomSituation is a shard of the voters abc in an old ring, as b sees it. All peers are live. zones has a letter for each
// peer of ring, or is empty.
func roomSituation(ring, zones, juniors, tight, small string) *Situation {
	in := func(set string, v Voter) bool { return strings.Contains(set, string(v.Peer)) }
	s := &Situation{
		Self: vs("b")[0], State: State{Config: Config{Epoch: 5, Voters: vs("abc")}}, Proposal: vs(ring), N: 3, Live: anybody,
		Stays: Stays{Ring: 1000 * time.Hour, Trial: 10 * time.Minute, Of: func(v Voter) time.Duration {
			if in(juniors, v) {
				return time.Hour
			}
			return 100 * time.Hour
		}},
		Room: func(v Voter) Fit {
			switch {
			case in(small, v):
				return TooSmall
			case in(tight, v):
				return Tight
			}
			return Fits
		},
	}
	if zones != "" {
		s.Zone = func(v Voter) string { return string(zones[strings.Index(ring, string(v.Peer))]) }
	}
	return s
}

// outcome returns the voters that a plan moves to, or why it moves nothing.
func outcome(p Plan) string {
	if p.Action == Propose && !p.Value.Stable() {
		return names(p.Value.Next)
	}
	return p.Why
}

func TestGiveAway(t *testing.T) {
	for _, c := range []struct{ name, ring, zones, juniors, tight, small, want string }{
		{name: "to the next peer", ring: "abcde", want: "acd"},
		{name: "past peers without room", ring: "abcdef", tight: "d", small: "e", want: "acf"},
		{name: "nobody has room", ring: "abcde", tight: "d", small: "e", want: "no peer that could take its place has room"},
		{name: "nobody else", ring: "abc", want: "the ring has no further peer"},
		{name: "within the zone", ring: "abcde", zones: "xyzxy", want: "ace"},
		{name: "the zone is full", ring: "abcde", zones: "xyzxy", small: "e", want: "no peer that could take its place has room"},
		{name: "alone in the zone", ring: "abcde", zones: "xyzxz", want: "no other peer of its zone can take its place"},
		{name: "to a junior", ring: "abcd", juniors: "d", want: "acd"},
		{name: "elders stay the majority", ring: "abcd", juniors: "cd", want: "the peers that could take its place are too new"},
	} {
		if got := outcome(roomSituation(c.ring, c.zones, c.juniors, c.tight, c.small).GiveAway()); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
	s := roomSituation("abcde", "", "", "", "")
	s.Older = func(v Voter) bool { return v.Peer == "e" }
	if p := s.GiveAway(); p.Action != Rest {
		t.Errorf("beside an older peer: %s", outcome(p))
	}
	for want, change := range map[string]func(*Situation){
		"the ring has fewer voters than replicas": func(s *Situation) { s.N++ },
		"another replica is away":                 func(s *Situation) { s.Gone = func(v Voter) bool { return v.Peer == "a" } },
	} {
		s := roomSituation("abcde", "", "", "", "")
		change(s)
		if got := outcome(s.GiveAway()); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// A free seat goes to a peer with room. Zones count for more, and the shard takes a peer without room before it shrinks.
func TestFreeSeatAndRoom(t *testing.T) {
	for _, c := range []struct{ ring, zones, tight, small, want string }{
		{ring: "abcde", tight: "d", want: "bce"},
		{ring: "abcde", zones: "xyzxy", tight: "d", want: "bcd"},
		{ring: "abcde", zones: "xyzxy", small: "d", want: "bce"},
		{ring: "abcd", small: "d", want: "bcd"},
	} {
		s := roomSituation(c.ring, c.zones, "", c.tight, c.small)
		s.Leaving = func(v Voter) bool { return v.Peer == "a" }
		if got := names(s.aim(s.State.Config)); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// A move ends if its new voter runs out of room, unless the same move would follow.
func TestReceiverFills(t *testing.T) {
	for leaves, want := range map[bool]Action{false: Propose, true: Await} {
		s := roomSituation("abdc", "", "", "", "d")
		s.Self, s.State.Config.Next = vs("a")[0], vs("abd")
		s.Leaving = func(v Voter) bool { return leaves && v.Peer == "c" }
		if p := s.Next(); p.Action != want || want == Propose && !p.Value.Equal(s.State.Config.Abort()) {
			t.Errorf("c leaves: %t: %+v", leaves, p)
		}
	}
}

// Under any zones, tenures and room, giving a seat away keeps the voters' number, zones and majority of elders, and no leader
// moves the shard again.
func TestGiveAwayIsFinal(t *testing.T) {
	given := 0
	for seed := range uint64(5000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		ring := []byte("abcdefgh")[:4+rng.IntN(5)]
		rng.Shuffle(len(ring), func(i, j int) { ring[i], ring[j] = ring[j], ring[i] })
		var zone, juniors, tight, small string
		for _, p := range ring {
			if seed%2 == 0 {
				zone += fmt.Sprint(rng.IntN(4))
			}
			for _, set := range []*string{&juniors, &tight, &small} {
				if rng.IntN(5) == 0 && (set != &juniors || p > 'b') {
					*set += string(p)
				}
			}
		}
		s := roomSituation(string(ring), zone, juniors, tight, small)
		for range 3 { // until the shard is in place
			s.State.Config.Voters = s.aim(s.State.Config)
		}
		before := s.State.Config.Voters
		s.Self = before[rng.IntN(len(before))]
		p := s.GiveAway()
		if p.Action == Rest {
			continue
		}
		given++
		after, z := p.Value.Next, zones(s.Zone)
		if len(after) != 3 || slices.Contains(after, s.Self) || z.pairs(after) > z.pairs(before) || count(after, s.Stays.Elder) < 2 {
			t.Fatalf("seed %d: %s gives %s to %s", seed, s.Self.Peer, names(before), names(after))
		}
		leader := roomSituation(string(ring), zone, juniors, tight+string(s.Self.Peer), small)
		if next := leader.aim(p.Value.Settle()); !sameSet(next, after) {
			t.Fatalf("seed %d: %s gives %s to %s, and the leader moves on to %s", seed, s.Self.Peer, names(before), names(after), names(next))
		}
	}
	if given < 1000 {
		t.Errorf("only %d seats were given away", given)
	}
}
