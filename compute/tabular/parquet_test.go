package tabular

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/big"
	"os"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"
)

// oneColumn writes a Parquet file with the column v. edit, if not nil, changes its description.
func oneColumn(t *testing.T, node parquet.Node, edit func(*format.FileMetaData), values ...parquet.Value) string {
	t.Helper()
	var b bytes.Buffer
	w := parquet.NewWriter(&b, parquet.NewSchema("t", parquet.Group{"v": parquet.Optional(node)}))
	for _, v := range values {
		level := 1
		if v.IsNull() {
			level = 0
		}
		if _, err := w.WriteRows([]parquet.Row{{v.Level(0, level, 0)}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	path := save(t, "v.parquet", b.String())
	if edit == nil {
		return path
	}
	m, _, err := describe(path)
	if err != nil {
		t.Fatal(err)
	}
	edit(m)
	footer, err := footerOf(m)
	if err != nil {
		t.Fatal(err)
	}
	return save(t, "v.parquet", b.String()+string(footer)) // the last description counts
}

// wideDecimal writes a file as pyarrow does for decimal256(76, scale). The numbers are given without their point.
func wideDecimal(t *testing.T, scale int, numbers ...string) string {
	var values []parquet.Value
	for _, s := range numbers {
		n, _ := new(big.Int).SetString(s, 10)
		values = append(values, parquet.FixedLenByteArrayValue(n.Mod(n, new(big.Int).Lsh(big.NewInt(1), 256)).FillBytes(make([]byte, 32))))
	}
	return oneColumn(t, parquet.Decimal(scale, 76, parquet.FixedLenByteArrayType(32)), nil, values...)
}

// joinedValues returns the type of the first column of some files and its values as they are stored, or an error.
func joinedValues(t *testing.T, paths ...string) string {
	t.Helper()
	table, err := Open(t.Context(), paths, Options{}, "")
	if err == nil {
		paths, err = table.Write(t.Context(), t.TempDir())
	}
	if err != nil {
		return err.Error()
	}
	all := table.Columns[0].Type.String()
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		r := parquet.NewReader(bytes.NewReader(b))
		for row := make([]parquet.Row, 1); ; {
			if n, _ := r.ReadRows(row); n == 0 {
				break
			}
			switch v := row[0][0]; v.Kind() {
			case parquet.FixedLenByteArray:
				all += " " + new(conversion).digits(v).String()
			case parquet.Double:
				all += fmt.Sprint(" ", v.Double())
			default:
				all += " " + v.String()
			}
		}
	}
	return all
}

func TestParquetTypesJoin(t *testing.T) {
	file := func(node parquet.Node, values ...any) string {
		var all []parquet.Value
		for _, v := range values {
			all = append(all, parquet.ValueOf(v))
		}
		return oneColumn(t, node, nil, all...)
	}
	cents, double := parquet.Decimal(2, 9, parquet.Int32Type), parquet.Leaf(parquet.DoubleType)
	nanos := parquet.TimestampAdjusted(parquet.Nanosecond, false)
	for _, c := range []struct {
		files []string
		want  string
	}{
		{[]string{file(parquet.Int(64), 10, nil, -3), file(cents, int32(49))}, "DECIMAL(9,2) 1000 <null> -300 49"},
		{[]string{file(parquet.Int(64), math.MinInt64), file(cents, int32(-1))}, "DECIMAL(21,2) -922337203685477580800 -1"},
		{[]string{file(parquet.Uint(64), uint64(math.MaxUint64)), file(parquet.Int(8), int32(-1))}, "DECIMAL(20,0) 18446744073709551615 -1"},
		{[]string{file(parquet.Uint(32), uint32(math.MaxUint32)), file(parquet.Int(32), int32(-1))}, "BIGINT 4294967295 -1"},
		{[]string{file(cents, int32(10)), file(parquet.Leaf(parquet.FloatType), float32(0.5)), file(parquet.Int(64), 7)}, "DOUBLE 0.1 0.5 7"},
		{[]string{file(parquet.Decimal(2, 18, parquet.Int64Type), 123456789012345678), file(double, 1.0)}, "1234567890123456.78 is DECIMAL(18,2) here, and would change as DOUBLE"},
		{[]string{file(parquet.Date(), int32(1)), file(parquet.Leaf(parquet.Int96Type), deprecated.Int96{5, 0, 2440588}), file(nanos, 7)}, "TIMESTAMP_NS 86400000000000 5 7"},
		{[]string{file(parquet.Date(), int32(2932896)), file(nanos, 7)}, "would change as TIMESTAMP_NS"},
		{[]string{file(nanos, 7), file(parquet.Timestamp(parquet.Microsecond), 7)}, "it is TIMESTAMP WITH TIME ZONE here, and TIMESTAMP_NS in"},
		{[]string{file(double, nil), file(parquet.JSON(), "{}"), file(parquet.String(), "a")}, "VARCHAR <null> {} a"},
		{[]string{wideDecimal(t, 2, "100", "-250")}, "DECIMAL(38,2) 100 -250"},
		{[]string{wideDecimal(t, 38, "15"+strings.Repeat("0", 37))}, "DECIMAL(38,18) 1500000000000000000"},
		{[]string{wideDecimal(t, 38, "1")}, "would change as DECIMAL(38,18)"},
		{[]string{wideDecimal(t, 2, "1"+strings.Repeat("0", 38))}, "would change as DECIMAL(38,2)"},
	} {
		if got := joinedValues(t, c.files...); got != c.want && (!strings.Contains(c.want, " here") && !strings.Contains(c.want, "would") || !strings.Contains(got, c.want)) {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
}

// Writers leave offsets at 0 in a row group without rows, and some do not count the rows of the file, or have metadata without values.
func TestParquetOddDescriptions(t *testing.T) {
	empty := oneColumn(t, parquet.String(), func(m *format.FileMetaData) {
		m.RowGroups = []format.RowGroup{{Columns: []format.ColumnChunk{{MetaData: format.ColumnMetaData{Type: format.ByteArray, DictionaryPageOffset: 4}}}}}
	})
	uncounted := oneColumn(t, parquet.Int(64), func(m *format.FileMetaData) { m.NumRows = 0 }, parquet.Int64Value(5))
	content, err := os.ReadFile(oneColumn(t, parquet.Int(32), func(m *format.FileMetaData) {
		m.KeyValueMetadata = []format.KeyValue{{Key: "key", Value: "v"}, {Key: "other", Value: "w"}}
	}, parquet.Int32Value(6)))
	if err != nil {
		t.Fatal(err)
	}
	// The key takes the three bytes of the field that had its value.
	noValue := save(t, "v.parquet", strings.Replace(string(content), "\x03key\x18\x01v", "\x06keykey", 1))
	if m, _, err := describe(noValue); err != nil || fmt.Sprint(m.KeyValueMetadata) != "[{keykey } {other w}]" {
		t.Errorf("%+v, %v", m, err)
	}
	for path, want := range map[string]int64{empty: 0, uncounted: 1} {
		if table, err := Open(t.Context(), []string{path}, Options{}, ""); err != nil || table.Files[0].Rows != want {
			t.Errorf("%+v, %v; want %d rows", table, err, want)
		}
	}
	if got := joinedValues(t, empty, uncounted, noValue); got != "BIGINT 5 6" {
		t.Error(got)
	}
}

// An old writer gave columns too small a size. They reach to whatever follows them.
func TestParquetShortColumns(t *testing.T) {
	m := &format.FileMetaData{CreatedBy: "parquet-mr version 1.2.8", RowGroups: []format.RowGroup{{Columns: []format.ColumnChunk{
		{MetaData: format.ColumnMetaData{DataPageOffset: 4, TotalCompressedSize: 81}}, {MetaData: format.ColumnMetaData{DataPageOffset: 100, TotalCompressedSize: 85}},
	}}}}
	mendSizes(m, 200)
	if from, to := extent(&m.RowGroups[0]); from != 4 || to != 200 || m.RowGroups[0].Columns[0].MetaData.TotalCompressedSize != 96 {
		t.Errorf("%d to %d: %+v", from, to, m)
	}
}

// Files are copied only for the columns that a query reads.
func TestParquetCopiesOnlyIfNeeded(t *testing.T) {
	paths := []string{oneColumn(t, parquet.Int(32), nil, parquet.Int32Value(1)), oneColumn(t, parquet.Int(64), nil, parquet.Int64Value(1))}
	for _, reads := range []bool{false, true} {
		table, err := Open(t.Context(), paths, Options{Only: map[string]bool{"v": reads}}, "")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := table.Write(t.Context(), t.TempDir()); err != nil || (got[0] != paths[0]) != reads || got[1] != paths[1] {
			t.Errorf("reads %v: %v, %v", reads, got, err)
		}
	}
}

// A slice of a file without statistics does not claim that there are no nulls, by which the engine would skip them.
func TestSliceWithoutStatistics(t *testing.T) {
	path := oneColumn(t, parquet.Int(64), func(m *format.FileMetaData) {
		m.RowGroups[0].Columns[0].MetaData.Statistics = format.Statistics{}
		m.RowGroups, m.NumRows = append(m.RowGroups, m.RowGroups[0]), 2*m.NumRows
	}, parquet.Int64Value(1), parquet.NullValue())
	pieces, err := Slices(path, 1)
	if err != nil || len(pieces) != 2 {
		t.Fatal(pieces, err)
	}
	b, err := io.ReadAll(pieces[0])
	if err != nil {
		t.Fatal(err)
	}
	if m, _, err := describe(save(t, "piece.parquet", string(b))); err != nil || m.RowGroups[0].Columns[0].MetaData.Statistics.NullCount >= 0 {
		t.Errorf("%+v, %v", m, err)
	}
}
