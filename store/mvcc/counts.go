package mvcc

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
)

// maxCount is the number of keys above which a count is split. Two neighbours are merged when they have less than a quarter of
// it together.
const maxCount = 128

// count is the number of keys in one interval, which ends where the next count begins. To count a range, the machine adds up
// counts, and scans only the two intervals at its ends. A namespace's first count begins at the empty key.
type count struct {
	space *space
	from  []byte
	keys  int64
	gone  bool // it was merged into the previous count
	dirty bool // see Machine.touch
}

func (c *count) save() (key, value []byte) {
	c.dirty = false
	key = append(appendSpace(make([]byte, 0, spaceKey+len(c.from)), atCount, c.space.id), c.from...)
	if c.gone || c.space.gone {
		return key, nil
	}
	return key, binary.AppendUvarint(nil, uint64(c.keys))
}

func loadCount(sp *space, key, value []byte) error {
	r := reader{b: value}
	sp.counts = append(sp.counts, &count{space: sp, from: bytes.Clone(key), keys: int64(r.uint())})
	return r.whole("count of keys")
}

// block returns the index of the count that covers key.
func (s *space) block(key []byte) int {
	return sort.Search(len(s.counts), func(i int) bool { return bytes.Compare(s.counts[i].from, key) > 0 }) - 1
}

// counted records that a key was created (by is 1) or deleted (-1).
func (m *Machine) counted(sp *space, key []byte, by int64) {
	i := sp.block(key)
	c := sp.counts[i]
	c.keys += by
	sp.keys += by
	m.touch(c, &c.dirty)
	switch {
	case by > 0 && c.keys > m.maxCount:
		m.wide = c
	case by < 0 && i > 0 && c.keys+sp.counts[i-1].keys < m.maxCount/4:
		before := sp.counts[i-1]
		before.keys += c.keys
		m.touch(before, &before.dirty)
		c.gone = true
		sp.counts = slices.Delete(sp.counts, i, i+1)
	}
}

// split divides a count that has too many keys. If storage fails, nothing changes.
func (m *Machine) split(c *count) error {
	sp := c.space
	i := slices.Index(sp.counts, c)
	if i < 0 || sp.gone || c.keys <= m.maxCount {
		return nil
	}
	end := []byte{0}
	if i+1 < len(sp.counts) {
		end = sp.counts[i+1].from
	}
	parts := []*count{{from: c.from}}
	err := m.scan(sp, c.from, end, now, maxCount, func(v *version) (bool, error) {
		last := parts[len(parts)-1]
		if last.keys == m.maxCount/2 {
			last = &count{space: sp, from: bytes.Clone(v.Key)}
			parts = append(parts, last)
		}
		last.keys++
		return true, nil
	})
	if err != nil {
		return err
	}
	c.keys = parts[0].keys
	m.touch(c, &c.dirty)
	for _, p := range parts[1:] {
		m.touch(p, &p.dirty)
	}
	sp.counts = slices.Insert(sp.counts, i+1, parts[1:]...)
	m.changed = true
	return nil
}

// count returns the number of keys in a range (see Range) at a revision. own has the events of the asking transaction, which
// are included if the revision is now.
//
// For an earlier revision it takes the present number, and undoes the events since. If there are many more events than keys, it
// scans the keys instead.
func (m *Machine) count(sp *space, from, end []byte, at int64, own []Event) (int64, error) {
	n, err := m.present(sp, from, end)
	if err != nil {
		return 0, err
	}
	if at == now {
		for i := range own {
			if within(own[i].KV.Key, from, end) {
				n += own[i].births()
			}
		}
		return n, nil
	}
	if sp.revision-at > 8*n+1000 { // scanning the keys is cheaper
		n = 0
		err := m.scan(sp, from, end, at, maxStep, func(*version) (bool, error) {
			n++
			return true, nil
		})
		return n, err
	}
	births, err := m.births(sp, from, end, at)
	return n - births, err
}

// present returns the number of keys in a range now, without the changes of the running transaction.
func (m *Machine) present(sp *space, from, end []byte) (n int64, err error) {
	first, last := sp.block(from), len(sp.counts)-1
	if !isOpen(end) {
		if bytes.Compare(end, from) <= 0 {
			return 0, nil
		}
		last = sp.block(end)
	}
	for i := first; i <= last; i++ {
		c := sp.counts[i]
		start, upTo := c.from, end
		if i == first {
			start = from
		}
		if i < last {
			upTo = sp.counts[i+1].from
		}
		if bytes.Equal(start, c.from) && (i < last || isOpen(end)) {
			n += c.keys
			continue
		}
		part, err := m.countPart(sp, start, upTo)
		if err != nil {
			return 0, err
		}
		n += part
	}
	return n, nil
}

// countPart counts keys one by one, without the changes of the running transaction.
func (m *Machine) countPart(sp *space, from, end []byte) (n int64, err error) {
	start := append(appendSpace(make([]byte, 0, spaceKey+len(from)), atCurrent, sp.id), from...)
	err = m.walk(false, start[:spaceKey], start, func(key, value []byte) bool {
		if !isOpen(end) && bytes.Compare(key[spaceKey:], end) >= 0 {
			return false
		}
		if !currentDeleted(value) {
			n++
		}
		return true
	})
	return n, err
}

// births returns the keys created in a range since a revision, minus those deleted.
func (m *Machine) births(sp *space, from, end []byte, since int64) (n int64, err error) {
	start := appendEventKey(make([]byte, 0, eventKey), atEvent, sp.id, place{revision: since + 1})
	var fault error
	err = m.walk(false, start[:spaceKey], start, func(key, value []byte) bool {
		var e event
		p, err := cutPlace(key)
		if err == nil {
			err = e.decode(value, p)
		}
		if err != nil {
			fault = err
			return false
		}
		if within(e.Key, from, end) {
			n += births(e.deleted, e.before.revision == 0 || e.beforeEnded) // a restored key can be created at any version
		}
		return true
	})
	return n, firstError(err, fault)
}

// births returns 1 for an event that creates a key, -1 for a deletion, and otherwise 0.
func births(deleted, first bool) int64 {
	switch {
	case deleted:
		return -1
	case first:
		return 1
	}
	return 0
}

func (e *Event) births() int64 { return births(e.Deleted, e.KV.Version == 1) }
