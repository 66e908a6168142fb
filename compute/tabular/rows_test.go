package tabular

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
)

// shape returns the names and the rows of a table as one line, or its error with the fix. Columns in doubt have a ? after their names.
func shape(t *testing.T, o Options, paths ...string) string {
	t.Helper()
	table, err := Open(t.Context(), paths, o, "")
	var written []string
	if err == nil {
		written, err = table.Write(t.Context(), t.TempDir())
	}
	var e *Error
	if errors.As(err, &e) {
		return fmt.Sprintf("line %d: %s; %s", e.Line, e.Problem, e.Fix)
	} else if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, c := range table.Columns {
		if c.Doubt != nil {
			c.Name += "?"
		}
		names = append(names, c.Name)
	}
	lines := []string{strings.Join(names, " ")}
	for _, path := range written {
		for _, row := range readParquet(t, path, table.Columns) {
			lines = append(lines, strings.Join(row, " "))
		}
	}
	return strings.Join(lines, "|")
}

// shapeCase is some files of one table, with the result of shape. Of an error, want has only a part.
type shapeCase struct {
	files string // their contents, with a form feed between them
	want  string
}

// checkShapes reads each table in one block and in many.
func checkShapes(t *testing.T, ending string, o Options, cases []shapeCase) {
	t.Helper()
	for _, c := range cases {
		var paths []string
		for content := range strings.SplitSeq(c.files, "\f") {
			paths = append(paths, save(t, "t"+ending, content))
		}
		for _, o.block = range []int{0, 3} {
			got := shape(t, o, paths...)
			if got != c.want && (!strings.HasPrefix(c.want, "line ") || !strings.HasPrefix(got, c.want)) {
				t.Errorf("%q in blocks of %d:\n got %q\nwant %q", c.files, o.block, got, c.want)
			}
		}
	}
}

func TestCellsOfCSV(t *testing.T) {
	checkShapes(t, ".csv", Options{}, []shapeCase{
		{"item,n\nTV 55\" wide,3\n\"Pipe,\nlong\",4\n5'11\",1\n", "item n|TV 55\" wide 3|Pipe,\nlong 4|5'11\" 1"},
		{"a;b\nx;\"1,y\"\n", "a b|x 1,y"},
		{"n;\"b,c\"\n1;\"y,z\"\n", "n b,c|1 y,z"},
		{"a,b\r\n\"x\r\ny\",1\r\n\"x\ny\",2\r\n\"x\ry\",3\r\n", "a b|x\r\ny 1|x\ny 2|x\ry 3"},
		{"a,b\r\r\nx,1\ry,2\nz,3\r\n", "a b|x 1|y 2|z 3"},
		{"a,b\r\n\"x\r\ny\",1\r\nz\r\n", "line 4: the row has 1 cell"},
		// A separator ends each row, or only the header.
		{"a,b,c\nx,1,,\ny,2,z,\n", "a b c|x 1 NULL|y 2 z"},
		{"a,b,\nx,1\ny,2\n", "a b|x 1|y 2"},
		{"a,b,\nx,1,\n\fa,b\ny,2\n\fa,b,,\nz,3,,\n", "a b|x 1|y 2|z 3"},
		{"a,b\nx,1,\ny,2,\nz,3,4\n", "line 4: the row has 3 cells"},
		{"name,city,note\nDoe, Jo,Rome,\nRoe, Al,Oslo,\nBo,Bern,hi\n", "line 2: the row has 4 cells"},
		// Parts without rows.
		{"\fa,b\nx,1\n\f\n\fa,b\n\fb,a", "a b|x 1"},
		{"\f\n", "line 0: the file is empty"},
	})
}

func TestTitles(t *testing.T) {
	const table, rows = "region,qty,amount\nWest,3,1.5\nNorth,7,2.5\n", "region qty amount|West 3 1.5|North 7 2.5"
	checkShapes(t, ".csv", Options{}, []shapeCase{
		{"Sales report,2024,Q1\n" + table, rows},
		{"Sales report,,Page one\n" + table, rows},
		{",Sales report,\n" + table, rows},
		{"Account:,12345\nFrom:,2024-01-01\n\n" + table, rows},
		{"Sales,ACME,Confidential\n\n" + table, rows},
		{"Sales, March\n" + strings.ReplaceAll(table, ",", ";"), rows},
		{"# A list, made\n# \"today\"; by Ada\n# alone\n" + strings.ReplaceAll(table, ",", ";"), rows},
		{"size 5\",n\nx,1\ny,2\n", "size 5\" n|x 1|y 2"},
		{"Report\nMade by,Ada\n" + table, rows},
		{"Sales,ACME,Confidential\n" + table, "line 2: this row has words where all rows below it have numbers or dates, so line 1 may be a title"},
		{"Sales,Q1\nregion,amount\nWest,1\n", "line 2: this row has words"},
		// These have no title.
		{"name,n\nAda,n/a\nBob,2\n", "name n?|Ada n/a|Bob 2"},
		{"name,n\nAda,absent\nBob,2\n", "name n?|Ada absent|Bob 2"},
		{"name,ticket\nAda,PC\nBob,2\nCy,PC\n", "name ticket|Ada PC|Bob 2|Cy PC"},
		{",a,b\nx,1,2\ny,4,4\n", "column0 a b|x 1 2|y 4 4"},
	})
	checkShapes(t, ".csv", Options{Header: "2"}, []shapeCase{{"Sales,ACME,Confidential\n" + table, rows}})
}

