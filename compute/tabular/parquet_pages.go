package tabular

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/klauspost/compress/snappy"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// pageWriter writes single columns of row groups, between which pages of another file can be copied. The writer of package parquet makes
// whole files only, and takes time for each row of a column that has one value.
type pageWriter struct {
	w   io.Writer
	at  int64 // where the next byte lies in the file
	err error // the first one; nothing is written after it
}

// pageRows is how many rows a page has at most, if its values do not fill it before.
const pageRows = 1 << 20

func (p *pageWriter) write(b []byte) {
	if p.err == nil {
		_, p.err = p.w.Write(b)
		p.at += int64(len(b))
	}
}

func (p *pageWriter) copy(r io.Reader, size int64) {
	if p.err == nil {
		_, p.err = io.CopyN(p.w, r, size)
		p.at += size
	}
}

// begin returns the description of a column whose pages follow.
func (p *pageWriter) begin(e *format.SchemaElement, path []string) format.ColumnChunk {
	return format.ColumnChunk{MetaData: format.ColumnMetaData{
		Type: e.Type.V, PathInSchema: path, Codec: format.Snappy, DataPageOffset: p.at, Encoding: []format.Encoding{format.Plain, format.RLE},
	}}
}

// page writes a page of a column.
func (p *pageWriter) page(m *format.ColumnMetaData, h *format.PageHeader, body []byte) {
	packed := snappy.Encode(nil, body)
	h.UncompressedPageSize, h.CompressedPageSize = int32(len(body)), int32(len(packed))
	head, err := thrift.Marshal(new(thrift.CompactProtocol), h)
	p.err = errors.Join(p.err, err)
	p.write(append(head, packed...))
	m.TotalUncompressedSize += int64(len(head) + len(body))
	m.TotalCompressedSize += int64(len(head) + len(packed))
}

// data writes a page with the levels and the values of some rows.
func (p *pageWriter) data(m *format.ColumnMetaData, rows, nulls int64, encoding format.Encoding, body []byte) {
	m.NumValues += rows
	m.Statistics.NullCount += nulls
	p.page(m, &format.PageHeader{Type: format.DataPage, DataPageHeader: thrift.New(format.DataPageHeader{
		NumValues: int32(rows), Encoding: encoding, DefinitionLevelEncoding: format.RLE, RepetitionLevelEncoding: format.RLE,
		Statistics: format.Statistics{NullCount: nulls},
	})}, body)
}

// appendRun appends a run of equal levels or indexes, in the encoding RLE.
func appendRun(b []byte, count int64, value byte) []byte {
	return append(binary.AppendUvarint(b, uint64(count)<<1), value)
}

// appendLevels appends encoded levels, behind their size.
func appendLevels(b, levels []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(levels))), levels...)
}

// plainPage collects the rows of an optional column.
type plainPage struct {
	values      []byte // in the plain encoding
	present     []byte // a bit for each row
	rows, nulls int64
}

// add counts a row. The caller appends its value.
func (p *plainPage) add(null bool) {
	if p.rows%8 == 0 {
		p.present = append(p.present, 0)
	}
	if null {
		p.nulls++
	} else {
		p.present[p.rows/8] |= 1 << (p.rows % 8)
	}
	p.rows++
}

// plain writes a page if it has rows, and empties it.
func (p *pageWriter) plain(m *format.ColumnMetaData, page *plainPage) {
	if page.rows > 0 {
		levels := append(binary.AppendUvarint(nil, uint64(len(page.present))<<1|1), page.present...) // one bit-packed run
		p.data(m, page.rows, page.nulls, format.Plain, append(appendLevels(nil, levels), page.values...))
	}
	*page = plainPage{values: page.values[:0], present: page.present[:0]}
}

// nulls writes a column that has no value in any row. It is given as its element of the schema with all descendants.
func (p *pageWriter) nulls(elements []format.SchemaElement, rows int64) (chunks []format.ColumnChunk) {
	var walk func(at int, path []string, repeated bool) int
	walk = func(at int, path []string, repeated bool) int {
		e := &elements[at]
		path, repeated = append(slices.Clip(path), e.Name), repeated || e.RepetitionType.V == format.Repeated
		at++
		for range e.NumChildren.V {
			at = walk(at, path, repeated)
		}
		if e.NumChildren.V > 0 {
			return at
		}
		c := p.begin(e, path)
		for left := rows; left > 0; left -= pageRows {
			n := min(left, pageRows)
			body := appendLevels(nil, appendRun(nil, n, 0))
			if repeated {
				body = append(body, body...)
			}
			p.data(&c.MetaData, n, n, format.Plain, body)
		}
		chunks = append(chunks, c)
		return at
	}
	walk(0, nil, false)
	return chunks
}

// constant writes an optional column that has one value in all rows.
func (p *pageWriter) constant(e format.SchemaElement, v parquet.Value, rows int64) format.ColumnChunk {
	if v.IsNull() {
		return p.nulls([]format.SchemaElement{e}, rows)[0]
	}
	c := p.begin(&e, []string{e.Name})
	m := &c.MetaData
	value := v.Bytes()
	m.Statistics.MinValue, m.Statistics.MaxValue = value, value // the engine skips row groups by them
	if v.Kind() == parquet.ByteArray {
		value = append(binary.LittleEndian.AppendUint32(nil, uint32(len(value))), value...)
	}
	m.DictionaryPageOffset, m.Encoding = p.at, append(m.Encoding, format.RLEDictionary)
	p.page(m, &format.PageHeader{Type: format.DictionaryPage, DictionaryPageHeader: thrift.New(format.DictionaryPageHeader{NumValues: 1})}, value)
	m.DataPageOffset = p.at
	for left := rows; left > 0; left -= pageRows {
		n := min(left, pageRows)
		const width = 1 // bits of an index into the dictionary
		p.data(m, n, 0, format.RLEDictionary, appendRun(append(appendLevels(nil, appendRun(nil, n, 1)), width), n, 0))
	}
	return c
}
