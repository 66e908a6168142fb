package tabular

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go/format"
)

// The engine takes the columns of a table from its first file, and rounds the values of other files to these types. So it never gets files
// that differ in a column that the query uses: such a file is replaced by a copy that has the columns of the table. That also holds for
// each task of a distributed query, whichever files it gets.

// parquetTable has the columns of the Parquet files of a table.
type parquetTable struct {
	files   [][]storedColumn
	columns []joinedColumn                       // as in Table.Columns
	samples map[[2]string][]format.SchemaElement // by the name and the type of a column: how some file describes it
}

// storedColumn is a column of a Parquet file.
type storedColumn struct {
	name    string
	kind    storedType
	allNull bool // it has no value, so its type says nothing
}

// joinedColumn is a column of a table of Parquet files.
type joinedColumn struct {
	storedColumn
	first   int    // the file whose type counted first
	theirs  string // the type there
	key     string // the name in lower case
	refusal *Error // why a query cannot use it; mostly nil
}

// span says where a column stands in the schema, and among the columns of a row group.
type span struct{ from, to, leaf, leaves int }

// spans returns the columns of a file.
func spans(m *format.FileMetaData) []span {
	var all []span
	end, _ := subtree(m.Schema, 0)
	for s := (span{to: 1}); s.to < end; {
		s.from, s.leaf = s.to, s.leaf+s.leaves
		s.to, s.leaves = subtree(m.Schema, s.from)
		all = append(all, s)
	}
	return all
}

// addParquet checks a Parquet file and adds it to the table.
func (t *Table) addParquet(path string) (err error) {
	m, _, err := describe(path)
	if err != nil {
		return err
	}
	defer damaged(path, &err)
	if t.parquet == nil {
		t.parquet = &parquetTable{samples: make(map[[2]string][]format.SchemaElement)}
	}
	p := t.parquet
	var columns []storedColumn
	repeats := make(map[string]int)
	for _, s := range spans(m) {
		elements := m.Schema[s.from:s.to]
		c := storedColumn{name: elements[0].Name, kind: typeOf(elements)}
		key := strings.ToLower(c.name)
		if repeats[key]++; repeats[key] > 1 { // as the engine calls it
			c.name = fmt.Sprintf("%s_%d", c.name, repeats[key]-1)
		}
		c.allNull = m.NumRows == 0 || c.kind.name == "NULL" || len(elements) == 1 && elements[0].RepetitionType.V == format.Optional &&
			!slices.ContainsFunc(m.RowGroups, func(g format.RowGroup) bool {
				return g.NumRows > 0 && g.Columns[s.leaf].MetaData.Statistics.NullCount != g.NumRows
			})
		if c.kind.family == intFamily && !c.kind.unsigned {
			c.kind.whole = digitsIn(m, s.leaf, c.kind.whole)
		}
		if sample := [2]string{strings.ToLower(c.name), c.kind.name}; p.samples[sample] == nil {
			p.samples[sample] = slices.Clone(elements)
		}
		columns = append(columns, c)
	}
	if n := len(p.files); n > 0 && slices.Equal(columns, p.files[n-1]) {
		columns = p.files[n-1] // many files need the memory of one
	}
	p.files = append(p.files, columns)
	t.Files = append(t.Files, File{Path: path, Format: "parquet", Rows: m.NumRows})
	return t.readDoubts(path, m)
}

// joinParquet decides the columns of a table of Parquet files: all that a file has, by their names. Files without rows count only if all are so.
func (t *Table) joinParquet() error {
	p := t.parquet
	hasRows := slices.ContainsFunc(t.Files, func(f File) bool { return f.Rows > 0 })
	index := make(map[string]int)
	for n, columns := range p.files {
		for _, c := range columns {
			key := strings.ToLower(c.name)
			switch i, known := index[key]; {
			case hasRows && t.Files[n].Rows == 0:
			case !known:
				index[key] = len(p.columns)
				p.columns = append(p.columns, joinedColumn{storedColumn: c, first: n, theirs: c.kind.name, key: key})
				t.Columns = append(t.Columns, Column{Name: c.name, Why: "the file says so"})
			case !c.allNull:
				t.widen(i, n, c)
			}
		}
	}
	if len(p.columns) == 0 {
		return &Error{File: t.Files[0].Path, Problem: "the Parquet file has no columns"}
	}
	for i := range p.columns {
		j, c := &p.columns[i], &t.Columns[i]
		if j.kind = j.kind.readable(); j.kind.wide && j.refusal == nil {
			j.refusal = &Error{File: t.Files[j.first].Path, Column: c.Name, Problem: fmt.Sprintf("%s has decimals of more than %d digits, which cannot be read", j.kind.name, widePrecision), Fix: "write them with fewer digits, or as text"}
		}
		c.Type, c.Doubt = Type{Name: j.kind.name, Scale: j.kind.scale}, j.refusal
		if j.kind.name != j.theirs {
			c.Why = fmt.Sprintf("%s has %s, and this type holds the values of all files", t.Files[j.first].Path, j.theirs)
		}
	}
	return nil
}

