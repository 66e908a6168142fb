package wire

import (
	"encoding/base64"
	"encoding/json"
	"unicode/utf8"
)

// Key is a key in a document of the control socket. Clients of etcd may put keys that are not UTF-8, which a JSON string would
// change. Such a key is written as {"base64": "..."}, and any other as a string.
type Key string

type binaryKey struct {
	Bytes []byte `json:"base64"`
}

// MarshalJSON implements json.Marshaler.
func (k Key) MarshalJSON() ([]byte, error) {
	if utf8.ValidString(string(k)) {
		return json.Marshal(string(k))
	}
	return json.Marshal(binaryKey{[]byte(k)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (k *Key) UnmarshalJSON(b []byte) error {
	if len(b) == 0 || b[0] != '{' {
		return json.Unmarshal(b, (*string)(k))
	}
	var doc binaryKey
	err := json.Unmarshal(b, &doc)
	*k = Key(doc.Bytes)
	return err
}

// Base64 returns the key in base64 if it is not UTF-8, and otherwise "".
func (k Key) Base64() string {
	if utf8.ValidString(string(k)) {
		return ""
	}
	return base64.StdEncoding.EncodeToString([]byte(k))
}
