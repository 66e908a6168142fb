package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// A loan is what one replica gives another for a hole, see Mend. Replicas lay their history out differently, and stand at different
// indexes. So a loan has versions and events, and not stored records. Requests and replies are encoded like stored state:
//
//	request for keys     loanKeys, the namespace, the range of keys, the range of places at which the versions must lie
//	its reply            the revision of the versions, the key at which to go on or nothing, then each key and its version
//	request for events   loanEvents, the namespace, an unused range of keys, the range of places
//	its reply            the place at which to go on, then for each event its place, itself, and the version that it replaces
//	request for values   loanValues, storage keys of long values or answers
//	its reply            the values of the first keys, where an empty one is not there
//	request for records  loanRecords, the applied index, a range of storage keys
//	its reply            each key and its value
const (
	loanKeys = 1 + iota
	loanEvents
	loanValues
	loanRecords
)

// loanBytes is the size at which a reply is full.
const loanBytes = 512 << 10

// errNoLoan refuses a request that this replica cannot answer at its index.
var errNoLoan = errors.New("this replica is too far ahead or behind")

// loan is a request for keys or events.
type loan struct {
	kind                byte
	name                string
	id                  uint32
	revision, compacted int64  // of the namespace at the replica that asks
	from, end           []byte // as in a Range
	lo, hi              place  // hi is not included
}

func appendPlace(b []byte, p place) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(p.revision)), uint64(p.sub))
}

func (r *reader) place() place { return place{int64(r.uint()), uint32(r.uint())} }

func (p place) next() place { return place{p.revision, p.sub + 1} }

func (l *loan) encode() []byte {
	b := binary.AppendUvarint(appendBytes([]byte{l.kind}, l.name), uint64(l.id))
	b = appendBytes(appendBytes(appendInt(appendInt(b, l.revision), l.compacted), l.from), l.end)
	return appendPlace(appendPlace(b, l.lo), l.hi)
}

// Lend answers a request that Mend has made at another replica. It gives what it can read before it meets damage of its own.
func (m *Machine) Lend(request []byte) ([]byte, error) {
	return m.lend(request, func(name string) (*space, error) { return m.spaces[name], nil })
}

// Lend is Machine.Lend for a stored state that may be too damaged to open. The state must not change meanwhile.
func Lend(s Storage, request []byte) ([]byte, error) {
	m := bareMachine(s)
	return m.lend(request, m.bareSpace)
}

// bareMachine returns a machine that has loaded nothing, and only reads.
func bareMachine(s Storage) *Machine { return &Machine{storage: s, layers: []*table{{}, {}}} }

// bareSpace loads as much of a namespace as reading its versions and events needs. It returns nil if there is none.
func (m *Machine) bareSpace(name string) (*space, error) {
	b, err := m.get(append([]byte{atSpace}, name...))
	if err != nil || b == nil {
		return nil, err
	}
	sp, err := loadSpace(name, b)
	if err != nil {
		return nil, err
	}
	sp.counts = []*count{{space: sp, keys: sp.keys}}
	if b, err = m.get(appendSpace(nil, atDeletion, sp.id)); b != nil {
		err = loadDeletion(sp, nil, b)
	}
	return sp, err
}

func (m *Machine) lend(request []byte, spaceOf func(name string) (*space, error)) ([]byte, error) {
	r := reader{b: request}
	l := loan{kind: r.byte()}
	switch l.kind {
	case loanValues:
		return m.lendValues(&r)
	case loanRecords:
		return m.lendRecords(&r)
	}
	l.name, l.id, l.revision, l.compacted = string(r.bytes()), uint32(r.uint()), r.int(), r.int()
	l.from, l.end, l.lo, l.hi = r.bytes(), r.bytes(), r.place(), r.place()
	if err := r.end("request for a loan"); err != nil {
		return nil, err
	}
	sp, err := spaceOf(l.name)
	switch {
	case err != nil:
		return nil, err
	case sp == nil || sp.id != l.id || sp.compacted > l.compacted || sp.deletion != nil:
		return nil, errNoLoan
	case l.kind == loanKeys && len(l.end) > 0:
		return m.lendKeys(sp, &l)
	case l.kind == loanEvents:
		return m.lendEvents(sp, &l)
	}
	return nil, fmt.Errorf("loan of kind %d: %w", l.kind, ErrNewer)
}

