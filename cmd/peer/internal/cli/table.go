package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// Table prints rows in aligned columns.
type Table struct {
	titles []string
	right  []bool // columns with numbers, which are aligned to the right
	Rows   [][]string
	widths []int // of the columns, once Write was called
}

// NewTable returns a table with these columns. A column whose title ends with a tab is aligned to the
// right.
func NewTable(titles ...string) *Table {
	t := &Table{right: make([]bool, len(titles))}
	for i, title := range titles {
		name, right := strings.CutSuffix(title, "\t")
		t.titles = append(t.titles, name)
		t.right[i] = right
	}
	return t
}

// Row adds a row. cells has a value for each column; more of them are ignored.
func (t *Table) Row(cells ...any) {
	row := make([]string, len(t.titles))
	for i := range row {
		row[i] = Visible(fmt.Sprint(cells[i]))
	}
	t.Rows = append(t.Rows, row)
}

// OmitEmpty removes the column with a title if no row has a value in it. Otherwise it puts "-" into the empty cells.
// Call it after the last Row.
func (t *Table) OmitEmpty(title string) {
	at := slices.Index(t.titles, title)
	used := slices.ContainsFunc(t.Rows, func(row []string) bool { return row[at] != "" })
	for i, row := range t.Rows {
		if used {
			row[at] = cmp.Or(row[at], "-")
		} else {
			t.Rows[i] = slices.Delete(row, at, at+1)
		}
	}
	if !used {
		t.titles, t.right = slices.Delete(t.titles, at, at+1), slices.Delete(t.right, at, at+1)
	}
}

// Write prints the table to w, with the titles in bold if that is a terminal.
func (t *Table) Write(c *Console, w io.Writer) {
	t.widths = make([]int, len(t.titles))
	for _, row := range append([][]string{t.titles}, t.Rows...) {
		for i, cell := range row {
			t.widths[i] = max(t.widths[i], utf8.RuneCountInString(cell))
		}
	}
	fmt.Fprintln(w, c.Style(w, bold, t.line(t.widths, t.titles)))
	t.WriteRows(w)
}

// WriteRows prints the rows alone, in the widths of the last call of Write.
func (t *Table) WriteRows(w io.Writer) {
	for _, row := range t.Rows {
		fmt.Fprintln(w, t.line(t.widths, row))
	}
}

// line returns a row with each cell padded to the width of its column.
func (t *Table) line(widths []int, row []string) string {
	var b strings.Builder
	for i, cell := range row {
		if i > 0 {
			b.WriteString("  ")
		}
		pad := strings.Repeat(" ", max(0, widths[i]-utf8.RuneCountInString(cell)))
		if t.right[i] {
			b.WriteString(pad + cell)
		} else {
			b.WriteString(cell + pad)
		}
	}
	return strings.TrimRight(b.String(), " ")
}

// Optional returns v for a cell of a table, or "" if v is zero.
func Optional[T comparable](v T) any {
	var zero T
	if v == zero {
		return ""
	}
	return v
}

// Fields prints one line with a name and a value for each pair, with the values aligned. Pairs with an
// empty value are left out.
func Fields(w io.Writer, pairs ...any) {
	width := 0
	for i := 0; i < len(pairs); i += 2 {
		width = max(width, len(pairs[i].(string)))
	}
	for i := 0; i < len(pairs); i += 2 {
		if value := fmt.Sprint(pairs[i+1]); value != "" {
			fmt.Fprintf(w, "%-*s  %s\n", width, pairs[i], visibleLines(value))
		}
	}
}
