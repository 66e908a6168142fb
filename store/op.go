package store

import "errors"

// Outcome says where an operation stands.
type Outcome uint8

const (
	// Running: the operation waits for answers.
	Running Outcome = iota
	// Done: enough members have answered.
	Done
	// Failed: too few members can still answer. Quorum.Failed and Quorum.Awaited
	// say which of them did not.
	Failed
	// Stamp (writes only): a replica holds a newer version, Write.Newest. The driver
	// moves its clock past that, gives the record a new version and calls Write.Again.
	Stamp
	// Outbid (registers only): a replica has promised a higher ballot to another
	// change. The driver pauses for a random time and calls CAS.Again.
	Outbid
)

// Step is what the driver of an operation does next. Each method that starts or advances
// an operation returns one.
type Step struct {
	Outcome Outcome
	// Send names the members to send the request to, now. Its reply, or its
	// failure, goes back to the machine with the round of this step.
	Send Set
	// Push is the part of Send whose requests carry the configuration.
	Push Set
	// Brief is the part of Send that is asked for a brief reply (reads only).
	Brief Set
	// Round numbers the step's requests.
	Round uint32
}

// plus returns a step with the requests of both. Its outcome and round are those of st.
func (st Step) plus(t Step) Step {
	st.Send |= t.Send
	st.Push |= t.Push
	return st
}

// maxReferrals bounds how often an operation follows a referral.
const maxReferrals = 32

// Quorum is what all operations on a shard share: whom to ask under which
// configuration, and who answered how.
//
// Invariants: acks and failed are disjoint parts of sent, as is pushed of sent. A
// member of sent in neither of the first two has not answered.
type Quorum struct {
	config    Config  // of the present round
	members   []Voter // of config; a Set has indexes into this list
	level     Level
	tally     Tally  // how many answers the level takes, and of whom
	round     uint32 // counts up; answers to the requests of former rounds are dropped
	referrals int    // how many referrals were followed
	ended     bool   // the operation has an outcome, and takes in no more answers
	patient   bool   // see Patient
	latest    uint64 // see Believe

	sent   Set // members that were asked in this round
	acks   Set // those whose answers count towards the quorum
	failed Set // those that did not answer, or refused
	pushed Set // those whose request carried the configuration
	skewed Set // members of failed whose clock differs too much from this peer's
	// doubted are members of failed whose answers may count after all if nothing better
	// comes (Read.doubt), or who may answer well later (Scan.Damaged).
	doubted Set
}

// Believe makes the operation doubt versions whose clock is above latest, 0 being
// none: one replica that tells of such a one has a wrong clock, or had. If a
// quorum does, it is this peer's that is wrong. It is called before Start.
func (q *Quorum) Believe(latest uint64) { q.latest = latest }

// Patient makes the operation fail only when all members have answered, or failed
// to, for a caller that wants to know of all who did. It is called before Start.
func (q *Quorum) Patient() { q.patient = true }

// doubts reports whether a version is too far ahead to be taken from one replica.
func (q *Quorum) doubts(v Version) bool { return q.latest > 0 && v.Clock > q.latest }

// begin starts a round under c. All answers so far are forgotten, since they were given
// under another configuration or to another question.
func (q *Quorum) begin(c Config) {
	*q = Quorum{config: c, members: c.Members(), level: q.level, tally: NewTally(c, q.level), round: q.round + 1, referrals: q.referrals, patient: q.patient, latest: q.latest}
}

// send returns the step that asks some members. What they answered before does not
// count any more.
func (q *Quorum) send(s Set) Step {
	q.sent |= s
	q.acks, q.failed, q.doubted = q.acks&^s, q.failed&^s, q.doubted&^s
	return Step{Send: s, Push: s & q.pushed, Round: q.round}
}

// waiting returns the members that have not answered.
func (q *Quorum) waiting() Set { return q.sent &^ (q.acks | q.failed) }

// late reports whether nobody waits for an answer of member i to a request of a round:
// the round or the operation is over, or the member has answered.
func (q *Quorum) late(round uint32, i int) bool {
	return round != q.round || q.ended || i < 0 || i >= len(q.members) || !q.waiting().Has(i)
}

// refused takes in a status other than StatusOK of member i. It returns the
// members to ask again, and whether a new configuration was adopted, which
// began a new round.
func (q *Quorum) refused(i int, s Status, newer Config) (again Set, adopted bool) {
	switch s {
	case StatusReferral:
		if newer.Epoch > q.config.Epoch && newer.Check() == nil && q.referrals < maxReferrals {
			q.referrals++
			q.begin(newer)
			return 0, true
		}
	case StatusBehind:
		if !q.pushed.Has(i) {
			q.pushed |= bit(i)
			return bit(i), false
		}
	case StatusSkewed:
		q.skewed |= bit(i)
	default: // not a member, or nonsense
	}
	q.failed |= bit(i)
	return 0, false
}

// settle completes a step with the outcome that follows from the answers so far. Members
// that are doubted do not make the quorum impossible while others have yet to answer.
func (q *Quorum) settle(st Step) Step {
	switch {
	case q.tally.Reached(q.acks):
		q.ended = true
		return Step{Outcome: Done, Round: q.round}
	case q.tally.Impossible(q.failed&^q.doubted) && (!q.patient || q.waiting() == 0), q.doubted != 0 && q.waiting() == 0:
		q.ended = true
		return Step{Outcome: Failed, Round: q.round}
	}
	st.Round = q.round
	return st
}

// Config returns the configuration that the operation goes by: newer than the
// one it started with after a referral, which the caller should remember.
func (q *Quorum) Config() Config { return q.config }

// Member returns the member with an index of a step's sets.
func (q *Quorum) Member(i int) Voter { return q.members[i] }

// Acks returns the members whose answers count.
func (q *Quorum) Acks() Set { return q.acks }

// Failed returns the members that failed or refused.
func (q *Quorum) Failed() Set { return q.failed }

// Awaited returns the members whose answers are waited for: none once the operation
// has ended, which it may do before all have had the time to answer.
func (q *Quorum) Awaited() Set {
	if q.ended {
		return 0
	}
	return q.waiting()
}

// Skewed returns the members that failed since their clock and this peer's differ too much.
func (q *Quorum) Skewed() Set { return q.skewed }

// Need returns how many answers the operation takes and of how many voters; in
// a joint configuration those of Voters, while Next has a quorum of its own.
func (q *Quorum) Need() (need, of int) {
	need, _ = q.tally.Need()
	return need, len(q.config.Voters)
}

// check states the invariants of an operation.
func (q *Quorum) check() error {
	switch {
	case q.acks&q.failed != 0:
		return errors.New("a member counts twice")
	case (q.acks|q.failed|q.pushed)&^q.sent != 0:
		return errors.New("a member counts that was not asked")
	case q.sent&^q.tally.Members() != 0:
		return errors.New("a stranger was asked")
	case !q.ended && q.tally.Reached(q.acks):
		return errors.New("a quorum answered, and the operation goes on")
	case !q.ended && q.waiting() == 0:
		return errors.New("an operation waits for nothing")
	}
	return nil
}
