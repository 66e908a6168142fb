package tabular

import (
	"bytes"
)

// kind tells how a cell was written.
type kind uint8

const (
	bare       kind = iota // a cell of a table, or a line
	quoted                 // a cell of a table in quotes, or a string in JSON
	jsonNumber             // a number in JSON
	jsonBool               // true or false in JSON
	jsonNested             // an object or a list in JSON, as it stands there
)

// cell is one value of a row. Without text it is null, whatever its kind.
type cell struct {
	text []byte
	full []byte // with the blanks around the text, if there are any
	kind kind
}

// padded reports whether a blank stands before the text.
func (c cell) padded() bool { return len(c.full) > 0 && c.full[0] == ' ' }

// rowError says why a row cannot be read.
type rowError struct {
	cell    int // from 1; 0 is the whole row
	problem string
	fix     string
	open    bool // the text ended within quotes
}

// dialect is how the rows of a table are written.
type dialect struct {
	separator byte // 0 if a row is one cell
	quotes    bool
	backslash bool // within quotes, \" is a quote and \\ a backslash
}

// row appends the cells of the first row of a text, and returns them with what follows the row. After an error the rest begins at the next line.
// A row ends with LF, CR LF or CR. Within quotes these are part of the cell.
func (d dialect) row(text []byte, cells []cell) ([]cell, []byte, *rowError) {
	rest := text
	for {
		c, after, wrong := d.cell(rest)
		if wrong != nil {
			wrong.cell = len(cells) + 1
			return cells, afterLine(text), wrong
		}
		cells = append(cells, c)
		if len(after) == 0 {
			return cells, nil, nil
		}
		if isLineEnd(after[0]) {
			return cells, afterLine(after), nil
		}
		rest = after[1:]
	}
}

// cell returns the first cell of a text, and what follows it, which begins with a separator or a line end or is empty.
// A quote within a cell that does not begin with one, such as the sign for inches, is a character like others.
func (d dialect) cell(text []byte) (cell, []byte, *rowError) {
	start := 0
	for start < len(text) && text[start] == ' ' {
		start++
	}
	if d.quotes && start < len(text) && text[start] == '"' {
		return d.quotedCell(text[start+1:])
	}
	i := start
	for i < len(text) && !d.endsCell(text[i]) {
		i++
	}
	c := cell{text: trim(text[start:i])}
	if len(c.text) < i {
		c.full = text[:i]
	}
	return c, text[i:], nil
}

// endsCell reports whether a byte outside of quotes is a separator or a line end.
func (d dialect) endsCell(c byte) bool { return isLineEnd(c) || c == d.separator && c != 0 }

// quotedCell is cell for a text after its opening quote.
func (d dialect) quotedCell(text []byte) (cell, []byte, *rowError) {
	var joined []byte
	rest := text
	for {
		end := bytes.IndexByte(rest, '"')
		if end < 0 {
			return cell{}, nil, &rowError{problem: "a quote opens a cell and never ends: \"" + string(firstLine(text)), fix: "end the cell with a quote, or --quote none if quotes have no meaning in this file", open: true}
		}
		if d.backslash {
			for at := bytes.IndexByte(rest[:end], '\\'); at >= 0; at = bytes.IndexByte(rest[:max(end, 0)], '\\') {
				if next := rest[at+1]; next == '"' || next == '\\' {
					joined = append(append(joined, rest[:at]...), next)
				} else {
					joined = append(joined, rest[:at+2]...)
				}
				rest, end = rest[at+2:], end-at-2
			}
			if end < 0 {
				continue // the quote had a backslash before it
			}
		}
		if end+1 < len(rest) && rest[end+1] == '"' {
			joined = append(joined, rest[:end+1]...)
			rest = rest[end+2:]
			continue
		}
		value := rest[:end]
		if joined != nil {
			value = append(joined, value...)
		}
		rest = rest[end+1:]
		for len(rest) > 0 && rest[0] == ' ' {
			rest = rest[1:]
		}
		if len(rest) > 0 && !d.endsCell(rest[0]) {
			return cell{}, nil, &rowError{
				problem: "text follows the quote that ends a cell: " + shown("\""+string(value)+"\""+string(firstLine(rest))),
				fix:     "write \"\" for a quote within the cell, or --quote none if quotes have no meaning in this file",
			}
		}
		return cell{text: value, kind: quoted}, rest, nil
	}
}

// trim returns a text without blanks around it: spaces, tabs and no-break spaces.
func trim(text []byte) []byte {
	for len(text) > 0 && (text[0] == ' ' || text[0] == '\t') {
		text = text[1:]
	}
	for len(text) > 0 && (text[len(text)-1] == ' ' || text[len(text)-1] == '\t') {
		text = text[:len(text)-1]
	}
	const noBreak = "\u00a0"
	if bytes.HasPrefix(text, []byte(noBreak)) || bytes.HasSuffix(text, []byte(noBreak)) {
		return trim(bytes.TrimSuffix(bytes.TrimPrefix(text, []byte(noBreak)), []byte(noBreak)))
	}
	return text
}

// wholeRows is cutter.records for tables. It agrees with row on where rows end, and looks only at quotes and line ends.
// If a quote is still open after maxOpen bytes, its line counts as a row, which is bad.
func (d dialect) wholeRows(text []byte, maxOpen int) int {
	text = bytes.TrimSuffix(text, []byte{'\r'}) // an LF may follow
	whole := 0
	for at := 0; ; {
		quote := bytes.IndexByte(text[at:], '"')
		if quote < 0 || !d.quotes {
			quote = len(text) - at
		}
		quote += at
		for i := quote; i > at; i-- {
			if isLineEnd(text[i-1]) {
				whole = i
				break
			}
		}
		if quote == len(text) {
			return whole
		}
		at = quote + 1
		if before := bytes.TrimRight(text[whole:quote], " "); len(before) > 0 && !d.endsCell(before[len(before)-1]) {
			continue // the quote stands within a cell
		}
		_, after, wrong := d.quotedCell(text[at:])
		if wrong == nil {
			at = len(text) - len(after)
			continue
		}
		after = afterLine(text[whole:])
		if wrong.open && len(text)-whole < maxOpen || len(after) == 0 {
			return whole // the row may go on behind the text
		}
		whole = len(text) - len(after)
		at = whole
	}
}
