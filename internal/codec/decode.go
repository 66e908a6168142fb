package codec

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"time"
	"unsafe"
)

// decoder has the state of one call of Read. After an error it has no bytes left, so that all further reads end at once.
type decoder struct {
	b []byte
	// unclaimed is how many of all the bytes no length has claimed for its elements yet. Each allocation claims bytes first, so lengths
	// within lengths cannot ask for the same bytes many times.
	unclaimed int
	depth     int
	err       error
}

func (d *decoder) fail(err error) {
	if d.b = nil; d.err == nil {
		d.err = err
	}
}

// read decodes a value into the zero value at p.
func (d *decoder) read(n *node, p unsafe.Pointer) {
	switch n.form {
	case formBool:
		*(*bool)(p) = d.flag()
	case formByte:
		*(*byte)(p) = byte(d.bigEndian(1))
	case formInt:
		d.storeInt(p, n.size, d.varint())
	case formUint:
		d.storeUint(p, n.size, d.uvarint())
	case formFloat:
		switch b := d.take(uint64(n.size)); len(b) {
		case 4:
			*(*uint32)(p) = binary.LittleEndian.Uint32(b)
		case 8:
			*(*uint64)(p) = binary.LittleEndian.Uint64(b)
		}
	case formString:
		*(*string)(p) = string(d.take(d.uvarint()))
	case formArray:
		d.elements(n.elem, p, n.length)
	case formStruct:
		for i := range n.fields {
			d.read(n.fields[i].node, unsafe.Add(p, n.fields[i].offset))
		}
	case formSlice, formPointer, formMap, formAny, formKeySlice:
		if d.depth >= maxDepth {
			d.fail(ErrBytes)
			return
		}
		d.depth++
		d.follow(n, p)
		d.depth--
	case formTime:
		*(*time.Time)(p) = d.time()
	case formOwn:
		d.own(n, p)
	default:
		d.readKey(n, p)
	}
}

// follow decodes a value that refers to others.
func (d *decoder) follow(n *node, p unsafe.Pointer) {
	switch n.form {
	case formSlice:
		count, ok := d.count(n.elem.least)
		if !ok {
			return
		}
		data := allocate(n, count)
		*(*slice)(p) = slice{data, count, count}
		if n.elem.least == 0 {
			d.take(uint64(count))
		}
		d.elements(n.elem, data, count)
	case formKeySlice:
		s := reflect.Zero(n.typ)
		for d.flag() {
			elem := reflect.New(n.elem.typ)
			d.read(n.elem, elem.UnsafePointer())
			s = reflect.Append(s, elem.Elem())
		}
		*(*slice)(p) = slice{s.UnsafePointer(), s.Len(), s.Cap()}
	case formPointer:
		if d.flag() && d.claim(1, n.elem.least) {
			to := reflect.New(n.elem.typ).UnsafePointer()
			*(*unsafe.Pointer)(p) = to
			d.read(n.elem, to)
		}
	case formMap:
		d.entries(n, reflect.NewAt(n.typ, p).Elem())
	default:
		*(*any)(p) = d.dynamic()
	}
}

// allocate returns zeroed memory for the elements of a slice. For numbers it avoids the second allocation that package reflect makes.
func allocate(n *node, count int) unsafe.Pointer {
	switch n.elem.form {
	case formBool, formByte:
		return unsafe.Pointer(unsafe.SliceData(make([]byte, count)))
	case formInt, formUint, formFloat:
		return unsafe.Pointer(unsafe.SliceData(make([]uint64, (uintptr(count)*n.elem.size+7)/8)))
	default:
		return reflect.MakeSlice(n.typ, count, count).UnsafePointer()
	}
}

