package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// sited returns peers whose zone is the letter in their name: a1 and a2 share one. Peers whose name begins with _ have none.
func sited(names ...string) (list []Voter) {
	for _, name := range names {
		list = append(list, Voter{Peer: chord.PeerID(name), Incarnation: 1})
	}
	return list
}

func siteOf(v Voter) string {
	if v.Peer[0] == '_' {
		return ""
	}
	return string(v.Peer[:1])
}

func TestZonesChooseVoters(t *testing.T) {
	type list = []string
	for name, c := range map[string]struct {
		ring, voters, want   list
		juniors, older, gone list
		newborn              bool
	}{
		"three zones":            {ring: list{"a1", "a2", "b1", "a3", "b2", "c1"}, voters: list{"a1", "a2", "b1"}, want: list{"a1", "b1", "c1"}},
		"two zones":              {ring: list{"a1", "a2", "a3", "b1", "b2"}, voters: list{"a1", "a2", "a3"}, want: list{"a1", "a2", "b1"}},
		"five seats":             {ring: list{"a1", "a2", "a3", "b1", "b2", "c1"}, voters: list{"a1", "a2", "a3", "b1", "b2"}, want: list{"a1", "a2", "b1", "b2", "c1"}},
		"peers without a zone":   {ring: list{"a1", "a2", "_1", "_2", "b1"}, voters: list{"a1", "a2", "_1"}, want: list{"a1", "_1", "_2"}},
		"a zone without elders":  {ring: list{"c1", "a1", "a2", "b1"}, juniors: list{"c1"}, voters: list{"a1", "a2", "b1"}, want: list{"a1", "b1", "c1"}},
		"elders win":             {ring: list{"b1", "c1", "a1", "a2", "a3"}, juniors: list{"b1", "c1"}, voters: list{"a1", "a2", "a3"}, want: list{"a1", "a2", "b1"}},
		"a dead voter":           {ring: list{"a1", "a2", "b1", "b2", "c2"}, gone: list{"c1"}, voters: list{"a1", "b1", "c1"}, want: list{"a1", "b1", "c2"}},
		"a dead zone":            {ring: list{"a1", "a2", "b1", "b2"}, gone: list{"c1"}, voters: list{"a1", "b1", "c1"}, want: list{"a1", "a2", "b1"}},
		"newborn, crowded":       {ring: list{"a2", "b1", "c1", "a1", "a3"}, newborn: true, voters: list{"a1", "a2", "a3"}, want: list{"a2", "b1", "c1"}},
		"newborn, spread":        {ring: list{"a2", "b1", "c1", "a1"}, newborn: true, voters: list{"a1", "b1", "c1"}, want: list{"a1", "b1", "c1"}},
		"older peer, crowded":    {ring: list{"a1", "a2", "b1", "c1", "_1"}, older: list{"_1"}, voters: list{"a1", "a2", "b1"}, want: list{"a1", "a2", "b1"}},
		"older peer, spread":     {ring: list{"a1", "a2", "_1", "b1", "c1"}, older: list{"_1"}, voters: list{"a1", "b1", "c1"}, want: list{"a1", "b1", "c1"}},
		"older peer, ring order": {ring: list{"a1", "_1", "b1", "c1"}, older: list{"_1"}, voters: list{"a1", "b1", "c1"}, want: list{"a1", "_1", "b1"}},
		"a zone far behind": {
			ring: list{"a1", "a2", "a3", "a4", "a5", "b1", "b2", "b3", "b4", "b5", "_1", "c1"}, older: list{"_1"},
			voters: list{"a1", "a2", "b1"}, want: list{"a1", "b1", "c1"},
		},
	} {
		among := func(names list) VoterSet {
			return func(v Voter) bool { return slices.Contains(names, string(v.Peer)) }
		}
		voters, ring := sited(c.voters...), sited(c.ring...)
		s := &Situation{
			Self: voters[0], State: State{Config: Config{Epoch: 1, Voters: voters}}, N: len(voters),
			Live: among(c.ring), Gone: among(c.gone), Older: among(c.older), Zone: siteOf,
			Stays: Stays{Ring: 100 * time.Hour, Trial: seatTrial, Of: func(v Voter) time.Duration {
				if among(c.juniors)(v) {
					return time.Hour
				}
				return 100 * time.Hour
			}},
		}
		if c.newborn {
			s.Stays.Ring = time.Second
		}
		s.Proposal = s.Nearby(3*s.N, func(n int) []Voter { return slices.Clone(ring[:min(n, len(ring))]) })
		if got := s.aim(s.State.Config); !sameSet(got, sited(c.want...)) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
		if got := s.First(); !c.newborn && c.older == nil && !sameSet(got, sited(c.want...)) {
			t.Errorf("%s: a new shard begins with %v, want %v", name, got, c.want)
		}
	}
}