// widen gives a column of the table a type that also holds the values of a further file.
func (t *Table) widen(i, file int, c storedColumn) {
	j := &t.parquet.columns[i]
	switch kind, ok := commonType(j.kind, c.kind); {
	case j.allNull:
		j.kind, j.allNull, j.first, j.theirs = c.kind, false, file, c.kind.name
	case ok:
		j.kind = kind
	case j.refusal == nil:
		j.refusal = &Error{
			File: t.Files[file].Path, Column: j.name, Problem: fmt.Sprintf("it is %s here, and %s in %s", c.kind.name, j.theirs, t.Files[j.first].Path),
			Fix: "write both with one type; or select from each with a cast, and join them by `union all by name`",
		}
	}
}

// treatment says what becomes of a column of a file in its copy.
type treatment uint8

const (
	copiedAsIs treatment = iota // its pages are copied
	converted                   // its values get the type of the table
	allNulls                    // the file has no values for it
)

// origin says how a column of a copy is made.
type origin struct {
	way    treatment
	column int // of the file
}

// origins returns how a file gets the columns of the table, or nil if the engine can read the file as it is.
func (t *Table) origins(file int) ([]origin, error) {
	p := t.parquet
	own := p.files[file]
	index := make(map[string]int, len(own))
	for at, c := range own {
		index[strings.ToLower(c.name)] = at
	}
	byPlace := t.options.Only == nil || t.Files[file].Rows == 0
	differs := byPlace && len(own) != len(p.columns)
	all := make([]origin, len(p.columns))
	for i, j := range p.columns {
		used := t.options.Only == nil || t.options.Only[j.key]
		if used && j.refusal != nil && (t.options.Use == nil || t.options.Only != nil || t.options.Use(j.name, i).Any()) {
			return nil, j.refusal
		}
		at, has := index[j.key]
		switch {
		case has && own[at].kind.name == j.kind.name:
			all[i] = origin{copiedAsIs, at}
		case !has || own[at].allNull:
			all[i] = origin{way: allNulls}
		case used && j.refusal == nil:
			all[i] = origin{converted, at}
		default:
			all[i] = origin{copiedAsIs, at}
		}
		differs = differs || used && all[i].way != copiedAsIs || byPlace && (!has || at != i || own[at].name != j.name)
	}
	if !differs {
		return nil, nil
	}
	return all, nil
}

// joinedFile returns the path of a Parquet file of the table, or of a copy in the cache that has the columns of the table. wrote says that the
// copy is new.
func (t *Table) joinedFile(ctx context.Context, file int, cache string) (path string, wrote bool, err error) {
	path = t.Files[file].Path
	origins, err := t.origins(file)
	if origins == nil {
		return path, false, err
	}
	m, info, err := describe(path)
	if err != nil {
		return "", false, err
	}
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", false, err
	}
	key := fmt.Appendf(nil, "joined 1 %q %d %d %v", abs, info.Size(), info.ModTime().UnixNano(), origins)
	for _, j := range t.parquet.columns {
		key = fmt.Appendf(key, " %q %q", j.name, j.kind.name)
	}
	footer, err := footerOf(m)
	if err != nil {
		return "", false, err
	}
	name := filepath.Join(cache, keyOf(sha256.Sum256(footer), string(key))+".parquet")
	if _, err := os.Stat(name); err == nil {
		touch(name)
		return name, false, nil
	}
	return name, true, writeWhole(name, func(w io.Writer) error { return t.copyParquet(ctx, w, file, origins, m, info) })
}

// mixed returns the error for a table that has Parquet files and others.
func (t *Table) mixed() error {
	first := func(parquet bool) string {
		return t.Files[slices.IndexFunc(t.Files, func(f File) bool { return (f.Format == "parquet") == parquet })].Path
	}
	return &Error{
		File: first(false), Problem: fmt.Sprintf("some files of the table are Parquet, such as %s, and this one is not", first(true)),
		Fix: "name those of one kind, such as '*.parquet'; or select from each kind, and join them by `union all by name`",
	}
}