func (d *decoder) elements(elem *node, p unsafe.Pointer, count int) {
	switch {
	case elem.least == 0:
	case elem.verbatim():
		size := uintptr(count) * elem.size
		copy(unsafe.Slice((*byte)(p), size), d.take(uint64(size)))
	case elem.form == formInt && elem.size == 8:
		readInts(d, unsafe.Slice((*int64)(p), count))
	case elem.form == formInt && elem.size == 4:
		readInts(d, unsafe.Slice((*int32)(p), count))
	default:
		for i := uintptr(0); i < uintptr(count) && d.err == nil; i++ {
			d.read(elem, unsafe.Add(p, i*elem.size))
		}
	}
}

// readInts decodes whole numbers. It keeps its place in a local variable, which is several times as fast as a call of varint for each.
func readInts[T int32 | int64](d *decoder, to []T) {
	b, at := d.b, 0
	for i := range to {
		u, n := binary.Uvarint(b[at:])
		v := int64(u>>1) ^ -int64(u&1)
		if n <= 0 || int64(T(v)) != v {
			d.fail(ErrBytes)
			return
		}
		to[i], at = T(v), at+n
	}
	d.b = b[at:]
}

func (d *decoder) entries(n *node, m reflect.Value) {
	least := n.key.least + n.elem.least
	count, ok := d.count(least)
	if !ok {
		return
	}
	m.Set(reflect.MakeMapWithSize(n.typ, count))
	key, value := reflect.New(n.key.typ), reflect.New(n.elem.typ)
	for range count {
		key.Elem().SetZero()
		value.Elem().SetZero()
		d.read(n.key, key.UnsafePointer())
		d.read(n.elem, value.UnsafePointer())
		if least == 0 {
			d.take(1)
		}
		if d.err != nil || !key.Elem().Comparable() {
			d.fail(ErrBytes)
			return
		}
		m.SetMapIndex(key.Elem(), value.Elem())
	}
	if m.Len() != count {
		d.fail(fmt.Errorf("%w: two keys of a %s are the same", ErrBytes, n.typ))
	}
}

func (d *decoder) own(n *node, p unsafe.Pointer) {
	b := d.take(d.uvarint())
	if d.err != nil {
		return
	}
	defer func() {
		if v := recover(); v != nil {
			d.fail(fmt.Errorf("%w: %s panicked: %v", ErrBytes, n.typ, v))
		}
	}()
	if err := n.own.unmarshal(reflect.NewAt(n.typ, p).Interface(), bytes.Clone(b)); err != nil {
		d.fail(fmt.Errorf("%w: %w", ErrBytes, err))
	}
}

// count reads the length of a slice or map whose elements have at least so many bytes. It returns false for nil.
func (d *decoder) count(least int) (int, bool) {
	n := d.uvarint()
	if n == 0 || !d.claim(n-1, max(least, 1)) {
		return 0, false
	}
	return int(n - 1), true
}

func (d *decoder) claim(count uint64, each int) bool {
	if count > uint64(d.unclaimed) || count*uint64(each) > uint64(d.unclaimed) {
		d.fail(ErrBytes)
		return false
	}
	d.unclaimed -= int(count) * each
	return true
}

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.b)) {
		d.fail(ErrBytes)
		return nil
	}
	b := d.b[:n]
	d.b = d.b[n:]
	return b
}

func (d *decoder) flag() bool {
	v := d.bigEndian(1)
	if v > 1 {
		d.fail(ErrBytes)
	}
	return v == 1
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.fail(ErrBytes)
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) varint() int64 {
	v := d.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

func (d *decoder) storeInt(p unsafe.Pointer, size uintptr, v int64) {
	if store(p, size, uint64(v)); loadInt(p, size) != v {
		d.fail(ErrBytes)
	}
}

func (d *decoder) storeUint(p unsafe.Pointer, size uintptr, v uint64) {
	if store(p, size, v); loadUint(p, size) != v {
		d.fail(ErrBytes)
	}
}

func store(p unsafe.Pointer, size uintptr, v uint64) {
	switch size {
	case 8:
		*(*uint64)(p) = v
	case 4:
		*(*uint32)(p) = uint32(v)
	case 2:
		*(*uint16)(p) = uint16(v)
	default:
		*(*uint8)(p) = uint8(v)
	}
}
