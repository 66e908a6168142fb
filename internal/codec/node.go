package codec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"
)

// form is how a type is encoded. The numbers are part of fingerprints, so new ones go at the end.
type form uint8

const (
	formBool form = iota
	formByte
	formInt
	formUint
	formFloat
	formString
	formSlice
	formArray // complex numbers too
	formStruct
	formPointer
	formMap
	formAny
	formTime
	formOwn
	formKeyInt
	formKeyUint
	formKeyFloat
	formKeyString
	formKeyBytes
	formKeySlice
	formKeyTime
	formKeyAddr
)

// node says how one type is encoded. The nodes of a recursive type form a circle.
type node struct {
	form   form
	typ    reflect.Type
	size   uintptr // in memory
	length int     // of an array; of a key that is a number, the bytes of its encoding
	elem   *node
	key    *node // of a map
	fields []field
	own    *marshalling
	utc    bool // of a key that is a time: its zone is left out

	least    int  // bytes of the shortest encoding
	indirect bool // values may point to more memory
}

type field struct {
	name   string
	offset uintptr
	*node
}

// slice is how Go lays out a slice in memory.
type slice struct {
	data     unsafe.Pointer
	len, cap int
}

// maxDepth is how many pointers, slices and maps may lie within each other. It ends the encoding of a value that points to itself.
const maxDepth = 10_000

// measure sets least and indirect of all nodes. It runs when they are complete, since a recursive type uses a node before that.
func (n *node) measure(done map[*node]bool) {
	if done[n] {
		return
	}
	done[n] = true
	n.least, n.indirect = n.shallow()
	for _, f := range n.fields {
		f.measure(done)
	}
	for _, inner := range []*node{n.key, n.elem} {
		if inner != nil {
			inner.measure(done)
		}
	}
}

// shallow returns least and indirect. It follows no pointer, and so it ends.
func (n *node) shallow() (least int, indirect bool) {
	switch n.form {
	case formArray:
		least, indirect = n.elem.shallow()
		return least * n.length, indirect
	case formStruct:
		for _, f := range n.fields {
			l, i := f.shallow()
			least, indirect = least+l, indirect || i
		}
		return least, indirect
	case formFloat, formKeyInt, formKeyUint, formKeyFloat:
		return n.length, false
	case formBool, formByte, formInt, formUint, formTime, formKeyTime, formKeyAddr:
		return 1, false
	default:
		return 1, true
	}
}

func (n *node) flat() bool {
	switch n.form {
	case formString, formKeyString:
		return true
	case formArray:
		return n.elem.flat()
	case formStruct:
		return !slices.ContainsFunc(n.fields, func(f field) bool { return !f.flat() })
	default:
		return !n.indirect
	}
}

func (n *node) holdsMap(seen map[*node]bool) bool {
	if n == nil || seen[n] {
		return false
	}
	seen[n] = true
	return n.form == formMap || n.form == formAny || n.form == formOwn || n.elem.holdsMap(seen) ||
		slices.ContainsFunc(n.fields, func(f field) bool { return f.holdsMap(seen) })
}

// describe writes the shape of a type. within has the depth of each node that it is inside of.
func (n *node) describe(w *strings.Builder, within map[*node]int, depth int) {
	if at, ok := within[n]; ok {
		fmt.Fprintf(w, "^%d", depth-at)
		return
	}
	within[n] = depth
	defer delete(within, n)
	fmt.Fprintf(w, "(%d %s %d", n.form, n.typ.Kind(), n.length)
	if n.own != nil {
		fmt.Fprintf(w, " %s %s", n.typ.Name(), n.own.method)
	}
	for _, f := range n.fields {
		w.WriteString(" " + f.name)
		f.describe(w, within, depth+1)
	}
	for _, inner := range []*node{n.key, n.elem} {
		if inner != nil {
			inner.describe(w, within, depth+1)
		}
	}
	w.WriteString(")")
}
