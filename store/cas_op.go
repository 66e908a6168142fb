package store

import "errors"

// Change is what a CAS does to a register, as plain data.
type Change struct {
	// Read leaves the register as it is; the other fields are then not used.
	Read bool
	// Expect is the version that the register must have; 0: it has no value.
	Expect uint64
	// Dot names the change, and no other ever. By it a repeated attempt finds out that
	// an earlier one has made the change.
	Dot   Dot
	Value []byte // at most MaxRegister bytes
	// TTL is how long the value stays, in milliseconds; 0: until it is changed.
	TTL int64
	// Delete takes the value away. Expect is then not 0.
	Delete bool
	// Above is the highest ballot that the caller has met on this register. The first
	// attempt begins above it, where fewer replicas refuse.
	Above CASBallot
}

// Verdict is how a CAS that is Done went.
type Verdict uint8

const (
	// Applied: the change was made, or the register read.
	Applied Verdict = iota
	// Conflict: the register had another version, and the change was not and
	// never will be made.
	Conflict
	// Unsure: an earlier attempt may have made the change, and nobody can tell. Others
	// have changed the register since, more often than it has dots for.
	Unsure
)

// CAS is the machine of one change of a register: CASPaxos (Rystsov 2018). An
// attempt prepares a ballot, takes the newest state that a quorum accepted,
// applies the change to it, and has a quorum accept the outcome. A read, and a
// change that does not fit, has the state accepted as it is: only then is it
// sure to stay. A read looks first whether it is already. The machine is driven like
// Write, but that replies say what time it is at the replica:
//
//	var c store.CAS
//	step := c.Start(config, incarnation, key, change)
//	for {
//		switch step.Outcome {
//		case store.Running: // send c.Request() to each of step.Send, wait
//			step = c.Reply(round, i, reply) // or c.Fail(round, i), c.Hurry()
//		case store.Outbid: // pause for a random while
//			step = c.Again(config)
//		case store.Done: // c.Result()
//		case store.Failed: // unless it was a read, it may or may not happen
//		}
//	}
//
// In this order an attempt has up to three phases, each of which asks all members:
//
//	look    (reads only) what do you hold? It ends the read if all of a quorum agree,
//	        and none has promised a higher ballot
//	prepare promise this ballot, and tell what you have accepted
//	accept  accept this state with the ballot
type CAS struct {
	Quorum
	self   uint64 // incarnation of the peer that coordinates the change
	key    string // full key of the register
	change Change

	look   bool // the phase is look
	accept bool // the phase is accept; if neither is set, it is prepare
	done   bool // the change is Done, see Result

	// These are about the present attempt.
	ballot  CASBallot
	outbid  bool      // a replica has promised a higher ballot
	settled bool      // in look: the answers agree so far, and nothing can change them
	found   CASBallot // the highest ballot at which a replica has accepted something
	state   CASState  // what it accepted then; in accept, the state that is to be accepted
	// earliest and latest are the first and the last wall clock of the replicas that
	// answered, in Unix milliseconds.
	earliest, latest int64

	// These are about all attempts.
	seen    uint64   // the highest counter of a ballot that was met at the ballot's epoch
	tried   bool     // replicas were asked to accept the change, so it may have been made
	made    CASState // the state that the change makes, by the last attempt that tried
	first   uint64   // the lowest version that an attempt may have made
	verdict Verdict
}

// Start begins the change of the register of a full key under c. self is the
// incarnation of the peer that coordinates it.
func (p *CAS) Start(c Config, self uint64, key string, change Change) Step {
	*p = CAS{self: self, key: key, change: change, ballot: change.Above}
	p.level, p.look = LevelQuorum, change.Read
	return p.attempt(c)
}

// Again begins another attempt, after the outcome Outbid or Failed, under the
// configuration that it went by or a newer one.
func (p *CAS) Again(c Config) Step {
	p.look = false
	return p.attempt(c)
}

