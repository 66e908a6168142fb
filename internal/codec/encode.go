package codec

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"time"
	"unsafe"
)

// encoder has the state of one call of Append.
type encoder struct {
	depth int
	err   error // the first one; nothing is followed after it
}

// littleEndian says that floats lie in memory as they are encoded.
var littleEndian = binary.NativeEndian.Uint16([]byte{1, 0}) == 1

// append appends the value at p.
func (e *encoder) append(b []byte, n *node, p unsafe.Pointer) []byte {
	switch n.form {
	case formBool, formByte:
		return append(b, *(*byte)(p))
	case formInt:
		return binary.AppendVarint(b, loadInt(p, n.size))
	case formUint:
		return binary.AppendUvarint(b, loadUint(p, n.size))
	case formFloat:
		if n.size == 4 {
			return binary.LittleEndian.AppendUint32(b, *(*uint32)(p))
		}
		return binary.LittleEndian.AppendUint64(b, *(*uint64)(p))
	case formString:
		return appendString(b, *(*string)(p))
	case formArray:
		return e.elements(b, n.elem, p, n.length)
	case formStruct:
		for i := range n.fields {
			b = e.append(b, n.fields[i].node, unsafe.Add(p, n.fields[i].offset))
		}
		return b
	case formSlice, formPointer, formMap, formAny, formKeySlice:
		if e.depth >= maxDepth && e.err == nil {
			e.err = fmt.Errorf("it points to itself, or is more than %d levels deep", maxDepth)
		}
		if e.err == nil {
			e.depth++
			b = e.follow(b, n, p)
			e.depth--
		}
		return b
	case formTime:
		return appendTime(b, *(*time.Time)(p))
	case formOwn:
		own, err := n.own.marshal(reflect.NewAt(n.typ, p).Interface())
		if err != nil && e.err == nil {
			e.err = fmt.Errorf("%s of %s: %w", n.own.method, n.typ, err)
		}
		return append(binary.AppendUvarint(b, uint64(len(own))), own...)
	default:
		return appendKey(b, n, p)
	}
}

// follow appends a value that refers to others.
func (e *encoder) follow(b []byte, n *node, p unsafe.Pointer) []byte {
	switch n.form {
	case formSlice:
		s := (*slice)(p)
		if s.data == nil {
			return append(b, 0)
		}
		return e.elements(AppendLen(b, s.len, s.len*n.elem.least), n.elem, s.data, s.len)
	case formKeySlice:
		s := (*slice)(p)
		for i := range s.len {
			b = e.append(append(b, 1), n.elem, unsafe.Add(s.data, uintptr(i)*n.elem.size))
		}
		return append(b, 0)
	case formPointer:
		to := *(*unsafe.Pointer)(p)
		if to == nil {
			return append(b, 0)
		}
		return e.append(append(b, 1), n.elem, to)
	case formMap:
		return e.entries(b, n, reflect.NewAt(n.typ, p).Elem())
	default:
		return e.dynamic(b, *(*any)(p))
	}
}

func (e *encoder) elements(b []byte, elem *node, p unsafe.Pointer, count int) []byte {
	switch {
	case elem.least == 0:
	case elem.verbatim():
		b = append(b, unsafe.Slice((*byte)(p), uintptr(count)*elem.size)...)
	case elem.form == formInt:
		for i := range uintptr(count) {
			b = binary.AppendVarint(b, loadInt(unsafe.Add(p, i*elem.size), elem.size))
		}
	default:
		for i := range uintptr(count) {
			b = e.append(b, elem, unsafe.Add(p, i*elem.size))
		}
	}
	return b
}

// verbatim reports whether values lie in memory as they are encoded.
func (n *node) verbatim() bool { return n.form == formByte || n.form == formFloat && littleEndian }

// entries appends a map, with its entries sorted by their bytes.
func (e *encoder) entries(b []byte, n *node, m reflect.Value) []byte {
	if m.IsNil() {
		return append(b, 0)
	}
	b = binary.AppendUvarint(b, uint64(m.Len())+1)
	key, value := reflect.New(n.key.typ), reflect.New(n.elem.typ)
	start := len(b)
	spans := make([][2]int, 0, m.Len())
	for it := m.MapRange(); it.Next(); {
		key.Elem().SetIterKey(it)
		value.Elem().SetIterValue(it)
		from := len(b)
		b = e.append(e.append(b, n.key, key.UnsafePointer()), n.elem, value.UnsafePointer())
		if len(b) == from {
			b = append(b, 0) // as in a slice of empty elements
		}
		spans = append(spans, [2]int{from - start, len(b) - start})
	}
	if len(spans) < 2 || e.err != nil {
		return b
	}
	unsorted := bytes.Clone(b[start:])
	slices.SortFunc(spans, func(x, y [2]int) int { return bytes.Compare(unsorted[x[0]:x[1]], unsorted[y[0]:y[1]]) })
	b = b[:start]
	for _, s := range spans {
		b = append(b, unsorted[s[0]:s[1]]...)
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func loadInt(p unsafe.Pointer, size uintptr) int64 {
	switch size {
	case 8:
		return *(*int64)(p)
	case 4:
		return int64(*(*int32)(p))
	case 2:
		return int64(*(*int16)(p))
	}
	return int64(*(*int8)(p))
}

func loadUint(p unsafe.Pointer, size uintptr) uint64 {
	switch size {
	case 8:
		return *(*uint64)(p)
	case 4:
		return uint64(*(*uint32)(p))
	case 2:
		return uint64(*(*uint16)(p))
	}
	return uint64(*(*uint8)(p))
}
