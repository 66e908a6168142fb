package tabular

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// maxFooter is how many bytes the description at the end of a Parquet file may have.
const maxFooter = 64 << 20

// damaged is deferred where a Parquet file is read, since some damages make the library panic.
func damaged(path string, err *error) {
	if p := recover(); p != nil {
		*err = damage(path, "%v", p)
	}
}

// damage returns the error for a Parquet file that cannot be read.
func damage(path, format string, args ...any) error {
	return &Error{File: path, Problem: "the Parquet file is cut or damaged: " + fmt.Sprintf(format, args...), Fix: "copy the file again"}
}

// describe reads and checks the description of a Parquet file.
func describe(path string) (_ *format.FileMetaData, _ os.FileInfo, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	var tail [8]byte
	if info.Size() < 12 {
		return nil, nil, damage(path, "it has %d bytes", info.Size())
	}
	if _, err := f.ReadAt(tail[:], info.Size()-8); err != nil {
		return nil, nil, err
	}
	if string(tail[4:]) != magic {
		return nil, nil, damage(path, "its end is missing")
	}
	size := int64(binary.LittleEndian.Uint32(tail[:4]))
	if size > info.Size()-12 || size > maxFooter {
		return nil, nil, damage(path, "the description at its end claims %d bytes", size)
	}
	footer := make([]byte, size)
	if _, err := f.ReadAt(footer, info.Size()-8-size); err != nil {
		return nil, nil, err
	}
	defer damaged(path, &err)
	m := new(format.FileMetaData)
	err = thrift.NewDecoder(new(thrift.CompactProtocol).NewReaderFromBytes(footer)).Decode(m)
	if missing := (*thrift.MissingField)(nil); errors.As(err, &missing) {
		if r, ok := new(thrift.CompactProtocol).NewReaderFromBytes(footer).(footerReader); ok {
			m = new(format.FileMetaData)
			err = thrift.NewDecoder(&valueAdder{footerReader: r}).Decode(m)
		}
	}
	if err != nil {
		return nil, nil, damage(path, "%v", err)
	}
	if m.EncryptionAlgorithm.Value != nil {
		return nil, nil, encrypted(path)
	}
	mendSizes(m, info.Size()-8-size)
	return m, info, checkGroups(path, m, info.Size())
}

// mendSizes corrects the sizes of columns in a file of parquet-mr before 1.3, which left out the header of the dictionary. A slice or a
// copy would lack the last values. end is where the description begins.
func mendSizes(m *format.FileMetaData, end int64) {
	version, isMR := strings.CutPrefix(m.CreatedBy, "parquet-mr")
	version = strings.TrimPrefix(version, " version ")
	if !isMR || version != "" && !slices.Contains([]string{"1.0.", "1.1.", "1.2."}, version[:min(4, len(version))]) {
		return
	}
	const maxHeader = 100
	for _, g := range slices.Backward(m.RowGroups) {
		for i := range slices.Backward(g.Columns) {
			c := &g.Columns[i].MetaData
			if gap := end - startOf(c) - c.TotalCompressedSize; gap > 0 && gap <= maxHeader {
				c.TotalCompressedSize += gap
			}
			end = startOf(c)
		}
	}
}

// footerReader is the library's reader for bytes in memory. The decoder skips unknown fields by its Discard.
type footerReader interface {
	thrift.Reader
	Discard(n int) (int, error)
}

// valueAdder reads a description whose metadata has keys without values. Parquet allows that, and the library does not. So this adds an empty
// text to each structure that ends with a text. For other structures that is a field which they do not have, or one that is empty anyway.
type valueAdder struct {
	footerReader
	afterText bool // the last field was a text
	added     bool // the last field was added, and the end of its structure comes next
}

// ReadField implements thrift.Reader.
func (r *valueAdder) ReadField() (thrift.Field, error) {
	if r.added {
		r.added = false
		return thrift.Field{Type: thrift.STOP}, nil
	}
	f, err := r.footerReader.ReadField()
	r.added, r.afterText = err == nil && r.afterText && f.Type == thrift.STOP, f.Type == thrift.BINARY
	if r.added {
		return thrift.Field{ID: 1, Delta: true, Type: thrift.BINARY}, nil
	}
	return f, err
}

// ReadString implements thrift.Reader.
func (r *valueAdder) ReadString() (string, error) {
	b, err := r.ReadBytes()
	return string(b), err
}

// ReadBytes implements thrift.Reader.
func (r *valueAdder) ReadBytes() ([]byte, error) {
	if r.added {
		return nil, nil
	}
	return r.footerReader.ReadBytes()
}

// ReadLength implements thrift.Reader.
func (r *valueAdder) ReadLength() (int, error) {
	if r.added {
		return 0, nil
	}
	return r.footerReader.ReadLength()
}

// encrypted returns the error for a Parquet file that needs a key.
func encrypted(path string) error {
	return &Error{File: path, Problem: "the Parquet file is encrypted", Fix: "write it again without encryption"}
}

// checkGroups returns an error if the row groups of a file with so many bytes do not fit its size or its columns. It sets the number of
// rows, which some writers leave at 0.
func checkGroups(path string, m *format.FileMetaData, size int64) error {
	if len(m.Schema) == 0 {
		return damage(path, "it has no list of columns")
	}
	_, leaves := subtree(m.Schema, 0)
	rows := int64(0)
	for i := range m.RowGroups {
		g := &m.RowGroups[i]
		if g.NumRows == 0 { // its columns may lie nowhere
			continue
		}
		if rows += g.NumRows; g.NumRows < 0 || len(g.Columns) != leaves {
			return damage(path, "part %d has %d rows and %d of %d columns", i+1, g.NumRows, len(g.Columns), leaves)
		}
		for j := range g.Columns {
			c := &g.Columns[j].MetaData
			if start := startOf(c); start < 4 || c.TotalCompressedSize < 0 || start > size-c.TotalCompressedSize {
				return damage(path, "part %d has columns outside of the file", i+1)
			}
		}
	}
	if m.NumRows != rows && m.NumRows != 0 {
		return damage(path, "its parts have %d rows, and it claims %d", rows, m.NumRows)
	}
	m.NumRows = rows
	return nil
}

// startOf returns where the pages of a column begin.
func startOf(c *format.ColumnMetaData) int64 {
	if c.DictionaryPageOffset > 0 {
		return min(c.DataPageOffset, c.DictionaryPageOffset)
	}
	return c.DataPageOffset
}

// subtree returns where the element of a schema and its descendants end, and how many columns of values they have. It panics if the
// schema is cut short.
func subtree(schema []format.SchemaElement, at int) (end, leaves int) {
	end = at
	for left := 1; left > 0; end++ {
		children := max(0, int(schema[end].NumChildren.V))
		if left += children - 1; children == 0 && end > 0 {
			leaves++
		}
	}
	return end, leaves
}
