package tabular

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// One table gives the same rows however it is written.
func TestSpellings(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4)) // there is a worker for each, and `make test` has one
	for seed := range tier.Size[uint64](40, 150) {
		rng := rand.New(rand.NewPCG(seed, 1))
		table, s := orders(rng, 1+rng.IntN(60)), anySpelling(rng)
		if len(table) == 1 && s.title {
			table = orders(rng, 2)
		}
		o := Options{block: 1 + rng.IntN(2000)}
		rows, err := load(t, o, s.save(t, s.text(s.rows(table))))
		if err != nil {
			t.Fatalf("seed %d: %+v: %v", seed, s, err)
		}
		for i := range table {
			table[i].note = strings.ReplaceAll(table[i].note, "\n", s.lineEnd) // a line end in quotes stays as it is
		}
		if diff := cmp.Diff(want(table), rows); diff != "" {
			t.Fatalf("seed %d: %+v: %s", seed, s, diff)
		}
	}
}

// Whatever becomes of one cell: there is an error, or all other cells are as before.
func TestDamagedCells(t *testing.T) {
	damages := map[string]func(s spelling, cell string) string{
		"separator added":  func(s spelling, cell string) string { return s.cell(cell) + s.separator },
		"line end added":   func(s spelling, cell string) string { return s.cell(cell) + "\n" },
		"quote added":      func(s spelling, cell string) string { return s.cell(cell) + `"` },
		"quote in front":   func(s spelling, cell string) string { return `"` + s.cell(cell) },
		"quote within":     func(s spelling, cell string) string { return "x\"" + s.cell(cell) },
		"emptied":          func(spelling, string) string { return "" },
		"a word instead":   func(spelling, string) string { return "unknown" },
		"a byte not UTF-8": func(_ spelling, cell string) string { return strings.ReplaceAll(cell, `"`, "") + "\xe9" },
		"a letter before":  func(_ spelling, cell string) string { return "x" + strings.Trim(cell, "\"\n,;|\t") },
		"a separator less": nil, // these concern what stands beside the cell
		"a line end less":  nil,
	}
	for seed := range tier.Size[uint64](1, 3) {
		rng := rand.New(rand.NewPCG(seed, 2))
		s := anySpelling(rng)
		s.encoding, s.lineEnd, s.pack = "utf8", "\n", ""
		table := orders(rng, 5)
		for name, damage := range damages {
			rows := s.rows(table)
			for i := range rows {
				for j := range rows[i] {
					text, ok := s.damaged(rows, i, j, name, damage)
					if !ok {
						continue
					}
					got, err := load(t, Options{block: 100}, save(t, "orders.csv", text))
					if err == nil && !sameButOne(want(table), got, i-1, j) {
						t.Errorf("seed %d: %s at row %d, cell %d: neither an error nor the right rows:\n%s\n%v", seed, name, i, j, text, got)
					}
				}
			}
		}
	}
}

// damaged returns the text of a table with one cell damaged. ok is false if the damage cannot be done to this cell.
func (s spelling) damaged(rows [][]string, i, j int, name string, damage func(spelling, string) string) (text string, ok bool) {
	const mark = "\x01"
	marked := slices.Clone(rows)
	marked[i] = slices.Clone(rows[i])
	marked[i][j] = mark
	text = s.text(marked)
	cell := mark
	if s.quoteAll {
		cell = `"` + mark + `"`
	}
	last := j == len(rows[i])-1
	switch {
	case damage != nil:
		return strings.Replace(text, cell, damage(s, rows[i][j]), 1), true
	case name == "a separator less" && !last:
		return strings.Replace(text, cell+s.separator, s.cell(rows[i][j]), 1), true
	case name == "a line end less" && last && i < len(rows)-1:
		return strings.Replace(text, cell+"\n", s.cell(rows[i][j]), 1), true
	}
	return "", false
}

// sameButOne reports whether two tables are equal except for one cell, or the name of a column if row is -1.
func sameButOne(want, got [][]string, row, column int) bool {
	if len(want) != len(got) {
		return false
	}
	for i := range want {
		for j := range want[i] {
			if len(got[i]) != len(want[i]) || got[i][j] != want[i][j] && (i != row || j != column) {
				return false
			}
		}
	}
	return true
}