// lendKeys gives the versions of a range, deletions too, as they were at the asker's revision. If this replica has not come so far,
// it gives those of its own revision.
func (m *Machine) lendKeys(sp *space, l *loan) ([]byte, error) {
	var found []version
	size, at, full := 0, min(l.revision, sp.revision), false
	err := m.versions(false, sp, l.from, l.end, func(v *version) bool {
		found = append(found, detached(*v))
		size += len(v.Key) + versionHead + inlineValue
		full = size >= loanBytes
		return !full
	})
	var items []byte
	for i, v := range found {
		key := v.Key
		if v.Mod > at {
			var fault error
			if v, fault = m.back(sp, &v, at); fault != nil {
				found, err = found[:i], fault
				break
			}
		}
		if v.Mod != 0 && !v.at.less(l.lo) && v.at.less(l.hi) {
			items = appendBytes(appendBytes(items, key), appendCurrent(nil, &v))
		}
	}
	var next []byte
	if err != nil || full {
		if len(found) == 0 {
			return nil, err
		}
		next = append(bytes.Clone(found[len(found)-1].Key), 0)
	}
	return append(appendBytes(appendInt(nil, at), next), items...), nil
}

// lendEvents gives the events of a range of places, which does not begin before the asker's compacted revision.
func (m *Machine) lendEvents(sp *space, l *loan) ([]byte, error) {
	var found []event
	size, next := 0, l.hi
	if end := (place{revision: sp.revision + 1}); end.less(next) {
		next = end
	}
	err := m.events(sp, l.lo, func(e *event) bool {
		if !e.at.less(next) {
			return false
		}
		if size >= loanBytes {
			next = e.at
			return false
		}
		e.version, e.replaced = detached(e.version), bytes.Clone(e.replaced)
		found = append(found, *e)
		size += len(e.Key) + 2*(versionHead+inlineValue)
		return true
	})
	var items []byte
	for i := range found {
		e := &found[i]
		old, fault := m.lendReplaced(sp, e, l.compacted)
		if fault != nil {
			found, err = found[:i], fault
			break
		}
		items = appendBytes(appendBytes(appendPlace(items, e.at), e.appendTo(nil)), old)
	}
	if err != nil {
		if len(found) == 0 {
			return nil, err
		}
		next = found[len(found)-1].at.next()
	}
	return append(appendPlace(nil, next), items...), nil
}

// lendReplaced returns the encoded version that an event replaces, or nil if there was none.
func (m *Machine) lendReplaced(sp *space, e *event, compacted int64) ([]byte, error) {
	switch {
	case e.before.revision == 0:
		return nil, nil
	case e.inBlock:
		return e.replaced, nil
	case e.beforeEnded || e.Mod <= compacted: // it may be collected, and only its place is ever used
		return appendCurrent(nil, &version{KV: KV{Mod: e.before.revision}, at: e.before, deleted: e.beforeEnded}), nil
	}
	old, found, err := m.event(sp.id, e.before)
	if err == nil && !found {
		err = fmt.Errorf("event of revision %d is missing: %w", e.before.revision, ErrCorrupt)
	}
	return appendCurrent(nil, &old.version), err
}

// lendValues gives long values and answers. They never change, so the index of this replica does not matter.
func (m *Machine) lendValues(r *reader) (reply []byte, err error) {
	for len(r.b) > 0 && len(reply) < loanBytes {
		key := r.bytes()
		if len(key) == 0 || key[0] != atValue && key[0] != atAnswer {
			return nil, fmt.Errorf("request for a value: %w", ErrBadCommand)
		}
		value, _ := m.get(key) // for the asker a damaged one is as good as none
		reply = appendBytes(reply, value)
	}
	return reply, nil
}
