package mvcc

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
)

// maxCount is how many keys a count has at most, before it is split. Two neighbours that have less than a quarter of it
// together become one.
const maxCount = 128

// count says how many keys there are from one key up to the next count's, so that the count of a range need not look at
// all its keys, but at those of two counts at most. The first count of a namespace begins at the empty key.
type count struct {
	space *space
	from  []byte
	keys  int64
	gone  bool // it became part of the count before it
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

// block returns the place of the count that key belongs to.
func (s *space) block(key []byte) int {
	return sort.Search(len(s.counts), func(i int) bool { return bytes.Compare(s.counts[i].from, key) > 0 }) - 1
}

// counted says that a key has begun to exist (1) or has ended (-1).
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

// split divides a count that has become too wide. Storage may fail: then nothing has changed.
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

// count returns how many keys there are from from to end, see Range, at a revision. own are the events of the transaction
// that asks, which count if the revision is now.
//
// For an earlier revision it takes the present number, and undoes the events since. If there are many more events than keys,
// it goes through the keys instead.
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
	if sp.revision-at > 8*n+1000 { // then fewer keys than events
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

// present returns how many keys of a range there are now, without the changes of a transaction under way. Counts that lie
// within the range are added up. Of the two at its ends only a part may lie in it, so keys are counted there.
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

// countPart counts keys one by one, without those of a transaction under way.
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

// births returns how many more keys of a range have begun to exist than have ended since a revision.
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
			n += births(e.deleted, e.before.revision == 0 || e.beforeEnded) // a restored key begins at any version
		}
		return true
	})
	return n, firstError(err, fault)
}

// births returns 1 for the event with which a key begins to exist, -1 for its deletion, and 0 for others.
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
