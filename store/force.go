package store

import (
	"hash/fnv"
	"slices"
)

// A shard that goes on by force (see Force in doc.go) continues in the next range of 2^forceShift
// epochs. So its epoch is above any that the peers which are gone may have reached. The epoch
// within the range is a hash of the survivors, so that two parts of a split ring, which know
// nothing of each other, do not choose the same one. Epochs stay below 2^32, since the ballots of
// registers have no more room.
const (
	forceShift = 24
	forcePlace = 23 // bits of the place: half of the range is left to follow
	maxForces  = 1<<(32-forceShift) - 1
	// A shard that is restored from a backup begins in the upper half of its range, at a place of so many bits.
	restorePlace = 20
)

// Forces returns how often the chain up to c was continued by force.
func (c Config) Forces() int { return int(min(c.Epoch>>forceShift, maxForces)) }

// Force returns the configuration by which a shard goes on with those of c's
// members that are among survivors, where no majority is left to decide. The first
// of them, in the order of Members, becomes the only voter; it must hold what each
// of them holds. The others, in Next, synchronise from it. ok is false if there is
// nobody to go on with, or if that was done too often.
//
// All who take the same peers for survivors get the same configuration.
func (c Config) Force(survivors []Voter) (d Config, ok bool) {
	var left []Voter
	for _, v := range c.Members() {
		if len(left) < MaxVoters && slices.Contains(survivors, v) {
			left = append(left, v)
		}
	}
	return c.goOn(left)
}

// ForceFrom is Force for a shard with a log: the first voter is the survivor whose log has most, and the
// others get their state from it.
func (c Config) ForceFrom(best Voter, survivors []Voter) (d Config, ok bool) {
	left := []Voter{best}
	for _, v := range c.Members() {
		if len(left) < MaxVoters && v != best && slices.Contains(survivors, v) {
			left = append(left, v)
		}
	}
	if !c.IsMember(best) {
		return Config{}, false
	}
	return c.goOn(left)
}

// Reopen returns the configuration by which a shard begins anew where none of c's
// members is left: its voter is the first of some peers, who has nothing, and the others
// synchronise from it. ok is false if there is nobody to go on with, or if that was done
// too often.
//
// It follows c by the operator's word alone, as nobody is left to vote. Two peers
// that have others in mind get different epochs, of which the higher one goes on.
func (c Config) Reopen(voters []Voter) (d Config, ok bool) {
	if slices.ContainsFunc(voters, c.IsMember) {
		return Config{}, false
	}
	return c.goOn(voters)
}

// Restore is Reopen for a shard that one peer has restored from a backup.
func (c Config) Restore(by Voter) (d Config, ok bool) {
	if d, ok = c.Reopen([]Voter{by}); ok {
		d.Epoch = d.Epoch>>forceShift<<forceShift | 1<<forcePlace | d.Epoch&(1<<restorePlace-1)
	}
	return d, ok
}

// Restored reports whether the last of the Forces was a Restore. It is for what people are told: a shard that went on by
// force can get there too, after millions of changes.
func (c Config) Restored() bool { return c.Forces() > 0 && c.Epoch&(1<<forcePlace) != 0 }

// goOn returns the configuration of the next range of epochs in which the first of some
// peers is the only voter.
func (c Config) goOn(left []Voter) (d Config, ok bool) {
	if len(left) == 0 || c.Epoch>>forceShift >= maxForces {
		return Config{}, false
	}
	h := fnv.New64a()
	_, _ = h.Write(Config{Epoch: c.Epoch, Voters: left}.AppendTo(nil))
	d = Config{
		Epoch:  (c.Epoch>>forceShift+1)<<forceShift | h.Sum64()>>(64-forcePlace),
		Voters: left[:1:1], Horizon: c.Horizon, Raised: c.Raised,
	}
	if len(left) > 1 {
		d.Next = left
	}
	return d, d.Check() == nil
}

// forces reports whether d continues c by force, with some of c's members.
func (c Config) forces(d Config) bool {
	if d.Epoch>>forceShift != c.Epoch>>forceShift+1 {
		return false
	}
	list := d.Members()
	if f, ok := c.Force(list); ok && f.Equal(d) {
		return true
	}
	if len(list) == 0 {
		return false
	}
	f, ok := c.ForceFrom(list[0], list)
	return ok && f.Equal(d)
}

// salvage plans for a shard that has lost a majority of its voters for good. Only the operator
// can say that a member will not come back (Forced). As long as another one is away, the shard
// waits for it. The first live member acts or, if none is left, the first peer that the ring
// proposes. ok is false if this peer has nothing to do by force.
func (s *Situation) salvage(c Config) (plan Plan, ok bool) {
	if s.quorumLive(c.Voters) {
		return Plan{}, false
	}
	var left []Voter
	for _, v := range c.Members() {
		switch {
		case s.live(v):
			left = append(left, v)
		case !s.Forced.Has(v):
			return Plan{}, false
		}
	}
	if len(left) == 0 {
		return s.reopen(c)
	}
	if left[0] != s.Self {
		return Plan{}, false
	}
	value, ok := c.Force(left)
	return Plan{Action: Salvage, Value: value, Await: left[1:], Why: "the operator forces it: no majority will come back"}, ok
}

// reopen plans for a shard none of whose members will come back, by the operator's
// word on each.
func (s *Situation) reopen(c Config) (plan Plan, ok bool) {
	var fresh []Voter
	for _, v := range s.Proposal {
		if len(fresh) < s.N && s.live(v) && !s.Leaving.Has(v) {
			fresh = append(fresh, v)
		}
	}
	if c.Epoch == 0 || len(fresh) == 0 || fresh[0] != s.Self {
		return Plan{}, false
	}
	value, ok := c.Reopen(fresh)
	return Plan{Action: Reopen, Value: value, Why: "the operator forces it: no voter is left"}, ok
}
