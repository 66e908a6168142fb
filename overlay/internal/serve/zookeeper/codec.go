package zookeeper

import (
	"encoding/binary"
	"errors"
)

// errMalformed is returned for a request that is truncated, or has impossible lengths.
var errMalformed = errors.New("malformed request")

// decoder reads a request in jute's format: big-endian integers, and a length of four bytes before anything of variable size.
// After the first error all values are zero.
type decoder struct {
	b   []byte
	err error
}

func (d *decoder) take(n int) []byte {
	if d.err != nil || n < 0 || n > len(d.b) {
		d.err = errMalformed
		return nil
	}
	b := d.b[:n:n]
	d.b = d.b[n:]
	return b
}

func (d *decoder) byte() byte {
	if b := d.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (d *decoder) bool() bool { return d.byte() != 0 }

func (d *decoder) int() int32 {
	if b := d.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (d *decoder) long() int64 {
	if b := d.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// buffer returns nil for a null buffer, and an empty slice for an empty one.
func (d *decoder) buffer() []byte {
	n := d.int()
	if n == -1 {
		return nil
	}
	return d.take(int(n))
}

func (d *decoder) string() string { return string(d.buffer()) }

// count returns the length of a list whose elements have at least least bytes each.
func (d *decoder) count(least int) int {
	n := d.int()
	if n == -1 {
		return 0
	}
	if n < 0 || int(n) > len(d.b)/least {
		d.err = errMalformed
		return 0
	}
	return int(n)
}

func (d *decoder) strings() []string {
	list := make([]string, d.count(4))
	for i := range list {
		list[i] = d.string()
	}
	return list
}

// encoder writes what decoder reads.
type encoder struct{ b []byte }

func (e *encoder) byte(v byte) { e.b = append(e.b, v) }

func (e *encoder) bool(v bool) {
	if v {
		e.byte(1)
		return
	}
	e.byte(0)
}

func (e *encoder) int(v int32) { e.b = binary.BigEndian.AppendUint32(e.b, uint32(v)) }

func (e *encoder) long(v int64) { e.b = binary.BigEndian.AppendUint64(e.b, uint64(v)) }

func (e *encoder) buffer(v []byte) {
	if v == nil {
		e.int(-1)
		return
	}
	e.int(int32(len(v)))
	e.b = append(e.b, v...)
}

func (e *encoder) string(v string) {
	e.int(int32(len(v)))
	e.b = append(e.b, v...)
}

func (e *encoder) strings(list []string) {
	e.int(int32(len(list)))
	for _, v := range list {
		e.string(v)
	}
}

// stat is what clients see of a node beside its data.
type stat struct {
	created, modified         int64 // zxids
	ctime, mtime              int64 // in milliseconds since 1970
	version, cversion, access int32 // how often data, children and access list have changed
	owner                     int64 // the session that owns an ephemeral node; 0: none
	length, children          int32
	childrenModified          int64 // zxid
}

func (e *encoder) stat(s *stat) {
	e.long(s.created)
	e.long(s.modified)
	e.long(s.ctime)
	e.long(s.mtime)
	e.int(s.version)
	e.int(s.cversion)
	e.int(s.access)
	e.long(s.owner)
	e.int(s.length)
	e.int(s.children)
	e.long(s.childrenModified)
}
