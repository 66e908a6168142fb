package disk

import "hash/crc32"

const (
	// minMove is how much credit there must be for a commit to move anything, in bytes.
	minMove = 64 << 10
	// maxMove is how many bytes a commit may move.
	maxMove = 1 << 20
	// maxMoveEntries is how many entries of a segment a commit may look up in the engine. Instead of each it may pass
	// lookupCost that are known to be garbage.
	maxMoveEntries = 256
	lookupCost     = 8
	// maxMoveOver is by how many bytes the pointers to moved values may take a transaction beyond maxGroupBytes.
	// Their keys can be long. The value logs of records and of plain values may both add so much to one, and that stays
	// below the limit of both Badgers, which is 15% of a memtable.
	maxMoveOver = 64 << 10
	// commitCredit is how much credit each commit adds, also one without large values.
	commitCredit = 4 << 10
	// An active segment is sealed before it is full if it has so many bytes of garbage: shortGarbage on a disk that is short
	// of room, and idleGarbage while nothing is written.
	shortGarbage = 4 << 20
	idleGarbage  = 16 << 20
)

// backlog implements tidier, for this value log and one below it.
func (e *splitEngine) backlog() bool {
	below, ok := e.engine.(tidier)
	return e.isUntidy() || ok && below.backlog()
}

// isUntidy reports whether a segment is to be collected, or one of plain values to be removed.
func (e *splitEngine) isUntidy() bool {
	if e.plain && !e.valueLog.settled {
		if list, _ := e.valueLog.dead(); len(list) > 0 {
			return true
		}
	}
	return e.next() != nil && e.room() || e.spent(true) >= 0
}

// spent returns the index of an active segment that is to be sealed for its garbage, or -1. A small disk would be full
// before the segment is. Where there is room it has to be three quarters garbage, so that little is written again.
func (e *splitEngine) spent(idle bool) int {
	for which, s := range e.valueLog.active {
		if s == nil {
			continue
		}
		garbage := s.fileSize - s.live
		due := e.counts.short.Load() && garbage >= max(shortGarbage, s.live) || idle && garbage >= max(idleGarbage, 3*s.live)
		if due && e.room() {
			return which
		}
	}
	return -1
}

// tidy implements tidier. It commits ops, and moves live values out of a segment that is mostly garbage.
func (e *splitEngine) tidy(ops []op) error {
	if below, ok := e.engine.(tidier); ok && !e.isUntidy() {
		return below.tidy(ops)
	}
	return e.write(ops, maxMove, nil)
}

// addCredit raises the credit by the bytes that a commit appended and those that it made garbage.
func (e *splitEngine) addCredit(credit int) {
	for _, list := range [][]keyedPointer{e.added, e.released} {
		for _, p := range list {
			credit += int(p.length)
		}
	}
	e.credit = min(e.credit+credit+commitCredit, maxMove)
}

// next returns the segment to collect, or nil. That is the one that was begun, or else the one with the
// fewest live bytes of those that are at least half garbage. Plain values tend to go in the order in which they came, so
// that a segment which has begun to lose them will be empty soon. These are collected only when half of
// all of them is garbage.
func (e *splitEngine) next() *segment {
	a := e.valueLog
	squeeze := !e.plain && e.counts.squeeze.Load()
	if a.settled && !squeeze {
		return nil
	}
	if e.collecting != nil && a.segments[e.collecting.number] == e.collecting && e.scanned < e.collecting.size {
		return e.collecting
	}
	if e.plain && !a.mostlyGarbage(false) {
		return nil
	}
	var best *segment
	for _, s := range a.segments {
		due := s.live <= s.fileSize/2 || squeeze && s.size-s.live >= s.fileSize/16
		if !a.isActive(s) && !s.stuck && s.live > 0 && due && (best == nil || s.live < best.live) {
			best = s
		}
	}
	return best
}

// collect moves live values out of the segment to collect, as far as there is credit. It appends each to
// the value log again, and adds a change with the new pointer to the commit.
//
// While records are being replaced, the longer a segment waits the less is left to move. So unless the store is idle or
// short of room, it begins with one only when the value log has as much garbage as live records.
func (e *splitEngine) collect(idle bool) error {
	if e.credit < minMove {
		return nil
	}
	s := e.next()
	eager := idle || e.plain || e.counts.squeeze.Load() || e.counts.short.Load()
	if s != e.collecting && !eager && !e.valueLog.mostlyGarbage(true) {
		return nil
	}
	if s == nil || e.valueLog.extentIn(s) != nil || !e.room() { // the pointers of this commit cannot be looked up yet
		return nil
	}
	if s != e.collecting {
		e.collecting, e.scanned, e.valueLog.settled = s, 0, false
	}
	planned := len(e.ops)
	var changed map[string]bool // the keys of those ops, once they are asked for
	for left := maxMoveEntries * lookupCost; left > 0 && e.credit > 0 && e.scanned < s.size; left-- {
		key, p, ok := e.valueLog.entry(s, e.scanned)
		if !ok {
			e.scanned = s.size // damaged: the entries after it cannot be found
			break
		}
		if e.size+len(key)+pointerSize+opOverhead > maxGroupBytes+maxMoveOver {
			break // the next commit goes on here
		}
		e.scanned = p.end()
		if s.gone.has(p) {
			continue
		}
		left -= lookupCost - 1
		held, ok, err := e.lookup(key)
		if err != nil {
			return err
		}
		if !ok || held.segment != p.segment {
			continue
		}
		if changed == nil {
			changed = keysOf(e.ops[:planned])
		}
		if changed[key] {
			continue
		}
		changed[key] = true // the segment may have another entry of it
		value, err := e.valueLog.read(held, buffers.get(int(held.length)+crc32.Size))
		if err != nil {
			continue // damaged: it stays here until another replica's copy replaces it
		}
		moved := op{key: key, value: value}
		err = e.appendValue(&moved)
		buffers.put(value)
		if err != nil {
			return err
		}
		e.ops, e.size, e.released = append(e.ops, moved), e.size+moved.size(), append(e.released, keyedPointer{held, len(key)})
		e.credit -= int(held.length)
		if !e.plain {
			e.valueLog.extentIn(e.valueLog.active[0]).moved += held.entrySize(len(key))
		}
	}
	return nil
}

// goneSet has the records of a segment that are known to be garbage, so that its collection need not ask the engine for them. No
// two records begin within the same minMediumRecord bytes, so there is one bit for so many.
type goneSet []uint64

func (g *goneSet) add(p pointer) {
	bit := int(p.offset / minMediumRecord)
	if more := bit/64 + 1 - len(*g); more > 0 {
		*g = append(*g, make(goneSet, more)...)
	}
	(*g)[bit/64] |= 1 << (bit % 64)
}

func (g *goneSet) has(p pointer) bool {
	bit := int(p.offset / minMediumRecord)
	return bit/64 < len(*g) && (*g)[bit/64]>>(bit%64)&1 == 1
}

// keysOf returns the keys that some changes are to.
func keysOf(ops []op) map[string]bool {
	keys := make(map[string]bool, len(ops))
	for _, o := range ops {
		keys[o.key] = true
	}
	return keys
}
