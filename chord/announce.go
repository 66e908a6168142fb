package chord

import (
	"fmt"
	"slices"
	"time"
)

// Announce replaces this peer's own record, after its addresses, name or weight have changed.
// The new record must have a higher Seq, and the same incarnation and first position. Only a
// member may change its other positions. If its View is not Complete, it should look up the new
// ones first, so that it knows their successors. If the record is refused, Output.Refused says
// what is wrong, and nothing changes.
func (r *Ring) Announce(now time.Time, self Peer) Output {
	r.begin(now)
	if err := r.announce(self); err != nil {
		r.result.Refused = fmt.Errorf("announce: %w", err)
	}
	return r.finish()
}

// announce checks the record, takes it, and makes sure that the ring hears of it.
func (r *Ring) announce(self Peer) error {
	if err := self.validate(); err != nil {
		return err
	}
	old := r.self
	member, moves := r.phase == phaseMember, !slices.Equal(self.Indexes, old.Indexes)
	if self.ID != old.ID || self.Incarnation != old.Incarnation || self.Seq <= old.Seq || moves && (!member || self.Indexes[0] != old.Indexes[0]) {
		return fmt.Errorf("%w: not a newer record of this peer and its positions", ErrMessage)
	}
	if member {
		r.table.dropRecord(old)
	}
	r.self = completed(self)
	r.table.version++
	if !member {
		return nil
	}
	r.table.addRecord(r.self)
	if moves {
		r.reposition()
	}
	r.broadcast.announceSelf = true
	r.table.forgetIntroductions() // they know the old record
	r.gossipAbout(rumour{kind: rumourAlive, peer: self.ID, incarnation: self.Incarnation, seq: self.Seq})
	r.ringChanged()
	return nil
}
