package chord

import (
	"slices"
	"time"
)

// Joining follows Zave's corrected protocol. A new peer looks up who stands before each of its
// positions, takes that member's successor list, and asks the first peer on the list for its
// state. Once this has worked for all positions, the peer is a member of the ring at all of them
// at once.
//
// An attempt takes these steps for each own position, side by side:
//
//  1. findCandidates looks up the position through the contact. The answer is the successor list of the
//     member before it (candidatesFound).
//  2. The first peer on that list is asked for its state.
//  3. If it answers as a member, its list completes ours (candidateAnswered). If not, the position is looked
//     up once more, since the list has grown old (skipCandidate).
//
// When all positions have a list, becomeMember starts the first round of stabilization. The successors
// hear of the newcomer by notify, and the members before it when they next ask their successors.
//
// Why the list of the predecessor, and not that of the successor? The successor may not know yet
// of peers that have joined right before it, and the newcomer's list would skip them. The list
// of the member before skips nobody, which is the invariant of the whole protocol (doc.go).

// joinState is what a peer knows while it looks for its place in the ring. An attempt goes
// through one contact. If it fails, the next attempt goes through the next contact.
type joinState struct {
	contacts    []PeerID  // peers that may be members, without duplicates, at most maxContacts
	nextContact int       // counts the contacts that were tried; modulo their number it is the next one
	attempts    int       // attempts so far
	retryAt     time.Time // when the next attempt begins, unless this one gets answers until then
	aloneAt     time.Time // when to create a ring of our own; zero: never

	// The present attempt.
	contact      PeerID
	failed       bool              // it cannot succeed any more
	attemptEndAt time.Time         // when it ends, even if answers still come
	silent       map[PeerID]uint32 // peers that did not answer as members, with the mark of their record then
	skipped      int               // how often a possible successor was skipped
}

const (
	maxContacts         = 64
	maxSkipped          = 16                     // possible successors skipped in one attempt, for each own position
	attemptSpan         = time.Minute            // an attempt that gets answers goes on for so long
	joinPause           = 200 * time.Millisecond // pause after the first failed attempt; doubles
	maxJoinPause        = 2 * time.Second
	maxTimeoutDoublings = 2 // how often failed attempts double the time-out of requests
)

// failedTurns turns a number of attempts into turns through the contacts, of which up to four
// count. Pauses and time-outs grow with each turn and not with each attempt, since a contact
// that does not answer says little about the next one.
func (j *joinState) failedTurns(attempts int) int {
	return max(0, attempts) / max(1, min(len(j.contacts), 4))
}

// Create makes the peer the only member of a new ring.
func (r *Ring) Create(now time.Time) Output {
	r.begin(now)
	if r.phase != phaseMember {
		r.create()
	}
	return r.finish()
}

// Join makes the peer a member of the ring to which one of the contacts belongs. It tries the
// contacts in turn until Output.Joined.
func (r *Ring) Join(now time.Time, contacts []PeerID) Output {
	r.begin(now)
	r.startJoin(contacts, time.Time{})
	return r.finish()
}

// Rejoin is Join for a peer that was a member before it stopped. If none of the remembered peers
// is a member within Config.Patience, as after a power cut, the peer creates a ring of one. The
// rings of those that come back then merge.
func (r *Ring) Rejoin(now time.Time, remembered []PeerID) Output {
	r.begin(now)
	r.startJoin(remembered, now.Add(r.cfg.Patience+time.Duration(r.rng.Int64N(int64(r.cfg.Patience)))))
	return r.finish()
}

// startJoin begins to join through the contacts. At alone, if it is not zero, the peer gives up
// and creates a ring.
func (r *Ring) startJoin(contacts []PeerID, alone time.Time) {
	if r.phase != phaseNew && r.phase != phaseJoining {
		return
	}
	r.phase = phaseJoining
	r.join.aloneAt = alone
	for _, id := range contacts {
		r.addContact(id)
	}
	r.tryJoin()
}

// addContact adds a peer through which we may join.
func (r *Ring) addContact(id PeerID) {
	if id != r.self.ID && len(id) > 0 && len(id) <= maxPeerID &&
		!slices.Contains(r.join.contacts, id) && len(r.join.contacts) < maxContacts {
		r.join.contacts = append(r.join.contacts, id)
	}
}

