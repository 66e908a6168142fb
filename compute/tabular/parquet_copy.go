package tabular

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// copier writes a copy of a Parquet file that has the columns of its table.
type copier struct {
	table   *Table
	file    int
	in      *os.File
	size    int64
	meta    *format.FileMetaData
	decoded *parquet.File // nil until a column is converted
	out     *pageWriter
}

// copyParquet writes a file with the columns of the table. It decodes only those that get another type.
func (t *Table) copyParquet(ctx context.Context, w io.Writer, file int, origins []origin, m *format.FileMetaData, info os.FileInfo) (err error) {
	path := t.Files[file].Path
	defer damaged(path, &err)
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	c := &copier{table: t, file: file, in: in, size: info.Size(), meta: m, out: &pageWriter{w: w}}
	c.out.write([]byte(magic))
	own := spans(m)
	to := *m
	to.Schema, to.RowGroups, to.ColumnOrders = slices.Clone(m.Schema[:1]), nil, nil
	to.Schema[0].NumChildren.Set(int32(len(origins)))
	elements := make([][]format.SchemaElement, len(origins))
	for i, o := range origins {
		elements[i] = t.parquet.elements(i, o, m, own)
		to.Schema = append(to.Schema, elements[i]...)
	}
	for n, g := range m.RowGroups {
		if g.NumRows == 0 {
			continue
		}
		group := format.RowGroup{NumRows: g.NumRows, TotalByteSize: g.TotalByteSize, Ordinal: int16(len(to.RowGroups))}
		for i, o := range origins {
			var chunks []format.ColumnChunk
			switch o.way {
			case copiedAsIs:
				chunks = c.keep(g.Columns[own[o.column].leaf:][:own[o.column].leaves], elements[i][0].Name)
			case allNulls:
				chunks = c.out.nulls(elements[i], g.NumRows)
			case converted:
				chunks, err = c.convert(n, own[o.column].leaf, t.parquet.files[file][o.column], t.parquet.columns[i].kind, &elements[i][0])
			}
			if err = errors.Join(err, c.out.err, ctx.Err()); err != nil {
				return err
			}
			group.Columns = append(group.Columns, chunks...)
		}
		to.RowGroups = append(to.RowGroups, group)
		_, end := extent(&g)
		t.options.tell(path, end)
	}
	if now, err := in.Stat(); err != nil || !os.SameFile(now, info) || !now.ModTime().Equal(info.ModTime()) {
		return errors.Join(err, &Error{File: path, Problem: "the file was changed while it was read", Fix: "ask again once nobody writes to it"})
	}
	doubtNulls(&to)
	footer, err := footerOf(&to)
	c.out.write(footer)
	return errors.Join(err, c.out.err)
}

// elements returns how a copy describes a column of the table.
func (p *parquetTable) elements(i int, o origin, m *format.FileMetaData, own []span) []format.SchemaElement {
	j := p.columns[i]
	all := slices.Clone(p.samples[[2]string{j.key, j.kind.name}])
	switch {
	case o.way == copiedAsIs:
		all = slices.Clone(m.Schema[own[o.column].from:own[o.column].to])
	case o.way == converted || all == nil:
		return []format.SchemaElement{j.kind.element(j.name)}
	case all[0].RepetitionType.V == format.Required:
		all[0].RepetitionType.Set(format.Optional)
	}
	all[0].Name = j.name
	return all
}

// keep copies the pages of a column in one row group.
func (c *copier) keep(chunks []format.ColumnChunk, name string) []format.ColumnChunk {
	chunks = slices.Clone(chunks)
	for i := range chunks {
		m := &chunks[i].MetaData
		start := startOf(m)
		moveChunk(&chunks[i], c.out.at-start)
		m.PathInSchema = append([]string{name}, m.PathInSchema[min(1, len(m.PathInSchema)):]...)
		c.out.copy(io.NewSectionReader(c.in, start, m.TotalCompressedSize), m.TotalCompressedSize)
	}
	return chunks
}

// convert writes the values of a column in one row group with another type. A value that would change is an error.
func (c *copier) convert(group, leaf int, from storedColumn, to storedType, e *format.SchemaElement) (_ []format.ColumnChunk, err error) {
	path := c.table.Files[c.file].Path
	if c.decoded == nil {
		// The library is stricter than describe, so it gets the description as that has understood it.
		s := &Slice{Path: path, To: c.size}
		if s.Footer, err = footerOf(c.meta); err == nil {
			c.decoded, err = parquet.OpenFile(s, s.size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(256<<10))
		}
		if err != nil {
			return nil, damage(path, "%v", err)
		}
	}
	g := c.decoded.RowGroups()[group]
	in := parquet.NewColumnChunkValueReader(g.ColumnChunks()[leaf])
	defer in.Close()
	chunk := c.out.begin(e, []string{e.Name})
	change := newConversion(from.kind, to)
	values := make([]parquet.Value, min(g.NumRows(), 8192))
	var page plainPage
	for done := false; !done; {
		n, err := in.ReadValues(values)
		if done = errors.Is(err, io.EOF); err != nil && !done {
			return nil, damage(path, "column %s: %v", from.name, err)
		}
		for _, v := range values[:n] {
			ok := true
			if page.add(v.IsNull()); !v.IsNull() {
				page.values, ok = change.append(page.values, v)
			}
			if !ok {
				return nil, &Error{
					File: path, Column: from.name, Problem: fmt.Sprintf("%s is %s here, and would change as %s, the type of the table", change.show(v), from.kind.name, to.name),
					Fix: "write all files with a type that holds their values, with at most 38 digits; or select only other columns, by their names",
				}
			}
		}
		if done || len(page.values) >= 256<<10 || page.rows >= pageRows {
			c.out.plain(&chunk.MetaData, &page)
		}
	}
	if chunk.MetaData.NumValues != g.NumRows() {
		return nil, damage(path, "column %s has %d values in a part of %d rows", from.name, chunk.MetaData.NumValues, g.NumRows())
	}
	return []format.ColumnChunk{chunk}, nil
}

