package disk

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/store"
)

// A small record is stored packed: without what follows from its key in the engine, or from its version. With a value of 100
// bytes that is a third of all that the journal, Badger's log and each compaction write.
//
//	mark      1  0xB1; no record and no pointer begins with it
//	          2  class and flags, as in the record
//	fields    1  bit i says that optionalFields[i] follows
//	         20  checksum and version, as in the record
//	             dot (16), unless it is the version's writer and clock
//	             expiry (8), unless it is 0
//	             position (32), unless it is the SHA-256 of namespace and key, see store.Route
//	             value
//
// The checksum is that of the whole record. It is verified after unpacking, so it covers the key, too.
const (
	packedMark = 0xb1
	packedHead = 24 // so many bytes lie at the same offsets in both forms

	// These describe format 1 of a record, see package store.
	wholeFormat = 1
	wholeHead   = 90
	lengthsAt   = 80
)

// optionalFields are the offsets of dot, expiry and position in a record.
var optionalFields = [...]struct{ from, to int }{{24, 40}, {40, 48}, {48, 80}}

// errPacked means that a packed record is cut off, or that its key is no key of a record.
var errPacked = fmt.Errorf("packed record: %w", ErrCorrupt)

// packs reports whether a record is stored packed. One with a signature is not.
func packs(v store.View) bool {
	raw := v.Raw()
	return len(raw) < minMediumRecord && raw[0] == wholeFormat && len(raw) == wholeHead+len(v.Namespace())+len(v.Key())+len(v.Value())
}

// appendPacked appends the packed form of a record to b.
func appendPacked(b []byte, v store.View) []byte {
	raw, at := v.Raw(), len(b)
	b = append(b, raw[:packedHead]...)
	b[at] = packedMark
	var usual [lengthsAt]byte
	copy(usual[:], raw[:packedHead])
	fillUsual(usual[:], v.Namespace(), v.Key())
	for i, f := range optionalFields {
		if !bytes.Equal(raw[f.from:f.to], usual[f.from:f.to]) {
			b[at+3] |= 1 << i
			b = append(b, raw[f.from:f.to]...)
		}
	}
	return append(b, v.Value()...)
}

// fillUsual gives the optional fields in the header of a record their usual values. The header has the version already.
func fillUsual(head, ns, key []byte) {
	copy(head[24:32], head[16:24])
	copy(head[32:40], head[8:16])
	clear(head[40:48])
	var room [keyRoom]byte
	position := sha256.Sum256(append(append(binary.BigEndian.AppendUint16(room[:0], uint16(len(ns))), ns...), key...))
	copy(head[48:80], position[:])
}

// unpack returns the whole form of a packed record, in buf if that is large enough. name is its key in the engine.
func unpack(buf []byte, name string, packed []byte) ([]byte, error) {
	if len(packed) < packedHead || packed[3]>>len(optionalFields) != 0 || len(name) <= shardHead {
		return nil, errPacked
	}
	digits := name[shardHead+1:]
	b := slices.Grow(buf[:0], wholeHead+len(digits)/2+len(packed)-packedHead)[:wholeHead]
	b, err := hex.AppendDecode(b, []byte(digits))
	if err != nil {
		return nil, errPacked
	}
	ns := max(bytes.IndexByte(b[wholeHead:], '/'), 0) // as store.SplitKey has it
	if ns > 0 {
		b = slices.Delete(b, wholeHead+ns, wholeHead+ns+1)
	}
	copy(b, packed[:packedHead])
	b[0], b[3] = wholeFormat, 0
	fillUsual(b, b[wholeHead:wholeHead+ns], b[wholeHead+ns:])
	rest := packed[packedHead:]
	for i, f := range optionalFields {
		if packed[3]>>i&1 == 0 {
			continue
		}
		if len(rest) < f.to-f.from {
			return nil, errPacked
		}
		rest = rest[copy(b[f.from:f.to], rest):]
	}
	binary.BigEndian.PutUint16(b[lengthsAt:], uint16(ns))
	binary.BigEndian.PutUint16(b[lengthsAt+2:], uint16(len(b)-wholeHead-ns))
	binary.BigEndian.PutUint16(b[lengthsAt+4:], 0)
	binary.BigEndian.PutUint32(b[lengthsAt+6:], uint32(len(rest)))
	return append(b, rest...), nil
}

// opener decodes records as the engine has them. It reuses its memory, so a record is valid until the next call.
type opener struct{ whole []byte }

// open decodes the value b of the engine's key name, and checks its checksum. The result may refer to b.
func (o *opener) open(name string, b []byte) (v store.View, err error) {
	if len(b) > 0 && b[0] == packedMark {
		if b, err = unpack(o.whole, name, b); err != nil {
			return v, err
		}
		o.whole = b
	}
	if v, err = store.OpenRecord(b); err == nil {
		err = v.Verify()
	}
	return v, err
}
