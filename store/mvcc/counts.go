package mvcc

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"sort"
)

// maxCount is the number of keys above which a count is split. Two neighbours are merged when they have less than a quarter of
// it together.
const maxCount = 128

// count is the number of keys in one interval, which ends where the next count begins. To count a range, the machine adds up
// counts (see space.sums), and scans only the two intervals at its ends. A namespace's first count begins at the empty key.
type count struct {
	space *space
	from  []byte
	keys  int64
	gone  bool // it was merged into the previous count
	dirty bool // see Machine.touch

	// These are not saved, see sparse.go.
	deleted     int64 // about how many deletions storage has in the interval
	due         bool  // it is in Machine.due
	sparse      bool
	live        liveKeys // all keys of a sparse count
	lastDeleted int64    // no key of a sparse count was deleted after this revision

	// Nor are these, see cache_keys.go.
	cached *cachedKeys // nil: its keys are not cached
	misses int32       // lookups while they were not
	period uint32      // the cache's period in which misses began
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

// endOf returns the end of count i's interval, as the end of a range.
func (s *space) endOf(i int) []byte {
	if i+1 < len(s.counts) {
		return s.counts[i+1].from
	}
	return []byte{0}
}

// sum builds space.sums.
func (s *space) sum() {
	s.sums = slices.Grow(s.sums[:0], len(s.counts)+1)[:len(s.counts)+1]
	clear(s.sums)
	for i := 1; i < len(s.sums); i++ {
		s.sums[i] += s.counts[i-1].keys
		if up := i + i&-i; up < len(s.sums) {
			s.sums[up] += s.sums[i]
		}
	}
}

// keysBefore returns the keys of the first n counts.
func (s *space) keysBefore(n int) (keys int64) {
	if len(s.sums) == 0 {
		for _, c := range s.counts[:n] {
			keys += c.keys
		}
		return keys
	}
	for ; n > 0; n -= n & -n {
		keys += s.sums[n]
	}
	return keys
}

// moved records that the boundaries of a namespace's counts have changed.
func (m *Machine) moved(sp *space) {
	sp.sums, m.changed = sp.sums[:0], true
	if !slices.Contains(m.unsummed, sp) {
		m.unsummed = append(m.unsummed, sp)
	}
}

// counted records that a key was created (by is 1) or deleted (-1).
func (m *Machine) counted(sp *space, key []byte, by int64) {
	i := sp.block(key)
	c := sp.counts[i]
	c.keys += by
	sp.keys += by
	for k := i + 1; k < len(sp.sums); k += k & -k {
		sp.sums[k] += by
	}
	m.touch(c, &c.dirty)
	if by > 0 {
		if c.keys > m.maxCount {
			m.queue(c)
		}
		return
	}
	if c.deleted++; !c.sparse && c.deleted >= m.sparseAt(c) {
		if c.keys == 0 { // so a large delete leaves nothing to review
			c.sparse, c.lastDeleted = true, sp.revision
		} else {
			m.queue(c)
		}
	}
	m.merge(sp, i)
}

// merge joins count i to the one before, if both are small and alike. A count that is due waits for its review, so that
// deletions do not pile up in one that is not sparse.
func (m *Machine) merge(sp *space, i int) {
	if i == 0 || i >= len(sp.counts) {
		return
	}
	before, c := sp.counts[i-1], sp.counts[i]
	if before.keys+c.keys >= m.maxCount/4 || before.sparse != c.sparse || !c.sparse && (before.due || c.due) {
		return
	}
	before.keys += c.keys
	before.deleted = min(before.deleted+c.deleted, math.MaxInt32)
	before.live, before.lastDeleted = append(before.live, c.live...), max(before.lastDeleted, c.lastDeleted)
	c.gone, c.live = true, nil
	m.cache.joinKeys(before, c)
	m.touch(before, &before.dirty)
	m.touch(c, &c.dirty)
	sp.counts = slices.Delete(sp.counts, i, i+1)
	m.moved(sp)
	if !before.sparse {
		m.queue(before)
	}
}

// split divides a count that has too many keys, which are in live. If it has many deletions, a review finds out which of the
// parts they are in.
func (m *Machine) split(c *count, live liveKeys) {
	c.keys, c.live = 0, nil
	var parts []*count
	for keys := range slices.Chunk(live, int(m.maxCount/2)) {
		p := c
		if c.keys > 0 {
			p = &count{space: c.space, from: bytes.Clone(keys[0].Key), deleted: c.deleted, sparse: c.sparse, lastDeleted: c.lastDeleted}
			parts = append(parts, p)
		}
		if p.keys = int64(len(keys)); p.sparse {
			p.live = slices.Clone(keys)
		}
		if p.sparse || p.deleted >= m.sparseAt(p) {
			m.queue(p)
		}
	}
	m.insert(c, parts...)
}

// insert adds counts that take over the end of c's interval.
func (m *Machine) insert(c *count, parts ...*count) {
	sp := c.space
	m.touch(c, &c.dirty)
	for _, p := range parts {
		m.touch(p, &p.dirty)
	}
	i := sp.block(c.from)
	sp.counts = slices.Insert(sp.counts, i+1, parts...)
	m.cache.splitKeys(sp.counts[i : i+1+len(parts)])
	m.moved(sp)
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
		if len(own) > 0 {
			n += m.ownBirths(sp, from, end)
		}
		return n, nil
	}
	if most := 8*n + 64; sp.revision-at <= most {
		if births, all, err := m.births(sp, from, end, at, most); all || err != nil {
			return n - births, err
		}
	}
	n = 0
	err = m.scan(sp, from, end, at, maxStep, func(*version) (bool, error) {
		n++
		return true, nil
	})
	return n, err
}

