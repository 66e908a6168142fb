package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// A configuration misses voters as soon as one of its two sets has no majority.
func TestMissingVoters(t *testing.T) {
	v := []store.Voter{{Peer: "a"}, {Peer: "b"}, {Peer: "c"}, {Peer: "d"}, {Peer: "e"}}
	for _, test := range []struct {
		voters, next []store.Voter
		away         string
		missing      int
		need         int
	}{
		{v[:3], nil, "a", 0, 0},
		{v[:3], nil, "ab", 2, 1},
		{v[:3], nil, "abc", 3, 2},
		{v[:3], v[2:], "de", 2, 1},
		{v[:3], v[2:], "ad", 0, 0},
		{v[:3], v[2:], "abcde", 5, 2},
		{nil, nil, "a", 0, 0},
	} {
		missing, need := MissingVoters(store.Config{Voters: test.voters, Next: test.next}, func(v store.Voter) bool {
			return !slices.Contains([]byte(test.away), v.Peer[0])
		})
		if len(missing) != test.missing || need != test.need {
			t.Errorf("%d voters, %d next, %q away: %v, of whom %d have to come back", len(test.voters), len(test.next), test.away, missing, need)
		}
	}
}

// The peers that are to start give each shard its majority back, where that is possible at all.
func TestFewestPeers(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var all []blockedShard
		possible := true
		can := func(v store.Voter) bool { return v.Peer < "g" }
		for range 1 + r.IntN(4) {
			s := blockedShard{need: 1 + r.IntN(2)}
			for _, i := range r.Perm(8)[:s.need+r.IntN(3)] {
				s.missing = append(s.missing, store.Voter{Peer: chord.PeerID("abcdefgh"[i : i+1])})
			}
			all = append(all, s)
			possible = possible && count(s.missing, can) >= s.need
		}
		start := fewestPeers(all, can)
		if (start != nil) != possible {
			t.Fatalf("%+v: start %v, possible %t", all, start, possible)
		}
		for _, s := range all {
			if back := count(s.missing, func(v store.Voter) bool { return slices.Contains(start, v.Peer) }); possible && back < s.need {
				t.Fatalf("%+v: start %v", all, start)
			}
		}
	}
}

func count(voters []store.Voter, is func(store.Voter) bool) (n int) {
	for _, v := range voters {
		if is(v) {
			n++
		}
	}
	return n
}
