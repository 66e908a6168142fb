package store

import "slices"

// VoterSet tells whether a voter has some property. A nil VoterSet is empty.
type VoterSet func(Voter) bool

// Has reports whether v is in s.
func (s VoterSet) Has(v Voter) bool { return s != nil && s(v) }

// Situation is what one peer knows of a shard when it plans the next step. The driver fills it
// in anew for each call of Next, and nothing else is kept between two calls.
//
// A VoterSet is asked about an incarnation of a peer. A peer that lost its disk has come back
// with another one, and is not live as the voter that it was.
type Situation struct {
	Self  Voter
	State State
	// Stuck says that State has been pending for so long that its proposer must have failed.
	Stuck bool
	// Proposal is the ring's opinion: distinct peers from the shard's first
	// position onward. It may name more than N, so that peers that leave, or
	// cannot be reached, are passed over.
	Proposal []Voter
	N        int // the number of voters that the shard is meant to have, 1 to MaxVoters

	Live      VoterSet // reachable now
	Gone      VoterSet // not reachable for so long that others take over its part
	Leaving   VoterSet // announced its leave
	Forgotten VoterSet // retired by the operator
	// Forced are those of Forgotten without whom the shard is to go on even if no
	// majority of its voters is left.
	Forced VoterSet
	Stays  Stays // who may get a seat, and a vote
	// Zone names what a peer may fail together with. If it is nil or returns "", the peer shares a zone with nobody.
	Zone func(Voter) string
	// Older has the peers whose release knows no zones. While one of them is in Proposal, no seat moves for the sake of zones.
	Older VoterSet

	// Room says whether a peer that is no voter has room for the shard. If it is nil, all peers have.
	Room func(Voter) Fit
	// gives says that Self looks for a peer to take its seat, see GiveAway.
	gives bool

	// Unmarked says that the shard has a log (package raftlog), in which no entry of State.Config's epoch is known
	// to be committed. Next may then lack entries that the voters have committed, so the shard cannot settle on it.
	Unmarked bool

	// Told has the members of State.Config that are known to hold it, or a newer one, on
	// stable storage. Self need not be among them. Nil stands for all.
	Told VoterSet
	// Synced returns the sources that a voter reported to have synchronised from
	// under State.Config (ShardInfo.Synced).
	Synced func(Voter) []Voter
}

// Action is the kind of a Plan.
type Action uint8

const (
	// Rest: nothing to do.
	Rest Action = iota
	// Propose: run a Proposer from State.Config with Plan.Value.
	Propose
	// Await: send State.Config to those of Plan.Await in a learn call. The answers
	// tell whether they hold it, and what they synchronised from.
	Await
	// Salvage: look for a configuration newer than State.Config at every peer that
	// may know one, pull all that those of Plan.Await hold, then Propose.
	Salvage
	// Reopen: look for a newer configuration like Salvage; if there is none, Plan.Value
	// follows, without a vote.
	Reopen
)

// Plan is the next step of a shard.
type Plan struct {
	Action Action
	Value  Config
	Await  []Voter
	Why    string // for logs and transcripts
}

// Next returns the step that s.Self takes for its shard. The shard's leader, its
// first live voter, moves it towards the ring's proposal, one configuration at a
// time, each of which all live members hold before the next; others only finish
// what is stuck. Two peers that both believe they lead do no harm.
//
// A peer that is no voter any more tells the voters until a majority of them
// holds the configuration that dismissed it: before that, it may be the only
// one who knows.
//
// A crash never shrinks a configuration: a voter that is gone keeps its seat
// unless another peer can take it. Only a voter that leaves or is forgotten
// goes without a replacement, and only by force do the survivors of a lost majority
// go on, or other peers where there are none.
func (s *Situation) Next() Plan {
	c := s.State.Config
	leads := s.leads()
	salvage, salvages := s.salvage(c)
	switch {
	case c.Epoch == 0:
		return Plan{Why: "no configuration is known"}
	case salvages:
		return salvage
	case !c.IsVoter(s.Self):
		return s.retire(c)
	case s.State.Pending() && (leads || s.Stuck):
		return Plan{Action: Propose, Value: s.State.Value, Why: "finish what was accepted"}
	case !leads:
		return Plan{Why: "another voter leads"}
	case !s.quorumLive(c.Voters):
		return Plan{Why: "no majority of voters is live"}
	}
	if tell := s.untold(c.Members()); len(tell) > 0 {
		return Plan{Action: Await, Await: tell, Why: "not all members hold the configuration"}
	}
	switch {
	case c.Stable():
		return s.start(c)
	default:
		return s.complete(c)
	}
}