// plainTarget is Situation.target as the releases without zones have it, for a stable configuration.
func plainTarget(s *Situation) []Voter {
	c, able := s.State.Config, s.able()
	stay := slices.DeleteFunc(slices.Clone(c.Voters), func(v Voter) bool { return s.Leaving.Has(v) || s.Gone.Has(v) })
	var next []Voter
	add := func(from []Voter, n int, fits VoterSet) {
		for _, v := range from {
			if len(next) < n && !slices.Contains(next, v) && fits(v) {
				next = append(next, v)
			}
		}
	}
	if count(stay, s.live) < s.N {
		gone := slices.DeleteFunc(slices.Clone(c.Voters), func(v Voter) bool { return s.Leaving.Has(v) || !s.Gone.Has(v) })
		add(s.inOrder(c.Voters, stay), s.N, s.live)
		add(s.inOrder(c.Voters, stay), s.N, anybody)
		add(able, s.N, s.Stays.Elder)
		add(able, s.N, s.Stays.Proven)
		add(able, s.N, anybody)
		add(gone, len(stay)+len(gone), anybody)
		return s.inOrder(c.Voters, next)
	}
	if s.Stays.newborn() {
		return s.inOrder(c.Voters, c.Voters)
	}
	add(able, len(able), s.Stays.Elder)
	add(c.Voters, Majority(s.N), anybody)
	elders, juniors := next, s.N-Majority(s.N)
	elder := func(v Voter) bool { return slices.Contains(elders, v) }
	next = nil
	add(able, s.N, func(v Voter) bool {
		if elder(v) || !c.IsVoter(v) && !s.Stays.Proven(v) {
			return elder(v)
		}
		juniors--
		return juniors >= 0
	})
	add(c.Voters, s.N, elder)
	add(c.Voters, s.N, anybody)
	return s.inOrder(c.Voters, next)
}

// A ring without zones moves nothing when it is upgraded. Under an elder it also goes on to choose the same peers, in the same order.
func TestNoZonesChooseAsBefore(t *testing.T) {
	rng := seeded.Rand(t)
	rests := 0
	for range 10_000 {
		s, order := randomSituation(rng)
		ring := func(n int) []Voter { return slices.Clone(order[:min(n, len(order))]) }
		first := 2*s.N + len(s.State.Config.Voters)
		if s.Proposal = s.Nearby(first, ring); !slices.Equal(s.Proposal, s.Stays.Nearby(s.N, first, ring)) {
			t.Fatalf("the proposal %v of %v", s.Proposal, order)
		}
		for range 3 { // the later rounds begin with what the old rule has chosen
			c := s.State.Config
			got, want := s.target(c), plainTarget(s)
			if sameSet(want, c.Voters) {
				rests++
			}
			if (sameSet(want, c.Voters) || s.Stays.Elder(s.Self)) && !slices.Equal(got, want) {
				t.Fatalf("after %v, with %d seats and the proposal %v: %v, want %v", c.Voters, s.N, s.Proposal, got, want)
			}
			if len(want) == 0 {
				break
			}
			s.State.Config.Voters = want
		}
	}
	if rests < 1000 {
		t.Errorf("only %d shards were at rest", rests)
	}
}

// randomSituation returns a situation without zones and without a proposal, and the order of its ring.
func randomSituation(rng *rand.Rand) (s *Situation, order []Voter) {
	age := []time.Duration{time.Second, time.Hour, 100 * time.Hour}[rng.IntN(3)]
	tenure, state := make(map[Voter]time.Duration), make(map[Voter]int)
	for i := range 1 + rng.IntN(16) {
		v := Voter{Peer: chord.PeerID(fmt.Sprint("_", i)), Incarnation: 1}
		order, tenure[v], state[v] = append(order, v), []time.Duration{0, age / 5, age}[rng.IntN(3)], rng.IntN(20)
	}
	s = &Situation{
		N: 1 + rng.IntN(5), Zone: siteOf, Stays: Stays{Ring: age, Trial: seatTrial, Of: func(v Voter) time.Duration { return tenure[v] }},
		Live: func(v Voter) bool { return state[v] > 1 }, Gone: func(v Voter) bool { return state[v] == 0 }, Leaving: func(v Voter) bool { return state[v] == 2 },
	}
	for _, i := range rng.Perm(len(order))[:min(len(order), max(1, s.N-rng.IntN(4)/3))] {
		s.State.Config.Voters = append(s.State.Config.Voters, order[i])
	}
	s.Self = s.State.Config.Voters[0]
	state[s.Self] = max(state[s.Self], 2) // it is live
	return s, order
}

