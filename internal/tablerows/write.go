package tablerows

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"
)

// A row group ends at so many rows, as DuckDB's do, or at so many bytes of encoded rows. The writer has one group in memory.
const (
	groupRows  = 122_880
	groupBytes = 16 << 20
)

// Writer writes rows as a Parquet file. The same rows give the same bytes.
type Writer struct {
	layout *Layout
	file   *parquet.GenericWriter[any]
	shred  shredder
	leaves [][]parquet.Value // of the present row, for each column that has no columns
	row    []parquet.Row

	rows, bytes int // of the present group
}

// shredder adds the values of a field to the leaves. rep and def are the levels of repetition and definition so far, as in the paper on
// Dremel (Melnik and others, 2010).
type shredder func(v reflect.Value, rep, def int) error

// NewWriter returns a writer of rows.
func (l *Layout) NewWriter(to io.Writer) *Writer {
	w := &Writer{layout: l, row: make([]parquet.Row, 1)}
	var root parquet.Node
	root, w.shred = w.group(l.columns, 0)
	w.file = parquet.NewGenericWriter[any](to, parquet.NewSchema("row", root), parquet.Compression(&parquet.Snappy), parquet.CreatedBy("chorus", "1", ""))
	return w
}

// Write adds an encoded row. Its error names the column of a value that a table cannot hold.
func (w *Writer) Write(key, value []byte) error {
	l := w.layout
	if err := cmp.Or(l.keys.Decode(key, l.key), l.values.Decode(value, l.value)); err != nil {
		return err
	}
	if err := w.shred(l.row, 0, 0); err != nil {
		return fmt.Errorf("at key %.100q, %w", fmt.Sprint(l.key), err)
	}
	w.row[0] = w.row[0][:0]
	for i, values := range w.leaves {
		w.row[0], w.leaves[i] = append(w.row[0], values...), values[:0]
	}
	if _, err := w.file.WriteRows(w.row); err != nil {
		return err
	}
	if w.rows, w.bytes = w.rows+1, w.bytes+len(key)+len(value); w.rows < groupRows && w.bytes < groupBytes {
		return nil
	}
	w.rows, w.bytes = 0, 0
	return w.file.Flush()
}

// Close writes the end of the file.
func (w *Writer) Close() error { return w.file.Close() }

// ordered is a group whose fields are in the order of a struct. Those of parquet.Group are sorted by name.
type ordered struct {
	parquet.Group
	fields []parquet.Field
}

func (o ordered) Fields() []parquet.Field { return o.fields }

// group returns the schema and the shredder of a struct. depth is the number of lists around it.
func (w *Writer) group(columns []column, depth int) (parquet.Node, shredder) {
	o, shredders := ordered{Group: parquet.Group{}}, make([]shredder, len(columns))
	for i, c := range columns {
		o.Group[c.name], shredders[i] = w.field(c.typ, depth)
		o.fields = append(o.fields, parquet.Group{c.name: o.Group[c.name]}.Fields()...)
	}
	return o, func(v reflect.Value, rep, def int) error {
		for i, c := range columns {
			if err := shredders[i](v.FieldByIndex(c.index), rep, def); err != nil {
				return fmt.Errorf("column %s: %w", c.name, err)
			}
		}
		return nil
	}
}

// field is like present for a value that may be null.
func (w *Writer) field(t reflect.Type, depth int) (parquet.Node, shredder) {
	if !isNullable(t) {
		return w.present(t, depth)
	}
	first, inner := len(w.leaves), t
	if t.Kind() == reflect.Pointer {
		inner = t.Elem()
	}
	node, shred := w.present(inner, depth)
	end := len(w.leaves)
	return parquet.Optional(node), func(v reflect.Value, rep, def int) error {
		if v = reflect.Indirect(v); !v.IsValid() || inner == timeType && v.Interface().(time.Time).IsZero() || isNullable(inner) && v.IsZero() {
			w.nulls(first, end, rep, def)
			return nil
		}
		return shred(v, rep, def+1)
	}
}

func (w *Writer) nulls(first, end, rep, def int) {
	for leaf := first; leaf < end; leaf++ {
		w.leaves[leaf] = append(w.leaves[leaf], parquet.NullValue().Level(rep, def, leaf))
	}
}

