package disk

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
)

const (
	// reserveStep is how many bytes of disk space are reserved at a time for the segment that is written.
	// Syncing takes a third less time when the blocks of the file are reserved before.
	reserveStep = 8 << 20
	// cannotReserve is the value of segment.reserved when the system could not reserve space. It is not asked again
	// for that segment.
	cannotReserve = math.MaxInt64

	// gatherBelow is from how many bytes on a value is worth a write of its own. Smaller ones share one.
	gatherBelow = loneBytes
	// maxGathered is how many bytes wait for such a write.
	maxGathered = 256 << 10
)

// append adds a value with the CRC-32C sum to the end of active[which]. If that is full, it begins another one. The value
// can be read after writeOut, and is on disk after flush.
func (a *valueLog) append(which int, key string, value []byte, sum uint32) (pointer, error) {
	if s := a.active[which]; s != nil && s.size >= a.maxSize {
		a.seal(which)
	}
	if a.active[which] == nil {
		if err := a.newSegment(which); err != nil {
			return pointer{}, err
		}
	}
	s := a.active[which]
	if end := s.size + int64(entryHead+len(key)+len(value)); end > s.reserved {
		f, err := a.file(s)
		if err != nil {
			return pointer{}, err
		}
		from := max(s.reserved, s.size)
		if s.reserved = max(end, min(from+reserveStep, a.maxSize)); !reserveAfter(f, from, s.reserved-from) {
			a.releaseReserved(s) // the call may have reserved a part, which could be the last of the disk
			s.reserved = cannotReserve
		}
	}
	if err := a.appendTo(s, key, value, sum); err != nil {
		return pointer{}, err
	}
	return pointer{segment: s.number, offset: uint32(s.size) - uint32(len(value)), length: uint32(len(value)), sum: sum}, nil
}

// seal ends the appends of values to active[which], so that it can be collected.
func (a *valueLog) seal(which int) {
	a.releaseReserved(a.active[which])
	a.mu.Lock()
	defer a.mu.Unlock()
	a.active[which], a.settled = nil, false
}

// appendTo adds an entry to the end of a segment, and to the commit's extent there.
func (a *valueLog) appendTo(s *segment, key string, value []byte, sum uint32) error {
	x := a.extentIn(s)
	if x == nil {
		n := len(a.extents)
		if n == cap(a.extents) {
			a.extents = append(a.extents, extent{})
		}
		a.extents = a.extents[:n+1]
		x = &a.extents[n]
		*x = extent{segment: s, from: s.size, gathered: x.gathered[:0]}
	}
	a.writeBuffer = appendEntry(a.writeBuffer[:0], key, len(value))
	x.sum, x.values = foldEntry(x.sum, a.writeBuffer, sum), x.values+min(len(value), 1)
	x.gathered = append(x.gathered, a.writeBuffer...)
	s.size += int64(len(a.writeBuffer))
	gathers := len(value) < gatherBelow && len(x.gathered) < maxGathered
	if !gathers {
		if err := a.writeAt(s, x.gathered, s.size-int64(len(x.gathered))); err != nil {
			return err
		}
		x.gathered = x.gathered[:0]
	}
	if err := a.step("append"); err != nil {
		return err
	}
	if gathers {
		x.gathered = append(x.gathered, value...)
	} else if err := a.writeAt(s, value, s.size); err != nil {
		return err
	}
	s.size += int64(len(value))
	s.fileSize = max(s.fileSize, s.size)
	return nil
}

// extentIn returns what the commit has appended to a segment, or nil.
func (a *valueLog) extentIn(s *segment) *extent {
	for i := range a.extents {
		if a.extents[i].segment == s {
			return &a.extents[i]
		}
	}
	return nil
}

// writeAt writes to the file of a segment.
func (a *valueLog) writeAt(s *segment, b []byte, at int64) error {
	return a.withFile(s, func(f *os.File) error {
		_, err := f.WriteAt(b, at)
		return err
	})
}

// withFile calls fn with the file of a segment, which stays open meanwhile.
func (a *valueLog) withFile(s *segment, fn func(*os.File) error) error {
	a.writing.Store(s)
	defer a.writing.Store(nil)
	f, err := a.file(s)
	if err != nil {
		return err
	}
	return fn(f)
}

// writeOut writes the entries that append has gathered.
func (a *valueLog) writeOut() error {
	for _, x := range a.extents {
		if err := a.writeAt(x.segment, x.gathered, x.segment.size-int64(len(x.gathered))); err != nil {
			return err
		}
	}
	return nil
}

// flush returns when the extents of the commit are on disk, but for those that the journal has.
func (a *valueLog) flush() error {
	for _, x := range a.extents {
		if x.copied {
			continue
		}
		if err := a.step("flush"); err != nil {
			return err
		}
		if !a.sync {
			continue
		}
		if err := a.withFile(x.segment, datasyncAsync); err != nil {
			return fmt.Errorf("sync segment: %w", err)
		}
	}
	return nil
}

// releaseReserved releases the disk space that was reserved for a segment and is not used. Errors do not
// matter, since they waste only this space. No other process may have the value log open.
func (a *valueLog) releaseReserved(s *segment) {
	if s == nil || s.reserved <= s.fileSize || s.reserved == cannotReserve {
		return
	}
	if f, err := a.file(s); err == nil {
		_ = f.Truncate(s.fileSize)
	}
	s.reserved = 0
}

// releaseAll is releaseReserved for the active segments. It also waits for the files that are being removed.
func (a *valueLog) releaseAll() {
	a.removing.Wait()
	for _, s := range a.active {
		a.releaseReserved(s)
	}
}

// appendEntry appends the header and the key of an entry to b. length is that of the value, which follows.
func appendEntry(b []byte, key string, length int) []byte {
	b = append(b, entryMark...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(key)))
	b = binary.BigEndian.AppendUint32(b, uint32(length))
	b = binary.BigEndian.AppendUint32(b, entrySum(b, key))
	return append(b, key...)
}

// newSegment makes a new segment active[which]. When it returns, the name of its file is on disk.
func (a *valueLog) newSegment(which int) error {
	if err := a.step("begin"); err != nil {
		return err
	}
	number := a.lastNumber + 1
	f, err := os.OpenFile(a.path(number), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	a.mu.Lock()
	s := a.segment(number)
	a.keepOpen(s, f)
	a.active[which], s.fresh = s, true
	a.mu.Unlock()
	if !a.sync {
		return nil
	}
	return syncFolder(a.dir)
}
