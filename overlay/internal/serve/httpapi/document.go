package httpapi

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/chorus-net/chorus/internal/units"
)

// maxDepth is deeper than any document of the API is nested.
const maxDepth = 8

// decodeStrictly reads one JSON document into doc. It refuses what encoding/json would drop: unknown fields, a field that
// is there twice, and a second document.
func decodeStrictly(r io.Reader, doc any) error {
	var text json.RawMessage
	in := json.NewDecoder(r)
	if err := in.Decode(&text); err != nil {
		return err
	}
	if in.More() {
		return errors.New("something follows the document")
	}
	in = json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(doc); err != nil {
		return inJSONTerms(err)
	}
	return checkOnce(text, maxDepth)
}

// inJSONTerms returns an error of encoding/json without the names of Go's types.
func inJSONTerms(err error) error {
	if e, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return fmt.Errorf("a field that holds bytes is not in base64 (at byte %d); send plain text as text in place of value, or as texts in place of inputs", int64(e))
	}
	e, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	want := "a whole number"
	switch kind := e.Type.Kind(); {
	case kind == reflect.String:
		want = "a string"
	case kind == reflect.Bool:
		want = "true or false"
	case kind == reflect.Slice && e.Type.Elem().Kind() == reflect.Uint8:
		want = "a string in base64"
	case kind == reflect.Slice:
		want = "an array"
	case kind == reflect.Struct || kind == reflect.Map:
		want = "an object"
	}
	field := cmp.Or(e.Field[strings.LastIndexByte(e.Field, '.')+1:], "the value")
	return fmt.Errorf("%s has the JSON type %s, and must be %s", field, e.Value, want)
}

// checkOnce returns an error if an object, or one that is nested in it, has a field twice. text is valid JSON.
func checkOnce(text []byte, depth int) error {
	if depth == 0 {
		return errors.New("the document is nested too deeply")
	}
	if bytes.HasPrefix(text, []byte("[")) && bytes.Contains(text, []byte("{")) {
		var list []json.RawMessage
		err := json.Unmarshal(text, &list)
		for i := 0; i < len(list) && err == nil; i++ {
			err = checkOnce(list[i], depth-1)
		}
		return err
	}
	if !bytes.HasPrefix(text, []byte("{")) {
		return nil
	}
	in := json.NewDecoder(bytes.NewReader(text))
	if _, err := in.Token(); err != nil {
		return err
	}
	for seen := map[string]bool{}; in.More(); {
		key, err := in.Token()
		var value json.RawMessage
		if err := errors.Join(err, in.Decode(&value)); err != nil {
			return err
		}
		name := strings.ToLower(fmt.Sprint(key)) // encoding/json ignores case
		if seen[name] {
			return fmt.Errorf("the field %.40q is there twice", name)
		}
		seen[name] = true
		if err := checkOnce(value, depth-1); err != nil {
			return err
		}
	}
	return nil
}

// size is a number of bytes in a document: a whole number, or a text such as "256MiB".
type size int64

// UnmarshalJSON implements json.Unmarshaler.
func (s *size) UnmarshalJSON(b []byte) error {
	var text string
	if !bytes.HasPrefix(b, []byte(`"`)) {
		return json.Unmarshal(b, (*int64)(s))
	}
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}
	n, err := units.ParseSize(text)
	*s = size(n)
	return err
}
