package tablerows

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/codec"
)

// Shape describes the rows of a dataset. Plans carry it as JSON: add fields, never rename one.
type Shape struct {
	Key   *Type `json:"key,omitempty"` // nil: the key is no column, but the row's position as an int64
	Value *Type `json:"value"`
}

// Type describes a Go type without its name and methods.
type Type struct {
	Kind   string  `json:"kind"` // a key of scalars, or "ptr", "slice", "array", "map" or "struct"
	Len    int     `json:"len,omitempty"`
	Key    *Type   `json:"key,omitempty"`
	Elem   *Type   `json:"elem,omitempty"`
	Fields []Field `json:"fields,omitempty"`
}

// Field describes a field of a struct.
type Field struct {
	Name string `json:"name,omitempty"` // of its column; "": it is an embedded struct; or noColumn
	Type *Type  `json:"type"`
}

// noColumn is the JSON tag and the name of a field that is in the encoding of a row, but not in the table.
const noColumn = "-"

var (
	timeType = reflect.TypeFor[time.Time]()
	jsonType = reflect.TypeFor[json.RawMessage]()
)

// scalars are the types of single columns.
var scalars = map[string]reflect.Type{
	"bool": reflect.TypeFor[bool](), "string": reflect.TypeFor[string](), "bytes": reflect.TypeFor[[]byte](), "json": jsonType, "time": timeType,
	"int": reflect.TypeFor[int](), "int8": reflect.TypeFor[int8](), "int16": reflect.TypeFor[int16](),
	"int32": reflect.TypeFor[int32](), "int64": reflect.TypeFor[int64](),
	"uint": reflect.TypeFor[uint](), "uint8": reflect.TypeFor[uint8](), "uint16": reflect.TypeFor[uint16](),
	"uint32": reflect.TypeFor[uint32](), "uint64": reflect.TypeFor[uint64](),
	"float32": reflect.TypeFor[float32](), "float64": reflect.TypeFor[float64](),
}

// ShapeOf describes rows with a key and a value. key is nil if it is no column. The error names a field that can be no column.
func ShapeOf(key, value reflect.Type) (s Shape, err error) {
	if key != nil {
		if s.Key, err = describe(key, key.String(), nil); err != nil {
			return s, err
		}
	}
	if s.Value, err = describe(value, value.String(), nil); err != nil {
		return s, err
	}
	_, err = s.Layout()
	return s, err
}

func describe(t reflect.Type, path string, within []reflect.Type) (d *Type, err error) {
	refuse := func(why string) (*Type, error) {
		return nil, fmt.Errorf("%s can be no column of a table, since %s: map it to a number, a string, or a struct of them", path, why)
	}
	kind := t.Kind()
	d = &Type{Kind: kind.String()}
	switch c, err := codec.ForType(t, codec.Options{}); {
	case err != nil:
		return nil, err
	case c.MarshalsItself():
		return refuse(t.String() + " encodes itself")
	case slices.Contains(within, t):
		return refuse(t.String() + " holds itself")
	case t == jsonType:
		return &Type{Kind: "json"}, nil
	case kind == reflect.Struct && t.ConvertibleTo(timeType):
		return &Type{Kind: "time"}, nil
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return &Type{Kind: "bytes"}, nil
	case scalars[d.Kind] != nil:
		return d, nil
	}
	switch within = append(slices.Clip(within), t); kind {
	case reflect.Pointer:
		if isNullable(t.Elem()) && t.Elem() != timeType {
			return refuse("it has two ways to be null")
		}
	case reflect.Array:
		d.Len = t.Len()
	case reflect.Map:
		if d.Key, err = describe(t.Key(), path+"[key]", within); err != nil {
			return nil, err
		}
	case reflect.Slice:
	case reflect.Struct:
		d.Fields, err = describeFields(t, path, within)
		return d, err
	default:
		return refuse("SQL has no type for " + t.String())
	}
	d.Elem, err = describe(t.Elem(), path, within)
	return d, err
}

func describeFields(t reflect.Type, path string, within []reflect.Type) (fields []Field, err error) {
	for f := range t.Fields() {
		if f.Name == "_" || f.Tag.Get("chorus") == "-" {
			continue
		}
		of, err := describe(f.Type, path+"."+f.Name, within)
		if err != nil {
			return nil, err
		}
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Tag.Get("json") == noColumn:
		case name == noColumn:
			name = f.Name
		case name == "" && f.Anonymous && of.Kind == "ptr":
			return nil, fmt.Errorf("%s.%s is an embedded pointer: give it the name of a column, with a tag such as `json:\"name\"`", path, f.Name)
		case !f.Anonymous || of.Kind != "struct":
			name = cmp.Or(name, f.Name)
		}
		fields = append(fields, Field{name, of})
	}
	return fields, nil
}

// isNullable reports whether the zero value of a type is null in a table.
func isNullable(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map || t == timeType
}

var errShape = errors.New("no description of rows")

// maxTypeBytes bounds the memory that a value of a described type takes by itself.
const maxTypeBytes = 16 << 20

// build returns a type with the encoding of the one that was described.
func (d *Type) build() (reflect.Type, error) {
	switch {
	case d == nil:
		return nil, errShape
	case scalars[d.Kind] != nil:
		return scalars[d.Kind], nil
	case d.Kind == "struct":
		return d.buildStruct()
	}
	elem, err := d.Elem.build()
	switch {
	case err != nil:
		return nil, err
	case d.Kind == "ptr":
		return reflect.PointerTo(elem), nil
	case d.Kind == "slice":
		return reflect.SliceOf(elem), nil
	case d.Kind == "array" && d.Len >= 0 && d.Len <= maxTypeBytes/max(int(elem.Size()), 1):
		return reflect.ArrayOf(d.Len, elem), nil
	case d.Kind == "map":
		if key, err := d.Key.build(); err == nil && key.Comparable() {
			return reflect.MapOf(key, elem), nil
		}
	}
	return nil, errShape
}

func (d *Type) buildStruct() (reflect.Type, error) {
	fields, size := make([]reflect.StructField, len(d.Fields)), uintptr(0)
	for i, f := range d.Fields {
		t, err := f.Type.build()
		if err != nil {
			return nil, err
		}
		if size += t.Size(); size > maxTypeBytes || f.Name == "" && f.Type.Kind != "struct" {
			return nil, errShape
		}
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: t, Anonymous: f.Name == "", Tag: reflect.StructTag(fmt.Sprintf("json:%q", f.Name))}
	}
	return reflect.StructOf(fields), nil
}
