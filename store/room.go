package store

import "slices"

// Seats go to peers that have room for them: see Room in doc.go.

// Fit says whether a peer has room for a shard in which it has no vote. A lower value is better.
type Fit uint8

const (
	// Fits: the peer has room for the shard, and room to spare.
	Fits Fit = iota
	// Tight: the shard fits, but the peer is short of room with it. It gets a seat only if zones or elders need it.
	Tight
	// TooSmall: the shard does not fit. The peer gets a seat only if the shard would lack a voter otherwise.
	TooSmall
)

// GiveAway returns the step by which s.Self, a voter that is short of room, gives its seat to a peer with room. It need not lead
// the shard: the leader completes the move. If the seat cannot go, the action is Rest and Why says what is missing.
func (s *Situation) GiveAway() Plan {
	c := s.State.Config
	switch {
	case !c.IsVoter(s.Self) || !c.Stable() || s.State.Pending():
		return Plan{Why: "the shard is moving"}
	case len(c.Voters) < s.N:
		return Plan{Why: "the ring has fewer voters than replicas"}
	case count(c.Voters, s.canSit) < len(c.Voters) || slices.ContainsFunc(c.Voters, s.lost):
		return Plan{Why: "another replica is away"}
	case slices.ContainsFunc(slices.Concat(s.Proposal, c.Voters), s.Older.Has):
		return Plan{Why: "a peer of an older release would move the shard back"}
	}
	giver := *s
	giver.gives = true
	next, ok := giver.without(c)
	if !ok {
		return Plan{Why: giver.whyNot(c)}
	}
	if tell := s.untold(c.Voters); len(tell) > 0 {
		return Plan{Action: Await, Await: tell, Why: "not all members hold the configuration"}
	}
	return Plan{Action: Propose, Value: c.Joint(next), Why: "give the seat to a peer with room"}
}

// without returns the voters that follow c if Self is the last choice. It reports false unless Self is not among them, all new
// ones have room, and they stand in as many zones.
func (s *Situation) without(c Config) ([]Voter, bool) {
	next := s.aim(c)
	cramped := slices.ContainsFunc(next, func(v Voter) bool { return v == s.Self || !c.IsVoter(v) && s.fit(v) != Fits })
	return next, !cramped && len(next) >= s.N && zones(s.Zone).pairs(next) <= zones(s.Zone).pairs(c.Voters)
}

// whyNot finds the rule that keeps Self in its seat, by lifting one after the other. It changes s.
func (s *Situation) whyNot(c Config) string {
	s.Room = nil
	if _, ok := s.without(c); ok {
		return "no peer that could take its place has room"
	}
	s.Zone = nil
	if _, ok := s.without(c); ok {
		return "no other peer of its zone can take its place"
	}
	s.Stays = Stays{}
	if _, ok := s.without(c); ok {
		return "the peers that could take its place are too new"
	}
	return "the ring has no further peer"
}

// fit returns whether a peer without a vote has room for the shard.
func (s *Situation) fit(v Voter) Fit {
	if s.Room == nil {
		return Fits
	}
	return s.Room(v)
}

// byRoom returns the peers that can take a seat, in the order of the ring. Those that lack room and are none of voters come
// last, so that they are chosen only for their zone or their tenure. A peer that gives its seat away comes right before them.
func (s *Situation) byRoom(voters []Voter) []Voter {
	var roomy, tight, small []Voter
	for _, v := range s.able() {
		fit := Fits
		if !slices.Contains(voters, v) {
			fit = s.fit(v)
		}
		switch {
		case s.gives && v == s.Self:
		case fit == Fits:
			roomy = append(roomy, v)
		case fit == Tight:
			tight = append(tight, v)
		default:
			small = append(small, v)
		}
	}
	if !s.gives && len(tight)+len(small) == 0 {
		return roomy
	}
	// A voter that stands beyond the proposal is a better choice than a peer without room.
	for _, v := range voters {
		if s.canSit(v) && !s.lost(v) && !slices.Contains(roomy, v) && !(s.gives && v == s.Self) {
			roomy = append(roomy, v)
		}
	}
	if s.gives {
		roomy = append(roomy, s.Self)
	}
	if len(roomy)+len(tight) >= s.N {
		small = nil
	}
	return slices.Concat(roomy, tight, small)
}

// outgrown reports whether a new voter of c, which is joint, has no room for the shard, and the shard can do without it.
func (s *Situation) outgrown(c Config, unsynced []Voter) bool {
	return slices.ContainsFunc(unsynced, func(v Voter) bool {
		return !c.IsVoter(v) && s.fit(v) == TooSmall && !slices.Contains(s.aim(c.Abort()), v)
	})
}
