package tabular

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/big"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"golang.org/x/text/encoding/unicode"
)

// order is a row of the table that the tests write in all spellings.
type order struct {
	region string
	cents  int64
	day    time.Time
	code   string
	note   string
}

// orders returns a table whose cells need quotes, prove how numbers and dates are written, and have codes that look like numbers.
func orders(rng *rand.Rand, rows int) []order {
	notes := []string{"", "plain", "a, b; c | d", "say \"hi\"", "two\nlines", "Zoë", "tab\there", "\"", "ends with quote\""}
	all := make([]order, rows)
	for i := range all {
		all[i] = order{
			region: []string{"North", "South", "Saint-Rémy"}[rng.IntN(3)],
			cents:  rng.Int64N(500_000_00) - 1000_00,
			day:    time.Date(2020+rng.IntN(5), time.Month(1+rng.IntN(12)), 1+rng.IntN(28), 0, 0, 0, 0, time.UTC),
			code:   fmt.Sprintf("%03d", rng.IntN(1000)),
			note:   notes[rng.IntN(len(notes))],
		}
	}
	all[0].cents, all[0].day, all[0].code = 1234_56, time.Date(2024, 12, 31, 0, 0, 0, 0, time.UTC), "007"
	return all
}

// spelling is one way to write a table.
type spelling struct {
	separator  string
	lineEnd    string
	encoding   string // utf8, bom, utf16le, utf16be
	comma      bool   // a decimal comma
	thousands  bool
	date       string // layout of package time
	title      bool
	emptyRows  bool
	quoteAll   bool
	noFinalEnd bool
	pack       string // "", gzip, zstd
}

func anySpelling(rng *rand.Rand) spelling {
	pick := func(words ...string) string { return words[rng.IntN(len(words))] }
	half := func() bool { return rng.IntN(2) == 0 }
	return spelling{
		separator: pick(",", ";", "\t", "|"), lineEnd: pick("\n", "\r\n", "\r"), encoding: pick("utf8", "bom", "utf16le", "utf16be"),
		comma: half(), thousands: half(), date: pick("2006-01-02", "2006/01/02", "02.01.2006", "01/02/2006", "2/1/2006", "2 Jan 2006"),
		title: half(), emptyRows: half(), quoteAll: half(), noFinalEnd: half(), pack: pick("", "", "gzip", "zstd"),
	}
}

