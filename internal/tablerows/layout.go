package tablerows

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/codec"
)

// Layout converts the rows of one shape.
type Layout struct {
	row          reflect.Value // a struct with the fields key and value; it has the present row
	key, value   reflect.Value
	keys, values *codec.Reflected
	positions    bool // the key is the row's position
	columns      []column
	k, v         []byte
}

// column is a field of a struct, or of one that it embeds.
type column struct {
	name  string
	index []int
	typ   reflect.Type
}

// Layout returns what converts rows of the shape. It fails if they have no column, or two of one name.
func (s Shape) Layout() (*Layout, error) {
	l := &Layout{positions: s.Key == nil}
	fields := []Field{{"key", s.Key}, {"value", s.Value}}
	if l.positions {
		fields[0].Type = &Type{Kind: "int64"}
	}
	for i, f := range fields {
		if f.Type != nil && f.Type.Kind == "struct" {
			fields[i].Name = ""
		}
	}
	t, err := (&Type{Kind: "struct", Fields: fields}).build()
	if err != nil {
		return nil, err
	}
	l.row = reflect.New(t).Elem()
	l.key, l.value, l.columns = l.row.Field(0), l.row.Field(1), columnsOf(t)
	if l.positions {
		l.columns = l.columns[1:]
	}
	if l.keys, err = codec.ForType(l.key.Type(), codec.Options{Key: true, UTC: true}); err != nil {
		return nil, err
	}
	if l.values, err = codec.ForType(l.value.Type(), codec.Options{}); err != nil {
		return nil, err
	}
	return l, checkColumns("a row", l.columns)
}

// columnsOf returns the columns of a struct that Type.build has made.
func columnsOf(t reflect.Type) (columns []column) {
	for f := range t.Fields() {
		if !f.Anonymous {
			if f.Tag.Get("json") != noColumn && (f.Type.Kind() != reflect.Struct || f.Type.NumField() > 0) {
				columns = append(columns, column{f.Tag.Get("json"), f.Index, f.Type})
			}
			continue
		}
		for _, c := range columnsOf(f.Type) {
			columns = append(columns, column{c.name, slices.Concat(f.Index, c.index), c.typ})
		}
	}
	return columns
}

func isStruct(t reflect.Type) bool { return t.Kind() == reflect.Struct && t != timeType }

func checkColumns(of string, columns []column) error {
	if len(columns) == 0 {
		return fmt.Errorf("%s has no fields, and a table needs a column", of)
	}
	names := make(map[string]bool)
	for _, c := range columns {
		if names[strings.ToLower(c.name)] {
			return fmt.Errorf("%s has two columns named %q: give one field another name, with a tag such as `json:\"other\"`", of, c.name)
		}
		names[strings.ToLower(c.name)] = true
		if err := checkInner(c.name, c.typ); err != nil {
			return err
		}
	}
	return nil
}

func checkInner(name string, t reflect.Type) error {
	switch kind := t.Kind(); {
	case isStruct(t):
		return checkColumns("column "+name, columnsOf(t))
	case kind == reflect.Map && isNullable(t.Key()):
		return fmt.Errorf("the keys of the map %s may be null, which SQL does not allow: make them numbers or strings", name)
	case kind == reflect.Map:
		return errors.Join(checkInner(name, t.Key()), checkInner(name, t.Elem()))
	case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array:
		return checkInner(name, t.Elem())
	}
	return nil
}

// Emit takes an encoded row, which is valid until it returns.
type Emit func(key, value []byte)

// emit encodes the present row.
func (l *Layout) emit(position int64, to Emit) (err error) {
	if l.positions {
		l.key.SetInt(position)
	}
	if l.k, err = l.keys.Append(l.k[:0], l.key); err != nil {
		return err
	}
	if l.v, err = l.values.Append(l.v[:0], l.value); err == nil {
		to(l.k, l.v)
	}
	return err
}

// Event emits the row of an event, as encoding/json reads it. A value that is a string or bytes, beside a key that is a position, gets
// the whole event.
func (l *Layout) Event(position int64, event []byte, emit Emit) error {
	l.row.SetZero()
	into := l.row
	if l.positions {
		into = l.value
	}
	switch {
	case into.Kind() == reflect.String:
		into.SetString(string(event))
	case isBytes(into.Type()):
		into.SetBytes(event)
	default:
		if err := unmarshal(event, into); err != nil {
			var mismatch *json.UnmarshalTypeError
			if errors.As(err, &mismatch) { // its text names the made-up fields
				field := mismatch.Field[strings.LastIndexByte(mismatch.Field, '.')+1:]
				what := "a value in it"
				if field != "" { // the members of a map have no name here
					what = fmt.Sprintf("%q", field)
				}
				err = fmt.Errorf("%s is a JSON %.60s, which does not fit into the type %s", what, mismatch.Value, mismatch.Type.Kind())
			}
			return fmt.Errorf("event %d: %w", position, err)
		}
	}
	return l.emit(position, emit)
}

// zeroFraction matches the ".0" at the end of a number, and strings, so that nothing within them matches.
var zeroFraction = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\.0+(?:[\s,\]}]|$)`)

// unmarshal is json.Unmarshal that takes 8.0 for an integer, as pandas writes a column of integers with gaps.
func unmarshal(event []byte, into reflect.Value) error {
	err := json.Unmarshal(event, into.Addr().Interface())
	if !errors.As(err, new(*json.UnmarshalTypeError)) {
		return err
	}
	into.SetZero()
	return json.Unmarshal(zeroFraction.ReplaceAllFunc(event, func(b []byte) []byte { return bytes.TrimLeft(b, ".0") }), into.Addr().Interface())
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}
