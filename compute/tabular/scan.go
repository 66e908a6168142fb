package tabular

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// scan is what one pass over all rows of a file tells about it.
type scan struct {
	layout
	Hash        [32]byte // SHA-256 of the file
	Compression string   `json:",omitempty"`
	Encoding    string
	Mark        bool    `json:",omitempty"` // the text begins with a byte-order mark
	Rows        int64   // without the header, and without those that have no value
	Empty       int64   // rows without any value
	Void        int64   `json:",omitempty"` // the line of the first of these that has a cell for each column, and so may be a row of nulls
	Columns     []facts // one for each name
	Why         string  // what decided the separator
	Totals      []int64 `json:",omitempty"` // lines of the rows of totals that are left out, in order
	Notes       []Error `json:",omitempty"` // about lines that may be something else than they are taken for; without File

	foreign bool
	size    int64          // how many bytes of the file were read; 0 is all
	index   map[string]int // of Names, while those of JSON are found
	titles  []string       // the names of the columns in the table, if they depend on other files
	hints   totalHints
	repeats int64    // line of a row that repeats the header
	marked  int64    // line of a row that begins with a byte-order mark
	gaps    []gapRow // rows that follow an empty one
	first   *gapRow  // the first row
}

// gapRow is a row that follows an empty one, where a second table may begin. It is looked at again when all rows are known.
type gapRow struct {
	line  int64
	cells []string
}

// keep copies a row.
func (g *gapRow) keep(line int64, cells []cell) {
	g.line, g.cells = line, g.cells[:0]
	for _, c := range cells {
		g.cells = append(g.cells, string(c.text))
	}
}

// maxGaps is how many of them are kept.
const maxGaps = 64

// piece is what a block of text adds to a scan.
type piece struct {
	names       []string
	columns     []facts
	rows, empty int64
	repeats     int64
	marked      int64
	void        int64
	gaps        []gapRow
	first       *gapRow // the first row of the block
	hints       totalHints
	endsEmpty   bool
}

// scanFile reads a file, and proves what can be proven about its columns.
func scanFile(ctx context.Context, path, format string, o Options) (*scan, error) {
	s, header, err := scanRows(ctx, path, format, o, nil)
	if err != nil || s.Format != "csv" {
		return s, err
	}
	totals, err := s.findTotals(ctx, path, o)
	if err == nil && len(totals.lines) > 0 && o.Totals == "skip" {
		s, header, err = scanRows(ctx, path, format, o, totals.lines) // their cells must not decide a type
	}
	if err != nil {
		return nil, err
	}
	if err := s.check(path, header, o); err != nil {
		return nil, cmp.Or(totals.refusal(path, o), err)
	}
	s.Notes = append(s.Notes, totals.notes(o)...)
	s.noteRemarks(path, o)
	return s, totals.refusal(path, o)
}

// scanRows collects the facts of all rows but those that begin in some lines. It also returns the line of the header.
func scanRows(ctx context.Context, path, format string, o Options, without []int64) (*scan, []byte, error) {
	s, err := openSource(path, o)
	if err != nil {
		return nil, nil, err
	}
	defer s.Close()
	c, l, header, err := s.begin(format, o)
	if err != nil {
		return nil, nil, s.explain(err)
	}
	out := &scan{layout: l, Compression: s.compression, Encoding: s.encoding, Mark: s.utf8Mark || s.encoding == "UTF-16", Why: l.why, foreign: s.foreign}
	out.Totals, out.Columns = without, make([]facts, len(l.Names))
	start := *out // the workers must not read what merge writes
	endsEmpty := false
	err = inParallel(ctx, c.next, func(b block) (*piece, error) {
		defer c.done(b)
		return examine(start.reader(path, o), b, header)
	}, func(p *piece) error {
		if endsEmpty && p.first != nil && len(out.gaps) < maxGaps {
			out.gaps = append(out.gaps, *p.first)
		}
		endsEmpty, out.first = p.endsEmpty, cmp.Or(out.first, p.first)
		return out.merge(p)
	})
	if err != nil {
		return nil, nil, s.explain(err)
	}
	if out.Hash, err = s.hash(); err != nil {
		return nil, nil, err
	}
	return out, header, nil
}

