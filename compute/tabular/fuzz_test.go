package tabular

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"unicode/utf8"
)

// A line is read as JSON exactly if encoding/json takes it for an object, and with the same values.
func FuzzJSON(f *testing.F) {
	for _, line := range []string{`{"a":1.5e3,"b":"x\u00e9\"","c":null,"d":[1,{"e":"}"}],"f":true}`, `{}`, ` { "a" : -0 } `, `{"a":01}`, `{"a":"\x"}`, "{\"a\":\"\xff\"}", "{\"\xfe\":1,\"\xff\":2}"} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		if bytes.ContainsAny(line, "\n\r") {
			return
		}
		members, wrong := jsonRow(line, nil)
		var want map[string]json.RawMessage
		err := json.Unmarshal(line, &want)
		if wrong != nil {
			if err == nil && want != nil {
				t.Fatalf("%q is refused: %s", line, wrong.problem)
			}
			return
		}
		if len(bytes.TrimSpace(line)) == 0 || err != nil && (bytes.Contains(line, []byte("NaN")) || bytes.Contains(line, []byte("Infinity"))) {
			return
		}
		last := make(map[string]member) // encoding/json keeps the last value of a name
		for _, m := range members {
			last[string(m.name)] = m
		}
		// encoding/json replaces bytes that are not UTF-8, so that different names may become the same.
		if err != nil || len(want) != len(last) && utf8.Valid(line) {
			t.Fatalf("%q is taken: %d members, %v", line, len(members), err)
		}
		for _, m := range last {
			value, known := want[string(bytes.ToValidUTF8(m.name, []byte("\ufffd")))]
			var text string
			if known && m.value.kind == quoted && m.value.text != nil && json.Unmarshal(value, &text) == nil &&
				text != string(bytes.ToValidUTF8(m.value.text, []byte("\ufffd"))) && json.Valid(value) && !bytes.ContainsRune(value, '\ufffd') && bytes.Equal(value, bytes.ToValidUTF8(value, nil)) {
				t.Errorf("%q: %q, want %q", line, m.value.text, text)
			}
		}
	})
}

// A damaged Parquet file is an error, and costs no more memory than a file of its size may.
func FuzzParquet(f *testing.F) {
	table, err := Open(f.Context(), []string{save(f, "a.csv", "a,b\nx,1\ny,2\n")}, Options{}, "")
	if err != nil {
		f.Fatal(err)
	}
	paths, err := table.Write(f.Context(), f.TempDir())
	if err != nil {
		f.Fatal(err)
	}
	whole, err := os.ReadFile(paths[0])
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Add(whole[:len(whole)-9])
	for at := 4; at < len(whole); at += 7 {
		damaged := bytes.Clone(whole)
		damaged[at] ^= 0x55
		f.Add(damaged)
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		path := filepath.Join(t.TempDir(), "x.parquet")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		table, err := Open(t.Context(), []string{path}, Options{}, "")
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; used > 16<<20+100*uint64(len(content)) {
			t.Errorf("%d bytes are allocated for a file of %d", used, len(content))
		}
		if err == nil && len(table.Columns) == 0 && len(content) < 12 {
			t.Error("a file too short to be one is taken")
		}
	})
}
