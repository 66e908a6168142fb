package tabular

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// noteRemarks adds a note about the first row that may be a title or a footer. It looks at the first row, at the last ones, and at
// those below an empty row. Such a row counts all the same, since it may be data with missing cells.
func (s *scan) noteRemarks(path string, o Options) {
	if o.Totals == "count" || s.first == nil {
		return
	}
	if s.marked > 0 {
		s.Notes = append(s.Notes, Error{Line: s.marked, Problem: "this row begins with a byte-order mark, so a second file may begin here", Fix: "name the files by a pattern, and do not join them into one"})
	}
	rows, r := append([]gapRow{*s.first}, s.gaps...), s.reader(path, o)
	for n := max(0, s.hints.rows-tailRows); n < s.hints.rows; n++ {
		row := s.hints.tail[n%tailRows]
		cells, _, _ := r.row(row.raw)
		rows = append(rows, gapRow{row.line, names(cells)})
	}
	for n, row := range rows {
		if s.isRemark(row.cells, n > 0 && n <= len(s.gaps)) {
			s.Notes = append(s.Notes, Error{
				Line: row.line, Problem: "this row may be a title or a footer, and is read as data: " + shown(strings.Join(row.cells, "")),
				Fix: "remove the line, or leave it out by `where`; --totals count if it is a row like others",
			})
			return
		}
	}
}

// isRemark reports whether a row has nothing but a text in its first cell, and something else sets it apart from the other rows.
func (s *scan) isRemark(cells []string, afterGap bool) bool {
	if len(cells) == 0 || cells[0] == "" || slices.ContainsFunc(cells[1:], func(c string) bool { return c != "" }) {
		return false
	}
	text, f := []byte(cells[0]), &s.Columns[0]
	if looksTyped(cell{text: text}) || lookOf(text, new(map[string]look)) != likeText && !isRowCount(cells[0]) {
		return false
	}
	values := max(f.Point, f.Comma, f.ISO, f.DMY, f.MDY, f.Times) + f.Codes
	if isRowCount(cells[0]) || 2*values > f.Cells && f.Cells-values-f.Missing <= tailRows && (len(cells) > 1 || f.Cells-values-f.Missing == 1) {
		return true
	}
	// In a column of words it takes another column that most rows fill.
	full := slices.ContainsFunc(s.Columns[1:], func(other facts) bool { return 2*other.Cells > s.Rows && s.Rows-other.Cells <= tailRows })
	return full && (afterGap || bytes.Contains(text, []byte(": ")) || bytes.IndexAny(text, "#*©") == 0)
}

// isRowCount reports whether a text is what database programs print below a result, such as "(2 rows)" or "2 rows selected.".
func isRowCount(text string) bool {
	words := strings.Fields(strings.Trim(text, "()."))
	return len(words) > 1 && countDigits([]byte(words[0])) == len(words[0]) && strings.TrimSuffix(words[1], "s") == "row" && (text[0] == '(' || len(words) > 2)
}

// noteUnclearRows tells Options.Note the notes of the first file that has some, and how many other files do.
func (t *Table) noteUnclearRows() {
	var files []int
	for n, s := range t.scans {
		if len(s.Notes) > 0 {
			files = append(files, n)
		}
	}
	if len(files) == 0 || t.options.Note == nil {
		return
	}
	for _, note := range t.scans[files[0]].Notes {
		if note.File = t.Files[files[0]].Path; len(files) > 1 {
			note.Problem += fmt.Sprintf("; there are unclear lines in %s, such as %s", counted(int64(len(files)-1), "more file"), t.Files[files[1]].Path)
		}
		t.options.Note(&note)
	}
}
