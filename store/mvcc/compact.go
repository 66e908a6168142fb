package mvcc

import (
	"bytes"
	"encoding/binary"
	"math"
)

// compact carries out Command.Compact.
func (m *Machine) compact(sp *space, to int64) error {
	switch {
	case to > sp.revision:
		return refuse(ErrFutureRevision, "compact revision %d of %d", to, sp.revision)
	case to <= sp.compacted:
		return refuse(ErrCompacted, "compact revision %d, and %d is the first", to, sp.compacted)
	}
	m.born(sp)
	m.cut(sp, to)
	return nil
}

// cut makes the revisions below to unreadable, and queues the namespace for collect.
func (m *Machine) cut(sp *space, to int64) {
	if sp.isCollected() {
		m.collecting = append(m.collecting, sp)
	}
	if sp.collected.revision == sp.compacted {
		sp.collected.sub = 0 // revisit this revision, whose deletions were kept
	}
	sp.compacted = to
	m.touch(sp, &sp.dirty)
}

// endSub sorts after all events of a revision.
const endSub = 1<<32 - 1

// isCollected reports whether compaction has left nothing to do.
func (s *space) isCollected() bool { return s.collected == place{s.compacted, endSub} }

// jump carries out Command.Jump.
func (m *Machine) jump(by int64) {
	m.header.jumped += by
	for _, ns := range m.Namespaces() {
		sp := m.spaces[ns]
		sp.revision += by
		m.cut(sp, sp.revision)
	}
}

// drop carries out Command.Drop.
func (m *Machine) drop(sp *space) {
	if m.spaces[sp.name] == nil {
		return
	}
	delete(m.spaces, sp.name)
	m.unsealed -= len(sp.open.data)
	sp.gone, sp.open = true, block{}
	m.touch(sp, &sp.dirty)
	m.dropped = append(m.dropped, &garbage{id: sp.id})
	m.layers[1].put(appendSpace(nil, atDropped, sp.id), []byte{1})
}

// Collect frees up to items items left by compactions and dropped namespaces, and reports whether more remain. No read can see
// its effect, so each replica calls it when it has time. Its changes go into the next batch.
//
// After Open it also reads all keys once, a few times items in each call, to find the deleted ones. Until then reads may be slower.
func (m *Machine) Collect(items int) (more bool, err error) {
	more = m.survey(4 * min(items, math.MaxInt32/4))
	for len(m.collecting) > 0 {
		if items <= 0 {
			return true, nil
		}
		sp := m.collecting[0]
		if sp.gone || sp.isCollected() {
			m.collecting = m.collecting[1:]
			continue
		}
		if sp.deletion != nil && sp.deletion.revision <= sp.compacted {
			return more, nil // after a jump it would pass events that are yet to be written
		}
		n, err := m.collect(sp, items)
		if err != nil {
			return false, err
		}
		items -= n
	}
	for len(m.dropped) > 0 {
		if items <= 0 {
			return true, nil
		}
		n, err := m.sweep(m.dropped[0], items)
		if err != nil {
			return false, err
		}
		items -= n
	}
	return more, nil
}

// collect deletes versions that can no longer be read. It visits up to items events, through the compacted revision C:
//
//   - For each event it deletes the previous event of the same key, unless that is in a block, and its long value.
//   - It deletes a deletion below C. One at C stays until the next compaction, since History still returns it.
//   - It deletes a block that ends below C.
//
// It returns the number of events visited, plus one.
func (m *Machine) collect(sp *space, items int) (int, error) {
	if sp.open.first.revision < sp.compacted {
		m.seal(sp)
	}
	var gone [][]byte
	var deletions []version
	var fault error
	visited, end := 0, place{sp.compacted, endSub}
	err := m.events(sp, sp.collected, func(e *event) bool {
		if e.Mod > sp.compacted {
			return false
		}
		if visited == items {
			end = e.at
			return false
		}
		visited++
		if gone, fault = appendReplaced(gone, sp.id, e); e.Mod == sp.compacted {
			return fault == nil
		}
		if e.endsBlock || e.deleted && !e.inBlock {
			gone = append(gone, appendEventKey(nil, atEvent, sp.id, e.at))
		}
		if e.deleted {
			deletions = append(deletions, detached(e.version))
		}
		return fault == nil
	})
	if err = firstError(err, fault); err != nil {
		return 0, err
	}
	for i := range deletions {
		key := currentKey(sp, deletions[i].Key)
		v, err := m.current(sp, key)
		if err != nil {
			return 0, err
		}
		if v.deleted && v.at == deletions[i].at {
			gone = append(gone, key)
		}
	}
	for _, key := range gone {
		m.layers[1].put(key, nil)
		m.cacheChange(sp, key, nil)
	}
	sp.collected = end
	m.touch(sp, &sp.dirty)
	m.changed = true
	return visited + 1, nil
}

// appendReplaced appends the storage keys that only the version before e needs.
func appendReplaced(keys [][]byte, id uint32, e *event) (_ [][]byte, err error) {
	if e.before.revision == 0 || e.beforeEnded {
		return keys, nil
	}
	var old version
	if e.inBlock {
		old, err = e.previous()
	}
	if !old.inBlock {
		keys = append(keys, appendEventKey(nil, atEvent, id, e.before))
	}
	if e.beforeFar {
		keys = append(keys, appendEventKey(nil, atValue, id, e.before))
	}
	if e.beforeSplit {
		keys = append(keys, restKey(id, e.before))
	}
	return keys, err
}

// garbage is a dropped namespace whose data is still stored.
type garbage struct {
	id   uint32
	next []byte // the key at which sweep resumes
}

// sweep deletes up to items storage keys of a dropped namespace, and returns how many.
func (m *Machine) sweep(g *garbage, items int) (int, error) {
	done := 0
	for _, kind := range []byte{atCount, atCurrent, atEvent, atGuard, atLeased, atLease, atValue} {
		prefix := appendSpace(nil, kind, g.id)
		if bytes.Compare(g.next, prefix) > 0 && !bytes.HasPrefix(g.next, prefix) {
			continue
		}
		from := prefix
		if bytes.HasPrefix(g.next, prefix) {
			from = g.next
		}
		var gone [][]byte
		size := 0
		err := m.walk(false, prefix, from, func(key, value []byte) bool {
			gone = append(gone, bytes.Clone(key))
			if size += len(value); size > MaxPageBytes { // long values take time to read
				items = min(items, done+len(gone))
			}
			return done+len(gone) < items
		})
		if err != nil {
			return done, err
		}
		for _, key := range gone {
			m.layers[1].put(key, nil)
			m.changed = true
		}
		if done += len(gone); done >= items {
			g.next = gone[len(gone)-1]
			return done, nil
		}
	}
	m.layers[1].put(binary.BigEndian.AppendUint32([]byte{atDropped}, g.id), nil)
	m.changed = true
	m.dropped = m.dropped[1:]
	return done + 1, nil
}