// noteEmptyRows tells Options.Note of the first row of a table that does not count because all its cells are empty.
func (t *Table) noteEmptyRows() {
	if n := slices.IndexFunc(t.scans, func(s *scan) bool { return s.Void > 0 }); n >= 0 && t.options.Note != nil {
		s := t.scans[n]
		t.options.Note(&Error{
			File: t.Files[n].Path, Line: s.Void,
			Problem: fmt.Sprintf("a row without any value does not count (the file has %s)", counted(s.Empty, "empty row")),
			Fix:     "JSON and Parquet can hold rows of nulls",
		})
	}
}

// sampleSize is how many bytes at the beginning of a text show how its rows are written.
const sampleSize = 1 << 20

// begin finds out how the rows of a text are written, and returns what cuts it into blocks, and the line of the header.
func (s *source) begin(format string, o Options) (*cutter, layout, []byte, error) {
	text := s.text
	if format != "csv" { // in a table, the line ends within quotes stay as they are
		text = &lineEnds{r: text}
	}
	sample, err := io.ReadAll(io.LimitReader(text, sampleSize))
	if err != nil {
		return nil, layout{}, nil, err
	}
	c := &cutter{r: io.MultiReader(bytes.NewReader(sample), text), size: cmp.Or(o.block, s.blockSize()), records: wholeLines}
	if len(sample) < sampleSize { // that is all, so no block is longer
		c.size = min(c.size, len(sample)+1)
	}
	switch {
	case format == "lines":
		return c, layout{Format: format, Names: []string{"line"}}, nil, nil
	case format == "jsonl" && isSpread(sample):
		c.r, c.records = &objectMarker{r: c.r}, wholeObjects
		return c, layout{Format: format, Spread: true}, nil, nil
	case format == "jsonl":
		return c, layout{Format: format}, nil, nil
	}
	if end := bytes.LastIndexAny(sample, "\r\n"); len(sample) == sampleSize && end >= 0 {
		sample = sample[:end+1]
	}
	l, err := findLayout(sample, o)
	d, maxOpen := l.dialect(), math.MaxInt
	if o.Bad != nil {
		maxOpen = maxRecord / 2
	}
	c.records = func(text []byte) int { return d.wholeRows(text, maxOpen) }
	rest := sample
	for range max(l.Header-1, l.Skip) {
		rest = afterLine(rest)
	}
	c.above = len(sample) - len(rest)
	if l.Header == 0 {
		return c, l, nil, err
	}
	return c, l, firstLine(rest), err
}

// reader returns a reader for rows of the file.
func (s *scan) reader(path string, o Options) *rowReader {
	r := &rowReader{layout: s.layout, path: path, foreign: s.foreign, null: o.Null, totals: s.Totals}
	if s.Format == "jsonl" {
		r.cells = []cell{} // an object without members is a row
		if o.Bad != nil {
			r.mustBeOnce = func(name string) bool { return o.Use == nil || o.Use(name, r.index[name]).Any() }
		}
		for _, name := range s.Names {
			r.addName(name)
		}
	} else {
		r.names = s.Names
	}
	if o.Bad != nil {
		r.bad = func([]byte) {} // they are set aside when the rows are written
	}
	return r
}

// examine collects the facts of a block.
func examine(r *rowReader, b block, header []byte) (*piece, error) {
	p := &piece{columns: make([]facts, len(r.names))}
	err := r.read(b, func(line int64, raw []byte, cells []cell) error {
		if cells == nil {
			p.empty++
			p.endsEmpty = true
			return nil
		}
		p.rows++
		if r.Format == "csv" {
			if p.first == nil || p.endsEmpty && len(p.gaps) < maxGaps {
				var g gapRow
				g.keep(line, cells)
				if p.first == nil {
					p.first = &g
				}
				if p.endsEmpty {
					p.gaps = append(p.gaps, g)
				}
			}
			text, marked := bytes.CutPrefix(raw, []byte("\ufeff"))
			if marked && p.marked == 0 {
				p.marked = line
			}
			if p.repeats == 0 && len(header) > 0 && r.repeatsHeader(text, header, cells) {
				p.repeats = line
			}
			p.hints.add(line, raw, cells)
		}
		p.endsEmpty = false
		switch r.Format {
		case "csv":
			for i, c := range cells {
				p.columns[i].add(c, line)
			}
		case "jsonl":
			p.columns = append(p.columns, make([]facts, len(r.names)-len(p.columns))...)
			r.addFacts(p.columns, line)
		}
		return nil
	})
	p.hints.detach()
	p.names, p.void = r.names, r.void
	return p, err
}

