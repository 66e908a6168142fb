package mvcc

import (
	"fmt"
	"math"
)

// History returns the events from revision from on, in order, and the revision at which to continue. It ends with the revision
// in which it reaches limit events or 1 MiB, and never splits one. It returns ErrCompacted if from is compacted.
//
// Within a revision, the events lack Prev if that has a long value, once such values exceed 4 MiB.
func (m *Machine) History(ns string, from int64, limit int) (events []Event, next int64, err error) {
	events, end, err := m.history(ns, place{revision: from}, limit, math.MaxInt)
	return events, end.revision, err
}

// Changes is History for pages that must fit into a message. It starts after the first skip events of revision from. A page has
// whole revisions, or a part of one that exceeds size bytes. After such a part nextSkip is not 0, unless the revision is complete.
// The events of its later parts lack Prev.
func (m *Machine) Changes(ns string, from, skip int64, limit, size int) (events []Event, next, nextSkip int64, err error) {
	if skip < 0 || skip >= endSub {
		return nil, 0, 0, fmt.Errorf("changes after event %d: %w", skip, ErrBadCommand)
	}
	events, end, err := m.history(ns, place{from, uint32(skip)}, limit, max(size, MaxPageBytes))
	return events, end.revision, int64(end.sub), err
}

// history returns a page of events, and where the next one begins. Only its first event may take it beyond room bytes.
func (m *Machine) history(ns string, from place, limit, room int) (events []Event, next place, err error) {
	sp := m.space(ns)
	if from.revision < sp.compacted {
		return nil, place{}, fmt.Errorf("changes from revision %d on, and %d is the first: %w", from.revision, sp.compacted, ErrCompacted)
	}
	if from.revision > sp.revision {
		return nil, from, nil
	}
	if from.sub > 0 {
		limit = 0 // the page ends with this revision
	}
	found, next, err := m.storedEvents(sp, from, limit, room)
	if err != nil || len(found) == 0 {
		return nil, next, err
	}
	events = make([]Event, len(found))
	size, previous, first := 0, 0, 0 // first is the index of the first event of the present revision
	for i := range found {
		e := &found[i]
		if e.Mod != found[first].Mod {
			if size >= MaxPageBytes {
				return events[:i], place{revision: e.Mod}, nil
			}
			previous, first = 0, i
		}
		if from.sub > 0 {
			e.before = place{}
		}
		if events[i], err = m.tell(sp, e, &previous); err != nil {
			return nil, place{}, err
		}
		if size += len(e.Key) + e.size + keyWork; events[i].Prev != nil {
			size += len(e.Key) + len(events[i].Prev.Value) + keyWork
		}
		if size > room && i > 0 {
			events, next = events[:i], e.at
			break
		}
	}
	if first > 0 && next.revision == found[first].Mod { // a revision is split only if it is alone in its page
		return events[:first], place{revision: next.revision}, nil
	}
	return events, next, nil
}

// storedEvents reads the events of a page of history, without their long values, and returns the place after them.
func (m *Machine) storedEvents(sp *space, from place, limit, room int) (found []event, next place, err error) {
	var memory slab
	size := 0
	next = place{revision: sp.revision + 1}
	err = m.events(sp, from, func(e *event) bool {
		if n := len(found); n > 0 && found[n-1].Mod != e.Mod && (n >= limit || size >= MaxPageBytes) {
			next = place{revision: e.Mod}
			return false
		}
		if size > room {
			next = e.at
			return false
		}
		e.Key, e.Value, e.replaced = memory.copy(e.Key), memory.copy(e.Value), memory.copy(e.replaced)
		found = append(found, *e)
		size += len(e.Key) + e.size + keyWork
		return true
	})
	return found, next, err
}

// tell converts a stored event, and adds Event.Prev as change.write did. previous counts the revision's bytes against
// maxPrevious.
func (m *Machine) tell(sp *space, e *event, previous *int) (Event, error) {
	if err := m.fetch(sp.id, &e.version); err != nil {
		return Event{}, err
	}
	told := Event{Deleted: e.deleted, KV: e.KV}
	if len(told.KV.Value) == 0 {
		told.KV.Value = nil
	}
	if e.before.revision == 0 || e.beforeEnded {
		return told, nil
	}
	before, err := m.replaced(sp, e)
	if err != nil || !before.live() {
		return told, err
	}
	if before.size > inlineValue {
		if *previous += before.size; *previous > maxPrevious {
			return told, nil
		}
	}
	err = m.fetch(sp.id, &before)
	told.Prev = &before.KV
	return told, err
}

// replaced returns the version before an event, or the zero version if that may be collected.
func (m *Machine) replaced(sp *space, e *event) (version, error) {
	switch {
	case !e.inBlock:
		before, _, err := m.event(sp.id, e.before)
		return before.version, err
	case e.Mod <= sp.compacted:
		return version{}, nil
	}
	return e.previous()
}