// ownBirths returns the keys that the running transaction has created in a range, minus those that it has deleted.
func (m *Machine) ownBirths(sp *space, from, end []byte) (n int64) {
	start := currentKey(sp, from)
	block, at := m.layers[0].seek(start)
	for c := (cursor{m.layers[0], block, at}); ; c.at++ {
		it := c.item()
		if it == nil || !bytes.HasPrefix(it.key, start[:spaceKey]) || !within(it.key[spaceKey:], from, end) {
			return n
		}
		var v version
		_ = v.decodeCurrent(it.value) // the transaction has just encoded it
		n += births(v.deleted, v.Create == v.Mod)
	}
}

// present returns the number of keys in a range now, without the changes of the running transaction.
func (m *Machine) present(sp *space, from, end []byte) (int64, error) {
	first, last := sp.block(from), len(sp.counts)-1
	if !isOpen(end) {
		if bytes.Compare(end, from) <= 0 {
			return 0, nil
		}
		last = sp.block(end)
	}
	if first == last {
		return m.countPart(sp, first, from, end)
	}
	head, err := m.countPart(sp, first, from, sp.endOf(first))
	if err != nil {
		return 0, err
	}
	tail, err := m.countPart(sp, last, sp.counts[last].from, end)
	return head + sp.keysBefore(last) - sp.keysBefore(first+1) + tail, err
}

// countPart is present for a range within count i.
func (m *Machine) countPart(sp *space, i int, from, end []byte) (n int64, err error) {
	switch c := sp.counts[i]; {
	case c.sparse:
		return int64(len(c.live.between(from, end))), nil
	case c.keys == 0, bytes.Equal(from, c.from) && bytes.Equal(end, sp.endOf(i)):
		return c.keys, nil
	}
	err = m.versions(false, sp, from, end, func(v *version) bool {
		if !v.deleted {
			n++
		}
		return true
	})
	return n, err
}

// births returns the keys created in a range since a revision, minus those deleted. It gives up after most events, and
// reports whether it has read all.
func (m *Machine) births(sp *space, from, end []byte, since, most int64) (n int64, all bool, err error) {
	err = m.events(sp, place{revision: since + 1}, func(e *event) bool {
		if within(e.Key, from, end) {
			n += births(e.deleted, e.before.revision == 0 || e.beforeEnded) // a restored key can be created at any version
		}
		most--
		return most >= 0
	})
	return n, most >= 0, err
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

func (e *Event) births() int64 { return births(e.Deleted, e.KV.Create == e.KV.Mod) }
