package dataset

import (
	"bytes"
	"reflect"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/chorus-net/chorus/internal/codec"
)

// Raw is an encoded key or value. In a stream it is valid until emit returns.
type Raw []byte

// Coder encodes, copies and measures the keys or the values of one type.
type Coder[T any] struct {
	Append func(b []byte, v T) ([]byte, error)
	Decode func(b []byte) (T, error)
	// Join is set if T is the value of a join. It then joins without encoding the values.
	Join Joiner

	size    func(T) int // bytes of memory
	shape   uint64      // the same at all peers that have this type
	raw     bool        // T is Raw
	flat    bool        // a copy of a T shares nothing that a function could change
	maps    bool        // a T may hold a map
	fixed   bool        // a T refers to no other memory
	bytes   int         // of a fixed T, see plainSize
	width   int         // bytes of an element, if T is a slice whose elements refer to no other memory
	numbers bool        // T is a slice of numbers, without an encoding of its own
}

// rawCoder leaves keys and values encoded.
var rawCoder = &Coder[Raw]{
	Append: func(b []byte, v Raw) ([]byte, error) { return append(b, v...), nil },
	Decode: func(b []byte) (Raw, error) { return b, nil },
	size:   func(v Raw) int { return int(unsafe.Sizeof(v)) + len(v) },
	raw:    true,
	flat:   true,
}

// Keys returns the coder for keys of type T. It fails if such keys cannot be sent or sorted. Times of the same instant are one key, as in SQL.
func Keys[T any]() (*Coder[T], error) {
	c, err := newCoder(codec.With[T](codec.Options{Key: true, UTC: true}))
	if err == nil {
		keyTypes.LoadOrStore(c.shape, func(b Raw) any {
			key, _ := c.Decode(b) // the operator has it from this coder
			return key
		})
	}
	return c, err
}

// Values returns the coder for values of type T. It fails if such values cannot be sent.
func Values[T any]() (*Coder[T], error) { return newCoder(codec.For[T]()) }

func newCoder[T any](c *codec.Codec[T], err error) (*Coder[T], error) {
	if err != nil {
		return nil, err
	}
	t := reflect.TypeFor[T]()
	coder := &Coder[T]{Append: c.Append, Decode: c.Decode, size: c.Size, shape: c.Fingerprint(), flat: c.Flat(), maps: c.HoldsMap()}
	coder.bytes, coder.fixed = plainSize(t)
	if t.Kind() == reflect.Slice {
		if _, plain := plainSize(t.Elem()); plain {
			coder.width = int(t.Elem().Size())
			kind, methods := t.Elem().Kind(), reflect.PointerTo(t).NumMethod()+reflect.PointerTo(t.Elem()).NumMethod()
			coder.numbers = kind != reflect.Array && kind != reflect.Struct && methods == 0
		}
	}
	return coder, nil
}

// plainSize returns the bytes of a type without padding, which are the same on all machines. plain is false unless the type consists
// of numbers and bools alone.
func plainSize(t reflect.Type) (size int, plain bool) {
	switch kind := t.Kind(); kind {
	case reflect.Array:
		size, plain = plainSize(t.Elem())
		return size * t.Len(), plain
	case reflect.Struct:
		for field := range t.Fields() {
			n, plain := plainSize(field.Type)
			if !plain {
				return 0, false
			}
			size += n
		}
		return size, true
	case reflect.Int, reflect.Uint, reflect.Uintptr:
		return 8, true
	default:
		return int(t.Size()), kind >= reflect.Bool && kind <= reflect.Complex128
	}
}

// Shape returns a hash of the type. It is the same at all peers that have the type.
func (c *Coder[T]) Shape() uint64 { return c.shape }

// encode appends a value, or fails the task.
func (c *Coder[T]) encode(t *Task, b []byte, v T) []byte {
	b, err := c.Append(b, v)
	t.must(err)
	return b
}

// decode reads a value, or fails the task.
func (c *Coder[T]) decode(t *Task, b []byte) T {
	v, err := c.Decode(b)
	t.must(err)
	return v
}

// clone returns a value that shares nothing with v that could change.
func (c *Coder[T]) clone(t *Task, v T) T {
	if c.flat && !c.raw {
		return v
	}
	if c.numbers {
		return copyNumbers(v, c.width)
	}
	t.scratch = c.encode(t, t.scratch[:0], v)
	return c.own(t, t.scratch)
}

// copyNumbers returns a copy of a slice whose elements are numbers of so many bytes.
func copyNumbers[T any](v T, width int) T {
	header := (*[]byte)(unsafe.Pointer(&v)) // its length counts elements
	if *header == nil {
		return v
	}
	size := len(*header) * width
	to := (*byte)(unsafe.Pointer(unsafe.SliceData(make([]uint64, (size+7)/8))))
	copy(unsafe.Slice(to, size), unsafe.Slice(unsafe.SliceData(*header), size))
	*header = unsafe.Slice(to, len(*header))
	return v
}

// own decodes a value that does not refer to b.
func (c *Coder[T]) own(t *Task, b []byte) T {
	if c.raw {
		b = bytes.Clone(b)
	}
	return c.decode(t, b)
}

// sum returns a hash of some values that changes if a function changes one of them. It is valid in this process only.
func (c *Coder[T]) sum(values []T) (sum uint64) {
	if c.flat {
		return 0
	}
	var b []byte
	for i := range values {
		if c.width > 0 { // the memory of a plain slice is hashed as it lies, which is several times as fast as encoding it
			header := *(*[]byte)(unsafe.Pointer(&values[i]))
			b = unsafe.Slice(unsafe.SliceData(header), len(header)*c.width)
		} else {
			b, _ = c.Append(b[:0], values[i]) // a value that can no longer be encoded gives other bytes, too
		}
		sum = sum*31 + xxhash.Sum64(b)
	}
	return sum
}