// What reads in two ways, or not at all, is an error that says where and what to do.
func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		name, content string
		o             Options
		want          string // in the error, or in the fix
		fix           string
	}{
		{"short.csv", "a,b\n1,2\n3\n", Options{}, "line 3: the row has 1 cell, and the header in line 1 has 2", "--bad"},
		{"long.csv", "a,b\n1,2\n3,4,5\n", Options{}, "line 3: the row has 3 cells", "--bad"},
		{"open.csv", "a,b\n1,2\n3,\"4\n5,6\n", Options{}, "line 3, cell 2: a quote opens a cell and never ends", "--quote none"},
		{"stray.csv", "a,b\n1,\"5\" pipe\n", Options{}, "line 2, cell 2: text follows the quote that ends a cell", "--quote none"},
		{"word.csv", "a,b\nx,2\ny,three\nz,4\n", Options{}, `line 3, column b: "three" stands in a column of numbers`, "--text b"},
		{"dates.csv", "a,b\nx,01/02/2024\ny,03/04/2024\n", Options{}, "read both ways", "--dates dmy"},
		{"bothdates.csv", "a,b\nx,31/12/2024\ny,12/31/2024\n", Options{}, "has the month first", "2024-12-31"},
		{"decimals.csv", "a;b\nx;1.234\ny;5.678\n", Options{}, "reads both ways", "--decimal comma"},
		{"decimals2.csv", "a;b\nx;1.5\ny;2,5\n", Options{}, "has a decimal comma", "in one way"},
		{"zones.csv", "a,b\nx,2024-01-01 10:00\ny,2024-01-01 10:00Z\n", Options{}, "has no time zone", "UTC"},
		{"two.csv", "a,b\nx,1\ny,2\n\nname,size\nz,3\n", Options{}, "line 5: a second table begins", "two files"},
		{"repeated.csv", "a,b\nx,y\na,b\nz,w\n", Options{}, "line 3: the header of line 1 stands here again", "two files"},
		{"total.csv", "a,b,c\nx,1,k\ny,2,l\nTotal,3,\n", Options{}, "line 4, column a: the last row seems to have totals", "--text a"},
		{"units.csv", "a,b\nx,1 kg\ny,2 kg\n", Options{}, "has a unit beside its number", "--text b"},
		{"noheader.csv", "x,1\ny,2\n", Options{}, "the first row reads like those below it", "--header none"},
		{"titled.csv", "Names of all\n\nname,city\nAda,Rome\n", Options{}, "it does not show which line has their names", "--header 3"},
		{"latin.csv", "a,b\nCaf\xe9,1\n", Options{}, `line 2, cell 1: the cell is not UTF-8; it is "Café" in windows-1252`, "--encoding"},
		{"utf16.csv", "a\x00,\x00b\x00\n\x00", Options{}, "UTF-16 without a byte-order mark", "utf-16le"},
		{"book.csv", "PK\x03\x04....", Options{}, "a workbook or a zip archive", "CSV"},
		{"empty.csv", "", Options{}, "the file is empty", ""},
		{"cut.csv.gz", pack(t, "gzip", "a,b\n1,2\n")[:20], Options{}, "the gzip file is cut short", "copy"},
		{"cut.csv.zst", pack(t, "zstd", strings.Repeat("a,b\n1,2\n", 9))[:20], Options{}, "the zstd file is cut short", "copy"},
		{"garbage.csv.gz", pack(t, "gzip", "a,b\n1,2\n") + "more than a header", Options{}, "damaged", "copy"},
		{"cut.parquet", "PAR1 and so on, without an end", Options{}, "cut or damaged: its end is missing", "copy"},
		{"list.json", "[[1,2]]", Options{}, "the line begins a list", "as an object"},
		{"cut.jsonl", "{\"a\":1}\n{\"a\":", Options{}, "line 2: the JSON is damaged", "--bad"},
		{"twice.jsonl", "{\"a\":1,\"a\":2}", Options{}, "two members", ""},
		{"x.csv", "a\n", Options{Separator: "::"}, `--separator is "::"`, ""},
		{"x.csv", "a\n", Options{Encoding: "klingon"}, `--encoding is "klingon"`, ""},
		{"x.dat", "a,b\n1,2\n", Options{}, "does not tell whether this is a table", "--format csv"},
	} {
		_, err := load(t, c.o, save(t, c.name, c.content))
		var e *Error
		if !errors.As(err, &e) {
			t.Errorf("%s: %v, want an Error with %s", c.name, err, c.want)
		} else if !strings.Contains(e.Error(), c.want) || !strings.Contains(e.Fix, c.fix) {
			t.Errorf("%s: %v; fix: %s\nwant %s; fix with %s", c.name, e, e.Fix, c.want, c.fix)
		}
	}
}

