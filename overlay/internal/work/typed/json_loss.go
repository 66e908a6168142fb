package typed

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/codec"
)

// traits say what JSON makes of a type.
type traits struct {
	hidden  string // the path of a field that JSON drops; "": there is none
	noData  string // the path of an exported function or channel
	dynamic bool   // it has an interface that JSON writes
	own     bool   // it has a type that writes itself
}

func (tr *traits) add(t reflect.Type, path string, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	if seen[t] = true; writesItself(t, true) {
		tr.own = true
		return
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		tr.add(t.Elem(), path, seen)
	case reflect.Map:
		tr.add(t.Key(), path, seen)
		tr.add(t.Elem(), path, seen)
	case reflect.Struct:
		for _, f := range jsonFields(t) {
			if f.hidden {
				tr.hidden = path + "." + f.Name
			} else {
				tr.add(f.Type, path+"."+f.Name, seen)
			}
		}
	case reflect.Interface:
		tr.dynamic = true
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
		tr.noData = path
	default:
	}
}

// loss says what JSON would change of a value.
type loss struct {
	path, why string
	digits    bool // of a number in an interface
}

func (l *loss) in(step string) *loss {
	l.path = step + l.path
	return l
}

func (l *loss) err(t reflect.Type) error {
	return fmt.Errorf("%w: %s%s %s", codec.ErrValue, t, l.path, l.why)
}

var (
	timeType   = reflect.TypeFor[time.Time]()
	numberType = reflect.TypeFor[json.Number]()
)

// lossOf returns nil if a value is the same after it was written as JSON and read again. json.Marshal must have accepted the value,
// which rules out circles. inAny says that it is inside of an interface, where numbers are read as float64.
func lossOf(v reflect.Value, inAny bool) *loss {
	switch t := v.Type(); {
	case t == timeType && v.CanInterface():
		if _, offset := v.Interface().(time.Time).Zone(); offset%60 != 0 {
			return &loss{why: "has a zone whose offset has seconds: send it in UTC"}
		}
		return nil
	case t == numberType && inAny:
		return lossOfDigits(v.String())
	case writesItself(t, v.CanAddr()):
		return nil
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return &loss{why: fmt.Sprintf("is %.60q, which is not UTF-8: make it a []byte", v.String())}
		}
	case reflect.Int, reflect.Int64:
		if inAny {
			return lossOfDigits(strconv.FormatInt(v.Int(), 10))
		}
	case reflect.Uint, reflect.Uint64, reflect.Uintptr:
		if inAny {
			return lossOfDigits(strconv.FormatUint(v.Uint(), 10))
		}
	case reflect.Interface:
		if !v.IsNil() {
			return lossOf(v.Elem(), true)
		}
	case reflect.Pointer:
		return lossBehind(v, inAny)
	case reflect.Slice, reflect.Array:
		return lossOfElements(v, inAny)
	case reflect.Map:
		return lossOfEntries(v, inAny)
	case reflect.Struct:
		return lossOfFields(v, inAny)
	default:
	}
	return nil
}

func lossBehind(p reflect.Value, inAny bool) *loss {
	if p.IsNil() {
		return nil
	}
	to := p.Elem()
	if kind := to.Kind(); !inAny && (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map) && to.IsNil() {
		return &loss{why: "points to nil, and would arrive as nil: leave the pointer out"}
	}
	return lossOf(to, inAny)
}

func lossOfElements(v reflect.Value, inAny bool) *loss {
	if kind := v.Type().Elem().Kind(); kind == reflect.Uint8 || kind <= reflect.Float64 && !inAny {
		return nil // numbers
	}
	for i := range v.Len() {
		if l := lossOf(v.Index(i), inAny); l != nil {
			return l.in(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

// lossOfEntries names the same loss whatever the order of the map, since peers that verify a task compare its errors.
func lossOfEntries(v reflect.Value, inAny bool) (first *loss) {
	for key, value := range v.Seq2() {
		l := lossOf(key, false)
		if l == nil {
			l = lossOf(value, inAny)
		}
		if l != nil {
			if l.in(fmt.Sprintf("[%.60q]", fmt.Sprint(key))); first == nil || l.path < first.path {
				first = l
			}
		}
	}
	return first
}

func lossOfFields(v reflect.Value, inAny bool) *loss {
	for _, f := range jsonFields(v.Type()) {
		field, err := v.FieldByIndexErr(f.Index)
		switch {
		case err != nil: // it is in an embedded struct that is nil
		case !f.hidden:
			if l := lossOf(field, inAny); l != nil {
				return l.in("." + f.Name)
			}
		case !field.IsZero():
			return &loss{path: "." + f.Name, why: "is a field that JSON drops: export it under a name of its own, or leave it out with the tag `json:\"-\"`"}
		}
	}
	return nil
}

// lossOfDigits returns nil unless a number is an integer that no float64 stands for.
func lossOfDigits(number string) *loss {
	const safeDigits = 15
	if len(number) <= safeDigits || strings.ContainsAny(number, ".eE") {
		return nil
	}
	f, err := strconv.ParseFloat(number, 64)
	if err == nil && (strconv.FormatFloat(f, 'f', -1, 64) == number || big.NewFloat(f).Text('f', 0) == number) {
		return nil
	}
	return &loss{digits: true, why: fmt.Sprintf("is %.60s in an `any`, where it would lose digits as a float64: give the field the type of the number", number)}
}

// hasReplacement reports whether JSON has the escape that encoding/json writes for a byte which is not UTF-8. It writes the character
// U+FFFD itself without an escape.
func hasReplacement(b []byte) bool {
	for {
		i := bytes.IndexByte(b, '\\')
		if i < 0 || i+1 == len(b) {
			return false
		}
		if bytes.HasPrefix(b[i+1:], []byte("ufffd")) {
			return true
		}
		b = b[i+2:]
	}
}
