package codec

import (
	"reflect"
	"unsafe"
)

// mapHeader is about what an empty map takes.
const mapHeader = 48

// held returns the bytes of memory that the value at p points to.
func (n *node) held(p unsafe.Pointer, depth *int) (size int) {
	if !n.indirect {
		return 0
	}
	switch n.form {
	case formString, formKeyString:
		return len(*(*string)(p))
	case formArray:
		return n.elem.heldByAll(p, n.length, depth)
	case formStruct:
		for _, f := range n.fields {
			size += f.held(unsafe.Add(p, f.offset), depth)
		}
		return size
	case formOwn:
		b, _ := n.own.marshal(reflect.NewAt(n.typ, p).Interface()) // Append reports the error
		return len(b)
	default:
		if *depth >= maxDepth {
			*depth = 3 * maxDepth // the value points to itself, so nothing more is followed
			return 0
		}
		*depth++
		size = n.heldBehind(p, depth)
		*depth--
		return size
	}
}

// heldBehind is held for values that refer to others.
func (n *node) heldBehind(p unsafe.Pointer, depth *int) (size int) {
	switch n.form {
	case formPointer:
		if to := *(*unsafe.Pointer)(p); to != nil {
			return int(n.elem.size) + n.elem.held(to, depth)
		}
	case formMap:
		m := reflect.NewAt(n.typ, p).Elem()
		size = mapHeader + m.Len()*int(n.key.size+n.elem.size+1)*3/2 // a map keeps a third of its places free
		if n.key.indirect || n.elem.indirect {
			key, value := reflect.New(n.key.typ), reflect.New(n.elem.typ)
			for it := m.MapRange(); it.Next(); {
				key.Elem().SetIterKey(it)
				value.Elem().SetIterValue(it)
				size += n.key.held(key.UnsafePointer(), depth) + n.elem.held(value.UnsafePointer(), depth)
			}
		}
	case formAny:
		v := *(*any)(p)
		if of := dynamicNodes[dynamicNumbers[reflect.TypeOf(v)]]; of != nil {
			return int(of.size) + of.held(copyOf(v).UnsafePointer(), depth)
		}
	default:
		s := (*slice)(p)
		return s.cap*int(n.elem.size) + n.elem.heldByAll(s.data, s.len, depth)
	}
	return size
}

func (n *node) heldByAll(p unsafe.Pointer, count int, depth *int) (size int) {
	for i := 0; i < count && n.indirect; i++ {
		size += n.held(unsafe.Add(p, uintptr(i)*n.size), depth)
	}
	return size
}