// Columns and cells of small files, for each rule of its own.
func TestReadings(t *testing.T) {
	for _, c := range []struct {
		name, content string
		o             Options
		types, rows   string
	}{
		{"codes.csv", "id,n\n007,1\n12,2\n", Options{}, "VARCHAR BIGINT", "007 1|12 2"},
		{"long.csv", "id,n\n12345678901234567890123,1\n5,2\n", Options{}, "VARCHAR BIGINT", "12345678901234567890123 1|5 2"},
		{"digits.csv", "n,x\n0.1234567890123456789,a\n2.5,b\n", Options{}, "DECIMAL(38,19) VARCHAR", "0.1234567890123456789 a|2.5000000000000000000 b"},
		{"parts.csv", "part,n\n1E5,1\n2E7,2\n", Options{}, "VARCHAR BIGINT", "1E5 1|2E7 2"},
		{"floats.csv", "x,n\n1e-05,1\n2.5,2\n", Options{}, "DOUBLE BIGINT", "1e-05 1|2.5 2"},
		{"decimal.csv", "a;b\nx;1.234\n", Options{Decimal: "comma"}, "VARCHAR BIGINT", "x 1234"},
		{"decimal.csv", "a;b\nx;1.234\n", Options{Decimal: "point"}, "VARCHAR DECIMAL(18,3)", "x 1.234"},
		{"dates.csv", "a,b\nx,01/02/2024\n", Options{Dates: "dmy"}, "VARCHAR DATE", "x 2024-02-01"},
		{"dates.csv", "a,b\nx,01/02/2024\n", Options{Dates: "mdy"}, "VARCHAR DATE", "x 2024-01-02"},
		{"times.csv", "t,n\n2024-01-31 23:59:59.5,1\n2024-02-01,2\n", Options{}, "TIMESTAMP BIGINT", "2024-01-31 23:59:59.5 1|2024-02-01 00:00:00 2"},
		{"zones.csv", "t,n\n2024-01-31T23:30:00+01:00,1\n", Options{}, "TIMESTAMP WITH TIME ZONE BIGINT", "2024-01-31 22:30:00 1"},
		{"null.csv", "a,b\nx,n/a\ny,2\n", Options{Null: []string{"n/a"}}, "VARCHAR BIGINT", "x NULL|y 2"},
		{"text.csv", "a,b\nx,1\ny,2\n", Options{Text: []string{"B"}}, "VARCHAR VARCHAR", "x 1|y 2"},
		{"none.csv", "x,1\ny,2\n", Options{Header: "none"}, "VARCHAR BIGINT", "x 1|y 2"},
		{"line.csv", "made,today\nby,me\na,b\nx,1\n", Options{Header: "3"}, "VARCHAR BIGINT", "x 1"},
		{"quote.csv", "a,b\n5\" pipe,1\n", Options{Quote: "none"}, "VARCHAR BIGINT", "5\" pipe 1"},
		{"latin.csv", "a,b\nCaf\xe9,1\n", Options{Encoding: "windows-1252"}, "VARCHAR BIGINT", "Café 1"},
		{"excel.csv", "sep=;\na;b\n1,5;2\n", Options{}, "DECIMAL(18,1) BIGINT", "1.5 2"},
		{"trailing.csv", "a,b,\nx,1,\n", Options{}, "VARCHAR BIGINT", "x 1"},
		{"blanks.csv", "a,b,c\n x, 1, \"q\"\ny , 2,  \n", Options{}, "VARCHAR BIGINT VARCHAR", " x 1 q|y  2 NULL"},
		{"spaced.csv", "a, b, c\nx, y, 1\nz, v w , 2\n", Options{}, "VARCHAR VARCHAR BIGINT", "x y 1|z v w  2"},
		{"slots.csv", "room,9:00,1/22/20\nA,1,2\n", Options{}, "VARCHAR BIGINT BIGINT", "A 1 2"},
		{"one.csv", "name\nAda\nBob\n", Options{}, "VARCHAR", "Ada|Bob"},
		{"bool.csv", "a,b\ntrue,1\nFalse,2\n", Options{}, "BOOLEAN BIGINT", "true 1|false 2"},
		{"rows.jsonl", `{"a":1,"b":"x"}` + "\n\n" + `{"b":"y\u00e9\n","c":{"d":[1]}}`, Options{}, "BIGINT VARCHAR VARCHAR", "1 x NULL|NULL yé\n {\"d\":[1]}"},
		{"notes.log", "one, two\n\n\"three", Options{}, "VARCHAR", "one, two||\"three"},
	} {
		path := save(t, c.name, c.content)
		table, err := Open(t.Context(), []string{path}, c.o, "")
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		var types []string
		for _, column := range table.Columns {
			types = append(types, column.Type.String())
		}
		rows, err := load(t, c.o, path)
		var lines []string
		for _, row := range rows {
			lines = append(lines, strings.Join(row, " "))
		}
		if got := strings.Join(lines, "|"); err != nil || got != c.rows || strings.Join(types, " ") != c.types {
			t.Errorf("%s: %v %q %v, want %s %q", c.name, types, got, err, c.types, c.rows)
		}
	}
}

