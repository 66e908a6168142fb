package codec

import (
	"fmt"
	"reflect"
	"time"
)

// dynamicTypes are the types that an `any` may hold. Their place in the list, from 1, is their number in the encoding, so new ones go at
// the end. Another peer has no way to find any other type by its name.
var dynamicTypes = []any{
	false, "", 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0), float32(0), 0.0,
	[]byte{},
	[]any{},
	map[string]any{},
	time.Time{},
	time.Duration(0),
	[]string{},
	[]int{},
	[]int64{},
	[]float64{},
	map[string]string{},
}

var dynamicNodes, dynamicNumbers = buildDynamic()

func buildDynamic() ([]*node, map[reflect.Type]int) {
	nodes, numbers := []*node{nil}, map[reflect.Type]int{}
	for _, v := range dynamicTypes {
		t := reflect.TypeOf(v)
		n, err := new(builder).root(t)
		if err != nil {
			panic(err)
		}
		numbers[t], nodes = len(nodes), append(nodes, n)
	}
	return nodes, numbers
}

func (e *encoder) dynamic(b []byte, v any) []byte {
	if v == nil {
		return append(b, 0)
	}
	number, ok := dynamicNumbers[reflect.TypeOf(v)]
	if !ok {
		e.err = fmt.Errorf("an `any` holds a %T, and can carry only numbers, strings, times, []any and map[string]any: give the field that type", v)
		return b
	}
	return e.append(append(b, byte(number)), dynamicNodes[number], copyOf(v).UnsafePointer())
}

func (d *decoder) dynamic() any {
	number := d.bigEndian(1)
	if number >= uint64(len(dynamicNodes)) {
		d.fail(ErrBytes)
	}
	if number == 0 || d.err != nil {
		return nil
	}
	v := reflect.New(dynamicNodes[number].typ)
	d.read(dynamicNodes[number], v.UnsafePointer())
	return v.Elem().Interface()
}

// copyOf returns a pointer to a copy of what v holds.
func copyOf(v any) reflect.Value {
	p := reflect.New(reflect.TypeOf(v))
	p.Elem().Set(reflect.ValueOf(v))
	return p
}
