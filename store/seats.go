package store

import (
	"slices"
	"time"
)

// Who gets a seat depends on how long peers have been in the ring: see Elders in doc.go.
const (
	// longTrials is how many trial periods (Stays.Trial) a peer has to stay to become an
	// elder. With trials of 10 minutes that is a day.
	longTrials = 144
	// newborn: a ring that is younger than a tenth of a trial moves seats only for the sake of zones.
	newborn = 10
)

// Stays gives the tenure of peers: how long they have been in the ring. It is what the peer that plans has seen
// itself, since others could claim anything. With the zero value all peers count as elders.
type Stays struct {
	// Of returns how long a peer has stayed; nil: for ever, whoever it is.
	Of func(Voter) time.Duration
	// Ring is how old the ring is.
	Ring time.Duration
	// Trial is how long a peer has to stay before it may take the seat of a live voter.
	Trial time.Duration
	// Server has the peers of which the operator has said that they will stay. They are elders, whatever their tenure.
	Server VoterSet
}

// has reports whether v has stayed for a time, or for three quarters of the ring's life if
// that is less. So the founders of a ring have stayed long enough at any time.
func (s Stays) has(v Voter, tenure time.Duration) bool {
	return s.Of == nil || s.Of(v) >= min(tenure, s.Ring/4*3)
}

// Proven reports whether v is past its trial.
func (s Stays) Proven(v Voter) bool { return s.Server.Has(v) || s.has(v, s.Trial) }

// Elder reports whether v is an elder, which counts towards the majority of a shard.
func (s Stays) Elder(v Voter) bool { return s.Server.Has(v) || s.senior(v) }

// senior reports whether v is an elder by its tenure. Such a peer has seen for itself who the other elders are.
func (s Stays) senior(v Voter) bool { return s.has(v, longTrials*s.Trial) }

// steady reports whether v has stayed as long as an elder of an old ring, also if this ring is
// young.
func (s Stays) steady(v Voter) bool { return s.Of == nil || s.Of(v) >= longTrials*s.Trial }

// VotesIn returns how long it takes until the new peers of an open configuration get votes, if
// all of next stay (Grow and Pairs in doc.go). It is negative once that time has passed. n is the
// number of voters that the shard is meant to have.
func (s Stays) VotesIn(next []Voter, n int) time.Duration {
	if s.Of == nil || len(next) == 0 {
		return 0
	}
	in := make([]time.Duration, len(next))
	for i, v := range next {
		tenure := s.Of(v)
		in[i] = longTrials*s.Trial - tenure
		if len(next)%2 == 1 || len(next) >= n {
			// Three quarters of the ring's life are enough, while both grow: tenure+x = 3/4*(Ring+x).
			in[i] = min(in[i], 3*s.Ring-4*tenure)
			if s.Server.Has(v) {
				in[i] = min(in[i], 0)
			}
		}
	}
	slices.Sort(in)
	return in[Majority(len(in))-1]
}

// newborn reports whether the ring is so young that its order means little yet.
func (s Stays) newborn() bool { return s.Of != nil && s.Ring < s.Trial/newborn }

// crowd bounds the search for elders behind a shard's position, where many newcomers may stand
// between them: so many peers are looked at for each voter.
const crowd = 16

// Nearby returns the Proposal of a Situation without zones: the first peers from a shard's position onward and,
// if fewer than n of them are elders, further elders behind them. first is how many peers are
// taken in any case. The function ring returns the first count peers from the position onward.
func (s Stays) Nearby(n, first int, ring func(count int) []Voter) []Voter {
	list := ring(first)
	elders := count(list, s.Elder)
	if elders >= n || len(list) < first {
		return list
	}
	more := ring(first + crowd*n)
	for _, v := range more[min(len(list), len(more)):] {
		if elders < n && s.Elder(v) {
			list = append(list, v)
			elders++
		}
	}
	return list
}

