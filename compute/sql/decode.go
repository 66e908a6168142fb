package sql

import (
	"encoding"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// decoder reads the rows of an answer into Go values. It follows encoding/json, and adds what JSON has no form for: see Query.
type decoder struct {
	types map[string]string // of the columns, by their names
	blobs bool              // encoding/json would take the text of a blob for base64
	loose bool              // a row can hold values of the type any, for which encoding/json would round numbers
}

func newDecoder(row reflect.Type, columns []Column) *decoder {
	d := &decoder{types: make(map[string]string), loose: holdsAny(row, map[reflect.Type]bool{})}
	for _, c := range columns {
		d.types[c.Name] = c.Type
		d.blobs = d.blobs || strings.Contains(c.Type, "BLOB")
	}
	return d
}

// holdsAny reports whether an interface is part of a type.
func holdsAny(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch kind := t.Kind(); {
	case kind == reflect.Struct:
		return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return f.IsExported() && holdsAny(f.Type, seen) })
	case slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, kind):
		return holdsAny(t.Elem(), seen)
	}
	return t.Kind() == reflect.Interface
}

// unusual matches what encoding/json would decode wrongly into an any: numbers of 16 digits or more, NaN and infinity.
var unusual = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[\d.]{16}|"NaN"|Infinity"`) })

// decode reads JSON into a variable. kind is the type of the column, or "" for a whole row.
func (d *decoder) decode(raw []byte, v reflect.Value, kind string) error {
	plain := json.Unmarshal(raw, v.Addr().Interface())
	if plain == nil && !d.blobs && (!d.loose || !unusual().Match(raw)) || string(raw) == "null" {
		return plain
	}
	switch v.Addr().Interface().(type) {
	case *time.Time:
	case json.Unmarshaler, encoding.TextUnmarshaler:
		return plain
	}
	switch {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return d.decode(raw, v.Elem(), kind)
	case v.Kind() == reflect.Interface && v.NumMethod() == 0:
		return d.decodeAny(raw, v, kind)
	case v.Kind() == reflect.String && kind == "JSON" && raw[0] != '"':
		v.SetString(string(raw))
		return nil
	case raw[0] == '"':
		var text string
		if json.Unmarshal(raw, &text) == nil && setFromText(text, v, kind) {
			return nil
		}
	case raw[0] == '[' && (v.Kind() == reflect.Slice || v.Kind() == reflect.Array):
		return d.decodeList(raw, v, kind)
	case raw[0] == '{' && (v.Kind() == reflect.Struct || v.Kind() == reflect.Map):
		return d.decodeObject(raw, v, kind)
	}
	return plain
}

// decodeAny corrects a value of the type any, which encoding/json has read.
func (d *decoder) decodeAny(raw []byte, v reflect.Value, kind string) error {
	switch read := v.Interface().(type) {
	case float64:
		exact, _ := new(big.Rat).SetString(string(raw))
		short, _ := new(big.Rat).SetString(strconv.FormatFloat(read, 'g', -1, 64))
		if exact != nil && exact.Cmp(short) != 0 && !isFloat(kind) {
			v.Set(reflect.ValueOf(json.Number(raw)))
		}
	case string:
		if f, ok := nonFinite(read); ok && isFloat(kind) {
			v.Set(reflect.ValueOf(f))
		}
	case []any, map[string]any:
		nested := reflect.New(reflect.TypeOf(read)).Elem()
		if err := d.decode(raw, nested, kind); err != nil {
			return err
		}
		v.Set(nested)
	case nil: // a number beyond float64
		v.Set(reflect.ValueOf(json.Number(raw)))
	}
	return nil
}

func isFloat(kind string) bool {
	return strings.HasPrefix(kind, "DOUBLE") || strings.HasPrefix(kind, "FLOAT")
}

