package tabular

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// Constants are columns that have one value in all rows of a file, such as the name of its folder.
type Constants struct {
	elements []format.SchemaElement
	values   []parquet.Value
}

// ReadConstants returns some columns of each row of a Parquet file that [Table.Write] has made from text.
func ReadConstants(path string, columns []string) (all []Constants, err error) {
	defer damaged(path, &err)
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, err
	}
	all = make([]Constants, f.NumRows())
	var elements []format.SchemaElement
	for leaf, e := range f.Metadata().Schema[1:] {
		if !slices.Contains(columns, e.Name) {
			continue
		}
		elements = append(elements, e)
		row, v := 0, make([]parquet.Value, 1)
		for _, g := range f.RowGroups() {
			in := parquet.NewColumnChunkValueReader(g.ColumnChunks()[leaf])
			for err = nil; err == nil; {
				var n int
				if n, err = in.ReadValues(v); n > 0 {
					all[row] = Constants{elements, append(all[row].values, v[0].Clone())}
					row++
				}
			}
			if _ = in.Close(); !errors.Is(err, io.EOF) {
				return nil, err
			}
		}
	}
	return all, nil
}

// Slices is [Slices], or [KeptSlices] if kept is set, with the columns added to each slice. Their pages are a few bytes in memory.
func (c Constants) Slices(path string, size int64, kept bool) ([]*io.SectionReader, error) {
	return cutFile(path, size, kept, c)
}

// String returns the names, types and values, for keys of caches.
func (c Constants) String() string {
	var b []byte
	for i, v := range c.values {
		b = fmt.Appendf(b, " %q %s %t %x", c.elements[i].Name, leafType(&c.elements[i]).name, v.IsNull(), v.Bytes())
	}
	return string(b)
}

// addTo adds the columns to the description of a file, and returns their pages, which lie at a place in it.
func (c Constants) addTo(m *format.FileMetaData, at int64) ([]byte, error) {
	if len(c.values) == 0 {
		return nil, nil
	}
	m.Schema, m.ColumnOrders = slices.Concat(m.Schema, c.elements), nil
	m.Schema[0].NumChildren.Set(m.Schema[0].NumChildren.V + int32(len(c.elements)))
	var pages bytes.Buffer
	out := &pageWriter{w: &pages, at: at}
	for i := range m.RowGroups {
		g := &m.RowGroups[i]
		for j, v := range c.values {
			g.Columns = append(g.Columns, out.constant(c.elements[j], v, g.NumRows))
		}
	}
	return pages.Bytes(), out.err
}