// zonesTrial plays a ring whose peers have random zones. They come, restart, change their zone, are promoted and demoted, and vanish,
// from the ring's first seconds to its first weeks. In the end all are up, and have been for two days.
func zonesTrial(seed uint64) (w *seatWorld, err error) {
	w = newSeatWorld(seed, 3, []int{3, 3, 5, 1, 2, 3, 4, 5}[seed%8])
	count := 1 + w.rng.IntN(5)
	zone := func() string { return []string{"a", "b", "c", "", "d"}[w.rng.IntN(count)] }
	w.peers[1].zone = zone()
	w.decided = eldersStay(w, &err)
	for range 60 {
		switch p, k := w.peers[1+w.rng.IntN(w.born)], w.rng.IntN(10); {
		case k < 2 && w.born < 14:
			p = w.join(nil)
			p.zone, p.server = zone(), w.rng.IntN(4) == 0
		case k < 4:
			p.server = !p.server
		case !p.up:
			if w.join(p); k == 9 {
				p.zone = zone()
			}
		case k < 6:
			w.stop(p, k == 4)
			if w.rng.IntN(4) > 0 {
				w.after(w.exponential(20*time.Second)(), func() { w.join(p) })
			}
		}
		w.settle()
		if w.run(w.now + w.exponential(10*time.Second)()); len(w.events) == 0 && w.rng.IntN(3) == 0 {
			w.now += w.exponential([]time.Duration{time.Minute, time.Hour, 24 * time.Hour}[w.rng.IntN(3)])()
		}
	}
	w.run(w.now + 10*time.Minute)
	for _, p := range w.peers[1:] {
		if !p.up {
			w.join(p)
		}
	}
	w.run(w.now + 10*time.Minute)
	w.now += 48 * time.Hour
	w.run(w.now + 10*time.Minute)
	return w, err
}

// eldersStay returns a check of each decision: if elders that were up at both ends of a move are the majority of the voters, elders
// are the majority of the next ones. A peer that was an elder when the move began counts there, since its demotion or crash is
// beyond the invariant.
func eldersStay(w *seatWorld, err *error) func(*seatShard, Config) {
	elder := Stays{
		Trial: seatTrial, Of: func(v Voter) time.Duration { return w.now - w.peers[v.Incarnation].joined },
		Server: func(v Voter) bool { return w.peers[v.Incarnation].server },
	}
	up := func(v Voter) bool { return w.peers[v.Incarnation].up }
	wereUp, began := make(map[*seatShard][]Voter), make(map[*seatShard][]Voter)
	return func(shard *seatShard, next Config) {
		elder.Ring = w.now
		c := shard.config
		if c.Stable() {
			wereUp[shard] = slices.DeleteFunc(slices.Clone(c.Voters), func(v Voter) bool { return !up(v) })
			began[shard] = slices.DeleteFunc(slices.Clone(next.Next), func(v Voter) bool { return !elder.Elder(v) })
			return
		}
		had := count(wereUp[shard], func(v Voter) bool { return up(v) && elder.Elder(v) })
		has := count(next.Voters, func(v Voter) bool { return elder.Elder(v) || slices.Contains(began[shard], v) })
		if had >= Majority(len(c.Voters)) && has < Majority(len(next.Voters)) && *err == nil {
			*err = fmt.Errorf("at %v: %d elders in %v, and then %d in %v", w.now, had, c.Voters, has, next.Voters)
		}
	}
}

// Elders keep their majority under zones and servers. Once all peers are elders, each shard rests where its zones want it.
func TestEldersUnderZonesAndServers(t *testing.T) {
	moves, bad := 0, 0
	for seed := range seeded.Series(1, (*seatSeeds+1)/2) {
		w, err := zonesTrial(seed)
		for _, shard := range w.shards {
			if want := Spread(w.order(shard), w.n, w.zoneOf); err == nil && (!shard.config.Stable() || !sameSet(shard.config.Voters, want)) {
				err = fmt.Errorf("in the end %v, want %v", shard.config, want)
			}
		}
		if err != nil {
			if bad++; bad <= 5 {
				t.Errorf("seed %d, n=%d: %v", seed, w.n, err)
			}
		}
		moves += w.total.moves
	}
	t.Logf("%d moves; %d histories went wrong", moves, bad)
	if moves < *seatSeeds {
		t.Error("hardly anything moved")
	}
}
