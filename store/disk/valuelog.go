package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
)

// Large records lie in a value log: files of their own, beside the engine. The engine is an LSM tree, which
// would write each value several times: to its log, to a table, and to another table at each level that it
// sinks to. In the value log a value is appended once, to a file called a segment, and the engine holds a
// pointer to it.
//
//	pointer  mark 0xA5, segment, offset of the value, length of the value, CRC-32C of the
//	         value, CRC-32C of all before (4 bytes each, big-endian)
//	entry    "anx1", length of the key, length of the value, CRC-32C of these and the key
//	         (4 bytes each), key, value
//
// These invariants hold whenever the process dies or the power is lost:
//
//   - The value that a pointer on disk names is on disk too, in its segment or in the journal. The
//     exception is the last frame of a journal, which is synced at the same time as its values: see extent.go.
//   - A segment is removed only after the commit that removed the last pointer to it is synced, and
//     after the walks that began before that have ended.
//   - Bytes that no pointer names mean nothing. They were never acknowledged, or are garbage.
//   - While a value log is open, no segment number is used twice. So a reader with an old pointer
//     finds the value that it names, or nothing.
//
// An entry contains its key, so that the collection of a segment can look up whether a pointer to the entry
// exists. Otherwise it would have to read all pointers. A key that points into another key's value has an
// entry without a value in the same segment.
const (
	// minLargeRecord is from how many bytes on a record lies in the value log.
	minLargeRecord = 32 << 10
	// minMediumRecord is from how many bytes on a smaller one does, too, if there is a journal and the reserve is free. Without a
	// journal a lone caller would wait for a second sync. On a full disk, deletes and registers go on in the blocks of Badger's log.
	minMediumRecord = 1 << 10
	// segmentSize is Options.Segment where that is 0.
	segmentSize = 64 << 20
	// maxSegment is the largest Options.Segment: offsets have 32 bits.
	maxSegment  = 1 << 30
	valueLogDir = "annex"

	pointerMark = 0xa5 // first byte of a pointer; no encoded record begins with it
	pointerSize = 1 + 5*4
	entryMark   = "anx1"
	entryHead   = 4 + 3*4
	maxOpenFile = 256 // how many segments are kept open, as files
)

// pointer names a value in the value log: the number of its segment, its offset and length there in bytes, and
// its CRC-32C.
type pointer struct {
	segment, offset, length, sum uint32
	// bare says that the bytes are a plain value without the checksum that ends it. sum is that checksum.
	bare bool
}

// encode returns the pointer as it is stored in the engine. A bare one has its last checksum inverted, so that no plain
// value looks like it.
func (p pointer) encode() []byte {
	b := append(make([]byte, 0, pointerSize), pointerMark)
	for _, x := range [...]uint32{p.segment, p.offset, p.length, p.sum} {
		b = binary.BigEndian.AppendUint32(b, x)
	}
	check := crc32.Checksum(b, castagnoli)
	if p.bare {
		check = ^check
	}
	return binary.BigEndian.AppendUint32(b, check)
}

// decodePointer reads a pointer. ok is false if b is a record itself, or a damaged pointer.
func decodePointer(b []byte) (p pointer, ok bool) {
	if len(b) != pointerSize || b[0] != pointerMark {
		return p, false
	}
	u := func(i int) uint32 { return binary.BigEndian.Uint32(b[1+4*i:]) }
	check := crc32.Checksum(b[:pointerSize-4], castagnoli)
	if u(4) != check && u(4) != ^check {
		return p, false
	}
	return pointer{u(0), u(1), u(2), u(3), u(4) != check}, true
}

// end returns the offset of the first byte after the value.
func (p pointer) end() int64 { return int64(p.offset) + int64(p.length) }

// entrySize returns how many bytes the entry of a value takes in its segment. key is the length of its key.
func (p pointer) entrySize(key int) int64 { return int64(entryHead+key) + int64(p.length) }