// First returns the voters that a new shard begins with: live peers of Proposal, in its order,
// with a majority of elders. State.Config is the configuration of an existing shard at the same
// position. Its first voters count as elders if this peer knows too few, since it has not been in
// the ring for long. If the elders are still too few for N voters, the shard begins with fewer,
// and its leader adds others when the rules allow it.
func (s *Situation) First() []Voter {
	able, old := s.byRoom(nil), s.State.Config.Voters
	elders := slices.DeleteFunc(slices.Clone(able), func(v Voter) bool { return !s.Stays.Elder(v) })
	for _, v := range old[:Majority(len(old))] {
		if len(elders) < Majority(s.N) && s.live(v) && !s.Leaving.Has(v) && !slices.Contains(elders, v) {
			elders = append(elders, v)
		}
	}
	n := min(s.N, max(2*len(elders)-1, 1))
	return s.inOrder(elders, s.mixed(able, n, func(v Voter) bool { return slices.Contains(elders, v) }, elders))
}

// able returns those of Proposal that can take a seat.
func (s *Situation) able() []Voter {
	var able []Voter
	for _, v := range s.Proposal {
		if s.canSit(v) {
			able = append(able, v)
		}
	}
	return able
}

// canSit reports whether v can take a seat.
func (s *Situation) canSit(v Voter) bool {
	return s.live(v) && !s.Leaving.Has(v) && !s.Forgotten.Has(v)
}

// aim returns the voters to which c would move if it were stable. Some of them may only get
// copies for now, and votes later: see mayVote.
func (s *Situation) aim(c Config) []Voter {
	next := s.target(c)
	if votes := s.votes(c, next); !sameSet(next, c.Voters) && !sameSet(votes, c.Voters) {
		return votes
	}
	return next
}

// target returns the peers that are to keep the shard after c. If all voters are live, it
// follows the ring's proposal. Otherwise it fills the free seats, and moves nobody else.
func (s *Situation) target(c Config) []Voter {
	var stay, gone []Voter
	full := len(c.Voters) >= s.N
	for _, v := range c.Voters {
		switch {
		case s.Leaving.Has(v), s.Forgotten.Has(v), s.replaced(v):
			full = false
		case s.Gone.Has(v):
			full = false
			gone = append(gone, v)
		default:
			full = full && s.live(v)
			stay = append(stay, v)
		}
	}
	if full {
		return s.inOrder(c.Voters, s.follow(c))
	}
	return s.inOrder(c.Voters, s.fill(c, stay, gone))
}

// follow returns the ring's choice for a shard whose voters are all live. A majority of it
// are elders. Where the proposal has too few, the voters who have served longest stand in.
func (s *Situation) follow(c Config) []Voter {
	able := s.byRoom(c.Voters)
	elders := slices.DeleteFunc(slices.Clone(able), func(v Voter) bool { return !s.Stays.Elder(v) })
	if len(elders) < Majority(s.N) && !s.Stays.senior(s.Self) && len(c.Voters) == s.N {
		return c.Voters // any of them may be an elder that this peer has not seen for long enough
	}
	for _, fits := range [2]VoterSet{s.Stays.Elder, anybody} {
		for _, v := range c.Voters {
			if len(elders) < Majority(s.N) && fits(v) && !slices.Contains(elders, v) {
				elders = append(elders, v)
			}
		}
	}
	proven := func(v Voter) bool { return c.IsVoter(v) || s.Stays.Proven(v) }
	able = slices.DeleteFunc(able, func(v Voter) bool { return !slices.Contains(elders, v) && !proven(v) })
	next := s.mixed(able, s.N, func(v Voter) bool { return slices.Contains(elders, v) }, c.Voters)
	if len(c.Voters) == s.N {
		// A newborn ring moves a shard only to more zones. An older peer in the proposal takes it from none.
		gain := zones(s.Zone).pairs(c.Voters) - zones(s.Zone).pairs(next)
		if gain <= 0 && s.Stays.newborn() || gain < 0 && s.heeded(s.Proposal) == nil {
			return c.Voters
		}
	}
	return next
}

// mixed returns the first n of some peers, spread over their zones. Only a minority may be juniors, which are all
// that are no elders. If that gives fewer than n, it adds peers of others, elders first.
func (s *Situation) mixed(from []Voter, n int, elder VoterSet, others []Voter) []Voter {
	z := s.heeded(s.Proposal)
	next := z.spread(nil, from, Majority(n), elder)
	next = z.spread(next, from, len(next)+n-Majority(n), anybody)
	for _, old := range [2]bool{true, false} {
		for _, v := range others {
			if len(next) < n && elder(v) == old && !slices.Contains(next, v) {
				next = append(next, v)
			}
		}
	}
	return next
}