// cell writes a text as a cell of the table.
func (s spelling) cell(text string) string {
	if s.quoteAll || strings.ContainsAny(text, s.separator+"\"\n") {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

// number writes an amount.
func (s spelling) number(cents int64) string {
	sign := ""
	if cents < 0 {
		sign, cents = "-", -cents
	}
	whole, point, group := fmt.Sprint(cents/100), ".", ","
	if s.comma {
		point, group = ",", "."
	}
	if s.thousands && len(whole) > 3 {
		whole = whole[:len(whole)-3] + group + whole[len(whole)-3:]
	}
	return fmt.Sprintf("%s%s%s%02d", sign, whole, point, cents%100)
}

// rows returns the texts of all cells, with the header first.
func (s spelling) rows(table []order) [][]string {
	rows := [][]string{{"region", "amount", "day", "code", "note"}}
	for _, o := range table {
		rows = append(rows, []string{o.region, s.number(o.cents), o.day.Format(s.date), o.code, o.note})
	}
	return rows
}

// text joins cells, and adds what stands around a table.
func (s spelling) text(rows [][]string) string {
	var b strings.Builder
	if s.title {
		b.WriteString("Orders of all regions\n\n")
	}
	for i, row := range rows {
		for j, text := range row {
			if j > 0 {
				b.WriteString(s.separator)
			}
			b.WriteString(s.cell(text))
		}
		b.WriteString("\n")
		if s.emptyRows && i%7 == 3 {
			b.WriteString(strings.Repeat(s.separator, (i%2)*(len(row)-1)) + "\n")
		}
	}
	text := b.String()
	if s.noFinalEnd {
		text = strings.TrimSuffix(text, "\n")
	}
	return text
}

// save writes a text to a file in the encoding and compression of the spelling.
func (s spelling) save(t testing.TB, text string) string {
	t.Helper()
	text = strings.ReplaceAll(text, "\n", s.lineEnd)
	var err error
	switch s.encoding {
	case "bom":
		text = "\ufeff" + text
	case "utf16le":
		text, err = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	case "utf16be":
		text, err = unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(text)
	}
	if err != nil {
		t.Fatal(err)
	}
	return save(t, "orders.csv", pack(t, s.pack, text))
}

func pack(t testing.TB, how, text string) string {
	t.Helper()
	var b bytes.Buffer
	var w io.WriteCloser
	switch how {
	case "gzip":
		w = gzip.NewWriter(&b)
	case "zstd":
		w, _ = zstd.NewWriter(&b)
	default:
		return text
	}
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func save(t testing.TB, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// load returns the cells of a table, as their types write them, or the first error or doubt.
func load(t testing.TB, o Options, paths ...string) ([][]string, error) {
	t.Helper()
	cache := t.TempDir()
	table, err := Open(context.Background(), paths, o, cache)
	if err != nil {
		return nil, err
	}
	for _, c := range table.Columns {
		if c.Doubt != nil {
			return nil, c.Doubt
		}
	}
	written, err := table.Write(context.Background(), cache)
	if err != nil {
		t.Fatalf("a table that was proven cannot be written: %v", err)
	}
	var rows [][]string
	for _, path := range written {
		rows = append(rows, readParquet(t, path, table.Columns)...)
	}
	return rows, nil
}

func readParquet(t testing.TB, path string, columns []Column) (rows [][]string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	r := parquet.NewReader(bytes.NewReader(b))
	defer r.Close()
	for {
		buffer := make([]parquet.Row, 64)
		n, err := r.ReadRows(buffer)
		for _, row := range buffer[:n] {
			var cells []string
			for i, v := range row {
				cells = append(cells, columns[i].Type.show(v))
			}
			rows = append(rows, cells)
		}
		if errors.Is(err, io.EOF) {
			return rows
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// show writes a value of a Parquet file.
func (t Type) show(v parquet.Value) string {
	switch {
	case v.IsNull():
		return "NULL"
	case t.Name == decimal && t.Wide:
		n := new(big.Int).SetBytes(v.ByteArray())
		if n.Bit(127) == 1 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), 128))
		}
		return new(big.Rat).SetFrac(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(t.Scale)), nil)).FloatString(t.Scale)
	case t.Name == double:
		return fmt.Sprint(v.Double())
	case t.Name == timeOfDay:
		return time.UnixMicro(v.Int64()).UTC().Format("15:04:05.999999")
	case t.Name == timestampNS:
		return time.Unix(0, v.Int64()).UTC().Format("2006-01-02 15:04:05.999999999")
	case t.Name == decimal:
		s := fmt.Sprintf("%0*d", t.Scale+1, max(v.Int64(), -v.Int64()))
		s = s[:len(s)-t.Scale] + "." + s[len(s)-t.Scale:]
		if v.Int64() < 0 {
			s = "-" + s
		}
		return s
	case t.Name == day:
		return time.Unix(int64(v.Int32())*24*3600, 0).UTC().Format("2006-01-02")
	case t.Name == timestamp || t.Name == timestampTZ:
		return time.UnixMicro(v.Int64()).UTC().Format("2006-01-02 15:04:05.999999")
	}
	return v.String()
}

// want returns what load has to return for a table.
func want(table []order) (rows [][]string) {
	plain := spelling{}
	for _, o := range table {
		note := o.note
		if note == "" {
			note = "NULL"
		}
		rows = append(rows, []string{o.region, plain.number(o.cents), o.day.Format("2006-01-02"), o.code, note})
	}
	return rows
}