// Files of one folder may have their columns in another order; the type of a column is that of all files.
func TestSeveralFiles(t *testing.T) {
	a := save(t, "a.csv", "id,amount\n1,5\n2,6\n")
	b := save(t, "b.csv", "Amount;ID\n7,25;3\n")
	rows, err := load(t, Options{}, a, b)
	if diff := cmp.Diff([][]string{{"1", "5.00"}, {"2", "6.00"}, {"3", "7.25"}}, rows); diff != "" || err != nil {
		t.Error(err, diff)
	}
	german, american := save(t, "g.csv", "n;d\n1.234,5;31.12.2024\n"), save(t, "u.csv", "n,d\n7.25,12/30/2024\n")
	rows, err = load(t, Options{}, german, american, save(t, "i.csv", "n,d\n1.5,2024-12-29\n"))
	if diff := cmp.Diff([][]string{{"1234.50", "2024-12-31"}, {"7.25", "2024-12-30"}, {"1.50", "2024-12-29"}}, rows); diff != "" || err != nil {
		t.Error(err, diff)
	}
	// What one file leaves open, a flag settles, and never another file.
	open := save(t, "o.csv", "n,d\n1,01/02/2024\n")
	rows, err = load(t, Options{Dates: "dmy"}, open, american)
	if diff := cmp.Diff([][]string{{"1.00", "2024-02-01"}, {"7.25", "2024-12-30"}}, rows); diff != "" || err != nil {
		t.Error(err, diff)
	}
	if _, err = load(t, Options{}, american, open); err == nil || !strings.Contains(err.Error(), "o.csv") {
		t.Errorf("%v, want a doubt about o.csv", err)
	}
	if _, err := load(t, Options{}, a, save(t, "c.csv", "id,size\n1,2\n")); err == nil || !strings.Contains(err.Error(), `no column "amount"`) {
		t.Errorf("%v, want that a column is missing", err)
	}
}

// What was proven about a file does not hold for what became of it since.
func TestChangedFile(t *testing.T) {
	path := save(t, "a.csv", "a,b\nx,1\ny,2\n")
	for _, later := range []string{"a,b\nx,1\ny,3\n", "a,b\nx,1\n", "a,b\nx,1\ny,z\n", "a;b\n"} {
		table, err := Open(t.Context(), []string{path}, Options{}, "")
		if err != nil {
			t.Fatal(err)
		}
		whole, _ := os.ReadFile(path)
		if err := os.WriteFile(path, []byte(later), 0o600); err != nil {
			t.Fatal(err)
		}
		cache := t.TempDir()
		if _, err := table.Write(t.Context(), cache); err == nil {
			t.Errorf("%q became %q, and was taken", whole, later)
		}
		if left, _ := os.ReadDir(cache); len(left) > 0 {
			t.Errorf("%v is left", left)
		}
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// Rows that do not fit are set aside whole, and all others stay.
func TestBadRows(t *testing.T) {
	var bad []string
	o := Options{block: 10, Bad: func(row []byte) error {
		bad = append(bad, string(row))
		return nil
	}}
	rows, err := load(t, o, save(t, "a.csv", "id,note\n1,x\n2\n3,\"y\nz\"\nfour,v\n5,\"a\"b\n6,\xff\n7,w\n8,\"open\n9,u\n"))
	if diff := cmp.Diff([][]string{{"1", "x"}, {"3", "y\nz"}, {"7", "w"}, {"9", "u"}}, rows); diff != "" || err != nil {
		t.Error(err, diff)
	}
	if diff := cmp.Diff([]string{"2\n", "four,v\n", "5,\"a\"b\n", "6,\xff\n", "8,\"open\n"}, bad); diff != "" {
		t.Error(diff)
	}
}

// However a file is cut into blocks, it reads the same.
func FuzzBlocks(f *testing.F) {
	f.Add("csv", []byte("a,b\n1,\"x\ny\"\n2,z\n"))
	f.Add("csv", []byte("t\n\na;b;c\r\n1,5;01.02.2024;\"\"\"\"\r2;;\n"))
	f.Add("csv", []byte("\"\n2a,b\n1,\"x\ny\"\n2,z\n")) // a title with a quote
	f.Add("csv", []byte(" "))
	f.Add("jsonl", []byte("{\"a\":1.5,\"b\":{\"c\":[\"}\"]}}\n{\"b\":null}\n"))
	f.Add("lines", []byte("a\rb\r\nc"))
	f.Fuzz(func(t *testing.T, format string, content []byte) {
		path := filepath.Join(t.TempDir(), "x")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		whole, err := load(t, Options{Format: format}, path)
		cut, err2 := load(t, Options{Format: format, block: 1 + len(content)/3}, path)
		if (err == nil) != (err2 == nil) || !cmp.Equal(whole, cut) {
			t.Errorf("%q, %v and %q, %v", whole, err, cut, err2)
		}
	})
}