func TestObjects(t *testing.T) {
	checkShapes(t, ".json", Options{}, []shapeCase{
		{`{"e":"x"}` + "\n" + `{"e":null}` + "\n\n{}\n" + `{"e":""}`, "e|x|NULL|NULL|NULL"},
		{"{}\n{}\n", "column0|NULL|NULL"},
		{"{}\n\f" + `{"a":1}` + "\f[]\f", "a|NULL|1"},
		{`{"userId":1}` + "\n" + `{"userID":2}` + "\f" + `{"USERID":3}`, "userId|1|2|3"},
		{`{"e":1,"E":2}` + "\f" + `{"E":4,"e":3}`, "e E_1|1 2|3 4"},
		{`{"e":1,"E":2}` + "\f" + `{"E":4}` + "\n" + `{"e":3}`, "e? E_1|1 2|NULL 4|3 NULL"},
		{`{"a":1,"a":1,"b":2}`, "a b|1 2"},
		{`{"a":1,"a":2,"b":3,"a":4,"a_1":5}` + "\n" + `{"a":6}`, "a? a_2 b a_3 a_1|1 2 3 4 5|6 NULL NULL NULL NULL"},
		// Lists, and objects that do not stand one in a line.
		{`[{"a":1},{"a":2},{}]`, "a|1|2|NULL"},
		{"[\r\n  {\r\n    \"a\": \"}]\\\"\",\r\n    \"b\": [\r\n      1\r\n    ]\r\n  }\r\n]\r\n[{\"a\":\"x\"}]", "a b|}]\" [1]|x NULL"},
		{"{\n \"a\": 1\n}\n{\n \"a\": 2\n}\n", "a|1|2"},
		{`{"a":1}{"a":2}`, "a|1|2"},
		{"[\n{\"a\":1},\n{\"a\":2},\n", "line 1: the JSON is cut short: the list"},
		{"[\n{\"a\":1},\n{\"a\":\n", "line 3: the JSON is cut short or damaged: the object"},
		{"[\n{\"a\":1},\n5]", `line 3: there is "5]" where an object must begin`},
		{"[\n{\"a\":\n1},\n{\"a\" 2}]", "line 4: the JSON is damaged"},
		{"{\"a\":\n{\"a\":2}\n{\"a\":3}\n", "line 1: the JSON is damaged"},
	})
}

// An object with a name twice is a bad row only for a query that uses that column.
func TestNameTwiceIsBadIfUsed(t *testing.T) {
	path := save(t, "t.jsonl", `{"a":1,"a":2,"b":3}`+"\n"+`{"a":4,"b":5}`)
	for used, want := range map[string]string{"a": "a b|4 5", "b": "a? a_1 b|1 2 3|4 NULL 5"} {
		o := Options{Bad: func([]byte) error { return nil }, Use: func(column string, _ int) Use { return Use{Value: column == used} }}
		if got := shape(t, o, path); got != want {
			t.Errorf("with %s used: %s, want %s", used, got, want)
		}
	}
}

// wholeRows cuts a text where the parser ends a row, whatever quotes it has.
func TestCutsAgreeWithRows(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 3))
	for n := range 10000 {
		d := dialect{separator: ',', quotes: true, backslash: n%2 == 0}
		text := make([]byte, 1+rng.IntN(24))
		for i := range text {
			text[i] = "\"\",,\n\r a\\"[rng.IntN(9)]
		}
		ends := map[int]bool{0: true}
		for rest := text; len(rest) > 0; {
			_, rest, _ = d.row(rest, nil)
			ends[len(text)-len(rest)] = true
		}
		for n := range text {
			if whole := d.wholeRows(text[:n], maxRecord); !ends[whole] {
				t.Fatalf("%q: its first %d bytes are cut at %d, within a row", text, n, whole)
			}
		}
	}
}

// What is appended to a file after it was opened does not count, and neither does a line that was not finished by then.
func TestGrowingFile(t *testing.T) {
	path := save(t, "log.csv", "k,v\nx,1\n")
	grow := func(text string) {
		f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
	}
	cache := t.TempDir()
	for range 2 { // the second time, the scan comes from the cache
		if err := os.Truncate(path, 8); err != nil {
			t.Fatal(err)
		}
		table, err := Open(t.Context(), []string{path}, Options{}, cache)
		if err != nil {
			t.Fatal(err)
		}
		grow("y,2")
		written, err := table.Write(t.Context(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		if rows := readParquet(t, written[0], table.Columns); len(rows) != 1 {
			t.Errorf("%v, want the row that was there", rows)
		}
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if n := finishedLines(path, info); n != 11 {
		t.Errorf("%d bytes of a file that does not grow count, want all 11", n)
	}
	grow("5\n")
	if n := finishedLines(path, info); n != 8 {
		t.Errorf("%d bytes count, want the 8 before the line that went on", n)
	}
}

// A row of empty cells does not count, and the user is told. An empty line in a table of several columns is no row.
func TestEmptyRowsAreNamed(t *testing.T) {
	for content, want := range map[string]int64{"a,b\nx,1\n\n,\n": 4, "a\n1\n\n2\n": 3, "a,b\nx,1\n\n": 0} {
		path, cache := save(t, "t.csv", content), t.TempDir()
		for range 2 { // the second time, the scan comes from the cache
			line := int64(0)
			if _, err := Open(t.Context(), []string{path}, Options{Note: func(e *Error) { line = e.Line }}, cache); err != nil || line != want {
				t.Errorf("%q: line %d is named, want %d: %v", content, line, want, err)
			}
		}
	}
}
