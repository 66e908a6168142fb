package store

import "slices"

// The seats of a shard go to as many zones as there are: see Zones in doc.go.

// Spread returns the n peers that keep a shard if all peers are elders. order has the peers from the shard's position
// onward. Each seat goes to the first peer whose zone has the fewest seats so far. A peer whose zone is "" shares it
// with nobody, so without zones the result is the first n peers. zone may be nil.
func Spread(order []Voter, n int, zone func(Voter) string) []Voter {
	return zones(zone).spread(nil, order, n, anybody)
}

// Nearby returns the Proposal for s, whose other fields must be set. That is the list of [Stays.Nearby] if its
// elders stand in N zones. Otherwise it is all peers that the search for elders may look at.
func (s *Situation) Nearby(first int, ring func(count int) []Voter) []Voter {
	list := s.Stays.Nearby(s.N, first, ring)
	z := s.heeded(list)
	if len(list) < first || !slices.ContainsFunc(list, func(v Voter) bool { return z.of(v) != "" }) {
		return list
	}
	best := z.spread(nil, list, s.N, func(v Voter) bool { return s.canSit(v) && s.Stays.Elder(v) })
	if len(best) == s.N && z.pairs(best) == 0 {
		return list
	}
	// An older peer that stands so far behind would get no seat without zones. It gets none with them either.
	return slices.DeleteFunc(ring(first+crowd*s.N), s.Older.Has)
}

// heeded returns the zones by which seats are given to the peers of a proposal. There are none if one of them is Older:
// as the leader, it would move the shard back.
func (s *Situation) heeded(proposal []Voter) zones {
	if s.Zone == nil || slices.ContainsFunc(proposal, s.Older.Has) {
		return nil
	}
	return s.Zone
}

// zones gives the zone of each peer. If it is nil, no peer has one.
type zones func(Voter) string

// of returns the zone of a peer, or "".
func (z zones) of(v Voter) string {
	if z == nil {
		return ""
	}
	return z(v)
}

// spread adds peers that fit to next until it has n: each time the first one of from whose zone has the fewest seats.
func (z zones) spread(next, from []Voter, n int, fits VoterSet) []Voter {
	for most := 0; most < n; most++ {
		for _, v := range from {
			if len(next) >= n {
				return next
			}
			if !slices.Contains(next, v) && z.beside(v, next) <= most && fits(v) {
				next = append(next, v)
			}
		}
	}
	return next
}

// beside returns how many of some voters are in the zone of v, which is not among them.
func (z zones) beside(v Voter, voters []Voter) int {
	zone := z.of(v)
	if zone == "" {
		return 0
	}
	return count(voters, func(w Voter) bool { return z(w) == zone })
}

// pairs returns how many pairs of voters share a zone. The fewer they are, the more evenly the seats are spread.
func (z zones) pairs(voters []Voter) int {
	n := 0
	for i, v := range voters {
		n += z.beside(v, voters[:i])
	}
	return n
}

// anybody is the set of all peers.
func anybody(Voter) bool { return true }
