package typed

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"reflect"
	"sync"

	"github.com/chorus-net/chorus/internal/codec"
)

// form says how the values of a type travel: as JSON where that keeps them whole, and else with a trailer that has the type's
// fingerprint and the value's exact encoding.
type form[T any] struct {
	traits
	// exact is nil if values travel as JSON or not at all. That includes types with an interface, since programs rely on what JSON
	// makes of its contents.
	exact   *codec.Codec[T]
	refusal error // why no function may have the type
}

var forms sync.Map // from reflect.Type to *form

func formOf[T any]() *form[T] {
	t := reflect.TypeFor[T]()
	if f, ok := forms.Load(t); ok {
		return f.(*form[T])
	}
	f := new(form[T])
	f.add(t, t.String(), map[reflect.Type]bool{})
	if f.noData != "" {
		f.refusal = fmt.Errorf("%s %w, since a function or a channel is no data: leave the field out with the tag `json:\"-\"`", f.noData, codec.ErrType)
	}
	if !f.dynamic {
		f.exact, _ = codec.With[T](codec.Options{LeaveOut: leftOut}) // without it, each value that needs it is refused by name
	}
	forms.Store(t, f)
	return f
}

// writeJSON returns the JSON of a value. If that is not the whole value, it returns an error too. The JSON is nil if there is none.
func writeJSON[T any](v T) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", codec.ErrValue, err)
	}
	value := reflect.ValueOf(v)
	if !value.IsValid() {
		return b, nil // an interface that is nil
	}
	if l := lossOf(value, reflect.TypeFor[T]().Kind() == reflect.Interface); l != nil {
		return b, l.err(reflect.TypeFor[T]())
	}
	return b, nil
}

// readJSON is json.Unmarshal with an error for a number that loses digits in an interface.
func (f *form[T]) readJSON(b []byte, v *T) error {
	if err := json.Unmarshal(b, v); err != nil || !f.dynamic {
		return err
	}
	var withDigits T
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	if err := d.Decode(&withDigits); err != nil {
		return err
	}
	if l := lossOf(reflect.ValueOf(&withDigits).Elem(), false); l != nil && l.digits {
		return l.err(reflect.TypeFor[T]())
	}
	return nil
}

// write returns a value as it travels. If it needs a trailer, what stands before that is for people and programs that read JSON.
func (f *form[T]) write(v T) ([]byte, error) {
	b, lost := writeJSON(v)
	if lost == nil {
		if f.hidden != "" {
			b = append(b, '\n') // tells readWritten that the hidden fields are zero
		}
		return b, nil
	}
	trailer, err := f.trailer(v, lost)
	if err != nil {
		return nil, err
	}
	if b == nil {
		b, _ = json.Marshal(fmt.Sprintf("%+v", v)) // it takes any string
	}
	return codec.AppendTrailer(b, trailer), nil
}

// trailer returns the exact encoding of a value. lost is why JSON is not enough.
func (f *form[T]) trailer(v T, lost error) ([]byte, error) {
	if f.exact == nil {
		return nil, lost
	}
	return f.exact.Append(binary.BigEndian.AppendUint64(nil, f.exact.Fingerprint()), v)
}

// read reads a trailer, or else JSON.
func (f *form[T]) read(b []byte, v *T) (err error) {
	_, trailer, ok := codec.CutTrailer(b)
	if !ok {
		return f.readJSON(b, v)
	}
	if f.exact == nil || len(trailer) < 8 || binary.BigEndian.Uint64(trailer) != f.exact.Fingerprint() {
		return fmt.Errorf("%w: the sender has another type than %s: give a function a new version when its types change", codec.ErrBytes, reflect.TypeFor[T]())
	}
	*v, err = f.exact.Decode(trailer[8:])
	return err
}

// readWritten is read for what a peer wrote. An earlier release writes JSON whatever that loses, which is an error here where it shows.
func (f *form[T]) readWritten(b []byte, v *T) error {
	if _, _, ok := codec.CutTrailer(b); !ok {
		if f.hidden != "" && !bytes.HasSuffix(b, []byte("\n")) {
			return f.errOlderPeer()
		}
		if err := f.checkText(b); err != nil {
			return err
		}
	}
	return f.read(b, v)
}

func (f *form[T]) errOlderPeer() error {
	return fmt.Errorf("%w: a peer of an earlier release drops %s: upgrade it, or leave the field out with the tag `json:\"-\"`", codec.ErrValue, f.hidden)
}

// checkText returns an error if a peer of an earlier release has replaced bytes in the JSON of a value.
func (f *form[T]) checkText(b []byte) error {
	if f.own || f.dynamic || !hasReplacement(b) { // a type that writes itself may use that escape
		return nil
	}
	return fmt.Errorf("%w: a peer of an earlier release has replaced bytes that are not UTF-8 in %.100s: upgrade it", codec.ErrValue, b)
}

// EncodeInput returns the input of a task as it travels. A []byte travels as it is.
func EncodeInput[T any](v T) ([]byte, error) {
	if b, ok := any(&v).(*[]byte); ok {
		return *b, nil
	}
	b, lost := writeJSON(v)
	if lost == nil {
		return b, nil
	}
	trailer, err := formOf[T]().trailer(v, lost)
	if err != nil {
		return nil, err
	}
	return codec.AppendTrailer(nil, trailer), nil
}

// decodeInput reads what EncodeInput returned, or any JSON.
func decodeInput[T any](b []byte, v *T) error {
	if p, ok := any(v).(*[]byte); ok {
		*p = b
		return nil
	}
	return formOf[T]().read(b, v)
}

func encodeOutput[T any](v T) ([]byte, error) {
	if b, ok := any(&v).(*[]byte); ok {
		return *b, nil
	}
	return formOf[T]().write(v)
}

// DecodeOutput reads the output of a task.
func DecodeOutput[T any](b []byte, v *T) error {
	if p, ok := any(v).(*[]byte); ok {
		*p = b
		return nil
	}
	return formOf[T]().readWritten(b, v)
}