func (d *decoder) decodeList(raw []byte, v reflect.Value, kind string) error {
	var all []json.RawMessage
	if err := json.Unmarshal(raw, &all); err != nil {
		return err
	}
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), len(all), len(all)))
	}
	for i := range min(len(all), v.Len()) {
		if err := d.decode(all[i], v.Index(i), kind); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) decodeObject(raw []byte, v reflect.Value, kind string) error {
	var all map[string]json.RawMessage
	if err := json.Unmarshal(raw, &all); err != nil {
		return err
	}
	for name, value := range all {
		own := kind
		if kind == "" {
			own = d.types[name]
		}
		set := d.setField
		if v.Kind() == reflect.Map {
			set = d.setEntry
		}
		if err := set(v, name, value, own); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// setField reads a member of an object into the field of a struct that encoding/json chooses for it.
func (d *decoder) setField(v reflect.Value, name string, raw []byte, kind string) error {
	fields := reflect.VisibleFields(v.Type())
	at := slices.IndexFunc(fields, func(f reflect.StructField) bool { return columnOf(f) == name })
	if at < 0 {
		at = slices.IndexFunc(fields, func(f reflect.StructField) bool { return strings.EqualFold(columnOf(f), name) })
	}
	if at >= 0 && !strings.Contains(fields[at].Tag.Get("json"), ",string") {
		if field, err := v.FieldByIndexErr(fields[at].Index); err == nil {
			return d.decode(raw, field, kind)
		}
	}
	return unmarshalMember(name, raw, v)
}

// setEntry reads a member of an object into a map.
func (d *decoder) setEntry(v reflect.Value, name string, raw []byte, kind string) error {
	one := reflect.New(v.Type()).Elem()
	if err := unmarshalMember(name, []byte("null"), one); err != nil { // which converts the key
		return err
	}
	if v.IsNil() {
		v.Set(one)
	}
	value := reflect.New(v.Type().Elem()).Elem()
	err := d.decode(raw, value, kind)
	v.SetMapIndex(one.MapKeys()[0], value)
	return err
}

// unmarshalMember has encoding/json read an object with one member.
func unmarshalMember(name string, raw []byte, v reflect.Value) error {
	object, err := json.Marshal(map[string]json.RawMessage{name: raw})
	if err != nil {
		return err
	}
	return json.Unmarshal(object, v.Addr().Interface())
}

// setFromText sets a variable to a value that the engine writes as a string. It reports false if the variable is of another type.
func setFromText(text string, v reflect.Value, kind string) (ok bool) {
	var value any
	switch t := v.Type(); {
	case t == reflect.TypeFor[time.Time]():
		value, ok = parseTime(text)
	case t == reflect.TypeFor[time.Duration]():
		value, ok = parseInterval(text)
	case v.CanFloat():
		value, ok = nonFinite(text)
	case t.Kind() == reflect.Slice && t.Elem() == reflect.TypeFor[byte]() && strings.Contains(kind, "BLOB"):
		value, ok = parseBlob(text)
	}
	if ok {
		v.Set(reflect.ValueOf(value).Convert(v.Type()))
	}
	return ok
}

// nonFinite reads the strings that stand for doubles which JSON has no numbers for.
func nonFinite(text string) (float64, bool) {
	f, _ := strconv.ParseFloat(text, 64)
	return f, text == "NaN" || text == "Infinity" || text == "-Infinity"
}

// parseTime reads a date or a timestamp as DuckDB writes it.
func parseTime(text string) (time.Time, bool) {
	for _, layout := range []string{time.DateOnly, time.DateTime, time.DateTime + "Z07", time.DateTime + "Z07:00"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// fixedInterval matches an interval without months, whose length is known.
var fixedInterval = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(-?\d+) days? ?)?(?:(-?\d+):(\d\d):([\d.]+))?$`)
})

// parseInterval reads an interval without months. A day has 24 hours.
func parseInterval(text string) (time.Duration, bool) {
	m := fixedInterval().FindStringSubmatch(text)
	if m == nil || text == "" {
		return 0, false
	}
	days, _ := strconv.ParseInt(m[1], 10, 64) // 0 if there are none
	var clock time.Duration
	if m[2] != "" {
		var err error
		if clock, err = time.ParseDuration(m[2] + "h" + m[3] + "m" + m[4] + "s"); err != nil {
			return 0, false
		}
	}
	sum := new(big.Int).Mul(big.NewInt(days), big.NewInt(int64(24*time.Hour)))
	sum.Add(sum, big.NewInt(int64(clock)))
	return time.Duration(sum.Int64()), sum.IsInt64()
}

// parseBlob reads a blob as DuckDB writes it: with \xFF for each byte that is no plain character.
func parseBlob(text string) ([]byte, bool) {
	blob := []byte{}
	for {
		plain, rest, found := strings.Cut(text, `\x`)
		if blob = append(blob, plain...); !found {
			return blob, true
		}
		var err error
		if blob, err = hex.AppendDecode(blob, []byte(rest[:min(2, len(rest))])); err != nil || len(rest) < 2 {
			return nil, false
		}
		text = rest[2:]
	}
}
