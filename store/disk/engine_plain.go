package disk

import "strings"

// Large plain values lie in a value log of their own, between Badger 4 and its journal. A log writes each value
// twice, as an entry and as what that did, and drops the entry soon after. Badger would write both to its log
// and to its tables, and merge those, faster than a disk that others use as well can take it.
//
// The journal has a value first, whole. The applier appends it to the value log when it brings a commit to Badger. Both
// are on disk before the journal forgets the commit. So after a loss of power Badger may have a pointer without
// its value, but then the journal still has the commit, which writes both again. Two things follow:
//
//   - A value that is moved within the value log is in no commit. It is synced before its new pointer is written.
//   - A segment is removed after Badger was synced, and not just after it has the last change.
//
// Where there is no journal, values are synced before their pointers are written.
const (
	plainDir = "values"
	// plainFrom is from how many bytes on a plain value lies there.
	plainFrom = 1 << 10
	// plainSegments is into how many segments Options.Segment is divided.
	plainSegments = 4
)

// Brief is the first byte of the keys of plain values that are replaced or removed soon, like the entries of a log. They
// lie in files of their own, which are removed as a whole.
const Brief = 'l'

// openPlain opens the value log for the plain values of an engine. lazy says that the engine has a journal.
func openPlain(inner engine, dir string, lazy bool, o Options) (*splitEngine, error) {
	e := &splitEngine{engine: inner, space: plainSpace, from: plainFrom, plain: true, lazy: lazy}
	o.Segment = max(o.Segment/plainSegments, 1)
	return e, e.open(dir, o)
}

// segmentFor returns the index in valueLog.active of the segment for the value of a key.
func (e *splitEngine) segmentFor(key string) int {
	const at = len(plainSpace) + 5
	if e.plain && len(key) >= at+2 && key[at] == hexDigits[Brief>>4] && key[at+1] == hexDigits[Brief&15] {
		return 1
	}
	return 0
}

// isLargePlain reports whether a change writes a plain value that is large enough for the value log.
func isLargePlain(o op) bool {
	return len(o.value) >= plainFrom && strings.HasPrefix(o.key, plainSpace)
}

// encode returns a pointer as it is stored in the engine. One to a plain value has another mark at the end, since
// the checksum before that is also how a plain value ends.
func (e *splitEngine) encode(p pointer) []byte {
	if e.plain {
		return append(p.encode(), pointerMark)
	}
	return p.encode()
}

// decode undoes encode. ok is false if b is a value itself, or a damaged pointer.
func (e *splitEngine) decode(b []byte) (p pointer, ok bool) {
	if e.plain {
		if len(b) != pointerSize+1 || b[pointerSize] != pointerMark {
			return p, false
		}
		b = b[:pointerSize]
	}
	return decodePointer(b)
}

// sync has the values and, by below, their pointers on disk. Then it removes the segments without live values.
func (e *splitEngine) sync(below func() error) error {
	if err := e.valueLog.flush(); err != nil {
		return err
	}
	if err := below(); err != nil {
		return err
	}
	e.valueLog.removeEmpty()
	return nil
}
