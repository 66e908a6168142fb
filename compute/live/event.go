package live

import (
	"bytes"
	"encoding/json"
	"errors"
)

// member is a name and its value in a JSON object, as it stands there.
type member struct {
	name  string
	value []byte
}

// errNoObject refuses what is no JSON object.
var errNoObject = errors.New("it is no JSON object")

// members returns what an object has, in its order. It reads one level, and leaves the values to those who want them.
func members(object []byte) (list []member, err error) {
	at := 0
	blanks := func() {
		for at < len(object) && bytes.IndexByte([]byte(" \t\r\n"), object[at]) >= 0 {
			at++
		}
	}
	take := func(c byte) bool {
		blanks()
		if at < len(object) && object[at] == c {
			at++
			return true
		}
		return false
	}
	if !take('{') {
		return nil, errNoObject
	}
	if take('}') {
		return nil, nil
	}
	for {
		blanks()
		from := at
		if at = passString(object, at); at < 0 {
			return nil, errNoObject
		}
		var name string
		if raw := object[from:at]; bytes.IndexByte(raw, '\\') < 0 {
			name = string(raw[1 : len(raw)-1])
		} else if json.Unmarshal(raw, &name) != nil {
			return nil, errNoObject
		}
		if !take(':') {
			return nil, errNoObject
		}
		blanks()
		from = at
		if at = passValue(object, at); at <= from {
			return nil, errNoObject
		}
		list = append(list, member{name, object[from:at]})
		if take('}') {
			return list, nil
		}
		if !take(',') {
			return nil, errNoObject
		}
	}
}

// passString returns the place behind a string, or -1.
func passString(b []byte, at int) int {
	if at >= len(b) || b[at] != '"' {
		return -1
	}
	for at++; at < len(b); at++ {
		switch b[at] {
		case '\\':
			at++
		case '"':
			return at + 1
		}
	}
	return -1
}

// passValue returns the place behind a value, or -1.
func passValue(b []byte, at int) int {
	for depth := 0; at < len(b); {
		switch b[at] {
		case '"':
			if at = passString(b, at); at < 0 {
				return -1
			}
		case '{', '[':
			depth++
			at++
			continue
		case '}', ']':
			if depth == 0 {
				return -1
			}
			depth--
			at++
		default:
			for at < len(b) && bytes.IndexByte([]byte(" \t\r\n,:{}[]\""), b[at]) < 0 {
				at++
			}
			if depth > 0 && at < len(b) && bytes.IndexByte([]byte(" \t\r\n,:"), b[at]) >= 0 {
				at++
			}
		}
		if depth == 0 {
			return at
		}
	}
	return -1
}
