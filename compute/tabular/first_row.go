package tabular

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// isTyped reports whether most cells of a column are numbers, dates, times, or true and false.
func (v verdict) isTyped() bool { return v.Type.Name != text || v.doubt != nil }

// oneColumnFix is the remedy if mayBeOneColumn holds.
const oneColumnFix = "--separator none if the file has one column, whose numbers have commas"

// mayBeOneColumn reports whether the header may be a number such as 1,5, and the title above it the name of the only column.
func (l layout) mayBeOneColumn() bool {
	n := parseNumber([]byte(strings.Join(l.Names, ",")))
	return l.Titles > 0 && l.Separator == "," && (n.point || n.comma)
}

// checkHeader returns an error if the line that was taken for the header reads like a row. If it only may be one, the scan gets a note.
func (s *scan) checkHeader(path string, header []byte, types []verdict, o Options) error {
	asRow := Error{
		Line: s.Header, Problem: "the first row reads like those below it: " + shown(string(header)),
		Fix: fmt.Sprintf("--header none if it is a row, --header %d if it has the names of the columns", s.Header),
	}
	cells, _, _ := s.dialect().row(header, nil)
	found := s.compareHeader(cells, types, o.Null)
	if s.mayBeOneColumn() {
		asRow.Fix = oneColumnFix + "; or else " + asRow.Fix
		if s.Rows == 0 {
			found = fullProof
		}
	}
	switch {
	case found == fullProof:
		asRow.File = path
		return &asRow
	case s.Rows > 0 && s.Titles > 0 && len(s.Names) > 1 && !slices.ContainsFunc(types, verdict.isTyped):
		return &Error{File: path, Line: s.Header, Problem: "there is text above this line, and all columns are text, so it does not show which line has their names", Fix: fmt.Sprintf("--header %d if it is this one", s.Header)}
	case found != noProof:
		asRow.Problem = "this line gives the columns their names, but it may be a row: " + shown(string(header))
		s.Notes = append(s.Notes, asRow)
	}
	return nil
}

// compareHeader says how sure it is that the cells of the header are a row like those below it.
func (s *scan) compareHeader(cells []cell, types []verdict, null []string) proof {
	var (
		typed, values, dates int // typed columns, those with a value in the header, and those where that is a date
		words, missing       int // typed columns with a word in the header, and with a word for a missing value
		similar              int // columns of text whose cells look like values, in the header too
	)
	for i, c := range cells[:min(len(cells), len(types))] {
		f := &s.Columns[i]
		if types[i].isTyped() {
			typed++
		}
		switch {
		case len(c.text) == 0 || f.Cells == 0:
		case !types[i].isTyped():
			if len(cells) == 1 && isNumberList(c.text) && s.first != nil && isNumberList([]byte(s.first.cells[0])) {
				return fullProof
			}
			if 2*(f.Point+f.Codes+f.Looks+f.Versions) > f.Cells && isDigit(c.text[0]) && (looksTyped(c) || lookOf(c.text, new(map[string]look)) != likeText) {
				similar++
			}
		case looksLike(c, types[i].Type):
			values++
			if f.ISO+f.DMY+f.MDY > 0 {
				dates++
			}
		case slices.Contains(null, string(c.text)), isMissing(c.text) && !isNameToo(c.text):
			missing++
		default:
			words++
		}
	}
	switch {
	case typed > 0 && words == 0 && (values > 0 || missing == 0):
		return fullProof
	case words == 0 && missing+similar > 0, dates > 0 && values > words:
		return faintProof
	}
	return noProof
}

// isNameToo reports whether a word for a missing value is also a usual name of a column. Na is sodium.
func isNameToo(word []byte) bool {
	return string(word) == "Na" || slices.Contains([]string{"unknown", "missing", "undefined", "tbd"}, strings.ToLower(string(word)))
}

// isNumberList reports whether a text is several numbers with blanks between them.
func isNumberList(text []byte) bool {
	fields := bytes.Fields(text)
	return len(fields) > 1 && !slices.ContainsFunc(fields, func(f []byte) bool {
		n := parseNumber(f)
		return !n.certain()
	})
}

// repeatsHeader reports whether a row is the header again: as it stands in the file, or with other quotes.
func (r *rowReader) repeatsHeader(raw, header []byte, cells []cell) bool {
	if bytes.HasPrefix(raw, header) && len(firstLine(raw)) == len(header) {
		return true
	}
	return len(cells) > 1 && slices.EqualFunc(cells, r.names, func(c cell, name string) bool { return string(c.text) == name })
}