// leads reports whether self is the first live voter.
func (s *Situation) leads() bool {
	for _, v := range s.State.Config.Voters {
		if s.live(v) {
			return v == s.Self
		}
	}
	return false
}

// retire plans for a peer that is not a voter. It tells the voters the configuration until a
// majority of them holds it.
func (s *Situation) retire(c Config) Plan {
	told := 0
	for _, v := range c.Voters {
		if s.told(v) {
			told++
		}
	}
	if told < Majority(len(c.Voters)) {
		if tell := s.untold(c.Voters); len(tell) > 0 {
			return Plan{Action: Await, Await: tell, Why: "not a voter, which the voters may not know"}
		}
	}
	return Plan{Why: "not a voter"}
}

// told reports whether v is known to hold the configuration.
func (s *Situation) told(v Voter) bool { return s.Told == nil || s.Told(v) }

// untold returns the live voters of set, but for self, that may not hold the
// configuration.
func (s *Situation) untold(set []Voter) []Voter {
	var tell []Voter
	for _, v := range set {
		if v != s.Self && s.live(v) && !s.told(v) {
			tell = append(tell, v)
		}
	}
	return tell
}

// start plans for a stable configuration.
func (s *Situation) start(c Config) Plan {
	next := s.aim(c)
	switch {
	case sameSet(next, c.Voters):
		return Plan{Why: "in place"}
	case len(next) == 0:
		return Plan{Why: "nobody to hand over to"}
	case !s.quorumLive(next):
		return Plan{Why: "no majority of the new voters is live"}
	}
	return Plan{Action: Propose, Value: c.Joint(next), Why: "move to the ring's proposal"}
}

// complete plans for a joint configuration. It stays open while new peers may hold copies,
// but not vote yet.
func (s *Situation) complete(c Config) Plan {
	open := !s.mayVote(c)
	switch {
	case !s.quorumLive(c.Next):
		return Plan{Action: Propose, Value: c.Abort(), Why: "no majority of the new voters is live"}
	case open && !sameSet(s.aim(c), c.Next):
		return Plan{Action: Propose, Value: c.Abort(), Why: "others are to hold copies"}
	case s.unseatsElders(c) && !sameSet(s.aim(c), c.Next):
		return Plan{Action: Propose, Value: c.Abort(), Why: "elders would lose their majority"}
	}
	var await []Voter
	holders := 0
	for _, v := range c.Next {
		switch {
		case c.SyncSources(v) == 0 || s.Synced != nil && c.Synced(v, s.Synced(v)):
			holders++
		case !s.lost(v) && !s.Leaving.Has(v):
			await = append(await, v)
		case !c.IsVoter(v):
			return Plan{Action: Propose, Value: c.Abort(), Why: "a new voter was lost before it synchronised"}
		}
	}
	switch {
	case s.outgrown(c, await):
		return Plan{Action: Propose, Value: c.Abort(), Why: "a new voter has no room"}
	case len(await) > 0:
		return Plan{Action: Await, Await: await, Why: "new voters synchronise"}
	case holders < Majority(len(c.Next)): // an old voter that is lost may keep its seat if enough others hold all
		return Plan{Action: Propose, Value: c.Abort(), Why: "too many voters were lost before they synchronised"}
	case open:
		return Plan{Why: "new peers hold copies, and have no votes yet"}
	case s.Unmarked:
		return Plan{Why: "the new voters may lack entries of the log"}
	}
	return Plan{Action: Propose, Value: c.Settle(), Why: "new voters are synchronised"}
}

// live reports whether v can be counted on now.
func (s *Situation) live(v Voter) bool {
	return v == s.Self || s.Live.Has(v) && !s.Forgotten.Has(v)
}

// lost reports whether v will not come back in time, or ever.
func (s *Situation) lost(v Voter) bool {
	return s.Gone.Has(v) || s.Forgotten.Has(v) || s.replaced(v)
}

// replaced reports whether the ring knows v's peer under another incarnation.
func (s *Situation) replaced(v Voter) bool {
	return slices.ContainsFunc(s.Proposal, func(w Voter) bool {
		return w.Peer == v.Peer && w.Incarnation != v.Incarnation
	})
}

// quorumLive reports whether a majority of set is live.
func (s *Situation) quorumLive(set []Voter) bool {
	n := 0
	for _, v := range set {
		if s.live(v) {
			n++
		}
	}
	return n >= Majority(len(set))
}

// sameSet reports whether two lists have the same voters, in any order.
func sameSet(a, b []Voter) bool { return len(a) == len(b) && missing(a, b) == 0 }
