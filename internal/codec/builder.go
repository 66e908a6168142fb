package codec

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"time"
)

// builder makes the nodes of one codec.
type builder struct {
	key, utc bool
	leaveOut func(reflect.StructField) bool // may be nil
	nodes    map[reflect.Type]*node
	reflects bool // some node hands pointers to package reflect or to a user's method
}

// root returns the node of a codec's type.
func (b *builder) root(t reflect.Type) (*node, error) {
	b.nodes = map[reflect.Type]*node{}
	n, err := b.node(t, t.String())
	if err == nil {
		n.measure(map[*node]bool{})
	}
	return n, err
}

// node returns the node of a type. path says where the type is in that of the codec.
func (b *builder) node(t reflect.Type, path string) (*node, error) {
	if n, ok := b.nodes[t]; ok {
		return n, nil
	}
	n := &node{typ: t, size: t.Size()}
	b.nodes[t] = n
	own := marshallingOf(t)
	var err error
	switch {
	case t.Kind() == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[time.Time]()):
		n.form, n.utc = b.pick(formTime, formKeyTime), b.utc
	case b.key && t == reflect.TypeFor[netip.Addr]():
		n.form = formKeyAddr
	case own != nil && own.method != marshalJSON && hasPrivateFields(t):
		err = b.useOwn(n, own, path)
	default:
		var before map[reflect.Type]*node
		if own != nil {
			before = maps.Clone(b.nodes)
		}
		if err = b.byKind(n, path); err != nil && own != nil && !b.key {
			b.nodes = before // without the nodes that were left unfinished
			err = b.useOwn(n, own, path)
		}
	}
	return n, err
}

func (b *builder) pick(value, key form) form {
	if b.key {
		return key
	}
	return value
}

func (b *builder) useOwn(n *node, own *marshalling, path string) error {
	if b.key {
		return refuse(path, "the bytes of "+n.typ.String()+" do not sort by its value", "make the key a number, a string, or a struct of them")
	}
	*n = node{form: formOwn, typ: n.typ, size: n.size, own: own}
	b.reflects = true
	return nil
}

func (b *builder) byKind(n *node, path string) (err error) {
	t := n.typ
	switch kind := t.Kind(); kind {
	case reflect.Bool:
		n.form = formBool
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		b.integer(n, formInt, formKeyInt)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		b.integer(n, formUint, formKeyUint)
	case reflect.Float32, reflect.Float64:
		n.form, n.length = b.pick(formFloat, formKeyFloat), int(n.size)
	case reflect.Complex64:
		n.form, n.length = formArray, 2
		n.elem, err = b.node(reflect.TypeFor[float32](), path)
	case reflect.Complex128:
		n.form, n.length = formArray, 2
		n.elem, err = b.node(reflect.TypeFor[float64](), path)
	case reflect.String:
		n.form = b.pick(formString, formKeyString)
	case reflect.Array:
		n.form, n.length = formArray, t.Len()
		n.elem, err = b.node(t.Elem(), path+"[i]")
	case reflect.Slice:
		if n.form = b.pick(formSlice, formKeySlice); b.key && t.Elem().Kind() == reflect.Uint8 {
			n.form = formKeyBytes
		}
		n.elem, err = b.node(t.Elem(), path+"[i]")
	case reflect.Struct:
		err = b.structure(n, path)
	case reflect.Pointer, reflect.Map, reflect.Interface:
		if b.key {
			return refuse(path, "a key has an order, and "+t.String()+" has none", "make the key a number, a string, or a struct of them")
		}
		err = b.reference(n, path)
	default:
		err = refuse(path, "a "+kind.String()+" is no data", leaveOut)
	}
	return err
}

func (b *builder) integer(n *node, value, key form) {
	n.form, n.length = b.pick(value, key), int(n.size)
	switch kind := n.typ.Kind(); {
	case kind == reflect.Int || kind == reflect.Uint || kind == reflect.Uintptr:
		n.length = 8 // on every processor
	case n.size == 1 && !b.key:
		n.form = formByte
	}
}

func (b *builder) structure(n *node, path string) error {
	switch t := n.typ; t.PkgPath() {
	case "sync", "unique", "weak", "reflect", "os", "context":
		return refuse(path, t.String()+" has a meaning in one process only", leaveOut)
	}
	n.form = formStruct
	for f := range n.typ.Fields() {
		if f.Name == "_" || f.Tag.Get("chorus") == "-" || b.leaveOut != nil && b.leaveOut(f) {
			continue
		}
		of, err := b.node(f.Type, path+"."+f.Name)
		if err != nil {
			return err
		}
		n.fields = append(n.fields, field{f.Name, f.Offset, of})
	}
	return nil
}

func (b *builder) reference(n *node, path string) (err error) {
	switch t := n.typ; {
	case t == reflect.TypeFor[*time.Location]():
		return refuse(path, t.String()+" has a meaning in one process only", "send the name of the zone")
	case t.Kind() == reflect.Pointer:
		n.form = formPointer
		n.elem, err = b.node(t.Elem(), path)
	case t.Kind() == reflect.Map:
		n.form, b.reflects = formMap, true
		if n.key, err = b.node(t.Key(), path+"[key]"); err == nil {
			n.elem, err = b.node(t.Elem(), path+"[key]")
		}
	case t.NumMethod() > 0:
		return refuse(path, "another peer cannot know which type the interface "+t.String()+" holds", "use that type, or "+leaveOut)
	default:
		n.form, b.reflects = formAny, true
	}
	return err
}

const leaveOut = "leave the field out with the tag `chorus:\"-\"`, or give its struct the methods MarshalBinary and UnmarshalBinary"

func refuse(path, why, advice string) error {
	return fmt.Errorf("%s %w, since %s: %s", path, ErrType, why, advice)
}
