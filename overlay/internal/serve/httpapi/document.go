package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/chorus-net/chorus/internal/units"
)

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
		return err
	}
	return checkOnce(text) // the type of doc bounds how deep that goes
}

// checkOnce returns an error if an object, or one that is the value of a field in it, has a field twice. text is valid JSON.
func checkOnce(text []byte) error {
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
		if err := checkOnce(value); err != nil {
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