// attempt begins with a ballot above all that were met. It looks if look is set, and
// prepares otherwise.
func (p *CAS) attempt(c Config) Step {
	if c.Epoch < p.config.Epoch {
		c = p.config // an attempt must outrank the earlier ones
	}
	if c.Epoch != p.ballot.Epoch {
		p.seen = 0
	}
	p.seen = max(p.seen, p.ballot.countAt(c.Epoch)) + 1
	p.ballot = CASBallot{Epoch: c.Epoch, Ballot: Ballot{Counter: p.seen, Proposer: p.self}}
	p.begin(c)
	p.accept, p.done, p.outbid, p.found, p.state = false, false, false, CASBallot{}, CASState{}
	p.earliest, p.latest, p.settled = 0, 0, true
	if !p.ballot.valid() {
		p.ended = true
		return Step{Outcome: Failed, Round: p.round}
	}
	return p.conclude(p.send(p.tally.Members()))
}

// countAt returns the counter of a ballot of an epoch; 0 for another's.
func (a CASBallot) countAt(epoch uint64) uint64 {
	if a.Epoch != epoch {
		return 0
	}
	return a.Counter
}

// Request returns the present round's request, but for its Target.
func (p *CAS) Request() CASRequest {
	q := CASRequest{Namespace: RegisterNamespace, Key: p.key, Ballot: p.ballot, Look: p.look, Accept: p.accept}
	if p.accept {
		q.State = p.state
	}
	return q
}

// Reply takes in the answer of member i.
func (p *CAS) Reply(round uint32, i int, r CASReply) Step {
	if p.late(round, i) {
		return p.idle()
	}
	switch {
	case r.Status == StatusOK && (p.accept || p.plausible(r)):
		if !p.accept {
			p.learn(r)
		}
		p.acks |= bit(i)
	case r.Status == StatusOutbid && r.Promised.Epoch == p.ballot.Epoch:
		p.outbid = true
		p.seen = max(p.seen, r.Promised.Counter)
		p.failed |= bit(i)
	default:
		again, adopted := p.refused(i, r.Status, r.Config)
		if adopted {
			return p.attempt(p.config)
		}
		return p.conclude(p.send(again))
	}
	return p.conclude(Step{})
}

// plausible reports whether a correct replica can have given an answer. In prepare it has
// accepted nothing at the ballot that it promises, or above.
func (p *CAS) plausible(r CASReply) bool {
	if r.Accepted.IsZero() {
		return r.State.Version == 0
	}
	return r.Accepted.valid() && (p.look && r.Looked || r.Accepted.Compare(p.ballot) < 0) && r.State.check() == nil
}

// learn takes in what a replica has accepted, and what its clock says.
func (p *CAS) learn(r CASReply) {
	if p.acks == 0 {
		p.earliest, p.latest = r.Now, r.Now
	}
	p.earliest, p.latest = min(p.earliest, r.Now), max(p.latest, r.Now)
	p.seen = max(p.seen, r.Promised.countAt(p.ballot.Epoch))
	// What the replicas hold stays if all have accepted it at one ballot, and promised
	// none since. It must be a ballot of this epoch, as promises of earlier epochs may be
	// forgotten: see Registers in cas_doc.go.
	same := p.acks == 0 || r.Accepted == p.found
	stays := r.Accepted.IsZero() || r.Accepted == r.Promised && r.Accepted.Epoch == p.ballot.Epoch
	p.settled = p.settled && r.Looked && same && stays
	if p.found.Compare(r.Accepted) < 0 {
		p.found, p.state = r.Accepted, r.State
	}
}

// Fail tells that member i did not answer: the call failed.
func (p *CAS) Fail(round uint32, i int) Step {
	if p.late(round, i) {
		return p.idle()
	}
	p.failed |= bit(i)
	return p.conclude(Step{})
}

// Hurry gives up an attempt that was outbid, although members that have not answered yet
// could still make it succeed. The driver calls it when they have been silent for a while.
// Otherwise the attempt would wait for a member that is gone before it can be repeated.
func (p *CAS) Hurry() Step {
	if !p.ended && p.outbid {
		p.ended = true
		return Step{Outcome: Outbid, Round: p.round}
	}
	return p.idle()
}

