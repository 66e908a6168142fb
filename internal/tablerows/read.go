package tablerows

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
)

// Share is one of Of parts of a file, each with about the same number of its row groups.
type Share struct {
	Number int `json:"number"`
	Of     int `json:"of"`
}

// readBuffer is how many bytes of a column are read at once.
const readBuffer = 256 << 10

// Read emits the rows of a share of a Parquet file. first is the position of the file's first row.
func (l *Layout) Read(from io.ReaderAt, size, first int64, share Share, emit Emit) error {
	var r reader
	defer r.close()
	var file *parquet.File
	var assemble assembler
	err := guarded(func() (err error) {
		file, err = parquet.OpenFile(from, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(readBuffer))
		if err == nil {
			assemble, err = r.group(l.columns, file.Root())
		}
		return err
	})
	if err != nil {
		return err
	}
	groups := file.RowGroups()
	for i, g := range groups {
		if i*share.Of/len(groups) == share.Number {
			if err := l.readGroup(&r, g, assemble, first, emit); err != nil {
				return err
			}
		}
		first += g.NumRows()
	}
	return nil
}

func (l *Layout) readGroup(r *reader, g parquet.RowGroup, assemble assembler, first int64, emit Emit) error {
	if err := guarded(func() error { r.open(g); return nil }); err != nil {
		return err
	}
	for row := range g.NumRows() {
		l.row.SetZero()
		if err := guarded(func() error { return assemble(l.row) }); r.err != nil {
			return r.err
		} else if err != nil {
			return fmt.Errorf("row %d, %w", first+row, err)
		}
		if err := l.emit(first+row, emit); err != nil {
			return err
		}
	}
	return nil
}

// guarded turns a panic of the library, which a damaged file can cause, into an error.
func guarded(read func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("the Parquet file is damaged: %v", v)
		}
	}()
	return read()
}

// reader has the columns that are read.
type reader struct {
	leaves []*leaf
	err    error // the first one of any leaf; they all have only nulls after it
}

// leaf is a column that has no columns.
type leaf struct {
	index  int
	from   parquet.ColumnChunkValueReader
	buffer [256]parquet.Value
	ahead  []parquet.Value
}

// assembler reads the next value of a column into a zero value.
type assembler func(v reflect.Value) error

func (r *reader) open(g parquet.RowGroup) {
	r.close()
	for _, l := range r.leaves {
		l.from, l.ahead = parquet.NewColumnChunkValueReader(g.ColumnChunks()[l.index]), nil
	}
}

func (r *reader) close() {
	for _, l := range r.leaves {
		if l.from != nil {
			l.from.Close()
			l.from = nil
		}
	}
}

// peek returns the next value of a leaf, or at its end a null that begins a row.
func (r *reader) peek(l *leaf) parquet.Value {
	if len(l.ahead) == 0 && r.err == nil {
		n, err := l.from.ReadValues(l.buffer[:])
		if l.ahead = l.buffer[:n]; err != nil && !errors.Is(err, io.EOF) {
			r.err = err
		}
	}
	if len(l.ahead) == 0 {
		return parquet.Value{}
	}
	return l.ahead[0]
}

// take is like peek, and goes on. The value is valid until the next call of either.
func (r *reader) take(l *leaf) parquet.Value {
	v := r.peek(l)
	if len(l.ahead) > 0 {
		l.ahead = l.ahead[1:]
	} else if r.err == nil {
		r.err = errors.New("the Parquet file is damaged: a column has too few values")
	}
	return v
}

// absent reports whether the next value of some leaves is defined less deeply than a level, and passes it if so.
func (r *reader) absent(leaves []*leaf, level int) bool {
	if r.peek(leaves[0]).DefinitionLevel() >= level {
		return false
	}
	for _, l := range leaves {
		r.take(l)
	}
	return true
}

