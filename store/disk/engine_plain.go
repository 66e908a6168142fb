package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
)

// Large plain values lie in a value log of their own, in front of Badger 4. A log has each value twice, as a part of an entry
// and as what that entry did, and drops the entry soon after. So a pointer may name bytes in the middle of another key's value
// (Write.Within), and the value is written once:
//
//   - The segment gets an entry with the key and no value, by which its collection finds the pointer.
//   - The pointer has the checksum of its own bytes, so damage to other parts of the value does not concern it.
//   - Both pointers count as live, and each is moved by itself. The bytes are shared no more then.
const (
	plainDir = "values"
	// plainFrom is from how many bytes on a plain value lies there.
	plainFrom = 1 << 10
	// plainSegments is into how many segments Options.Segment is divided.
	plainSegments = 4
)

// Brief is the first byte of the keys of plain values that are replaced or removed soon, like the entries of a log. They
// lie in files of their own, apart from values that have been moved or copied, and are likely to stay.
const Brief = 'l'

// source is a Place with the engine's key.
type source struct {
	key    string
	offset int
}

// keyedSource is a key with its pointer, which is zero if it has none.
type keyedSource struct {
	key string
	pointer
}

// openPlain opens the value log in dir for the plain values of the engine inner.
func openPlain(inner engine, dir string, o Options) (engine, error) {
	e := &splitEngine{engine: inner, space: plainSpace, from: plainFrom, plain: true}
	o.Segment = max(o.Segment/plainSegments, 1)
	if err := e.open(dir, o); err != nil {
		return nil, errors.Join(err, inner.Close())
	}
	e.valueLog.background = true
	return e, nil
}

// appendPlain returns a pointer to the value of a change, which it appends to the value log unless that has its bytes.
func (e *splitEngine) appendPlain(o op) (p pointer, err error) {
	value, sum := o.value, uint32(0)
	if o.within == nil {
		n := len(value) - crc32.Size
		value, sum = value[:n], binary.BigEndian.Uint32(value[n:])
	} else {
		sum = crc32.Checksum(value, castagnoli)
		if s, offset := e.find(value, *o.within); s != nil {
			return pointer{s.number, offset, uint32(len(value)), sum, true}, e.valueLog.appendTo(s, o.key, nil, 0)
		}
	}
	p, err = e.valueLog.append(segmentFor(o.key), o.key, value, sum)
	p.bare = true
	return p, err
}

// find returns the segment that has a value within another one, and its offset there. It returns nil if the bytes are not
// there for whatever reason, or the segment can take no further entry.
func (e *splitEngine) find(value []byte, in source) (s *segment, offset uint32) {
	if e.source.key != in.key {
		e.source = keyedSource{key: in.key}
		if p, ok, err := e.lookup(in.key); ok && err == nil {
			e.source.pointer = p
		}
	}
	p := e.source.pointer
	s = e.valueLog.segments[p.segment]
	if s == nil || !s.fresh || s == e.collecting || s.size >= maxSegment || in.offset < 0 || in.offset > int(p.length)-len(value) {
		return nil, 0
	}
	offset = p.offset + uint32(in.offset)
	e.compared = append(e.compared[:0], make([]byte, min(len(value), gatherBelow))...)
	for at := int64(offset); len(value) > 0; {
		b := e.compared[:min(len(value), len(e.compared))]
		if _, err := e.valueLog.readAt(s, b, at); err != nil || !bytes.HasPrefix(value, b) {
			return nil, 0
		}
		value, at = value[len(b):], at+int64(len(b))
	}
	return s, offset
}

// segmentFor returns the index in valueLog.active of the segment for the plain value of a key.
func segmentFor(key string) int {
	const at = len(plainSpace) + 5
	if len(key) >= at+2 && key[at] == hexDigits[Brief>>4] && key[at+1] == hexDigits[Brief&15] {
		return 1
	}
	return 0
}

// isLargePlain reports whether a change writes a plain value that is large enough for the value log.
func isLargePlain(o op) bool {
	return len(o.value) >= plainFrom && strings.HasPrefix(o.key, plainSpace)
}

// decode reads a pointer. ok is false if b is a value itself, or a damaged pointer. A pointer to a plain value is bare. In
// format 2 it was that of a record, with the mark once more at its end.
func (e *splitEngine) decode(b []byte) (p pointer, ok bool) {
	bare := e.plain
	if e.plain && len(b) == pointerSize+1 && b[pointerSize] == pointerMark {
		b, bare = b[:pointerSize], false
	}
	p, ok = decodePointer(b)
	return p, ok && p.bare == bare
}
