package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sort"
	"strings"
)

// A record under atEvent is a single event, or a block of them. A block lies under the place of its last event, so a walk from any
// place finds the record that has it first. For that no two records overlap: the events of a block follow each other without a gap.
// A block is blockMark, and then for each event
//
//	its revision and its sub
//	the event, with its length in front, as it would be stored alone
//	the version that it replaces, with its length in front, as that lay under atCurrent; empty if there was none
//
// A single event must stay as long as its version can be read. An event in a block need not, since that version also lies under
// atCurrent, or in the event that replaces it. So collect drops a block whole.
//
// Once a namespace has a block, all its later events go into blocks. So a single event never replaces one in a block.
const (
	// blockMark is the format of a block. The first byte of a single event is below 0x80.
	blockMark = 0x81
	// blockBytes is the size at which a block is full. A read of one event reads its whole block.
	blockBytes = 8 << 10
)

// block is a block in memory. Its bytes never change, but those of an open one may grow.
type block struct {
	first, last place
	data        []byte
}

// UseBlocks makes the machine store the events of a batch together, in blocks. From the first block on the stored state has a newer
// format, which earlier releases refuse with ErrNewer, and each machine that opens it uses blocks. See Expander for the way back.
func (m *Machine) UseBlocks() { m.blocks = true }

// inBlocks reports whether the next events of a namespace go into blocks. Those of a stage do not, since an import writes them in
// any order.
func (m *Machine) inBlocks(sp *space) bool {
	return (m.blocks || m.header.blocks) && !strings.Contains(sp.name, stageMark)
}

// blockOf returns the encoding of a block that has only e. old is the version that e replaces.
func (m *Machine) blockOf(e *event, old *version) []byte {
	b := e.appendTo(m.scratch[:0])
	n := len(b)
	if old.Mod != 0 {
		b = appendCurrent(b, old)
	}
	m.scratch = b
	out := append(m.memory.take(1+4*binary.MaxVarintLen64+len(b)), blockMark)
	out = binary.AppendUvarint(binary.AppendUvarint(out, uint64(e.at.revision)), uint64(e.at.sub))
	return m.memory.keep(appendBytes(appendBytes(out, b[:n]), b[n:]))
}

// extend adds the result of blockOf to the open block of a namespace.
func (m *Machine) extend(sp *space, p place, one []byte) {
	b := &sp.open
	if p != (place{b.last.revision, b.last.sub + 1}) && (p.sub > 0 || p.revision <= b.last.revision) {
		m.seal(sp) // a long deletion has reserved the places between
	}
	if b.data == nil {
		b.first = p
	} else {
		one = one[1:]
	}
	b.last, b.data = p, append(b.data, one...)
	m.unsealed += len(one)
	m.header.blocks = true
	if len(b.data) >= m.blockBytes {
		m.seal(sp)
	}
}

// seal moves the open block of a namespace, if there is one, into the next batch.
func (m *Machine) seal(sp *space) {
	b := sp.open
	if b.data == nil {
		return
	}
	sp.open = block{}
	m.unsealed -= len(b.data)
	m.layers[1].put(m.memory.keep(appendEventKey(m.memory.take(eventKey), atEvent, sp.id, b.last)), b.data)
	if sp.read == 0 || !m.cache.takes(cap(b.data)) {
		sp.recent = nil
		return
	}
	recent := &cachedBlock{space: sp, block: b}
	sp.recent = append(sp.recent, recent)
	m.cache.add(recent, cap(b.data))
	m.cache.trim()
}

