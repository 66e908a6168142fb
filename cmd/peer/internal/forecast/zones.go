package forecast

import (
	"maps"
	"slices"
)

// Spread has the replicas of a key lie in as many zones as there are, as package store places them. zone has the zones of the peers.
// A peer without one shares a zone with nobody.
func (f *Forecast) Spread(zone map[string]string) {
	if len(zone) == 0 {
		return
	}
	f.zone, f.sizes = zone, nil
	for i, samples := range f.by {
		answered := make(map[string]string)
		for _, s := range samples {
			for _, a := range s.Answers {
				if z := zone[a.Peer]; z != "" {
					answered[a.Peer] = z
				}
			}
		}
		f.sizes = append(f.sizes, ZoneSizes(answered, f.has[i]))
	}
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
func (f *Forecast) rounds(at, n int) []round {
	if f.zone == nil {
		return []round{{n, n}}
	}
	return roundsOf(f.sizes[at], n)
}

// fits reports whether a peer has no seat yet, and its zone has fewer than most.
func (f *Forecast) fits(peer string, seated []Answer, most int) bool {
	for _, a := range seated {
		if a.Peer == peer {
			return false
		}
		if f.together(peer, a.Peer) {
			most--
		}
	}
	return most > 0
}

func (f *Forecast) together(a, b string) bool { return f.zone[a] != "" && f.zone[a] == f.zone[b] }

// seatOf returns the seat that a peer would have: that of a peer of its zone, or else any.
func (f *Forecast) seatOf(peer string, seated []Answer) int {
	if i := slices.IndexFunc(seated, func(a Answer) bool { return f.together(peer, a.Peer) }); i >= 0 {
		return i
	}
	return f.rng.IntN(len(seated))
}
