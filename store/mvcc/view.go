package mvcc

import (
	"bytes"
	"fmt"
	"math"
	"slices"
)

// tables returns the layers, newest first. It includes that of the running command only if own is set.
func (m *Machine) tables(own bool) []*table {
	if own {
		return m.layers
	}
	return m.layers[1:]
}

// get returns the value of a storage key (see layout.go), or nil if there is none.
func (m *Machine) get(key []byte) ([]byte, error) {
	for _, t := range m.layers {
		if value, found := t.get(key); found {
			return value, nil
		}
	}
	value, found, err := m.storage.Get(key)
	if err != nil || !found {
		return nil, err
	}
	if value == nil {
		value = []byte{}
	}
	return value, nil
}

// walk is Storage.Walk over what is in memory and in storage. fn must not read from the machine: storage may hold a lock.
func (m *Machine) walk(own bool, prefix, from []byte, fn func(key, value []byte) bool) error {
	return m.walkOver(func(fn func(key, value []byte) bool) error { return m.storage.Walk(prefix, from, fn) }, own, prefix, from, fn)
}

// walkOver is walk, where stored takes the place of the walk through storage.
func (m *Machine) walkOver(stored func(fn func(key, value []byte) bool) error, own bool, prefix, from []byte, fn func(key, value []byte) bool) error {
	var few [6]cursor
	cursors := few[:0]
	for _, t := range m.tables(own) {
		block, at := t.seek(from)
		c := cursor{t, block, at}
		if it := c.item(); it != nil && bytes.HasPrefix(it.key, prefix) {
			cursors = append(cursors, c)
		}
	}
	if len(cursors) == 0 {
		return stored(fn)
	}
	stopped := false
	// merge calls fn for the items in memory through upTo, the current key in storage, or for all if upTo is nil. It reports
	// whether memory has upTo itself, which makes the stored value stale.
	merge := func(upTo []byte) (covered bool) {
		for !stopped && !covered {
			var next *item
			for i := range cursors {
				if it := cursors[i].item(); it != nil && (next == nil || bytes.Compare(it.key, next.key) < 0) {
					next = it // of equal keys the first is the newest
				}
			}
			if next == nil || !bytes.HasPrefix(next.key, prefix) {
				return false
			}
			if upTo != nil {
				order := bytes.Compare(next.key, upTo)
				if order > 0 {
					return false
				}
				covered = order == 0
			}
			for i := range cursors {
				if it := cursors[i].item(); it != nil && bytes.Equal(it.key, next.key) {
					cursors[i].at++
				}
			}
			stopped = next.value != nil && !fn(next.key, next.value)
		}
		return covered
	}
	err := stored(func(key, value []byte) bool {
		if !merge(key) && !stopped {
			stopped = !fn(key, value)
		}
		return !stopped
	})
	if err == nil {
		merge(nil)
	}
	return err
}

// now is the revision of a read that sees everything, the changes of its own transaction too.
const now = math.MaxInt64

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// current returns the current version for a storage key, without its value if that is far. A key that never existed has Mod 0.
func (m *Machine) current(sp *space, key []byte) (version, error) {
	b, err := m.getCurrent(sp, key)
	if err != nil || b == nil {
		return version{}, err
	}
	var v version
	err = v.decodeCurrent(b)
	v.Key = key[spaceKey:]
	return v, err
}

// event returns the single event at p, or false if it was collected.
func (m *Machine) event(id uint32, p place) (e event, found bool, err error) {
	b, err := m.get(appendEventKey(make([]byte, 0, eventKey), atEvent, id, p))
	if err != nil || b == nil {
		return event{}, false, err
	}
	err = e.decode(b, p)
	return e, err == nil, err
}

// back returns the version that a key had at a revision, by following the links from v's event to earlier ones. The result is
// not live if the key did not exist then.
func (m *Machine) back(sp *space, from *version, at int64) (version, error) {
	v := *from
	var blocks blockReader
	for v.inBlock {
		e, err := blocks.event(m, sp, v.at)
		if err == nil {
			v, err = e.previous()
		}
		if err != nil || v.Mod <= at {
			return v, err
		}
	}
	for p := v.at; ; {
		e, found, err := m.event(sp.id, p)
		switch {
		case err != nil:
			return version{}, err
		case !found && p.revision <= at:
			return version{}, nil // a collected deletion; nothing else that a read needs is collected
		case !found:
			return version{}, fmt.Errorf("event of revision %d is missing: %w", p.revision, ErrCorrupt)
		case p.revision <= at:
			return e.version, nil
		case e.before.revision == 0:
			return version{}, nil
		}
		p = e.before
	}
}

// fetch reads the value of v, if it is stored apart from the key.
func (m *Machine) fetch(id uint32, v *version) error {
	if !v.far {
		return nil
	}
	if c := m.cache.values[valueID{id, v.at}]; c != nil {
		v.Value, v.far = slices.Clip(c.data), false
		return nil
	}
	b, err := m.get(appendEventKey(make([]byte, 0, eventKey), atValue, id, v.at))
	if err == nil && len(b) == valuePart && v.size > valuePart {
		var rest []byte
		rest, err = m.get(restKey(id, v.at))
		b = append(b[:valuePart:valuePart], rest...)
	}
	if err == nil && len(b) != v.size {
		err = fmt.Errorf("value of revision %d has %d bytes of %d: %w", v.Mod, len(b), v.size, ErrCorrupt)
	}
	if err != nil {
		return err
	}
	v.Value, v.far = b, false
	return nil
}
