package tabular

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
)

// tailRows is how many of the last rows of a file are kept, to see whether one of them may have totals.
const tailRows = 8

// totalHints is what the first pass over a CSV file notes about rows of totals. Only if there may be some, a second pass adds up the columns.
type totalHints struct {
	labelled bool // some row has a label such as "Total"
	rows     int
	tail     [tailRows]tailRow // row n is at n % tailRows
}

// tailRow is a row as it stands in its file.
type tailRow struct {
	line int64
	raw  []byte
}

// add notes a row. Its bytes must stay valid until detach.
func (h *totalHints) add(line int64, raw []byte, cells []cell) {
	h.tail[h.rows%tailRows] = tailRow{line, raw}
	h.rows++
	if !h.labelled {
		kind, _ := rowLabel(cells)
		h.labelled = kind != noLabel
	}
}

// detach copies the rows out of their block.
func (h *totalHints) detach() {
	for i := range h.tail {
		h.tail[i].raw = bytes.Clone(h.tail[i].raw)
	}
}

// merge adds the hints of the next block.
func (h *totalHints) merge(next *totalHints) {
	h.labelled = h.labelled || next.labelled
	for n := max(0, next.rows-tailRows); n < next.rows; n++ {
		h.tail[h.rows%tailRows] = next.tail[n%tailRows]
		h.rows++
	}
}

// last returns the line of the last row that has an amount, and whether that may have totals without saying so: it lacks
// its key, or has an amount as large as those of the rows before it together.
func (h *totalHints) last(r *rowReader) (line int64, suspect bool) {
	sums := make([]sum, len(r.names))
	for n := max(0, h.rows-tailRows); n < h.rows; n++ {
		cells, _, _ := r.row(h.tail[n%tailRows].raw)
		amounts, large := 0, false
		for i, c := range cells {
			if a := amountOf(c.text); a.digits > 0 {
				amounts++
				for way, v := range a.value {
					large = large || sums[i].used > 1 && math.Abs(v) >= 0.99*math.Abs(sums[i].value[way])
				}
				sums[i].add(a)
			}
		}
		if amounts > 0 {
			line, suspect = h.tail[n%tailRows].line, large || len(cells[0].text) == 0 || amounts == filled(cells) && amounts < len(cells)
		}
	}
	return line, suspect
}

// totalRows are the rows of a file that hold the sums of other rows.
type totalRows struct {
	lines   []int64
	first   totalRow
	unclear totalRow // a row with a label that is neither proven to have totals, nor counted by a later row of totals
	// possible is a row that counts, though it may have totals: its sums may be chance, or --text hides it.
	possible totalRow
	// unequal is a last row of totals that does not have the sums of the rows. If these are a multiple of its amounts, times says which.
	unequal totalRow
	times   int
}

// totalRow describes a row for a message.
type totalRow struct {
	line   int64
	text   string
	column string // of its label, if --text makes it a row like others
	last   bool
	hidden bool // it counts only because of --text
}

// findTotals returns the rows of totals of a CSV file.
func (s *scan) findTotals(ctx context.Context, path string, o Options) (totalRows, error) {
	last, suspect := s.hints.last(s.reader(path, o))
	if o.Totals == "count" || s.Rows < 2 || !suspect && !s.hints.labelled {
		return totalRows{}, nil
	}
	find := func(text []string) (totalRows, error) {
		a := newAdder(columnNames(s), text, false)
		err := s.addUp(ctx, path, o, a, last)
		if err == nil && a.weak > 0 && !a.sure {
			a = newAdder(columnNames(s), text, true)
			err = s.addUp(ctx, path, o, a, last)
		}
		a.checkHeading()
		slices.Sort(a.found.lines)
		return a.found, err
	}
	found, err := find(o.textColumns())
	if err != nil || len(o.textColumns()) == 0 {
		return found, err
	}
	// --text may say that "Total" is a name. It may also be meant for codes, or for amounts that the query casts.
	all, err := find(nil)
	switch {
	case len(all.lines) <= len(found.lines):
		found.possible = cmp.Or(found.possible, all.possible)
	case o.Totals == "skip":
		found = all
	default:
		found.possible = all.first
		found.possible.hidden = true
	}
	return found, err
}

// addUp gives an adder all rows in their order. last is the line of the last row that has an amount.
func (s *scan) addUp(ctx context.Context, path string, o Options, a *adder, last int64) error {
	src, err := openSource(path, o)
	if err != nil {
		return err
	}
	defer src.Close()
	c, _, _, err := src.begin(s.Format, o)
	if err != nil {
		return src.explain(err)
	}
	r := s.reader(path, o)
	err = inParallel(ctx, c.next, func(b block) (block, error) { return b, nil }, func(b block) error {
		defer c.done(b)
		return r.read(b, func(line int64, _ []byte, cells []cell) error {
			if cells != nil {
				a.take(line, cells, line == last)
			}
			return nil
		})
	})
	if err != nil {
		return src.explain(err)
	}
	return nil
}

// refusal returns the error for a file with these rows, or nil if there are none or an option settles them.
func (t totalRows) refusal(path string, o Options) error {
	switch {
	case t.times > 0:
		return &Error{
			File: path, Line: t.unequal.line,
			Problem: fmt.Sprintf("the rows add up to %d times the totals in this row, so some of them are subtotals without a label, as in a pivot table: %s", t.times, shown(t.unequal.text)),
			Fix:     "save the table without subtotals; or --totals count to take all rows, and leave out those of totals by `where`",
		}
	case len(t.lines) == 0, o.Totals == "skip" && t.unclear.line == 0:
		return nil
	case o.Totals == "skip":
		return &Error{
			File: path, Line: t.unclear.line,
			Problem: "the file has rows of totals, and this row looks like one but does not have the sums of other rows: " + shown(t.unclear.text),
			Fix:     "remove the line if it has totals; or --totals count to take all rows, and leave out those of totals by `where`",
		}
	}
	e := &Error{File: path, Line: t.first.line, Column: t.first.column, Fix: "--totals skip to leave out rows of totals, --totals count if they are rows like others"}
	which := "the row"
	if t.first.last {
		which = "the last row"
	}
	e.Problem = fmt.Sprintf("%s seems to have totals, which would count twice: %s", which, shown(t.first.text))
	if len(t.lines) > 1 {
		e.Problem += fmt.Sprintf("; the file has %d such rows", len(t.lines))
	}
	if t.first.column != "" && len(t.lines) == 1 {
		e.Fix += fmt.Sprintf(" (--text %s says so too)", t.first.column)
	}
	return e
}

// notes returns what the user should know of a file that is not refused.
func (t totalRows) notes(o Options) []Error {
	var notes []Error
	if row := t.possible; row.line > 0 {
		fix := "leave it out by `where` if it has totals; --totals count if it is a row like others"
		if row.hidden {
			fix = "--totals skip to leave it out, --totals count if it is a row like others"
		}
		notes = append(notes, Error{Line: row.line, Problem: "this row counts, but it may have the totals of other rows: " + shown(row.text), Fix: fix})
	}
	if row := t.unequal; row.line > 0 && o.Totals == "skip" {
		notes = append(notes, Error{
			Line: row.line, Problem: "this row of totals is left out, but the other rows do not add up to it: " + shown(row.text),
			Fix: "see whether rows are missing, or have subtotals",
		})
	}
	return notes
}

// joined returns the cells of a row for a message.
func joined(cells []cell) string {
	return strings.TrimSpace(strings.Join(names(cells[:min(len(cells), 30)]), " "))
}