// records calls fn for the records of a namespace's history that end at from or later, until fn returns false. It leaves out those
// of the running command. As in walk, value is valid until fn returns, and fn must not read from the machine.
func (m *Machine) records(sp *space, from place, fn func(last place, value []byte) bool) (err error) {
	more := true
	switch recent := sp.recent; {
	case sp.open.data != nil && !from.less(sp.open.first):
	case len(recent) > 0 && !from.less(recent[0].first):
		for i := sort.Search(len(recent), func(i int) bool { return !recent[i].last.less(from) }); more && i < len(recent); i++ {
			more = fn(recent[i].last, recent[i].data)
		}
	default:
		var fault error
		start := appendEventKey(make([]byte, 0, eventKey), atEvent, sp.id, from)
		err = m.walk(false, start[:spaceKey], start, func(key, value []byte) bool {
			var last place
			last, fault = cutPlace(key)
			more = fault == nil && fn(last, value)
			return more
		})
		err = firstError(err, fault)
	}
	if err == nil && more && sp.open.data != nil && !sp.open.last.less(from) {
		fn(sp.open.last, sp.open.data)
	}
	return err
}

// events is records for the events from a place on.
func (m *Machine) events(sp *space, from place, fn func(e *event) bool) error {
	var e event
	var fault error
	err := m.records(sp, from, func(last place, value []byte) (more bool) {
		more, fault = e.each(last, value, from, fn)
		return more
	})
	return firstError(err, fault)
}

// each decodes the events of a record into e, from a place on, and calls fn for each. It reports whether fn wants more.
func (e *event) each(last place, value []byte, from place, fn func(e *event) bool) (more bool, err error) {
	if !isBlock(value) {
		if err := e.decode(value, last); err != nil {
			return false, err
		}
		return fn(e), nil
	}
	r := reader{b: value[1:], bad: value[0] != blockMark}
	for before := (place{}); ; {
		p := place{int64(r.uint()), uint32(r.uint())}
		own, replaced := r.bytes(), r.bytes()
		ends := len(r.b) == 0
		if r.bad || !before.less(p) || last.less(p) || ends != (p == last) {
			return false, fmt.Errorf("block of events up to revision %d: %w", last.revision, ErrCorrupt)
		}
		if before = p; !p.less(from) {
			if err := e.decode(own, p); err != nil {
				return false, err
			}
			if e.inBlock, e.replaced, e.endsBlock = true, replaced, ends; !fn(e) {
				return false, nil
			}
		}
		if ends {
			return true, nil
		}
	}
}

func isBlock(record []byte) bool { return len(record) > 0 && record[0] >= 0x80 }

// previous returns the version that an event of a block replaces, which is the zero version if there was none.
func (e *event) previous() (v version, err error) {
	if e.before.revision == 0 {
		return v, nil
	}
	if err = v.decodeCurrent(e.replaced); err == nil && v.at != e.before {
		err = fmt.Errorf("version before revision %d: %w", e.Mod, ErrCorrupt)
	}
	v.Key = e.Key
	return v, err
}

// blockReader reads events of blocks by their places, which must fall. It keeps the last block, since a busy key has many events there.
type blockReader struct{ block }

// event returns the event at p, which must exist. It may be one of the running command.
func (b *blockReader) event(m *Machine, sp *space, p place) (e event, err error) {
	if b.data == nil || p.less(b.first) {
		b.last = p
		if b.data, _ = m.layers[0].get(appendEventKey(make([]byte, 0, eventKey), atEvent, sp.id, p)); b.data == nil {
			err = m.records(sp, p, func(last place, value []byte) bool {
				b.last, b.data = last, bytes.Clone(value)
				return false
			})
		}
		r := reader{b: b.data}
		r.byte()
		b.first = place{int64(r.uint()), uint32(r.uint())}
	}
	if err == nil && isBlock(b.data) {
		_, err = e.each(b.last, b.data, p, func(*event) bool { return false })
	}
	if err == nil && e.at != p {
		err = fmt.Errorf("event of revision %d is missing: %w", p.revision, ErrCorrupt)
	}
	// A page of keys must not keep a block alive for each of them.
	e.Key, e.Value, e.replaced = bytes.Clone(e.Key), bytes.Clone(e.Value), bytes.Clone(e.replaced)
	return e, err
}
