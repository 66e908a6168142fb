package tabular

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/snappy"
)

// Write returns a Parquet file for each file of the table, with its columns in their order and with their types.
// It writes those that are not in the cache yet. A Parquet file is returned as it is, unless it differs from the table in a column
// that the query uses: see [Options.Only].
func (t *Table) Write(ctx context.Context, cache string) ([]string, error) {
	if t.pieces != nil {
		return t.writePieces(ctx, cache)
	}
	var paths []string
	wrote := false
	for i := range t.Files {
		if t.Files[i].Format == "parquet" {
			path, made, err := t.joinedFile(ctx, i, cache)
			if err != nil {
				return nil, err
			}
			paths, wrote = append(paths, path), wrote || made
			continue
		}
		name := t.cachedName(i, cache)
		if t.options.Bad == nil {
			if _, err := os.Stat(name); err == nil {
				touch(name)
				paths = append(paths, name)
				continue
			}
		} else {
			name = strings.TrimSuffix(name, ".parquet") + ".part.parquet"
		}
		if err := writeWhole(name, func(w io.Writer) error { return t.convert(ctx, i, w) }); err != nil {
			return nil, err
		}
		paths, wrote = append(paths, name), true
	}
	if wrote {
		prune(cache, maxKept)
	}
	return paths, nil
}

// Check returns an error for the first cell that does not fit a type of Options.Types. Write does so too, and Open does not.
func (t *Table) Check(ctx context.Context) error {
	if len(t.options.Types) == 0 {
		return nil
	}
	for i := range t.scans {
		if err := t.convert(ctx, i, io.Discard); err != nil {
			return err
		}
	}
	return nil
}

// conversionVersion changes when a cell becomes another value than before, so that no typed copy in the cache is used again.
const conversionVersion = "parquet 2"

// cachedName returns the path of the Parquet file that becomes of a text file.
func (t *Table) cachedName(file int, cache string) string {
	return filepath.Join(cache, keyOf(t.scans[file].Hash, t.options.fingerprint(t.Files[file].Format)+t.schemaText(file))+".parquet")
}

// schemaText returns what decides the Parquet file that becomes of a file.
func (t *Table) schemaText(file int) string {
	var b strings.Builder
	b.WriteString(conversionVersion)
	for _, c := range t.Columns {
		fmt.Fprintf(&b, "\n%q %#v %d", c.Name, c.typeIn(file), c.sources[file])
	}
	return b.String()
}

// schema is the root of a Parquet schema. Unlike parquet.Group it keeps the order of its columns.
type schema struct {
	parquet.Group
	columns []Column
}

// field is a column of a schema.
type field struct {
	parquet.Node
	name string
}

// Name implements parquet.Field.
func (f field) Name() string { return f.name }

// Value implements parquet.Field. It is for rows that are Go values, and ours are not.
func (f field) Value(base reflect.Value) reflect.Value { return base.MapIndex(reflect.ValueOf(f.name)) }

// Fields implements parquet.Node.
func (s schema) Fields() []parquet.Field {
	var fields []parquet.Field
	for _, c := range s.columns {
		fields = append(fields, field{s.Group[c.Name], c.Name})
	}
	return fields
}

// convert writes a file of the table as Parquet.
func (t *Table) convert(ctx context.Context, file int, w io.Writer) error {
	root := schema{Group: parquet.Group{}, columns: t.Columns}
	for _, c := range t.Columns {
		root.Group[c.Name] = parquet.Optional(c.Type.node())
	}
	out := parquet.NewWriter(w, parquet.NewSchema("table", root), parquet.Compression(&snappy.Codec{}), parquet.PageBufferSize(256<<10))
	was := t.scans[file]
	s, err := openSource(t.Files[file].Path, t.options.upTo(was.size))
	if err != nil {
		return err
	}
	defer s.Close()
	c, _, _, err := s.begin(was.Format, t.options)
	if err != nil {
		return s.explain(err)
	}
	groups := sync.Pool{New: func() any { return out.BeginRowGroup() }}
	err = inParallel(ctx, c.next, func(b block) (*rowGroup, error) {
		defer c.done(b)
		g := &rowGroup{table: t, file: file, out: groups.Get().(*parquet.ConcurrentRowGroupWriter)}
		return g, g.fill(was.reader(t.Files[file].Path, t.options), b)
	}, func(g *rowGroup) error {
		for _, row := range g.bad {
			if err := t.options.Bad(row); err != nil {
				return err
			}
		}
		if g.rows == 0 {
			return nil
		}
		_, err := g.out.Commit()
		groups.Put(g.out)
		return err
	})
	if err != nil {
		return s.explain(err)
	}
	if sum, err := s.hash(); err != nil || sum != was.Hash {
		return errors.Join(err, &Error{File: t.Files[file].Path, Problem: "the file was changed while it was read", Fix: "ask again once nobody writes to it"})
	}
	return out.Close()
}

// rowGroup takes the rows of a block.
type rowGroup struct {
	table *Table
	file  int
	out   *parquet.ConcurrentRowGroupWriter
	rows  int
	bad   [][]byte
}

// batch is how many cells are handed to Parquet at a time, in whole rows.
const batch = 64 << 10

// fill converts the rows of a block.
func (g *rowGroup) fill(r *rowReader, b block) error {
	r.fixed = true
	if r.bad != nil {
		r.bad = func(row []byte) { g.bad = append(g.bad, bytes.Clone(row)) }
	}
	columns := g.table.Columns
	values := make([][]parquet.Value, len(columns))
	row := make([]parquet.Value, len(columns))
	rows := max(1, batch/len(columns)) // at a time
	types := make([]Type, len(columns))
	for i := range columns {
		types[i] = columns[i].typeIn(g.file)
	}
	flush := func() error {
		for i, w := range g.out.ColumnWriters() {
			if _, err := w.WriteRowValues(values[i]); err != nil {
				return err
			}
			values[i] = values[i][:0]
		}
		return nil
	}
	err := r.read(b, func(line int64, raw []byte, cells []cell) error {
		if cells == nil {
			return nil
		}
		for i := range columns {
			var c cell
			if at := columns[i].sources[g.file]; at >= 0 && at < len(cells) {
				c = cells[at]
			}
			v, ok := types[i].value(c, r.Format == "lines")
			if ok && (r.bad != nil || types[i].given) {
				ok = types[i].fits(c) // otherwise that is proven
			}
			if !ok && r.bad != nil {
				r.bad(raw)
				return nil
			}
			if !ok {
				return columns[i].misfit(r.path, line, c.text)
			}
			row[i] = v
		}
		for i, v := range row {
			level := 1
			if v.IsNull() {
				level = 0
			}
			values[i] = append(values[i], v.Level(0, level, i))
		}
		if g.rows++; g.rows%rows == 0 {
			return flush()
		}
		return nil
	})
	if err != nil || g.rows == 0 {
		return err
	}
	if err := flush(); err != nil {
		return err
	}
	return g.out.Flush()
}
