package raftlog

import (
	"errors"
	"slices"

	"github.com/chorus-net/chorus/store"
)

// Run says that a replica has the entries from First to Last, which all have one term.
type Run struct{ First, Last, Term uint64 }

// Remains is what a replica knows of its log. That of an intact replica has all entries.
type Remains struct {
	// Head is the newest head if Sure is set. Otherwise it is an older one, or zero.
	Head Head
	Sure bool
	// Applied is the index of a state that the replica can use, and give to others. It is 0 if there is none.
	Applied uint64
	// Runs has the intact entries, in order. Of the entry at Head.StartIndex it has only the term.
	Runs []Run
	// Mute says that the replica gives snapshots, but no entries, as one of an earlier release does.
	Mute bool
	// Leads says that it leads in Head.Term.
	Leads bool
}

// RemainsOf describes a head, and the entries that are intact.
func RemainsOf(s Saved, sure bool, applied uint64) Remains {
	r := Remains{Head: s.Head, Sure: sure, Applied: applied}
	if h := s.Head; h.StartIndex > 0 {
		r.Runs = []Run{{h.StartIndex, h.StartIndex, h.StartTerm}}
	}
	for _, e := range s.Entries {
		if n := len(r.Runs) - 1; n >= 0 && r.Runs[n].Term == e.Term && r.Runs[n].Last+1 == e.Index {
			r.Runs[n].Last++
		} else {
			r.Runs = append(r.Runs, Run{e.Index, e.Index, e.Term})
		}
	}
	return r
}

// Log returns the log as it is on disk, once Saved was called for every Save.
func (g *Group) Log() (s Saved, err error) {
	if s.Head = g.log.head; s.Head.Last > s.Head.StartIndex {
		s.Entries, err = g.Entries(s.Head.Last)
	}
	return s, err
}

// Term returns the term of an entry, or 0 if the replica does not know it.
func (r *Remains) Term(index uint64) uint64 {
	for _, run := range r.Runs {
		if run.First <= index && index <= run.Last {
			return run.Term
		}
	}
	return 0
}

// end returns the last run, which is zero if there is none.
func (r *Remains) end() (last Run) {
	if n := len(r.Runs); n > 0 {
		last = r.Runs[n-1]
	}
	return last
}

// knowsEnd reports whether the replica knows its last entry, so that it could vote.
func (r *Remains) knowsEnd() bool { return r.Sure && r.end().Last >= r.Head.Last }

// committed returns an index up to which the replica's entries are known to be committed.
func (r *Remains) committed() uint64 { return max(r.Head.Commit, r.Head.StartIndex, r.Applied) }

// Piece is a part of a mended log, and the replica that has it.
type Piece struct {
	From store.Voter
	Run
}

// Plan says how a damaged log is made whole.
type Plan struct {
	// Head is the head of the mended log, and Pieces has all its entries, in order.
	Head   Head
	Pieces []Piece
	// Copy says that the replica needs a snapshot first. It saves Head, which then names entries that it lacks, and asks again once
	// it has the snapshot.
	Copy bool
	// Risky says that the mended log may lack committed entries, since a majority has lost the end of its log. Blind adds that no member
	// has a sure head, and Lost that there are traces of such entries.
	Risky, Blind, Lost bool
}

// ErrTooFew means that a log cannot be mended safely until more members answer.
var ErrTooFew = errors.New("too few replicas have told what their logs hold")

// Mend plans the repair of a damaged log, after "Protocol-Aware Recovery for Consensus-Based Storage" (FAST 2018). all has the
// remains of self, and of the members that have answered since the damage was found. Until the plan is carried out the replica must
// neither vote nor acknowledge. The first of these rules that fits applies:
//
//  1. If the head is sure, the replica gets its own entries back. Two logs with an entry of the same term agree up to that entry, so
//     one other replica may be enough.
//  2. If the head is sure, committed entries up to its last index do as well. No other entry of those indexes can still matter.
//  3. If the members that know their last entries include one of each majority, the most up-to-date log has all that was committed,
//     as in an election. The replica takes that log. It also takes the highest term, in which it may have voted already. If it has
//     lost its last entry, the leader must be among them, since that may still count an acknowledgement.
//  4. If all members have answered, nothing better will come. The replica takes as much of the most up-to-date log as is left.
func Mend(self store.Voter, c store.Config, all map[store.Voter]*Remains) (Plan, error) {
	own := all[self]
	m := mending{self, slices.DeleteFunc(slices.Clone(c.Members()), func(v store.Voter) bool { return v == self || all[v] == nil }), all}
	m.members = slices.Insert(m.members, 0, self) // its own entries need not travel
	head, last := own.Head, max(own.Head.Last, own.Applied)
	if own.Sure {
		upTo := m.committed(own.committed())
		upTo[self] = last
		for _, upTo := range []map[store.Voter]uint64{upTo, m.committed(last)} {
			if p, ok := m.plan(head, upTo, last); ok && p.Head.Last == last {
				return p, nil
			}
		}
	}
	best, commit, applied, mute := self, uint64(0), uint64(0), false
	for _, v := range m.members {
		r := all[v]
		if a, b := r.end(), all[best].end(); a.Term > b.Term || a.Term == b.Term && a.Last > b.Last {
			best = v
		}
		if r.Head.Term > head.Term {
			head.Term, head.Vote = r.Head.Term, 0
		}
		head.Term, commit, applied, mute = max(head.Term, r.end().Term), max(commit, r.committed()), max(applied, r.Applied), mute || r.Mute
	}
	if !own.Sure && head.Term > 0 {
		head.Vote = self.Incarnation
	}
	if !own.Sure && !GoesOnAlone(self, c, head) {
		head.Forces = uint64(c.Forces())
	}
	last = max(all[best].end().Last, commit)
	upTo := m.committed(last)
	if m.fits(best, upTo) {
		upTo[best] = all[best].end().Last
	}
	p, ok := m.plan(head, upTo, last)
	safe := !hasMajority(c, func(v store.Voter) bool { return all[v] == nil || !all[v].knowsEnd() })
	safe = safe && (own.knowsEnd() || slices.ContainsFunc(m.members, func(v store.Voter) bool { return all[v].Leads && all[v].Head.Term == head.Term }))
	everybody := len(m.members) == len(c.Members())
	p.Copy = p.Head.Last < applied || mute && (!ok || p.Head.Last < last)
	switch {
	case p.Copy && own.Sure:
		return Plan{Head: own.Head, Copy: true}, nil
	case !everybody && !(safe && (p.Copy || ok && p.Head.Last == last)):
		return Plan{}, ErrTooFew
	case p.Copy:
		head.Last = last
		p = Plan{Head: head, Copy: true}
	case !ok && len(p.Pieces) > 0: // nobody knows the term of the applied entry; a higher one makes no committed entry lose
		p.Head.StartTerm = p.Pieces[0].Term
	case !ok:
		p.Head.StartTerm = max(head.Term, 1)
		p.Head.Term = p.Head.StartTerm
	}
	beyond := func(v store.Voter) bool {
		return all[v] != nil && all[v].Head.Last > p.Head.Last && all[v].end().Term >= all[best].end().Term
	}
	p.Risky = hasMajority(c, func(v store.Voter) bool {
		return all[v] == nil || !all[v].Sure || beyond(v) || !all[v].knowsEnd() && all[v].Head.Last > p.Head.Last
	})
	p.Blind = !slices.ContainsFunc(m.members, func(v store.Voter) bool { return all[v].Sure })
	p.Lost = p.Head.Last < commit || hasMajority(c, beyond) || p.Risky && p.Head.Last < last
	return p, nil
}

