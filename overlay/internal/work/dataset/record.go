package dataset

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxRow is the largest size of an encoded key with its value, in bytes.
const maxRow = shuffle.MaxRecord

// readAhead is how many bytes a reader of records takes at a time.
const readAhead = 32 << 10

var errRecord = errors.New("read rows of a dataset: a record is cut short")

// appendRecord appends a row as blocks and spill files have it: the lengths of key and value as uvarints, then their bytes.
func appendRecord(b, key, value []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(key)))
	b = binary.AppendUvarint(b, uint64(len(value)))
	return append(append(b, key...), value...)
}

// parseRecord reads the first record of b, and returns its size in bytes. If that is more than len(b), the record is not all there, and
// key and value are nil. The size is negative if the lengths are out of range.
func parseRecord(b []byte) (key, value []byte, size int) {
	keyLen, n := binary.Uvarint(b)
	if n < 0 {
		return nil, nil, -1
	}
	valueLen, m := binary.Uvarint(b[n:])
	switch {
	case m < 0 || keyLen > maxRow || valueLen > maxRow:
		return nil, nil, -1
	case n == 0 || m == 0:
		return nil, nil, len(b) + 1
	}
	mid := n + m + int(keyLen)
	if size = mid + int(valueLen); size > len(b) {
		return nil, nil, size
	}
	return b[n+m : mid : mid], b[mid:size:size], size
}

// recordReader reads the records of a part of a file.
type recordReader struct {
	from       io.Reader
	left       int64  // bytes that from still has
	buf, rest  []byte // rest is the end of buf that was not parsed yet
	key, value []byte // of the present record; valid until the next one
	err        error
}

// reset makes the reader begin with another part, and keeps its buffer.
func (r *recordReader) reset(from *io.SectionReader) {
	*r = recordReader{from: from, left: from.Size(), buf: r.buf}
}

// next moves to the next record. It returns false at the end, and after an error.
func (r *recordReader) next() bool {
	for r.err == nil && (len(r.rest) > 0 || r.left > 0) {
		key, value, size := parseRecord(r.rest)
		if size >= 0 && size <= len(r.rest) {
			r.key, r.value, r.rest = key, value, r.rest[size:]
			return true
		}
		have := int64(len(r.rest)) + r.left
		if size < 0 || int64(size) > have {
			r.err = errRecord
			break
		}
		want := int(min(int64(max(size, len(r.rest)+readAhead)), have))
		if cap(r.buf) < want {
			r.buf = make([]byte, want, want+want/8)
		}
		n := copy(r.buf[:want], r.rest)
		_, r.err = io.ReadFull(r.from, r.buf[n:want])
		r.rest, r.left = r.buf[:want], r.left-int64(want-n)
	}
	return false
}

// tooLarge returns an error that is client.ErrTooLarge.
func tooLarge(format string, args ...any) error {
	return &client.Error{Code: client.CodeValueTooLarge, Message: fmt.Sprintf(format, args...)}
}

// checkRow refuses a row of too many bytes.
func checkRow(size int) error {
	if size <= maxRow {
		return nil
	}
	return tooLarge("a row has %d bytes, and the limit is %d MiB; divide it into several rows", size, maxRow>>20)
}
