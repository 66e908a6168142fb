package mvcc

import (
	"bytes"
	"slices"
	"sort"
)

// A deleted key stays in storage until it is compacted, which may be never. A scan of a busy queue would pass all its past
// entries. So a count whose interval has many deletions keeps its few live keys in memory, and scans take them from there. We
// call such a count sparse. Which counts are sparse is not part of the state: replicas differ in that, and read the same.

const (
	// A count becomes sparse at manyDeleted deletions, and deletedPerKey more for each live key.
	manyDeleted   = 16
	deletedPerKey = 4
	// maxSparse is about how many bytes the keys of all sparse counts take at most.
	maxSparse = 16 << 20
)

// liveKeys holds the versions of a sparse count, in key order.
type liveKeys []version

// search returns the index of the first key that is not below key.
func (l liveKeys) search(key []byte) int {
	return sort.Search(len(l), func(i int) bool { return bytes.Compare(l[i].Key, key) >= 0 })
}

// between returns the keys of a range. It shares memory with l.
func (l liveKeys) between(from, end []byte) liveKeys {
	if l = l[l.search(from):]; !isOpen(end) {
		l = l[:l.search(end)]
	}
	return l
}

// detached returns v with memory of its own, since events and scans share theirs.
func detached(v version) version {
	v.Key, v.Value = slices.Clip(bytes.Clone(v.Key)), slices.Clip(bytes.Clone(v.Value))
	return v
}

// memory returns about how many bytes v takes.
func (v *version) memory() int { return 128 + len(v.Key) + len(v.Value) }

// changed applies an event to the sparse count that covers its key, if there is one.
func (s *space) changed(e *Event, at place, inBlock bool) {
	c := s.counts[s.block(e.KV.Key)]
	if !c.sparse {
		return
	}
	i := c.live.search(e.KV.Key)
	found := i < len(c.live) && bytes.Equal(c.live[i].Key, e.KV.Key)
	if e.Deleted {
		if c.lastDeleted = max(c.lastDeleted, at.revision); found {
			c.live = slices.Delete(c.live, i, i+1)
		}
		return
	}
	v := version{KV: e.KV, at: at, size: len(e.KV.Value), inBlock: inBlock}
	if v.far = v.size > inlineValue; v.far {
		v.Value = nil
	}
	if found {
		c.live[i] = detached(v)
	} else {
		c.live = slices.Insert(c.live, i, detached(v))
	}
}

// sparseAt returns the number of deletions that makes c sparse.
func (m *Machine) sparseAt(c *count) int64 { return m.manyDeleted + m.deletedPerKey*c.keys }

// queue has tidy review c.
func (m *Machine) queue(c *count) {
	if !c.due {
		c.due = true
		m.due = append(m.due, c)
	}
}

// tidy reviews the counts that are due, until it has read about so many keys, and returns how many are left of that number. It
// runs between commands, because it reads storage, and a storage error must not interrupt a command halfway. No result depends
// on it, so it passes over a count that cannot be read: one damaged key must not stop the whole machine. Reads report the damage.
func (m *Machine) tidy(keys int) (left int) {
	for keys > 0 && len(m.due) > 0 {
		last := len(m.due) - 1
		c := m.due[last]
		m.due[last], m.due = nil, m.due[:last]
		if c.due = false; !c.gone && !c.space.gone {
			keys -= m.review(c) + 1
		}
	}
	for _, sp := range m.unsummed {
		sp.sum()
	}
	m.unsummed = nil
	m.cacheWanted()
	m.cache.trim()
	if m.grown > m.maxSparse/4 {
		m.shed()
	}
	return keys
}

// survey is tidy, and also reviews the counts that Open has loaded. It reports whether more remain.
func (m *Machine) survey(keys int) (more bool) {
	for {
		if keys = m.tidy(keys); keys <= 0 || len(m.unseen) == 0 {
			return len(m.due)+len(m.unseen) > 0
		}
		m.queue(m.unseen[0])
		if m.unseen = m.unseen[1:]; len(m.unseen) == 0 {
			m.unseen = nil
		}
	}
}

// review decides whether a count is sparse, and splits or merges it if its size calls for that. It reads a bounded number of
// keys, and returns that number. If the interval has more, the rest becomes a count of its own, and is due. If storage fails,
// nothing changes.
func (m *Machine) review(c *count) (read int) {
	sp := c.space
	if c.sparse && c.keys > m.maxCount {
		m.split(c, c.live)
		return 0
	}
	live, deleted, rest, err := m.stored(c, m.reviewKeys)
	if read = len(live) + int(deleted); err != nil {
		return read
	}
	if rest == nil || deleted > c.deleted {
		c.deleted = deleted
	}
	if !c.sparse && rest != nil && int64(len(live)) < c.keys {
		other := &count{space: sp, from: rest, keys: c.keys - int64(len(live))}
		c.keys = int64(len(live))
		m.insert(c, other)
		m.queue(other)
	}
	switch {
	case c.keys > m.maxCount:
		m.split(c, live)
		return read
	case deleted < m.sparseAt(c):
		c.sparse, c.live = false, nil
	case !c.sparse:
		c.sparse, c.lastDeleted = true, sp.revision
		for _, v := range live {
			c.live = append(c.live, detached(v))
		}
	}
	for i := range c.live {
		m.grown += c.live[i].memory()
	}
	i := sp.block(c.from)
	m.merge(sp, i+1)
	m.merge(sp, i)
	return read
}

// stored reads up to most keys of a count's interval. It returns the live ones, the number of the others, and the key at which
// it has stopped, which is nil if it has read all.
func (m *Machine) stored(c *count, most int) (live liveKeys, deleted int64, rest []byte, err error) {
	var memory slab
	err = m.versions(false, c.space, c.from, c.space.endOf(c.space.block(c.from)), func(v *version) bool {
		switch {
		case len(live)+int(deleted) == most:
			rest = bytes.Clone(v.Key)
		case v.deleted:
			deleted++
		default:
			v.Key, v.Value = memory.copy(v.Key), memory.copy(v.Value)
			live = append(live, *v)
		}
		return rest == nil
	})
	return live, deleted, rest, err
}

// shed brings the keys of sparse counts below maxSparse. It keeps those that save the most deletions for each key.
func (m *Machine) shed() {
	m.grown = 0
	for perKey := int64(0); ; perKey = max(2*perKey, deletedPerKey) {
		size := 0
		for _, sp := range m.spaces {
			for _, c := range sp.counts {
				if c.sparse && c.deleted < perKey*int64(len(c.live)) {
					c.sparse, c.live, c.deleted = false, nil, 0
				}
				for i := range c.live {
					size += c.live[i].memory()
				}
			}
		}
		if size <= m.maxSparse*3/4 {
			return
		}
	}
}
