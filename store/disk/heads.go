package disk

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/chorus-net/chorus/store"
)

// WalkHeads is Walk for a caller that needs no values. Of a record in the value log it reads only the first bytes, and fn gets it
// without its value. So damage of a value goes unnoticed, but key, version, expiry and flags are true.
func (s *Store) WalkHeads(shard store.ShardID, prefix, after string, fn func(full string, v store.View, err error) bool) error {
	return s.walk(shard, prefix, after, true, fn)
}

// headEngine is the splitEngine of records, with a walk that leaves out the values in the value log where it can.
type headEngine struct{ *splitEngine }

// walk implements engine.walk.
func (e headEngine) walk(prefix, from string, fn func([]byte, func() ([]byte, error)) bool) error {
	defer e.valueLog.beginWalk()()
	whole := e.whole(fn)
	return e.engine.walk(prefix, from, func(key []byte, value func() ([]byte, error)) bool {
		b, err := value()
		if p, far := e.decode(b); far && err == nil {
			if head, ok := e.valueLog.readHead(string(key), p); ok {
				b = head
			}
		}
		return whole(key, func() ([]byte, error) { return b, err })
	})
}

// readHead returns the record that p names without its value. name is its key in the engine.
//
// The checksum of a record covers its value, so it cannot vouch for the head. But each byte of a usual head follows from something
// that is checked: from the key, from the pointer, or from the dot, which repeats the version. If one does not, as with an expiry or
// after damage, ok is false, and the caller reads and checks the whole record.
func (a *valueLog) readHead(name string, p pointer) (record []byte, ok bool) {
	a.mu.RLock()
	s := a.segments[p.segment]
	a.mu.RUnlock()
	_, full, err := recordName(name)
	ns, key := store.SplitKey(full)
	head := make([]byte, wholeHead+len(ns)+len(key))
	if s == nil || err != nil || int(p.length) < len(head) {
		return nil, false
	}
	if _, err := a.readAt(s, head, int64(p.offset)); err != nil {
		return nil, false
	}
	version := store.Version{Clock: binary.BigEndian.Uint64(head[8:]), Writer: binary.BigEndian.Uint64(head[16:])}
	usual := store.Record{
		Namespace: ns, Key: key, Position: store.Route(ns, key), Version: version, Dot: store.Dot{Actor: version.Writer, Counter: version.Clock},
	}
	record = usual.AppendTo(nil)
	want := slices.Clone(record)
	copy(want[4:4+crc32.Size], head[4:])
	binary.BigEndian.PutUint32(want[lengthsAt+6:], p.length-uint32(len(head)))
	return record, slices.Equal(head, want)
}
