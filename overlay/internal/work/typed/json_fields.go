package typed

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/internal/codec"
)

// jsonField is a field of a struct, or of one that it embeds.
type jsonField struct {
	reflect.StructField      // its Index begins at the outer struct
	hidden              bool // JSON drops it, though no tag says so

	key    string // its name in JSON
	tagged bool   // a tag gives the key
}

var jsonFieldsOf sync.Map // from reflect.Type to []jsonField

// jsonFields returns the fields of a struct that hold data, as encoding/json sees them.
func jsonFields(t reflect.Type) []jsonField {
	if fields, ok := jsonFieldsOf.Load(t); ok {
		return fields.([]jsonField)
	}
	fields := flatten(t, nil, []reflect.Type{t})
	// Of several fields with one key, JSON takes the one that is embedded least deeply, and then the one with a tag. It drops a tie.
	for i := range fields {
		f := &fields[i]
		for j, other := range fields {
			if j != i && other.IsExported() && other.key == f.key &&
				(len(other.Index) < len(f.Index) || len(other.Index) == len(f.Index) && (other.tagged || !f.tagged)) {
				f.hidden = true
			}
		}
	}
	// A struct that embeds a time.Time is written as that alone.
	for _, methods := range marshalers {
		if reflect.PointerTo(t).Implements(methods) && codec.Embeds(t, methods) {
			fields = fields[:0]
			for f := range t.Fields() {
				if !leftOut(f) {
					fields = append(fields, jsonField{StructField: f, hidden: !f.Anonymous || !marshals(f.Type)})
				}
			}
		}
	}
	jsonFieldsOf.Store(t, fields)
	return fields
}

func flatten(t reflect.Type, index []int, within []reflect.Type) (fields []jsonField) {
	for f := range t.Fields() {
		if leftOut(f) {
			continue
		}
		f.Index = slices.Concat(index, f.Index)
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		embedded := f.Anonymous && inner.Kind() == reflect.Struct
		switch {
		case embedded && key == "" && !slices.Contains(within, inner):
			fields = append(fields, flatten(inner, f.Index, append(slices.Clip(within), inner))...)
		case embedded && key == "":
			fields = append(fields, jsonField{StructField: f, hidden: true})
		default:
			fields = append(fields, jsonField{f, !f.IsExported() && !embedded, cmp.Or(key, f.Name), key != ""})
		}
	}
	return fields
}

// leftOut reports whether a field does not travel: a tag says so, or it is a lock or another private field that holds no data.
func leftOut(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	isLock := t.PkgPath() == "sync" && t.Name() != "Map"
	return f.Name == "_" || f.Tag.Get("json") == "-" || isLock ||
		!f.IsExported() && (t.Kind() == reflect.Func || t.Kind() == reflect.Chan || f.Tag.Get("chorus") == "-" || isOfProtobuf(f))
}

// isOfProtobuf reports whether a private field is one by which a generated message keeps its own state.
func isOfProtobuf(f reflect.StructField) bool {
	return strings.HasPrefix(f.Type.PkgPath(), "google.golang.org/protobuf/") || f.Name == "sizeCache" && f.Type.Kind() == reflect.Int32
}

var marshalers = []reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler]()}

// marshals reports whether a type or a pointer to it writes JSON by a method.
func marshals(t reflect.Type) bool {
	return slices.ContainsFunc(marshalers, func(m reflect.Type) bool { return t.Implements(m) || reflect.PointerTo(t).Implements(m) })
}

// writesItself reports whether a type's author has decided what its JSON is. addressable says that methods of a pointer to it count.
func writesItself(t reflect.Type, addressable bool) bool {
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface {
		return false // what it points to decides
	}
	receiver := t
	if addressable {
		receiver = reflect.PointerTo(t)
	}
	for _, methods := range marshalers {
		if receiver.Implements(methods) {
			return !codec.Embeds(t, methods)
		}
	}
	return false
}