// present returns the schema and the shredder of a value that is not null.
func (w *Writer) present(t reflect.Type, depth int) (parquet.Node, shredder) {
	first := len(w.leaves)
	switch kind := t.Kind(); {
	case isStruct(t):
		return w.group(columnsOf(t), depth)
	case kind == reflect.Map:
		keyNode, key := w.present(t.Key(), depth+1)
		valueNode, value := w.field(t.Elem(), depth+1)
		end := len(w.leaves)
		return parquet.Map(keyNode, valueNode), func(v reflect.Value, rep, def int) error {
			keys := v.MapKeys()
			slices.SortFunc(keys, compareKeys)
			return w.repeat(len(keys), first, end, rep, def, depth, func(i, rep int) error {
				if !keys[i].Equal(keys[i]) {
					return errors.New("a key of the map is NaN")
				}
				return cmp.Or(key(keys[i], rep, def+1), value(v.MapIndex(keys[i]), rep, def+1))
			})
		}
	case kind == reflect.Array || kind == reflect.Slice && !isBytes(t):
		node, elem := w.field(t.Elem(), depth+1)
		end := len(w.leaves)
		return parquet.List(node), func(v reflect.Value, rep, def int) error {
			return w.repeat(v.Len(), first, end, rep, def, depth, func(i, rep int) error { return elem(v.Index(i), rep, def+1) })
		}
	}
	w.leaves = append(w.leaves, nil)
	node, convert := scalar(t)
	return node, func(v reflect.Value, rep, def int) error {
		value, err := convert(v)
		w.leaves[first] = append(w.leaves[first], value.Level(rep, def, first))
		return err
	}
}

// repeat adds n elements of a list, which has the leaves from first to end.
func (w *Writer) repeat(n, first, end, rep, def, depth int, add func(i, rep int) error) error {
	if n == 0 {
		w.nulls(first, end, rep, def)
	}
	for i := range n {
		if err := add(i, rep); err != nil {
			return err
		}
		rep = depth + 1
	}
	return nil
}

func compareKeys(a, b reflect.Value) int {
	switch {
	case a.CanInt():
		return cmp.Compare(a.Int(), b.Int())
	case a.Kind() == reflect.String:
		return cmp.Compare(a.String(), b.String())
	}
	return cmp.Compare(fmt.Sprintf("%#v", a), fmt.Sprintf("%#v", b))
}

// scalar returns the schema of a single column, and what converts its values.
func scalar(t reflect.Type) (parquet.Node, func(reflect.Value) (parquet.Value, error)) {
	bits := 64
	if kind := t.Kind(); kind != reflect.Int && kind != reflect.Uint {
		bits = 8 * int(t.Size())
	}
	integer := func(n int64) parquet.Value {
		if bits < 64 {
			return parquet.Int32Value(int32(n))
		}
		return parquet.Int64Value(n)
	}
	switch zero := reflect.Zero(t); {
	case zero.CanInt():
		return parquet.Int(bits), func(v reflect.Value) (parquet.Value, error) { return integer(v.Int()), nil }
	case zero.CanUint():
		return parquet.Uint(bits), func(v reflect.Value) (parquet.Value, error) { return integer(int64(v.Uint())), nil }
	case t.Kind() == reflect.Float32:
		return parquet.Leaf(parquet.FloatType), func(v reflect.Value) (parquet.Value, error) { return parquet.FloatValue(float32(v.Float())), nil }
	case t.Kind() == reflect.Float64:
		return parquet.Leaf(parquet.DoubleType), func(v reflect.Value) (parquet.Value, error) { return parquet.DoubleValue(v.Float()), nil }
	case t.Kind() == reflect.Bool:
		return parquet.Leaf(parquet.BooleanType), func(v reflect.Value) (parquet.Value, error) { return parquet.BooleanValue(v.Bool()), nil }
	case t.Kind() == reflect.String:
		return parquet.String(), textValue
	case t == timeType:
		return parquet.Timestamp(parquet.Nanosecond), timeValue
	}
	return parquet.Leaf(parquet.ByteArrayType), func(v reflect.Value) (parquet.Value, error) { return parquet.ByteArrayValue(v.Bytes()), nil }
}

func textValue(v reflect.Value) (parquet.Value, error) {
	if !utf8.ValidString(v.String()) {
		return parquet.Value{}, fmt.Errorf("%.60q is not UTF-8, as the text of a table has to be: make the field a []byte", v.String())
	}
	return parquet.ByteArrayValue([]byte(v.String())), nil
}

func timeValue(v reflect.Value) (parquet.Value, error) {
	t := v.Interface().(time.Time)
	if year := t.UTC().Year(); year < 1678 || year > 2261 {
		return parquet.Value{}, fmt.Errorf("%v is not from 1678 to 2261, as the times of a table have to be: make the field a string", t)
	}
	return parquet.Int64Value(t.UnixNano()), nil
}