// valueLog is the set of segments. One goroutine writes, and any may read.
type valueLog struct {
	dir     string
	sync    bool                    // false with Options.NoSync
	maxSize int64                   // a segment of this size takes no more values
	step    func(what string) error // Options.step, for tests

	lastNumber uint32 // the highest number that a segment ever had
	// active has the segments to which values are appended: active[1] the entries of logs, and active[0]
	// all others. If one is nil, the next append makes it. They are set with mu held, because keepOpen does not
	// close their files.
	active      [2]*segment
	extents     []extent // what the commit that is being written has appended
	writeBuffer []byte   // reused for the header and key of an entry that is written
	readBuffer  []byte   // reused for those of an entry that is read
	// settled says that no segment is to be collected or removed. That holds until one loses a value or is sealed.
	settled bool

	// background has files removed by the goroutines of removing. That takes milliseconds, for which no commit should wait if
	// it happens all the time.
	background bool
	removing   sync.WaitGroup
	// writing is the segment whose file is being written or synced, which keepOpen does not close either.
	writing atomic.Pointer[segment]

	mu        sync.RWMutex
	segments  map[uint32]*segment // by number; each has a file, or had one that is missing
	openFiles int                 // how many files are open
	lastWalk  uint64              // how many walks have begun
	walks     map[uint64]struct{} // the numbers of those that are under way
}

// segment is one file of the value log. valueLog.mu guards the field file. The others belong to the goroutine that
// writes.
type segment struct {
	number   uint32
	size     int64    // offset of the end of its last entry
	fileSize int64    // size of the file
	reserved int64    // offset up to which disk space is reserved, or cannotReserve
	live     int64    // sum of the sizes of the entries whose values have a pointer
	fresh    bool     // it was begun since the value log was opened, so it ends with a whole entry
	gone     goneSet  // records that became garbage since the value log was opened
	stuck    bool     // collecting it left some value behind; it is not tried again before more of it is garbage
	unneeded uint64   // walks from this number on began after the last live value had gone; 0: it is not known to have gone
	file     *os.File // nil while it is closed
}

var (
	// errNoSegment means that there is no segment of that number, or none any more.
	errNoSegment = errors.New("segment is gone")
	// errUnopened means that a segment cannot be opened or read now, for example because the process has
	// too many files open. That does not mean that it is damaged. If it were taken for damage, an older
	// copy of the record could replace the value.
	errUnopened = errors.New("segment does not open")
)

// openValueLog opens the value log in dir, and makes it if there is none. The caller then calls countPointer with every
// pointer, and endCount.
func openValueLog(dir string, o Options) (*valueLog, error) {
	if err := makeFolder(dir); err != nil {
		return nil, err
	}
	a := &valueLog{dir: dir, sync: !o.NoSync, maxSize: o.Segment, step: o.step, segments: make(map[uint32]*segment), walks: make(map[uint64]struct{})}
	names, err := filesIn(dir, ".seg")
	for _, path := range names {
		var number uint32
		if _, bad := fmt.Sscanf(filepath.Base(path), "%d.seg", &number); bad != nil || path != a.path(number) {
			continue // not a segment
		}
		info, bad := os.Stat(path)
		if bad != nil {
			return nil, bad
		}
		a.segment(number).fileSize = info.Size()
	}
	return a, err
}

// path returns the path of a segment's file.
func (a *valueLog) path(number uint32) string { return segmentPath(a.dir, number) }

// segmentPath returns the path of a segment's file in the value log in dir.
func segmentPath(dir string, number uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%08d.seg", number))
}

// segment returns the segment of a number, and makes an entry for it if there is none. Its file may be
// missing.
func (a *valueLog) segment(number uint32) *segment {
	s := a.segments[number]
	if s == nil {
		s = &segment{number: number}
		a.segments[number], a.lastNumber = s, max(a.lastNumber, number)
	}
	return s
}