// tryJoin starts an attempt through the next contact, for all own positions at once.
func (r *Ring) tryJoin() {
	j := &r.join
	if r.due(j.aloneAt) {
		// Rejoin found no member in time. Those that we remember are asked all the same: one that starts
		// later answers, and our rings merge.
		r.create()
		for _, id := range j.contacts {
			r.ask(id)
		}
		return
	}
	pause := min(joinPause<<min(j.failedTurns(j.attempts), 8), maxJoinPause)
	if len(j.contacts) == 0 {
		j.retryAt = r.now.Add(pause)
		return
	}
	r.stats.Joins++
	j.attempts++
	j.failed = false
	j.attemptEndAt = r.now.Add(attemptSpan)
	// The random part keeps peers that lost power together from trying in step for ever.
	j.retryAt = r.now.Add(max(pause, 2*r.firstTimeout()) + time.Duration(r.rng.Int64N(int64(pause))))
	j.contact = j.contacts[j.nextContact%len(j.contacts)]
	j.nextContact++
	r.resetAttempt()
	for _, s := range r.vnodes {
		r.findCandidates(s)
	}
}

// findCandidates looks up who may be the successor of a vnode.
func (r *Ring) findCandidates(s *vnode) {
	r.startLookup(&lookup{target: s.ID, joiner: s, contact: r.join.contact, skippedBefore: r.join.skipped > 0})
}

// extendAttempt puts off the next attempt when an answer arrives, since a slow network is no
// reason to begin anew. It does so for attemptSpan at most.
func (r *Ring) extendAttempt() {
	if r.phase != phaseJoining || r.join.failed {
		return
	}
	if at := sooner(r.now.Add(2*r.firstTimeout()), r.join.attemptEndAt); at.After(r.join.retryAt) {
		r.join.retryAt = at
	}
}

// resetAttempt forgets what an earlier attempt has learnt, and what it still waits for. The
// peers that it heard of become contacts, as the first contact may be gone by the next attempt.
func (r *Ring) resetAttempt() {
	clear(r.lookups.active)
	clear(r.join.silent)
	r.join.skipped = 0
	for _, s := range r.vnodes {
		s.successors, s.candidates, s.requested, s.headState = nil, nil, nil, reportedState{}
	}
	// Answers to the earlier attempt may still come. They count as signs of life, and no longer change any
	// vnode.
	for _, q := range r.requests.pending {
		q.states, q.finds = nil, nil
	}
	known := make([]PeerID, 0, len(r.table.members))
	for id := range r.table.members {
		known = append(known, id)
	}
	sortPeerIDs(known)
	for _, id := range known {
		r.addContact(id)
		r.table.remove(r.table.members[id])
		r.table.version++
	}
}

// candidatesFound takes the result of the lookup for a vnode: the successor list of the member
// that stands before it. The peers on that list are asked in turn, and the first that answers as
// a member becomes the successor.
func (r *Ring) candidatesFound(s *vnode, nodes []Place, err error) {
	if r.phase != phaseJoining {
		return
	}
	if err != nil {
		r.retryJoin()
		return
	}
	s.candidates = slices.DeleteFunc(slices.Clone(nodes), func(p Place) bool { return p.Peer == r.self.ID || r.silentInAttempt(p) })
	if len(s.candidates) == 0 {
		r.retryJoin() // only our own former positions are left, or peers that did not answer
		return
	}
	if r.mutant == mutantOwnersWord {
		r.candidateAnswered(s, s.candidates[0], reportedState{})
		return
	}
	r.requestState(s, s.candidates[0])
}

// skipCandidate drops a possible successor that did not answer as a member. That took a
// time-out, in which others may have joined right there. So the vnode's place is looked up once
// more, instead of going on with a list that has grown old.
func (r *Ring) skipCandidate(s *vnode, p Place, mark uint32) {
	if len(s.candidates) == 0 || s.candidates[0].ID != p.ID {
		return
	}
	if r.join.silent == nil {
		r.join.silent = make(map[PeerID]uint32)
	}
	r.join.silent[p.Peer] = mark
	s.candidates = nil
	if r.join.skipped++; r.join.skipped >= maxSkipped*len(r.vnodes) {
		r.retryJoin() // through another contact, which may name others
		return
	}
	r.findCandidates(s)
}

// silentInAttempt reports whether the peer of a place did not answer as a member in this
// attempt. That no longer counts if its record has changed since, as the peer may have started
// anew.
func (r *Ring) silentInAttempt(p Place) bool {
	mark, ok := r.join.silent[p.Peer]
	rec := r.record(p.Peer)
	return ok && (rec == nil || rec.mark() == mark)
}

