package mvcc

import (
	"bytes"
	"slices"
)

const (
	// maxStep is how many keys scan collects at a time, at most.
	maxStep = 2048
	// maxRecent is how many events a scan of a past revision reads at most, so that it need not pass older deletions.
	maxRecent = 4 * maxStep
)

// scan yields the keys of a range (see Range) as they were at a revision.
//
// fn may read from the machine, which is not allowed during a walk. So scan collects a chunk of keys, ends the walk, and then
// calls fn. first is the size of the first chunk, and later ones are larger.
//
// Keys and values stay valid afterwards. Values longer than inlineValue are left out until fetch is called.
func (m *Machine) scan(sp *space, from, end []byte, at int64, first int, fn func(v *version) (bool, error)) error {
	if len(end) == 0 {
		v, err := m.current(sp, currentKey(sp, from))
		if err == nil && v.Mod > at {
			v, err = m.back(sp, &v, at)
		}
		if err == nil && v.live() {
			_, err = fn(&v)
		}
		return err
	}
	s := scanner{m: m, sp: sp, from: from, end: end, at: at}
	for size := min(max(first, 8), maxStep); !s.done; size = min(4*size, maxStep) {
		if err := s.next(size); err != nil {
			return err
		}
		for i := range s.chunk {
			v := &s.chunk[i]
			if v.Mod > at {
				var err error
				if *v, err = m.back(sp, v, at); err != nil {
					return err
				}
			}
			if !v.live() {
				continue
			}
			if ok, err := fn(v); err != nil || !ok {
				return err
			}
		}
	}
	return nil
}

// currentKey returns the storage key of a key's current version.
func currentKey(sp *space, key []byte) []byte {
	return append(appendSpace(make([]byte, 0, spaceKey+len(key)), atCurrent, sp.id), key...)
}

// versions calls fn for the current versions of a range, deletions too, until fn returns false. Their memory is valid until fn
// returns. As in walk, fn must not read from the machine.
func (m *Machine) versions(own bool, sp *space, from, end []byte, fn func(v *version) bool) error {
	var v version
	var fault error
	err := m.currents(own, sp, from, end, func(key, value []byte) bool {
		fault = v.decodeCurrent(value)
		v.Key = key
		return fault == nil && fn(&v)
	})
	return firstError(err, fault)
}

// currents is versions for the keys and their encoded versions.
func (m *Machine) currents(own bool, sp *space, from, end []byte, fn func(key, value []byte) bool) error {
	// With a long prefix the storage engine does not search beyond the range, where it may have many keys to skip.
	common := 0
	for !isOpen(end) && common < min(len(from), len(end)) && from[common] == end[common] {
		common++
	}
	start := currentKey(sp, from)
	prefix := start[:spaceKey+common]
	stored := func(fn func(key, value []byte) bool) error { return m.walkCached(sp, prefix, start, end, fn) }
	return m.walkOver(stored, own, prefix, start, func(key, value []byte) bool {
		return (isOpen(end) || bytes.Compare(key[spaceKey:], end) < 0) && fn(key[spaceKey:], value)
	})
}

// scanner collects the chunks of a scan. A chunk has a version of each key that may have been live at the scan's revision. That
// version may be a later one.
type scanner struct {
	m         *Machine
	sp        *space
	from, end []byte // what is left of the range
	done      bool   // nothing is left
	at        int64
	chunk     []version
	memory    slab

	recent      liveKeys // the deletions since at, if recentKnown
	recentKnown bool
	recentTried bool
}

// next collects the next chunk, of about size keys at most.
func (s *scanner) next(size int) error {
	s.chunk = s.chunk[:0]
	i := s.sp.block(s.from)
	c := s.sp.counts[i]
	if c.sparse && c.lastDeleted > s.at && !s.recentTried {
		// The keys that were deleted since are not among the live ones. Reading their events pays if they are few.
		if most := min(c.deleted, maxRecent); s.sp.revision-s.at <= most {
			if err := s.readRecent(int(most)); err != nil {
				return err
			}
		}
	}
	if c.sparse && (c.lastDeleted <= s.at || s.recentKnown) {
		return s.fromMemory(i)
	}
	return s.fromStorage(i, size)
}

// fromStorage collects keys from count i on, until it has size of them or comes to a sparse count.
func (s *scanner) fromStorage(i, size int) error {
	counts, first := s.sp.counts, i
	s.done = true
	return s.m.versions(true, s.sp, s.from, s.end, func(v *version) bool {
		for i+1 < len(counts) && bytes.Compare(v.Key, counts[i+1].from) >= 0 {
			i++
		}
		if len(s.chunk) == size || i > first && counts[i].sparse {
			s.from, s.done = bytes.Clone(v.Key), false
			return false
		}
		if !v.deleted || v.Mod > s.at {
			v.Key, v.Value = s.memory.copy(v.Key), s.memory.copy(v.Value)
			s.chunk = append(s.chunk, *v)
		}
		return true
	})
}

// fromMemory collects the keys of count i, which is sparse. The running transaction's changes come before its live keys, and
// these before recent deletions.
func (s *scanner) fromMemory(i int) error {
	from, end := s.from, s.sp.endOf(i)
	if s.done = isOpen(end) || !isOpen(s.end) && bytes.Compare(s.end, end) <= 0; s.done {
		end = s.end
	}
	s.from = end
	own, start := s.m.layers[0], currentKey(s.sp, from)
	block, at := own.seek(start)
	for c := (cursor{own, block, at}); ; c.at++ {
		it := c.item()
		if it == nil || !bytes.HasPrefix(it.key, start[:spaceKey]) || !within(it.key[spaceKey:], from, end) {
			break
		}
		var v version
		if err := v.decodeCurrent(it.value); err != nil {
			return err
		}
		v.Key = it.key[spaceKey:]
		s.chunk = append(s.chunk, v)
	}
	live := s.sp.counts[i].live.between(from, end)
	if s.chunk = append(append(s.chunk, live...), s.recent.between(from, end)...); len(s.chunk) > len(live) {
		slices.SortStableFunc(s.chunk, byKey)
		s.chunk = slices.CompactFunc(s.chunk, func(a, b version) bool { return byKey(a, b) == 0 })
	}
	return nil
}

func byKey(a, b version) int { return bytes.Compare(a.Key, b.Key) }

// readRecent finds the deletions in the rest of the range since the scan's revision, unless that takes more than most events.
func (s *scanner) readRecent(most int) error {
	s.recentTried = true
	var found liveKeys
	err := s.m.events(s.sp, place{revision: s.at + 1}, func(e *event) bool {
		if e.deleted && within(e.Key, s.from, s.end) {
			e.Key = s.memory.copy(e.Key)
			found = append(found, e.version)
		}
		most--
		return most >= 0
	})
	if err == nil && most >= 0 {
		slices.SortFunc(found, byKey)
		s.recent, s.recentKnown = found, true
	}
	return err
}
