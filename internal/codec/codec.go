package codec

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unsafe"
)

var (
	// ErrType is why a type is refused.
	ErrType = errors.New("cannot travel between peers")
	// ErrValue is why a value is refused whose type was accepted.
	ErrValue = errors.New("the value would not arrive as it was sent")
	// ErrBytes says that some bytes are no encoding of the type.
	ErrBytes = errors.New("the bytes are damaged, or of another type")
)

// Codec encodes and decodes the values of one type.
type Codec[T any] struct {
	root *node
	// onStack says that no pointer into a value reaches package reflect or a user's method, so that the value may stay on the stack.
	onStack     bool
	fingerprint uint64
}

// For returns the codec for values of a type, or an [ErrType].
func For[T any]() (*Codec[T], error) { return build[T](builder{}) }

// ForKey returns a codec whose bytes sort as the values do, or an [ErrType].
func ForKey[T any]() (*Codec[T], error) { return build[T](builder{key: true}) }

// Options are for codecs other than those of [For] and [ForKey].
type Options struct {
	Key      bool                           // as of ForKey
	UTC      bool                           // times in a key arrive in UTC, so that those of one instant are one key
	LeaveOut func(reflect.StructField) bool // reports further fields that do not travel; may be nil
}

// With returns a codec with options, or an [ErrType].
func With[T any](o Options) (*Codec[T], error) {
	return build[T](o.builder())
}

func (o Options) builder() builder { return builder{key: o.Key, utc: o.UTC, leaveOut: o.LeaveOut} }

func build[T any](b builder) (*Codec[T], error) {
	root, err := b.root(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	var shape strings.Builder
	root.describe(&shape, map[*node]int{}, 0)
	sum := sha256.Sum256([]byte(shape.String()))
	return &Codec[T]{root: root, onStack: !b.reflects, fingerprint: binary.BigEndian.Uint64(sum[:])}, nil
}

// Fingerprint is a hash of the type's shape: its kinds, lengths and the names of its fields. The names of types do not count, except
// those with their own marshalling.
func (c *Codec[T]) Fingerprint() uint64 { return c.fingerprint }

// Flat reports whether the type holds no slice, map, pointer or interface. A copy of a value then shares nothing that can change.
func (c *Codec[T]) Flat() bool { return c.root.flat() }

// HoldsMap reports whether a value may hold a map: in its type, behind an interface, or in a type with its own marshalling.
func (c *Codec[T]) HoldsMap() bool { return c.root.holdsMap(map[*node]bool{}) }

// AppendLen begins the encoding of a slice that is a value, for callers that have its n elements encoded already. These follow it, and
// have size bytes in all.
func AppendLen(b []byte, n, size int) []byte {
	b = binary.AppendUvarint(b, uint64(n)+1)
	if size == 0 {
		b = append(b, make([]byte, n)...) // so that the length of the bytes bounds that of the slice
	}
	return b
}

// Append appends the encoding of v. It returns an [ErrValue], and b as it was, if v points to itself, an `any` in it holds a type
// that cannot travel, or its own marshalling fails.
func (c *Codec[T]) Append(b []byte, v T) ([]byte, error) {
	var e encoder
	var out []byte
	if c.onStack {
		out = e.append(b, c.root, hide(unsafe.Pointer(&v)))
	} else {
		onHeap := v
		out = e.append(b, c.root, unsafe.Pointer(&onHeap))
	}
	if e.err != nil {
		return b, fmt.Errorf("write %s: %w: %w", c.root.typ, ErrValue, e.err)
	}
	return out, nil
}

// Read decodes the value at the beginning of b, and returns the bytes after it. The value does not refer to b.
func (c *Codec[T]) Read(b []byte) (v T, rest []byte, err error) {
	d := decoder{b: b, unclaimed: len(b)}
	if c.onStack {
		d.read(c.root, hide(unsafe.Pointer(&v)))
	} else {
		onHeap := new(T)
		d.read(c.root, unsafe.Pointer(onHeap))
		v = *onHeap
	}
	if d.err != nil {
		return *new(T), nil, fmt.Errorf("read %s: %w", c.root.typ, d.err)
	}
	return v, d.b, nil
}

// Decode decodes the one value that b holds. The value does not refer to b.
func (c *Codec[T]) Decode(b []byte) (T, error) {
	v, rest, err := c.Read(b)
	if len(rest) > 0 {
		return *new(T), fmt.Errorf("read %s: %w: %d bytes follow the value", c.root.typ, ErrBytes, len(rest))
	}
	return v, err
}

// Size estimates how many bytes of memory v takes, with all that it points to.
func (c *Codec[T]) Size(v T) int {
	switch {
	case !c.root.indirect:
		return int(c.root.size)
	case c.onStack:
		return int(c.root.size) + c.root.held(hide(unsafe.Pointer(&v)), new(int))
	}
	onHeap := v
	return int(c.root.size) + c.root.held(unsafe.Pointer(&onHeap), new(int))
}

// hide returns p in a way that escape analysis does not follow, which saves an allocation for each value. Nothing may store the result.
//
// A call can move the stack, and the runtime would not correct the address while it is a number. So the directives keep out the calls
// that -race and -d=checkptr would add.
//
//go:nocheckptr
//go:norace
func hide(p unsafe.Pointer) unsafe.Pointer {
	address := uintptr(p)
	return *(*unsafe.Pointer)(unsafe.Pointer(&address))
}
