package tabular

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// repeatMark stands between a name and a number, in the name of the column that takes a further value of that name in one object.
const repeatMark = "\x00"

// naming counts the objects of JSON that have a name.
type naming struct {
	Objects int64
	Shared  int64 // of these, how many also have a name that differs only in case, or the name again
}

// objects is what a rowReader needs to make rows of JSON objects. The work for an object is linear in its members.
type objects struct {
	index   map[string]int // of the names
	folded  map[string]int // the first column for each name in lower case
	slots   []slot         // one for each name
	members []member
	set     []int // the columns that the current object has
	number  int64 // of the current object, from 1

	// mustBeOnce reports whether an object is bad if it has two values for a name. It is nil if none is.
	mustBeOnce func(name string) bool
}

// slot is what is known about a column in the current object.
type slot struct {
	first   int   // the first column whose name SQL does not tell from this one
	object  int64 // the last object that had the name
	repeats int   // how many other values that object had for it
	alike   int   // in the first column: how many of such columns the current object has
}

// addName adds a column.
func (r *rowReader) addName(name string) {
	if r.index == nil {
		r.index, r.folded = make(map[string]int), make(map[string]int)
	}
	at := len(r.names)
	first, known := r.folded[foldName(name)]
	if !known {
		first = at
		r.folded[foldName(name)] = at
	}
	r.index[name] = at
	r.names, r.cells, r.slots = append(r.names, name), append(r.cells, cell{}), append(r.slots, slot{first: first})
}

// foldName returns what is left of a member's name for SQL, which ignores case.
func foldName(name string) string { return strings.ToLower(memberName(name)) }

// memberName returns the name of a column as it stands in the objects.
func memberName(name string) string {
	name, _, _ = strings.Cut(name, repeatMark)
	return name
}

// column returns the number of the column for a name.
func (r *rowReader) column(name []byte) (int, *rowError) {
	if at, known := r.index[string(name)]; known {
		return at, nil
	}
	if r.fixed {
		at, known := r.folded[foldName(string(name))] // see Table.nameMembers
		if !known {
			return 0, &rowError{problem: "the file has changed since it was examined"}
		}
		r.index[string(name)] = at
		return at, nil
	}
	if len(r.names) == maxColumns {
		return 0, &rowError{problem: fmt.Sprintf("the objects have more than %d different names; a table may have as many columns", maxColumns), fix: "--format lines reads each object as a text"}
	}
	r.addName(string(name))
	return len(r.names) - 1, nil
}

// object sets the cells to the members of a JSON object.
func (r *rowReader) object(text []byte) *rowError {
	for _, at := range r.set {
		r.cells[at], r.slots[r.slots[at].first].alike = cell{}, 0
	}
	r.set = r.set[:0]
	r.number++
	members, wrong := jsonRow(text, r.members[:0])
	if r.blank = wrong == nil && len(bytes.TrimSpace(text)) == 0; wrong != nil {
		return wrong
	}
	r.members = members
	for _, m := range members {
		value := r.plain(m.value)
		at, wrong := r.column(m.name)
		if wrong == nil && r.slots[at].object == r.number {
			if was := r.cells[at]; was.kind == value.kind && bytes.Equal(was.text, value.text) {
				continue
			}
			at, wrong = r.repeat(at, m.name)
		}
		if wrong != nil {
			return wrong
		}
		s := &r.slots[at]
		s.object, s.repeats = r.number, 0
		r.slots[s.first].alike++
		r.cells[at], r.set = value, append(r.set, at)
	}
	return nil
}

// repeat returns the column for a further value of a name in one object.
func (r *rowReader) repeat(first int, name []byte) (int, *rowError) {
	if r.mustBeOnce != nil && r.mustBeOnce(string(name)) {
		return 0, &rowError{problem: "the object has two members " + shown(string(name)), fix: "keep one of them"}
	}
	r.slots[first].repeats++
	return r.column([]byte(string(name) + repeatMark + strconv.Itoa(r.slots[first].repeats)))
}

// plain returns a value without the indentation of its file, and null for a text that stands for null.
func (r *rowReader) plain(c cell) cell {
	if c.kind == quoted && slices.Contains(r.null, string(c.text)) {
		return cell{}
	}
	if c.kind == jsonNested && r.Spread && bytes.IndexByte(c.text, '\n') >= 0 {
		var b bytes.Buffer
		if json.Compact(&b, c.text) == nil {
			c.text = b.Bytes()
		}
	}
	return c
}

// addFacts adds the members of the current object to the facts of their columns.
func (r *rowReader) addFacts(columns []facts, line int64) {
	for _, at := range r.set {
		f, s := &columns[at], r.slots[at]
		f.add(r.cells[at], line)
		f.Naming.Objects++
		if r.slots[s.first].alike > 1 {
			f.Naming.Shared++
		}
		if s.repeats > 0 {
			f.see(twiceInObject, line, []byte(r.names[at]))
		}
	}
}