func (r *reader) group(columns []column, of *parquet.Column) (assembler, error) {
	var names []string
	for _, c := range of.Columns() {
		names = append(names, c.Name())
	}
	assemblers := make([]assembler, len(columns))
	for i, c := range columns {
		at := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, c.name) })
		if at < 0 {
			return nil, fmt.Errorf("there is no column %q, only %.500s: a tag such as `json:\"name\"` says which column a field has", c.name, strings.Join(names, ", "))
		}
		var err error
		if assemblers[i], err = r.field(c.typ, of.Columns()[at]); err != nil {
			return nil, fmt.Errorf("column %s: %w", c.name, err)
		}
	}
	return func(v reflect.Value) error {
		for i, c := range columns {
			if err := assemblers[i](v.FieldByIndex(c.index)); err != nil {
				return fmt.Errorf("column %s: %w", c.name, err)
			}
		}
		return nil
	}, nil
}

// field is like present for a column that may be null.
func (r *reader) field(t reflect.Type, c *parquet.Column) (assembler, error) {
	first, inner := len(r.leaves), t
	if t.Kind() == reflect.Pointer {
		inner = t.Elem()
	}
	assemble, err := r.present(inner, c)
	leaves := r.leaves[first:]
	return func(v reflect.Value) error {
		if r.absent(leaves, c.MaxDefinitionLevel()) {
			return nil
		}
		if inner != t {
			v.Set(reflect.New(inner))
			v = v.Elem()
		}
		return assemble(v)
	}, err
}

func (r *reader) present(t reflect.Type, c *parquet.Column) (assembler, error) {
	isList := len(c.Columns()) == 1 && c.Columns()[0].Repeated()
	switch kind := t.Kind(); {
	case c.Repeated():
		return nil, errors.New("it is a list of an old form")
	case c.Leaf():
		convert, err := converter(t, c.Type())
		l := &leaf{index: c.Index()}
		r.leaves = append(r.leaves, l)
		return func(v reflect.Value) error { return convert(r.take(l), v) }, err
	case isStruct(t) && !isList:
		return r.group(columnsOf(t), c)
	case isList && kind == reflect.Map && len(c.Columns()[0].Columns()) == 2:
		return r.entries(t, c.Columns()[0])
	case isList && (kind == reflect.Slice || kind == reflect.Array) && len(c.Columns()[0].Columns()) == 1:
		return r.elements(t, c.Columns()[0])
	}
	return nil, fmt.Errorf("it is a list, a map or a struct that does not fit into the type %s", t.Kind())
}

// repeat calls next for each element of a list.
func (r *reader) repeat(leaves []*leaf, repeated *parquet.Column, next func() error) error {
	for more := !r.absent(leaves, repeated.MaxDefinitionLevel()); more && r.err == nil; {
		if err := next(); err != nil {
			return err
		}
		more = r.peek(leaves[0]).RepetitionLevel() == repeated.MaxRepetitionLevel()
	}
	return nil
}

func (r *reader) elements(t reflect.Type, repeated *parquet.Column) (assembler, error) {
	first, sliceType := len(r.leaves), reflect.SliceOf(t.Elem())
	elem, err := r.field(t.Elem(), repeated.Columns()[0])
	leaves := r.leaves[first:]
	return func(v reflect.Value) error {
		list := reflect.New(sliceType).Elem()
		list.Set(reflect.MakeSlice(sliceType, 0, 0))
		err := r.repeat(leaves, repeated, func() error {
			list.Grow(1)
			list.SetLen(list.Len() + 1)
			return elem(list.Index(list.Len() - 1))
		})
		switch {
		case err != nil:
		case t.Kind() == reflect.Slice:
			v.Set(list)
		case list.Len() == t.Len():
			reflect.Copy(v, list)
		default:
			err = fmt.Errorf("a list of %d does not fit into an array of %d", list.Len(), t.Len())
		}
		return err
	}, err
}

func (r *reader) entries(t reflect.Type, repeated *parquet.Column) (assembler, error) {
	first := len(r.leaves)
	key, keyErr := r.field(t.Key(), repeated.Columns()[0])
	value, valueErr := r.field(t.Elem(), repeated.Columns()[1])
	leaves := r.leaves[first:]
	return func(m reflect.Value) error {
		m.Set(reflect.MakeMap(t))
		return r.repeat(leaves, repeated, func() error {
			k, v := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			err := errors.Join(key(k), value(v))
			m.SetMapIndex(k, v)
			return err
		})
	}, errors.Join(keyErr, valueErr)
}
