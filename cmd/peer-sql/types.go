package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// valueType is a type of DuckDB, taken apart.
type valueType struct {
	name      string   // without what follows in brackets, such as DECIMAL; LIST for lists and arrays
	arguments []string // what stands in the brackets, such as the width and the scale
	members   []member // of a STRUCT or a UNION; the key and the value of a MAP; the element of a LIST
}

// member is a part of a nested type.
type member struct {
	name string // "" if it has none
	valueType
}

// parseType reads a type as `describe` writes it.
func parseType(text string) valueType {
	if strings.HasSuffix(text, "]") {
		return valueType{name: "LIST", members: []member{{"", parseType(text[:strings.LastIndexByte(text, '[')])}}}
	}
	kind, inside, found := strings.Cut(strings.TrimSuffix(text, ")"), "(")
	t := valueType{name: kind}
	if !found {
		return t
	}
	t.arguments = splitOutside(inside, ',')
	if kind != "STRUCT" && kind != "UNION" && kind != "MAP" {
		return t
	}
	for _, a := range t.arguments {
		words := splitOutside(a, ' ')
		if len(words) == 1 || words[1] == "WITH" { // a type alone; a member of that name would stand in quotes
			t.members = append(t.members, member{"", parseType(a)})
			continue
		}
		called := words[0]
		if strings.HasPrefix(called, `"`) {
			called = strings.ReplaceAll(called[1:len(called)-1], `""`, `"`)
		}
		t.members = append(t.members, member{called, parseType(a[len(words[0])+1:])})
	}
	return t
}

// splitOutside splits a text at a separator that stands outside of quotes and brackets, and trims the parts.
func splitOutside(text string, separator byte) (all []string) {
	var quote byte
	depth, from := 0, 0
	for i := range len(text) {
		switch c := text[i]; {
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '"', c == '\'':
			quote = c
		case c == '(':
			depth++
		case c == ')':
			depth--
		case c == separator && depth == 0:
			all, from = append(all, strings.TrimSpace(text[from:i])), i+1
		}
	}
	return append(all, strings.TrimSpace(text[from:]))
}

// digits returns the width and the scale of a DECIMAL.
func (t valueType) digits() (width, scale int) {
	width, _ = strconv.Atoi(t.arguments[0]) // DuckDB wrote them
	scale, _ = strconv.Atoi(t.arguments[1])
	return width, scale
}

// castsBack reports whether a cast to the type restores a value whose scalars were written as text. It does not for a union, whose tag is
// lost, nor for a struct without names, whose type SQL cannot spell.
func (t valueType) castsBack() bool {
	return t.name != "UNION" && t.name != "VARIANT" &&
		!slices.ContainsFunc(t.members, func(m member) bool { return !m.castsBack() || t.name == "STRUCT" && m.name == "" })
}

// conversion changes the values of a column before they are written, also those inside of lists, structs and maps.
type conversion struct {
	// scalar returns the expression that is written for a value that is not nested, or the value itself.
	scalar func(t valueType, value string, depth int) string
	keys   bool // the keys of maps are converted too
	names  bool // members of structs need names
	unions bool // a union becomes a struct with all its members
}

// of returns the expression that is written for a value, or the value itself if nothing in it changes. depth is 0 for a column.
func (c conversion) of(t valueType, value string, depth int) string {
	x := fmt.Sprint("x", depth)
	switch t.name {
	case "LIST":
		if element := c.of(t.members[0].valueType, x, depth+1); element != x {
			return fmt.Sprintf("list_transform(%s, lambda %s: %s)", value, x, element)
		}
	case "MAP":
		k, v := x+"['key']", x+"['value']"
		key, held := k, c.of(t.members[1].valueType, v, depth+1)
		if c.keys {
			key = c.of(t.members[0].valueType, k, depth+1)
		}
		if key != k || held != v {
			return fmt.Sprintf("map_from_entries(list_transform(map_entries(%s), lambda %s: {'key': %s, 'value': %s}))", value, x, key, held)
		}
	case "STRUCT":
		return c.ofMembers(t, value, depth)
	case "UNION":
		if c.unions {
			return c.ofMembers(t, value, depth)
		}
	default:
		return c.scalar(t, value, depth)
	}
	return value
}

// ofMembers converts a struct or a union. Members without names, as row(1, 2) has them, are called v1, v2 and so on if they need names.
func (c conversion) ofMembers(t valueType, value string, depth int) string {
	changed, pack := t.name == "UNION", "row"
	all := make([]string, len(t.members))
	for i, m := range t.members {
		held := fmt.Sprintf("struct_extract_at(%s, %d)", value, i+1)
		if t.name == "UNION" {
			held = fmt.Sprintf("union_extract(%s, %s)", value, literal(m.name))
		}
		written := c.of(m.valueType, held, depth+1)
		if m.name == "" && c.names {
			m.name, changed = fmt.Sprint("v", i+1), true
		}
		all[i], changed = written, changed || written != held
		if m.name != "" {
			all[i], pack = name(m.name)+" := "+written, "struct_pack"
		}
	}
	if !changed {
		return value
	}
	return fmt.Sprintf("case when %s is not null then %s(%s) end", value, pack, strings.Join(all, ", "))
}
