package codec

import (
	"encoding"
	"encoding/json"
	"reflect"
)

// marshalling is a pair of methods by which a type encodes itself. Both functions take a pointer to the value.
type marshalling struct {
	method    string
	methods   reflect.Type // an interface with both
	marshal   func(any) ([]byte, error)
	unmarshal func(any, []byte) error
}

type (
	binaryMethods interface {
		encoding.BinaryMarshaler
		encoding.BinaryUnmarshaler
	}
	gobMethods interface {
		GobEncode() ([]byte, error)
		GobDecode([]byte) error
	}
	textMethods interface {
		encoding.TextMarshaler
		encoding.TextUnmarshaler
	}
	jsonMethods interface {
		json.Marshaler
		json.Unmarshaler
	}
)

const marshalJSON = "MarshalJSON"

// marshallings has those that keep most of a value first.
var marshallings = []*marshalling{
	pair("MarshalBinary", binaryMethods.MarshalBinary, binaryMethods.UnmarshalBinary),
	pair("GobEncode", gobMethods.GobEncode, gobMethods.GobDecode),
	pair("MarshalText", textMethods.MarshalText, textMethods.UnmarshalText),
	pair(marshalJSON, jsonMethods.MarshalJSON, jsonMethods.UnmarshalJSON),
}

func pair[M any](method string, marshal func(M) ([]byte, error), unmarshal func(M, []byte) error) *marshalling {
	return &marshalling{
		method: method, methods: reflect.TypeFor[M](),
		marshal:   func(p any) ([]byte, error) { return marshal(p.(M)) },
		unmarshal: func(p any, b []byte) error { return unmarshal(p.(M), b) },
	}
}

// marshallingOf returns nil if a type has no such methods of its own.
func marshallingOf(t reflect.Type) *marshalling {
	for _, m := range marshallings {
		if reflect.PointerTo(t).Implements(m.methods) && !Embeds(t, m.methods) {
			return m
		}
	}
	return nil
}

// Embeds reports whether t is a struct with an embedded field that has the methods of an interface. Package reflect does not tell whether
// the struct's methods of these names are the field's or its own.
func Embeds(t, methods reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	for f := range t.Fields() {
		if f.Anonymous && (f.Type.Implements(methods) || reflect.PointerTo(f.Type).Implements(methods)) {
			return true
		}
	}
	return false
}

func hasPrivateFields(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	for f := range t.Fields() {
		if !f.IsExported() {
			return true
		}
	}
	return false
}