// merge adds the next piece.
func (s *scan) merge(p *piece) error {
	s.Rows += p.rows
	s.hints.merge(&p.hints)
	s.Empty += p.empty
	s.Void = cmp.Or(s.Void, p.void)
	s.repeats, s.marked = cmp.Or(s.repeats, p.repeats), cmp.Or(s.marked, p.marked)
	s.gaps = append(s.gaps, p.gaps[:min(len(p.gaps), max(0, maxGaps-len(s.gaps)))]...)
	if s.Format != "jsonl" {
		if s.Columns == nil {
			s.Columns = make([]facts, len(s.Names))
		}
		for i := range p.columns {
			s.Columns[i].merge(&p.columns[i])
		}
		return nil
	}
	if s.index == nil {
		s.index = make(map[string]int)
		for i, name := range s.Names {
			s.index[name] = i
		}
	}
	for i, name := range p.names {
		at, known := s.index[name]
		if !known {
			if len(s.Names) == maxColumns {
				return &Error{Problem: fmt.Sprintf("the objects have more than %d different names; a table may have as many columns", maxColumns), Fix: "--format lines reads each object as a text"}
			}
			at = len(s.Names)
			s.index[name] = at
			s.Names = append(s.Names, name)
			s.Columns = append(s.Columns, facts{})
		}
		if i < len(p.columns) {
			s.Columns[at].merge(&p.columns[i])
		}
	}
	return nil
}

// check looks for what only all rows together show: a header that is none, and a second table.
func (s *scan) check(path string, header []byte, o Options) error {
	if s.unclear != nil {
		s.unclear.File = path
		return s.unclear
	}
	if s.Header > 0 && s.repeats > 0 {
		return &Error{File: path, Line: s.repeats, Problem: fmt.Sprintf("the header of line %d stands here again, so there are two tables in one file", s.Header), Fix: "make it two files, or remove the line"}
	}
	aside := o
	aside.Bad = func([]byte) error { return nil } // take the type of most cells
	types := make([]verdict, len(s.Columns))
	for i := range s.Columns {
		types[i] = s.Columns[i].decide(aside)
	}
	if err := s.checkGaps(path, types); err != nil {
		return err
	}
	if s.Header == 0 || o.Header != "" {
		return nil
	}
	return s.checkHeader(path, header, types, o)
}

// looksTyped reports whether a cell is a number, a date, a time, or true or false.
func looksTyped(c cell) bool {
	n := parseNumber(c.text)
	_, isDate := parseDate(c.text)
	_, isTime := parseTime(c.text)
	return n.certain() && !n.infinite || n.code && !n.exponent || isDate || isTime || isBool(c)
}

// looksLike is looksTyped for a cell above a column of a type. Dates and times above numbers are names, as in a timetable.
func looksLike(c cell, t Type) bool {
	_, isDate := parseDate(c.text)
	_, isTime := parseTime(c.text)
	return looksTyped(c) && (kindOf(t) != kindNumber || !isDate && !isTime)
}

// checkGaps looks for a second header below an empty row: texts in all columns that otherwise have numbers or dates.
func (s *scan) checkGaps(path string, types []verdict) error {
	for _, g := range s.gaps {
		words, others := 0, 0
		for i, t := range types {
			if i < len(g.cells) && t.isTyped() {
				if g.cells[i] != "" && !looksTyped(cell{text: []byte(g.cells[i])}) {
					words++
				} else {
					others++
				}
			}
		}
		if words > 0 && others == 0 {
			return &Error{File: path, Line: g.line, Problem: fmt.Sprintf("a second table begins below an empty row: %s", shown(strings.Join(g.cells, " "))), Fix: "make it two files"}
		}
	}
	return nil
}
