package tabular

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// objectMark is the byte that objectMarker puts before each object. JSON allows it nowhere.
const objectMark = 0x1e

// isSpread reports whether the objects of a JSON text do not stand one in a line: they are in a list, have line ends within,
// or follow each other in one line. The first objects decide. Where these are damaged, the text counts as JSON Lines, whose
// bad lines can be set aside one by one.
func isSpread(sample []byte) bool {
	p := jsonParser{text: sample}
	p.blanks()
	if p.take('[') {
		p.blanks()
		return p.take('{') || p.take(']')
	}
	var members []member
	for n := 0; n < 100 && p.at < len(sample) && sample[p.at] == '{'; n++ {
		start := p.at
		if !p.nested() {
			// An indented object that the sample does not hold whole has its brace alone in the first line.
			return n == 0 && bytes.HasPrefix(sample[start:], []byte("{\n")) && !bytes.HasPrefix(sample[start:], []byte("{\n{"))
		}
		object := sample[start:p.at]
		var wrong *rowError
		if members, wrong = jsonRow(object, members[:0]); wrong != nil {
			return bytes.HasPrefix(object, []byte("{\n")) && bytes.HasSuffix(object, []byte("\n}"))
		}
		next := bytes.TrimLeft(sample[p.at:], " \t")
		if bytes.IndexByte(object, '\n') >= 0 || len(next) > 0 && (next[0] == '{' || next[0] == ',') {
			return true
		}
		p.blanks()
	}
	return false
}

// wholeObjects is cutter.records for the text of an objectMarker.
func wholeObjects(text []byte) int { return bytes.LastIndexByte(text, objectMark) + 1 }

// objectMarker reads JSON objects that follow each other or stand in lists, and puts objectMark before each of them. It drops the
// brackets and commas between them, and keeps all line ends. What is within an object is for jsonRow to check.
type objectMarker struct {
	r io.Reader

	in, out []byte
	rest    []byte // of out, not returned yet
	err     error

	lines            int64 // line ends so far
	list, object     int64 // the lines in which the open list and the open object begin, or 0
	depth            int   // within the object
	inString, escape bool
}

// Read implements io.Reader.
func (m *objectMarker) Read(p []byte) (int, error) {
	if m.in == nil {
		m.in = make([]byte, 32<<10)
	}
	for len(m.rest) == 0 && m.err == nil {
		var n int
		n, m.err = m.r.Read(m.in)
		if err := m.mark(m.in[:n]); err != nil {
			m.err = err
		}
		if m.rest = m.out; errors.Is(m.err, io.EOF) {
			m.err = m.end()
		}
	}
	if len(m.rest) == 0 {
		return 0, m.err
	}
	n := copy(p, m.rest)
	m.rest = m.rest[n:]
	return n, nil
}

// mark sets m.out to the next piece of the text with its marks.
func (m *objectMarker) mark(text []byte) error {
	m.out = m.out[:0]
	for i, c := range text {
		switch {
		case m.depth > 0 && (c == objectMark || c == '\n' && m.inString):
			return &Error{Line: m.lines + 1, Problem: "the JSON is damaged: a text does not end in its line, or there is a control character", Fix: "correct the line"}
		case m.depth > 0:
			m.within(c)
		case c == '{':
			m.depth, m.object = 1, m.lines+1
			m.out = append(m.out, objectMark)
		case c == '[' && m.list == 0:
			m.list, c = m.lines+1, ' '
		case c == ']' && m.list > 0:
			m.list, c = 0, ' '
		case c == ',':
			c = ' '
		case !isJSONBlank(c):
			return &Error{Line: m.lines + 1, Problem: fmt.Sprintf("there is %s where an object must begin", shown(string(firstLine(text[i:])))), Fix: "write each row as an object: {\"name\": value, ...}"}
		}
		if c == '\n' {
			m.lines++
		}
		m.out = append(m.out, c)
	}
	return nil
}

// within follows the strings and brackets of an object.
func (m *objectMarker) within(c byte) {
	switch {
	case m.escape:
		m.escape = false
	case c == '"':
		m.inString = !m.inString
	case m.inString:
		m.escape = c == '\\'
	case c == '{' || c == '[':
		m.depth++
	case c == '}' || c == ']':
		m.depth--
	}
}

// end returns io.EOF, or an error if the text ends too early.
func (m *objectMarker) end() error {
	const fix = "see whether the file was saved whole"
	switch {
	case m.depth > 0:
		return &Error{Line: m.object, Problem: "the JSON is cut short or damaged: the object that begins here never ends", Fix: fix}
	case m.list > 0:
		return &Error{Line: m.list, Problem: "the JSON is cut short: the list that begins here never ends", Fix: fix}
	}
	return io.EOF
}