// retryJoin notes that this attempt has failed, and lets the next one begin after a short pause.
func (r *Ring) retryJoin() {
	r.join.failed = true
	pause := min(joinPause<<min(r.join.failedTurns(r.join.attempts), 8), maxJoinPause)
	if at := r.now.Add(pause); at.Before(r.join.retryAt) {
		r.join.retryAt = at
	}
}

// candidateAnswered takes the state of a vnode's first successor. The vnode's list is the one of
// the member before it, together with the peers that the successor lists beside them: each of
// the two may have heard of newcomers of which the other has not. Once every vnode has a list,
// the peer is a member.
func (r *Ring) candidateAnswered(s *vnode, p Place, a reportedState) {
	if len(s.candidates) == 0 || s.candidates[0].ID != p.ID {
		return
	}
	if q, ok := r.joinedBefore(s, a); ok {
		s.candidates = slices.Insert(s.candidates, 0, q)
		r.requestState(s, q)
		return
	}
	// Merge the two lists: that of the member before us, and that of the successor.
	s.successors = slices.Clone(s.candidates)
	for _, q := range a.successors {
		// A place behind the end of the successor's list is behind us again, on the far side of the circle.
		if !between(p.ID, q.ID, s.ID) {
			break
		}
		if !slices.Contains(s.successors, q) {
			s.successors = append(s.successors, q)
		}
	}
	slices.SortFunc(s.successors, clockwise(s.ID))
	if r.mutant == mutantJoinShort {
		s.successors = s.successors[:1]
	}
	s.headState = a
	// The other positions must have their lists too. The last of them to finish goes on below.
	for _, other := range r.vnodes {
		if other.successors == nil {
			return
		}
	}
	lists := make([][]Place, len(r.vnodes))
	for i, s := range r.vnodes {
		if lists[i] = r.normalize(s, s.successors); !r.namesOthers(lists[i]) {
			r.retryJoin() // its successors have departed while other positions were still looked up
			return
		}
	}
	for i, s := range r.vnodes {
		s.successors, s.candidates = lists[i], nil
	}
	r.becomeMember()
}

// joinedBefore returns a place that has come between a vnode and its successor, if that peer was alone in the ring when it
// answered the lookup. The successor's list goes round the circle and names it. Without it the vnode would know that one peer only,
// and its crash would leave two rings.
func (r *Ring) joinedBefore(s *vnode, a reportedState) (Place, bool) {
	head := s.candidates[0]
	if slices.ContainsFunc(s.candidates, func(q Place) bool { return q.Peer != head.Peer }) {
		return Place{}, false
	}
	for _, q := range a.successors {
		if q.Peer != head.Peer && q.Peer != r.self.ID && between(s.ID, q.ID, head.ID) && !r.silentInAttempt(q) {
			return q, true
		}
	}
	return Place{}, false
}

// namesOthers reports whether a list names another peer than this one.
func (r *Ring) namesOthers(list []Place) bool {
	return slices.ContainsFunc(list, func(p Place) bool { return p.Peer != r.self.ID })
}

// create makes a ring of one: each vnode's successors are the other own positions.
func (r *Ring) create() {
	r.resetAttempt()
	r.coverage.filled = true
	for _, s := range r.vnodes {
		s.successors = r.normalize(s, nil)
	}
	r.becomeMember()
}

// becomeMember ends joining. The first round of stabilization begins at once, so that successors
// and predecessors hear of the newcomer.
func (r *Ring) becomeMember() {
	r.phase = phaseMember
	r.broadcast.announceSelf = true
	clear(r.lookups.active)
	r.table.addRecord(r.self)
	r.table.forgetIntroductions() // the peers that we asked did not know our record as a member's
	r.gossipAbout(rumour{kind: rumourAlive, peer: r.self.ID, incarnation: r.self.Incarnation, seq: r.self.Seq})
	// Rounds are due at once, whatever the pause between them.
	r.rounds.nextAt, r.rounds.fullAt = r.now, r.now
	r.rounds.lastAt = r.now.Add(-minRound)
	r.ringChanged()
	r.admitHeard()
	r.result.Joined = true
}

// admitHeard puts the peers that were heard of while joining into the view, if the ring is so
// large that hearsay is trusted. None of them is worth a probe then.
func (r *Ring) admitHeard() {
	if !r.keepsTable() || !r.trustsHearsay() {
		return
	}
	heard := make([]PeerID, 0, len(r.table.watched))
	for id, m := range r.table.watched {
		if !m.suspect {
			heard = append(heard, id)
		}
	}
	sortPeerIDs(heard)
	for _, id := range heard {
		r.admit(r.table.watched[id])
	}
}
