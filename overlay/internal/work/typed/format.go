package typed

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"reflect"

	"github.com/chorus-net/chorus/internal/codec"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

// coding writes and reads the keys or the values of a MapReduce.
type coding[T any] struct {
	append      func([]byte, T) ([]byte, error)
	parse       func([]byte) (T, error)
	fingerprint uint64 // 0: the encoding is text
}

func textKeys[K any]() coding[K] { return coding[K]{append: AppendKey[K], parse: KeyParserOf[K]()} }

func textValues[V any]() coding[V] {
	return coding[V]{append: AppendValue[V], parse: ParserOf[V]()}
}

// binaryKeys sort by their value. Strings do so as they are, and a type that has no order stays text.
func binaryKeys[K any]() coding[K] {
	if c, err := codec.With[K](codec.Options{Key: true, LeaveOut: leftOut}); err == nil && !isBytes[K]() {
		return coding[K]{c.Append, c.Decode, c.Fingerprint()}
	}
	return textKeys[K]()
}

func binaryValues[V any]() coding[V] {
	if c := formOf[V]().exact; c != nil && !isBytes[V]() {
		return coding[V]{c.Append, c.Decode, c.Fingerprint()}
	}
	return textValues[V]()
}

// readable returns text, with a trailer for each value that text would change.
func readable[T any](text coding[T]) coding[T] {
	if isPlain[T]() {
		return text
	}
	f := formOf[T]()
	e := coding[T]{append: func(b []byte, v T) ([]byte, error) {
		whole, lost := text.append(b, v)
		if lost == nil {
			return whole, nil
		}
		trailer, err := f.trailer(v, lost)
		if len(whole) == len(b) && err == nil {
			whole = fmt.Appendf(b, "%+v", v)
		}
		return codec.AppendTrailer(whole, trailer), err
	}, parse: func(b []byte) (v T, err error) {
		if _, _, ok := codec.CutTrailer(b); ok {
			var exact T
			err = f.read(b, &exact)
			return exact, err
		}
		return text.parse(b)
	}}
	if f.exact != nil {
		e.fingerprint = f.exact.Fingerprint()
	}
	return e
}

// isBytes reports whether values of a type travel as they are.
func isBytes[T any]() bool {
	t := reflect.TypeFor[T]()
	return t == reflect.TypeFor[string]() || t == reflect.TypeFor[[]byte]()
}

// isPlain reports whether text keeps every value of a type.
func isPlain[T any]() bool {
	return isBytes[T]() || reflect.TypeFor[T]().Kind() <= reflect.Uintptr // booleans and integers
}

// keyText returns a key as people read it.
func keyText[K any](key K) []byte {
	if text, lost := AppendValue(nil, key); lost == nil {
		return text
	}
	return fmt.Appendf(nil, "%+v", key)
}

// format says how a MapReduce encodes what its functions emit.
type format[K, V, Out any] struct {
	keys   coding[K]
	values coding[V]
	outs   coding[Out]
	// labelled says that the key of a row is that of keys, their fingerprint, and a trailer with the key as people read it.
	labelled bool
}

// textFormat is that of all releases. A value that it would change is an error.
func textFormat[K, V, Out any]() *format[K, V, Out] {
	return &format[K, V, Out]{keys: textKeys[K](), values: textValues[V](), outs: textValues[Out]()}
}

// exactFormat is that of a variant.
func exactFormat[K, V, Out any]() *format[K, V, Out] {
	f := &format[K, V, Out]{keys: binaryKeys[K](), values: binaryValues[V](), outs: readable(textValues[Out]())}
	f.labelled = f.keys.fingerprint != 0
	return f
}

// types returns what tells the variant from those of other types: see job.VariantName.
func (f *format[K, V, Out]) types() string {
	if isBytes[K]() && isPlain[V]() && isPlain[Out]() {
		return job.TextTypes + f.hash()
	}
	return f.hash()
}

func (f *format[K, V, Out]) hash() string {
	h := fnv.New64a()
	fmt.Fprint(h, f.keys.fingerprint, f.values.fingerprint, f.outs.fingerprint)
	return fmt.Sprintf("%016x", h.Sum64())
}

// appendRowKey appends the key of a row. encoded is the key as it was sorted.
func (f *format[K, V, Out]) appendRowKey(b, encoded []byte, key K) []byte {
	if b = append(b, encoded...); f.labelled {
		b = codec.AppendTrailer(binary.BigEndian.AppendUint64(b, f.keys.fingerprint), keyText(key))
	}
	return b
}

// rowKeyParser returns what reads the keys of rows, in this format or as text.
func (f *format[K, V, Out]) rowKeyParser() func([]byte) (K, error) {
	text := KeyParserOf[K]()
	return func(b []byte) (key K, err error) {
		front, _, ok := codec.CutTrailer(b)
		if !ok || isBytes[K]() {
			return text(b)
		}
		end := len(front) - 8
		if end < 0 || binary.BigEndian.Uint64(front[end:]) != f.keys.fingerprint {
			return key, fmt.Errorf("%w: the keys of the rows have another type than %T", codec.ErrBytes, key)
		}
		return f.keys.parse(front[:end])
	}
}
