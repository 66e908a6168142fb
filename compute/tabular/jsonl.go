package tabular

import (
	"encoding/json"
	"fmt"
)

// member is a name and its value in an object.
type member struct {
	name  []byte
	value cell
}

// jsonRow appends the members of the object that a text holds. A text of blanks has none. A name may come more than once.
func jsonRow(text []byte, members []member) ([]member, *rowError) {
	p := jsonParser{text: text}
	p.blanks()
	if p.at == len(text) {
		return members, nil
	}
	if text[p.at] == '[' {
		return nil, &rowError{problem: "the line begins a list, and must be one object: {\"name\": value, ...}", fix: "write each row as an object, or take --format lines"}
	}
	if !p.take('{') {
		return nil, &rowError{problem: "the line is no JSON object: " + shown(string(text)), fix: "write each row as one object in one line, or take --format lines"}
	}
	for first := true; ; first = false {
		p.blanks()
		if first && p.take('}') {
			break
		}
		name, ok := p.str()
		p.blanks()
		if !ok || !p.take(':') {
			return nil, p.wrong("a name in quotes and a colon")
		}
		p.blanks()
		value, ok := p.value()
		if !ok {
			return nil, p.wrong("a value")
		}
		members = append(members, member{name, value})
		p.blanks()
		if p.take('}') {
			break
		}
		if !p.take(',') {
			return nil, p.wrong("a comma or }")
		}
	}
	p.blanks()
	if p.at != len(text) {
		return nil, p.wrong("the end of the line")
	}
	return members, nil
}

// jsonParser reads one object.
type jsonParser struct {
	text []byte
	at   int
}

func (p *jsonParser) wrong(want string) *rowError {
	rest := p.text[min(p.at, len(p.text)):]
	found := "the line ends"
	if len(rest) > 0 {
		found = "there is " + shown(string(rest))
	}
	return &rowError{problem: fmt.Sprintf("the JSON is damaged: %s where %s must be", found, want), fix: "correct the line, or set such lines aside with --bad FILE"}
}

func (p *jsonParser) blanks() {
	for p.at < len(p.text) && isJSONBlank(p.text[p.at]) {
		p.at++
	}
}

func (p *jsonParser) take(c byte) bool {
	if p.at < len(p.text) && p.text[p.at] == c {
		p.at++
		return true
	}
	return false
}

// str reads a string.
func (p *jsonParser) str() ([]byte, bool) {
	start := p.at
	if !p.take('"') {
		return nil, false
	}
	plain := true
	for p.at < len(p.text) {
		switch c := p.text[p.at]; {
		case c == '"':
			p.at++
			if plain {
				return p.text[start+1 : p.at-1], true
			}
			var s string
			if json.Unmarshal(p.text[start:p.at], &s) != nil {
				return nil, false
			}
			return []byte(s), true
		case c == '\\':
			plain = false
			p.at++
		case c < ' ':
			return nil, false
		}
		p.at++
	}
	return nil, false
}

// value reads any value.
func (p *jsonParser) value() (cell, bool) {
	if p.at == len(p.text) {
		return cell{}, false
	}
	start := p.at
	switch c := p.text[p.at]; c {
	case '"':
		s, ok := p.str()
		return cell{text: s, kind: quoted}, ok
	case '{', '[':
		if !p.nested() {
			return cell{}, false
		}
		return cell{text: p.text[start:p.at], kind: jsonNested}, json.Valid(p.text[start:p.at])
	default:
		for p.at < len(p.text) && !endsWord(p.text[p.at]) {
			p.at++
		}
		word := p.text[start:p.at]
		switch {
		case string(word) == "null":
			return cell{}, true
		case string(word) == "true", string(word) == "false":
			return cell{text: word, kind: jsonBool}, true
		case string(word) == "NaN", string(word) == "Infinity", string(word) == "-Infinity":
			return cell{text: word, kind: quoted}, true // JSON has no such words, but Python writes them
		}
		if !isJSONNumber(word) {
			p.at = start
			return cell{}, false
		}
		return cell{text: word, kind: jsonNumber}, true
	}
}

// isJSONBlank reports whether a byte is white space in JSON.
func isJSONBlank(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// endsWord reports whether a byte may follow a number or a word such as true.
func endsWord(c byte) bool { return c == ',' || c == '}' || c == ']' || isJSONBlank(c) }

// nested passes over an object or a list. Whether that is valid is for the caller to check.
func (p *jsonParser) nested() bool {
	depth := 0
	for p.at < len(p.text) {
		switch p.text[p.at] {
		case '"':
			if _, ok := p.str(); !ok {
				return false
			}
			continue
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
		p.at++
		if depth == 0 {
			return true
		}
	}
	return false
}

// isJSONNumber reports whether a text is a number as JSON writes it.
func isJSONNumber(b []byte) bool {
	digits := func() bool {
		n := 0
		for n < len(b) && b[n] >= '0' && b[n] <= '9' {
			n++
		}
		b = b[n:]
		return n > 0
	}
	if len(b) > 0 && b[0] == '-' {
		b = b[1:]
	}
	if len(b) > 0 && b[0] == '0' {
		b = b[1:]
	} else if !digits() {
		return false
	}
	if len(b) > 0 && b[0] == '.' {
		b = b[1:]
		if !digits() {
			return false
		}
	}
	if len(b) > 0 && (b[0] == 'e' || b[0] == 'E') {
		b = b[1:]
		if len(b) > 0 && (b[0] == '-' || b[0] == '+') {
			b = b[1:]
		}
		if !digits() {
			return false
		}
	}
	return len(b) == 0
}