// hasMajority reports whether a majority of the voters is of some kind, or a majority of those to which the shard moves.
func hasMajority(c store.Config, is func(store.Voter) bool) bool {
	return slices.ContainsFunc([][]store.Voter{c.Voters, c.Next}, func(set []store.Voter) bool {
		return len(set)-len(slices.DeleteFunc(slices.Clone(set), is)) >= store.Majority(len(set))
	})
}

// mending has the arguments of Mend. Its methods work with maps that say up to which index the log of each member is the wanted one.
type mending struct {
	self    store.Voter
	members []store.Voter // those that have answered
	all     map[store.Voter]*Remains
}

// committed returns the map for the committed entries up to an index.
func (m *mending) committed(last uint64) map[store.Voter]uint64 {
	upTo := make(map[store.Voter]uint64)
	for _, v := range m.members {
		upTo[v] = min(m.all[v].committed(), last)
	}
	return upTo
}

// fits reports whether a member's log contradicts none of the wanted entries.
func (m *mending) fits(member store.Voter, upTo map[store.Voter]uint64) bool {
	for _, v := range m.members {
		for _, a := range m.all[v].Runs {
			for _, b := range m.all[member].Runs {
				if a.Term != b.Term && max(a.First, b.First) <= min(a.Last, b.Last, upTo[v]) {
					return false
				}
			}
		}
	}
	return true
}

// spread extends a map by the rule that two logs with entries of one term agree up to the earlier of these.
func (m *mending) spread(upTo map[store.Voter]uint64) {
	for range m.members {
		for _, v := range m.members {
			for _, w := range m.members {
				for _, a := range m.all[v].Runs {
					for _, b := range m.all[w].Runs {
						if a.Term == b.Term && a.First <= upTo[v] {
							upTo[w] = max(upTo[w], min(a.Last, b.Last, upTo[v]))
						}
					}
				}
			}
		}
	}
}

// plan returns the wanted log from the applied entry on, up to last or to the first entry that nobody has. It also keeps the
// replica's own entries before that, as far back as they are intact. ok is false if nobody knows the term at which the log begins.
func (m *mending) plan(head Head, upTo map[store.Voter]uint64, last uint64) (p Plan, ok bool) {
	m.spread(upTo)
	own := m.all[m.self]
	start := own.Applied
	for _, run := range slices.Backward(own.Runs) {
		if run.First <= start && start <= run.Last+1 && own.Term(start) != 0 {
			start = run.First
		}
	}
	if start == 1 && own.Head.StartIndex == 0 && own.Term(1) != 0 {
		start = 0
	}
	head.StartIndex, head.StartTerm, head.Last, head.Commit = start, 0, start, 0
	for _, v := range m.members {
		if start <= upTo[v] {
			head.StartTerm = max(head.StartTerm, m.all[v].Term(start))
		}
	}
	for more := true; more && head.Last < last; {
		piece := m.next(upTo, head.Last+1)
		if piece.Last = min(piece.Last, last); piece.First > 0 {
			p.Pieces, head.Last = append(p.Pieces, piece), piece.Last
		}
		more = piece.First > 0
	}
	for v, index := range upTo {
		head.Commit = max(head.Commit, min(m.all[v].committed(), index, head.Last))
	}
	p.Head = head
	return p, start == 0 || head.StartTerm != 0
}

// next returns wanted entries from an index on. The piece is zero if nobody has the first one.
func (m *mending) next(upTo map[store.Voter]uint64, index uint64) (p Piece) {
	for _, v := range m.members {
		r := m.all[v]
		for _, run := range r.Runs {
			if last := min(run.Last, upTo[v]); run.First <= index && index <= last && index > r.Head.StartIndex && !r.Mute {
				return Piece{v, Run{index, last, run.Term}}
			}
		}
	}
	return p
}