// countPointer adds the entry of a pointer that the engine has to the live bytes of its segment. key is the length
// of its key. It is called while the value log is opened.
func (a *valueLog) countPointer(p pointer, key int) {
	s := a.segment(p.segment)
	s.live += p.entrySize(key)
	s.size = max(s.size, p.end())
}

// endCount is called after the last countPointer. Values will be appended to the newest segment, if it is whole and
// not full. Segments that no pointer names are left for the first commit to remove: until the store is
// open, nothing on disk may change.
//
// The segments up to the number closed take nothing more, and their numbers are not used again.
func (a *valueLog) endCount(closed uint32) {
	s := a.segments[a.lastNumber]
	if s != nil && s.number > closed && s.live > 0 && s.size < a.maxSize && s.size <= s.fileSize {
		a.active[0] = s
	}
	a.lastNumber = max(a.lastNumber, closed)
}

// empty reports whether there are no segments.
func (a *valueLog) empty() bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return len(a.segments) == 0
}

// isActive reports whether values are appended to s.
func (a *valueLog) isActive(s *segment) bool { return s == a.active[0] || s == a.active[1] }

// addLive counts the entry of a pointer that was committed as live. key is the length of its key.
func (a *valueLog) addLive(p pointer, key int) {
	s := a.segments[p.segment]
	s.live, s.unneeded = s.live+p.entrySize(key), 0
}

// removeLive counts the entry of a pointer that was removed or replaced as garbage.
func (a *valueLog) removeLive(p pointer, key int) {
	if s := a.segments[p.segment]; s != nil {
		s.live, s.stuck, a.settled = s.live-p.entrySize(key), false, false
	}
}

// minActiveRemoved bounds how often the active segment is replaced. If all of it is garbage, it is removed once
// it has 1/8 of its full size.
const minActiveRemoved = 8

// mostlyGarbage reports whether the segments that are not active have at least as much garbage as live values. With all, the
// live values of the active ones count, too.
func (a *valueLog) mostlyGarbage(all bool) bool {
	live, garbage := int64(0), int64(0)
	for _, s := range a.segments {
		if !a.isActive(s) {
			live, garbage = live+s.live, garbage+s.fileSize-s.live
		} else if all {
			live += s.live
		}
	}
	return live <= garbage
}

// beginWalk keeps the segments that have live values until end is called. A walk shows the state as it was when it began,
// so it may read values that were replaced or moved since.
func (a *valueLog) beginWalk() (end func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastWalk++
	number := a.lastWalk
	a.walks[number] = struct{}{}
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.walks, number)
	}
}

// walked reports whether a walk may still read values of s, which has no live ones.
func (a *valueLog) walked(s *segment) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if s.unneeded == 0 {
		s.unneeded = a.lastWalk + 1
	}
	for number := range a.walks {
		if number < s.unneeded {
			return true
		}
	}
	return false
}

// dead returns the segments that can be removed: they have no live values, and no walk reads them. more reports whether
// others only wait for a walk to end.
func (a *valueLog) dead() (list []*segment, more bool) {
	for _, s := range a.segments {
		switch {
		case s.live > 0 || a.isActive(s) && s.size < a.maxSize/minActiveRemoved:
		case a.walked(s):
			more = true
		default:
			list = append(list, s)
		}
	}
	return list, more
}

// removeEmpty removes the segments that are dead. If the file of one cannot be removed, that happens after
// the value log is opened the next time. It reports whether some are left for a later call.
func (a *valueLog) removeEmpty() (more bool) {
	list, more := a.dead()
	for _, s := range list {
		if a.step("remove") != nil {
			return true
		}
		a.mu.Lock()
		for i := range a.active {
			if s == a.active[i] {
				a.active[i] = nil
			}
		}
		a.closeFile(s)
		delete(a.segments, s.number)
		a.mu.Unlock()
		if remove := func() { _ = os.Remove(a.path(s.number)) }; a.background {
			a.removing.Go(remove)
		} else {
			remove()
		}
	}
	return more
}
