package mvcc

import (
	"encoding/binary"
	"fmt"
)

func appendBytes[T string | []byte](b []byte, s T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func appendInt(b []byte, n int64) []byte { return binary.AppendVarint(b, n) }

func appendBool(b []byte, is bool) []byte { return append(b, flag(is, 1)) }

func flag(is bool, f byte) byte {
	if is {
		return f
	}
	return 0
}

// reader decodes bytes. After the first fault it is bad and returns zeros, so callers check once, at the end.
type reader struct {
	b    []byte
	bad  bool
	ops  int  // list items still allowed; 0: no bound
	deep int  // nested transactions that are being read
	full bool // ops was exceeded, or transactions nest too deep
}

// end returns an error unless all bytes were read, and none was malformed. It is for encodings that others have sent.
func (r *reader) end(what string) error {
	if r.bad {
		return fmt.Errorf("%s: cut short or malformed: %w", what, ErrBadCommand)
	}
	if len(r.b) > 0 {
		return fmt.Errorf("%s: %d bytes too many: %w", what, len(r.b), ErrBadCommand)
	}
	return nil
}

// take returns the next n bytes.
func (r *reader) take(n int) []byte {
	if r.bad || n < 0 || n > len(r.b) {
		r.bad = true
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) bool() bool {
	b := r.byte()
	if b > 1 {
		r.bad = true
	}
	return b == 1
}

func (r *reader) fixed() uint64 {
	if b := r.take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (r *reader) uint() uint64 {
	n, size := binary.Uvarint(r.b)
	if size <= 0 || r.bad {
		r.bad = true
		return 0
	}
	r.b = r.b[size:]
	return n
}

func (r *reader) int() int64 {
	n, size := binary.Varint(r.b)
	if size <= 0 || r.bad {
		r.bad = true
		return 0
	}
	r.b = r.b[size:]
	return n
}

// bytes reads a length and so many bytes. It returns nil if the length is 0.
func (r *reader) bytes() []byte {
	n := r.uint()
	if n == 0 {
		return nil
	}
	if n > uint64(len(r.b)) {
		r.bad = true
		return nil
	}
	return r.take(int(n))
}

// list reads a list. Each item takes at least least bytes, which bounds the allocation for a false count.
func list[T any](r *reader, least int, item func(*T)) []T {
	n := r.uint()
	if n == 0 {
		return nil
	}
	if r.bad || n > uint64(len(r.b)/least) {
		r.bad = true
		return nil
	}
	if r.ops > 0 {
		if r.ops -= int(n); r.ops <= 0 {
			r.bad, r.full = true, true
			return nil
		}
	}
	items := make([]T, n)
	for i := range items {
		if item(&items[i]); r.bad {
			return nil
		}
	}
	return items
}