// conversion changes values from one type to another.
type conversion struct {
	from, to      storedType
	factor, limit *big.Int // between the scales of two decimals, and the first number that is too large
	n, rest       big.Int
}

func newConversion(from, to storedType) *conversion {
	power := func(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(min(n, 1000))), nil) }
	return &conversion{from: from, to: to, factor: power(max(to.scale-from.scale, from.scale-to.scale)), limit: power(to.whole + to.scale)}
}

// append appends a value in the plain encoding of its new type. ok is false if it would change.
func (c *conversion) append(b []byte, v parquet.Value) (_ []byte, ok bool) {
	le := binary.LittleEndian
	switch {
	case c.to.family == textFamily:
		return append(le.AppendUint32(b, uint32(len(v.ByteArray()))), v.ByteArray()...), true
	case c.to.family == timeFamily:
		n, ok := c.instant(v)
		return le.AppendUint64(b, uint64(n)), ok
	case c.from.family == floatFamily:
		return le.AppendUint64(b, math.Float64bits(float64(v.Float()))), v.Kind() == parquet.Float
	}
	n := c.digits(v)
	switch {
	case c.to.family == intFamily:
		return le.AppendUint64(b, uint64(n.Int64())), n.IsInt64()
	case c.to.family == floatFamily:
		// A DOUBLE gives back whole numbers up to 2^53, and decimals of up to 15 digits.
		if c.from.scale == 0 {
			return le.AppendUint64(b, math.Float64bits(float64(n.Int64()))), n.BitLen() <= 53
		}
		digits := n.String()
		f, err := strconv.ParseFloat(digits+"e-"+strconv.Itoa(c.from.scale), 64)
		return le.AppendUint64(b, math.Float64bits(f)), err == nil && len(strings.Trim(digits, "-0")) <= 15
	case c.to.scale >= c.from.scale:
		n.Mul(n, c.factor)
	default:
		if n.QuoRem(n, c.factor, &c.rest); c.rest.Sign() != 0 {
			return b, false
		}
	}
	if n.CmpAbs(c.limit) >= 0 {
		return b, false
	}
	if c.to.whole+c.to.scale <= precision {
		return le.AppendUint64(b, uint64(n.Int64())), true
	}
	if n.Sign() < 0 { // two's complement
		n.Add(n, c.rest.Lsh(c.rest.SetInt64(1), 128))
	}
	var wide [16]byte
	return append(b, n.FillBytes(wide[:])...), true
}

// digits returns a whole number, or a decimal without its point. The result is valid until the next call.
func (c *conversion) digits(v parquet.Value) *big.Int {
	switch {
	case v.Kind() == parquet.Int32 && c.from.unsigned:
		return c.n.SetUint64(uint64(v.Uint32()))
	case v.Kind() == parquet.Int32:
		return c.n.SetInt64(int64(v.Int32()))
	case v.Kind() == parquet.Int64 && c.from.unsigned:
		return c.n.SetUint64(v.Uint64())
	case v.Kind() == parquet.Int64:
		return c.n.SetInt64(v.Int64())
	}
	b := v.ByteArray()
	if c.n.SetBytes(b); len(b) > 0 && b[0] >= 0x80 {
		c.n.Sub(&c.n, c.rest.Lsh(c.rest.SetInt64(1), uint(8*len(b))))
	}
	return &c.n
}

// instant returns a date or a timestamp in the unit of the new type.
func (c *conversion) instant(v parquet.Value) (n int64, ok bool) {
	unit, within := c.from.unit, int64(0)
	if v.Kind() == parquet.Int96 { // nanoseconds of the day, and the Julian day
		const epoch = 2440588
		i := v.Int96()
		n, unit, within = int64(int32(i[2]))-epoch, 24*time.Hour, (int64(i[1])<<32|int64(i[0]))/int64(c.to.unit)
	} else {
		n = c.digits(v).Int64()
	}
	factor := int64(unit / c.to.unit)
	return n*factor + within, n > math.MinInt64/factor && n < math.MaxInt64/factor-1
}

// show returns a value for a message.
func (c *conversion) show(v parquet.Value) string {
	if c.from.family != intFamily && c.from.family != decimalFamily {
		return "a value"
	}
	return new(big.Rat).SetFrac(c.digits(v), newConversion(c.from, storedType{}).factor).FloatString(min(c.from.scale, 100))
}
