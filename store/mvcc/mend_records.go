package mvcc

import (
	"encoding/binary"
	"slices"
)

// This file has the part of Mend and Lend for the few small records that say where a machine stands. They have no history, so only a
// replica at the same index can give them.

// standing has the kinds of those records.
var standing = []byte{atGuard, atHeader, atLease, atSpace, atClient, atDeletion}

// maxRecordLoan bounds a reply with such records, in bytes.
const maxRecordLoan = 3 << 20

// mendRecords fills the holes among those records.
func (x *mender) mendRecords(applied uint64) error {
	for _, kind := range standing {
		for _, r := range x.holes.In(under([]byte{kind})) {
			request := appendBytes(appendBytes(binary.AppendUvarint([]byte{loanRecords}, applied), r.From), r.To)
			var changes []Change
			if !x.borrow(request, func(reply *reader) (ok bool) { changes, ok = takeRecords(reply, r); return ok }) {
				return nil
			}
			if err := x.replace(r, changes); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeRecords reads the reply for a range.
func takeRecords(reply *reader, r Hole) (changes []Change, ok bool) {
	for len(reply.b) > 0 {
		c := Change{reply.bytes(), reply.bytes()}
		if reply.bad || c.Value == nil || !(Holes{r}).Has(c.Key) {
			return nil, false
		}
		if c.Key[0] == atSpace {
			sp, err := loadSpace(string(c.Key[1:]), c.Value)
			if err != nil {
				return nil, false
			}
			sp.collected = place{revision: sp.compacted} // this replica may have collected more, see mendCompacted
			_, c.Value = sp.save()
		}
		changes = append(changes, c)
	}
	return changes, true
}

// lendRecords gives the records of a range within one kind. An open machine has them in memory, so it can also mend its own storage.
func (m *Machine) lendRecords(r *reader) (reply []byte, err error) {
	applied, want := r.uint(), Hole{string(r.bytes()), string(r.bytes())}
	if r.end("request for records") != nil || want.From == "" || !slices.Contains(standing, want.From[0]) {
		return nil, ErrBadCommand
	}
	add := func(key, value []byte) {
		if value != nil && key[0] == want.From[0] && (Holes{want}).Has(key) && len(reply) <= maxRecordLoan {
			reply = appendBytes(appendBytes(reply, key), value)
		}
	}
	own := m.header.applied
	if m.spaces != nil {
		m.eachRecord(add)
	} else if own, err = PeekApplied(m.storage); err == nil {
		err = m.storage.Walk([]byte(want.From[:1]), []byte(want.From), func(key, value []byte) bool {
			add(key, value)
			return string(key) < want.To
		})
	}
	if err == nil && (own != applied || len(reply) > maxRecordLoan) {
		err = errNoLoan
	}
	return reply, err
}

// eachRecord encodes the records that are in memory. It encodes copies, since save marks a record as clean.
func (m *Machine) eachRecord(fn func(key, value []byte)) {
	fn(m.header.save())
	for _, c := range m.clients {
		fn(new(*c).save())
	}
	for _, sp := range m.spaces {
		fn(new(*sp).save())
		for _, l := range sp.leases {
			fn(new(*l).save())
		}
		for _, g := range sp.guards {
			fn(append(appendSpace(nil, atGuard, sp.id), g.prefix...), g.lock)
		}
		if sp.deletion != nil {
			fn(new(*sp.deletion).save())
		}
	}
}
