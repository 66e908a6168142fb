package page

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"
)

func TestText(t *testing.T) {
	for _, c := range []struct {
		b    string
		size int64
		want value
	}{
		{"", 0, value{}},
		{"é", 2, value{Text: "é", Shown: 2, Size: 2}},
		{"aé"[:2], 1 << 32, value{Text: "a", Shown: 1, Size: 1 << 32}},
		{"aé"[:2], 2, value{Text: "61 c3", Binary: true, Shown: 2, Size: 2}},
		{"a\x00", 2, value{Text: "61 00", Binary: true, Shown: 2, Size: 2}},
	} {
		if got := valueOf([]byte(c.b), c.size, cellBytes); got != c.want {
			t.Errorf("%q of %d bytes: %+v", c.b, c.size, got)
		}
	}
	if got := cut("ééé", 3); got != "é… (4 more bytes)" {
		t.Errorf("cut: %q", got)
	}
	if got := tail("ééé", 3); got != "[... 4 bytes left out ...]\né" {
		t.Errorf("tail: %q", got)
	}
}

// A row that reaches beyond the bytes that are read is left out whole.
func TestReadCells(t *testing.T) {
	rows, err := readCells(strings.NewReader("NULL,\"NULL\"\n\"a\",\""+strings.Repeat("\n", queryBytes)+"\"\n"), 2)
	if err != nil || len(rows) != 1 || rows[0][0] != nil || *rows[0][1] != "NULL" {
		t.Errorf("%v: %v", rows, err)
	}
}

// The files are small, and no script hands text to the browser as HTML.
func TestFiles(t *testing.T) {
	files, _ := static.ReadDir("static")
	var packed bytes.Buffer
	for _, f := range files {
		b, _ := static.ReadFile("static/" + f.Name())
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(b)
		_ = w.Close()
		for _, word := range []string{"innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval("} {
			if bytes.Contains(b, []byte(word)) {
				t.Errorf("%s has %s", f.Name(), word)
			}
		}
	}
	if t.Logf("%d files, %d bytes compressed", len(files), packed.Len()); packed.Len() > 150_000 || len(files) == 0 {
		t.Fail()
	}
}
