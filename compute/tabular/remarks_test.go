package tabular

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFirstRowWithoutHeader(t *testing.T) {
	const refused = "line 1: the first row reads like those below it"
	checkShapes(t, ".csv", Options{}, []shapeCase{
		{"1\tfoo\t\\N\tt\n2\tbar\t5\tf\n3\tx\t10\tt\n", refused},
		{"1,foo,NA,2024-01-01\n2,b,5,2024-01-02\n3,c,6,2024-01-03\n", refused},
		{"1.0e+00 2.5e+00\n3.0e+00 1.0e-01\n", refused},
		{"k,2024,unknown\na,1,2\n", "k 2024 unknown|a 1 2"},
	})
	checkShapes(t, ".csv", Options{Null: []string{"void"}}, []shapeCase{{"1,void\n2,5\n", refused}})
}

func TestHeaderAgain(t *testing.T) {
	const refused = "line 3: the header of line 1 stands here again"
	checkShapes(t, ".csv", Options{}, []shapeCase{
		{"\ufeffid,n\n1,5\n\ufeffid,n\n2,7\n", refused},
		{"\"id\",\"n\"\r\n1,5\r\n\ufeff\"id\",\"n\"\r\n2,7\r\n", refused},
		{"id,n\n1,5\n\"id\",\"n\"\n2,7\n", refused},
	})
}

func TestPivotTable(t *testing.T) {
	for _, totals := range []string{"", "skip"} {
		checkShapes(t, ".csv", Options{Totals: totals}, []shapeCase{
			{"k,n\nEast,30\nApple,10\nPear,20\nWest,12\nApple,5\nPear,7\nGrand Total,42\n", "line 8: the rows add up to 2 times"},
			{"k,n,m\nEast,30,3\nApple,10,1\nPear,20,2\nWest,12,9\nApple,5,4\nPear,7,5\nTotal,42,12\n", "line 8: the rows add up to 2 times"},
			{"k,n\n2024,31\nEast,31\nApple,10\nPear,21\nGrand Total,31\n", "line 6: the rows add up to 3 times"},
		})
	}
}

// A line that is only suspect is read as before, and a note names it. In the tables, | ends a line.
func TestUnclearLinesAreNamed(t *testing.T) {
	const items = "r,v|a,10|b,20|d,7|"
	for _, c := range []struct {
		table string
		o     Options
		rows  int64
		note  string // how the only note begins
	}{
		{"id,n|1,5|2,7||Generated on 2024-01-01,", Options{}, 3, "5: this row may be a title or a footer"},
		{"id|1|2|(2 rows)", Options{}, 3, "4: this row may be a title or a footer"},
		{"name|Ada|(1 row)", Options{}, 2, "3: this row may be a title or a footer"},
		{"Report|id|1|2", Options{}, 3, "2: this row may be a title or a footer"},
		{items + "Source: the shop,", Options{}, 4, "5: this row may be a title or a footer"},
		{items + "|Confidential,", Options{}, 4, "6: this row may be a title or a footer"},
		{"a,b|x,y|\ufeffb,a|y,x", Options{}, 3, "3: this row begins with a byte-order mark"},
		{"foo,NA|bar,5|baz,6", Options{}, 2, "1: this line gives the columns their names"},
		{"007,foo|008,bar|009,baz", Options{}, 2, "1: this line gives the columns their names"},
		{items + "Total,37", Options{Text: []string{"r"}}, 4, "5: this row counts"},
		{items + "Total,37", Options{Text: []string{"v"}}, 4, "5: this row counts"},
		{items + "World,37", Options{}, 4, "5: this row counts"},
		{"r,v|a,10|b,20|All regions,30", Options{}, 3, "4: this row counts"},
		{"r,v|All regions,30|a,10|b,20", Options{}, 3, "2: this row counts"},
		{items + "Grand total,50", Options{Totals: "skip"}, 3, "5: this row of totals is left out"},
		// These have no note.
		{items + "Total,37", Options{Text: []string{"r"}, Totals: "skip"}, 3, ""},
		{items + "Total,37", Options{Text: []string{"v"}, Totals: "skip"}, 3, ""},
		{items + "Total,37", Options{Text: []string{"r"}, Totals: "count"}, 4, ""},
		{items + "Source: the shop,", Options{Totals: "count"}, 4, ""},
		{items + "Bob,", Options{}, 4, ""},
		{"id,n|1,5|2,7|3,", Options{}, 3, ""},
		{"id|1|2|NA", Options{}, 3, ""},
		{"k,v|a,10|b,20|c,30", Options{}, 3, ""},
		{"site,Na|a,1|b,5", Options{}, 2, ""},
		{"foo,NA|bar,5|baz,6", Options{Header: "1"}, 2, ""},
	} {
		path, cache := save(t, "t.csv", strings.ReplaceAll(c.table, "|", "\n")), t.TempDir()
		for range 2 { // the second time, the scan comes from the cache
			var notes []string
			c.o.block, c.o.Note = 8, func(e *Error) { notes = append(notes, fmt.Sprintf("%d: %s", e.Line, e.Problem)) }
			table, err := Open(t.Context(), []string{path}, c.o, cache)
			if err != nil {
				t.Errorf("%s: %v", c.table, err)
			} else if rows := table.Files[0].Rows; rows != c.rows || len(notes) != min(len(c.note), 1) || !strings.HasPrefix(strings.Join(notes, ""), c.note) {
				t.Errorf("%s: %d rows and %q, want %d and %q", c.table, rows, notes, c.rows, c.note)
			}
		}
	}
}