// conclude completes a step. If a quorum has answered, the next phase begins or the change
// is Done.
func (p *CAS) conclude(st Step) Step {
	st = p.settle(st)
	if st.Outcome != Done {
		return p.outcome(st)
	}
	if p.look {
		if p.settled && p.state.expired(p.earliest).Version == p.state.Version {
			p.done = true
			return st
		}
		return p.Again(p.config)
	}
	if !p.accept {
		p.apply()
		// Nothing was ever accepted, and nothing is to be.
		p.done = p.found.IsZero() && p.state.Version == 0 && !p.tried
	}
	if p.accept || p.done {
		p.done = true
		return st
	}
	p.accept = true
	p.begin(p.config)
	return p.settle(p.send(p.tally.Members()))
}

// apply decides what the change does to the state that was found, and sets the verdict
// and the state to be accepted. Where nothing is changed, the found state is accepted
// once more, so that it stays.
func (p *CAS) apply() {
	// at is the version that an earlier attempt made, or 0. sure says that the state tells
	// of all changes since the first attempt, so that 0 means that none has made one.
	at, sure := uint64(0), true
	if p.tried {
		at, sure = p.state.made(p.made.Dot), p.state.tells(p.first)
	}
	p.state = p.state.expired(p.earliest)
	found, c := p.state, p.change
	switch {
	case c.Read:
		p.verdict = Applied
	case at > 0:
		p.verdict, p.made.Version = Applied, at
	case !sure:
		p.verdict = Unsure
	case found.Gone() && c.Expect == 0, !found.Gone() && c.Expect == found.Version:
		p.verdict, p.state = Applied, p.propose(found)
	default:
		p.verdict = Conflict
	}
}

// propose returns what the change makes of a state, and notes that it is tried. All attempts
// use the same dot, by which later ones find what earlier ones have made.
func (p *CAS) propose(found CASState) CASState {
	c, next := p.change, CASState{}
	if c.Delete {
		next = found.deleted(c.Dot)
	} else {
		dot := c.Dot
		if p.tried {
			dot = p.made.Dot
		} else if c.TTL > 0 {
			dot = dot.expiring(p.latest + c.TTL)
		}
		next = found.next(dot, c.Value)
	}
	if !p.tried || next.Version < p.first {
		p.first = next.Version
	}
	p.tried, p.made = true, next
	return next
}

// outcome returns a step whose outcome is Outbid in place of Failed, if a higher ballot is
// the reason.
func (p *CAS) outcome(st Step) Step {
	if st.Outcome == Failed && p.outbid {
		st.Outcome = Outbid
	}
	return st
}

// idle is the step that changes nothing.
func (p *CAS) idle() Step {
	st := Step{Round: p.round}
	switch {
	case !p.ended:
	case p.done:
		st.Outcome = Done
	default:
		st.Outcome = Failed
	}
	return p.outcome(st)
}

// Result returns how a change that is Done went, and what the register said
// then: what an applied change made, although others may have followed.
func (p *CAS) Result() (Verdict, CASState) {
	if p.tried && p.verdict == Applied {
		return p.verdict, p.made
	}
	return p.verdict, p.state
}

// Heard returns a ballot that is at least as high as all that were met, for Change.Above.
func (p *CAS) Heard() CASBallot {
	b := p.ballot
	b.Counter = max(b.Counter, p.seen)
	return b
}

// Tried reports whether the change may have been made, or may be yet, while the CAS is not
// Done.
func (p *CAS) Tried() bool { return p.tried }

// check states the invariants of a change.
func (p *CAS) check() error {
	switch {
	case p.ballot.Epoch != p.config.Epoch:
		return errors.New("the ballot is of another epoch")
	case !p.accept && !p.look && p.ballot.Compare(p.found) <= 0:
		return errors.New("found what outranks the ballot")
	case p.accept && p.tried && p.verdict == Applied && p.state.Version < p.made.Version:
		return errors.New("applied what is not the change")
	}
	return p.Quorum.check()
}
