package forecast

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// zones says which peers fail together. In the zero value none do.
type zones struct {
	of    map[string]string // by peer
	sizes [][]int           // of the zones, among the replicas that answered each peer that asked
}

// newZones takes the samples of each peer that asked, and how many different replicas answered it.
func newZones(of map[string]string, by [][]Sample, has []int) (z zones) {
	if len(of) == 0 {
		return z
	}
	z.of = of
	for i, samples := range by {
		answered := make(map[string]string)
		for _, s := range samples {
			for _, a := range s.Answers {
				if zone := of[a.Peer]; zone != "" {
					answered[a.Peer] = zone
				}
			}
		}
		z.sizes = append(z.sizes, ZoneSizes(answered, has[i]))
	}
	return z
}

// ZoneSizes returns the number of peers in each zone of a ring of so many peers. Each peer that zone lacks is a zone of its own.
func ZoneSizes(zone map[string]string, peers int) []int {
	count := make(map[string]int)
	for _, z := range zone {
		count[z]++
	}
	return append(slices.Collect(maps.Values(count)), slices.Repeat([]int{1}, max(peers-len(zone), 0))...)
}

// MostInZone returns how many of the n replicas of a key lie in one zone at most, if the zones have these sizes.
func MostInZone(sizes []int, n int) int { return len(roundsOf(sizes, n)) }

// round is one step of giving out seats: so many are taken after it, and no zone has more than each.
type round struct{ seats, each int }

func roundsOf(sizes []int, n int) (rounds []round) {
	for seats, each := 0, 1; seats < n && each <= n; each++ {
		for _, size := range sizes {
			if size >= each {
				seats++
			}
		}
		rounds = append(rounds, round{min(seats, n), each})
	}
	return rounds
}

// rounds returns how n seats are given to the replicas that answered a peer.
func (z zones) rounds(at, n int) []round {
	if z.of == nil {
		return []round{{n, n}}
	}
	return roundsOf(z.sizes[at], n)
}

// fits reports whether a peer has no seat yet, and its zone has fewer than most.
func (z zones) fits(peer string, seated []Answer, most int) bool {
	for _, a := range seated {
		if a.Peer == peer {
			return false
		}
		if z.together(peer, a.Peer) {
			most--
		}
	}
	return most > 0
}

func (z zones) together(a, b string) bool { return z.of[a] != "" && z.of[a] == z.of[b] }

// seatOf returns the seat that a peer would have: that of a peer of its zone, or else any.
func (z zones) seatOf(peer string, seated []Answer, rng *rand.Rand) int {
	if i := slices.IndexFunc(seated, func(a Answer) bool { return z.together(peer, a.Peer) }); i >= 0 {
		return i
	}
	return rng.IntN(len(seated))
}