// fill returns the voters that stay, and others for the free seats: elders first, then peers that
// are past their trial, then any. Of equal ones, those of the zones with the fewest seats come
// first, and of these those that have copies already (c.Next).
// gone are voters whose seats others may take; they keep them if there is nobody else.
func (s *Situation) fill(c Config, stay, gone []Voter) []Voter {
	next := s.inOrder(c.Voters, stay)
	slices.SortStableFunc(next, func(v, w Voter) int { return rank(!s.live(v), !s.live(w)) })
	next = next[:min(len(next), s.N)]
	able := slices.DeleteFunc(slices.Clone(c.Next), func(v Voter) bool { return s.lost(v) || s.Leaving.Has(v) || c.IsVoter(v) })
	able = append(able, s.byRoom(c.Voters)...)
	z := s.heeded(s.Proposal)
	for _, fits := range [3]VoterSet{s.Stays.Elder, s.Stays.Proven, anybody} {
		next = z.spread(next, able, s.N, fits)
	}
	for _, v := range gone { // nobody goes without a replacement
		if len(next) < min(s.N, len(stay)+len(gone)) {
			next = append(next, v)
		}
	}
	return next
}

// inOrder returns next in the order in which its members lead the shard. Elders come first, in
// the order of the ring from the shard's position, so that each of them leads some shards. New
// servers stand behind the other elders, whom they would take for newcomers. Then come those that
// are among voters, in their order, and then new peers.
func (s *Situation) inOrder(voters, next []Voter) []Voter {
	place := func(v Voter) int {
		order, group := voters, 2
		if s.Stays.senior(v) {
			order, group = s.Proposal, 0
		} else if s.Stays.Elder(v) {
			order, group = s.Proposal, 1
		}
		at := slices.Index(order, v)
		if at < 0 {
			at = len(order)
		}
		return group<<16 + at
	}
	next = slices.Clone(next)
	slices.SortStableFunc(next, func(v, w Voter) int { return place(v) - place(w) })
	return next
}

// votes returns the members of next that may vote. An even number of voters is no better than
// one less: two voters cannot go on without each other, but one can go on alone. So one new peer
// of an even number gets a copy and no vote, unless the shard has all N voters with it, or most
// of them have stayed for a day.
func (s *Situation) votes(c Config, next []Voter) []Voter {
	if len(next)%2 == 1 || len(next) >= s.N || count(next, s.Stays.steady) >= Majority(len(next)) {
		return next
	}
	for i := len(next) - 1; i >= 0; i-- {
		if !c.IsVoter(next[i]) {
			return slices.Delete(slices.Clone(next), i, i+1)
		}
	}
	return next[:max(len(next)-1, 0)]
}

// mayVote reports whether c, which is joint, may settle on Next. That is so if a majority of Next
// is no larger than one of Voters, or if live elders alone can make it up.
func (s *Situation) mayVote(c Config) bool {
	need := Majority(len(c.Next))
	sure := count(c.Next, func(v Voter) bool { return s.live(v) && s.Stays.Elder(v) })
	return need <= Majority(len(c.Voters)) || sure >= need && len(s.votes(c, c.Next)) == len(c.Next)
}

// unseatsElders reports whether elders who stay are the majority of the voters of c, which is joint, but not of Next. That
// happens when a voter becomes an elder during a move.
func (s *Situation) unseatsElders(c Config) bool {
	stay := count(c.Voters, func(v Voter) bool { return s.canSit(v) && s.Stays.Elder(v) })
	return stay >= Majority(len(c.Voters)) && count(c.Next, s.Stays.Elder) < Majority(len(c.Next))
}

// count returns how many of some voters are in a set.
func count(voters []Voter, is VoterSet) int {
	n := 0
	for _, v := range voters {
		if is(v) {
			n++
		}
	}
	return n
}

// rank orders false before true.
func rank(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	default:
		return -1
	}
}