// The error names a flag, and with that flag the file is read.
func TestRemediesOfLayout(t *testing.T) {
	backslash, one := Options{Quote: "backslash"}, Options{Separator: "none"}
	for _, c := range []struct {
		content, flag string
		o             Options
		want          string
	}{
		{`k,v` + "\n" + `"say \"hi\", ok",1` + "\n" + `"a\\",2` + "\n" + `"c:\d` + "\n" + `\"",3` + "\n" + `e\f,4`, "--quote backslash", backslash, `k v|say "hi", ok 1|a\ 2|c:\d` + "\n" + `" 3|e\f 4`},
		{"k,v\n" + `"5\"",1` + "\nb,2\n", "--quote backslash", backslash, `k v|5" 1|b 2`},
		{"k,v\n" + `"a\",b",1` + "\nb,2\n", "--quote backslash", backslash, `k v|a",b 1|b 2`},
		{"v\n1,5\n2,5\n", "--separator none", one, "v|1.5|2.5"},
		{"v\n1,5\n2,5\n3\n", "--separator none", one, "v|1.5|2.5|3.0"},
		{"v\n1\n2,5\n", "--separator none", one, "v|1.0|2.5"},
	} {
		if got := shape(t, Options{}, save(t, "t.csv", c.content)); !strings.Contains(got, "; "+c.flag) {
			t.Errorf("%q: %s, want an error with %s", c.content, got, c.flag)
		}
		checkShapes(t, ".csv", c.o, []shapeCase{{c.content, c.want}})
	}
}

func TestAdviceForFolder(t *testing.T) {
	for files, want := range map[string]string{
		"a.csv": "*.csv",
		"_SUCCESS _temporary/a.csv p.snappy.parquet": "*.parquet",
		"year=2024/month=1/part-0.csv.gz":            "**/*.csv.gz",
	} {
		folder := t.TempDir()
		for name := range strings.FieldsSeq(files) {
			path := filepath.Join(folder, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		var e *Error
		if _, err := Open(t.Context(), []string{folder + "/"}, Options{}, ""); !errors.As(err, &e) || e.Fix != "name its files: "+folder+"/"+want {
			t.Errorf("%s: %#v, want %s", files, e, want)
		}
	}
}
