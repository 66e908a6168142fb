package overlay

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// runWords counts the words of inputs, and returns them as "word 3, other 1".
func runWords(t *testing.T, n *Node, m *MapReducer[string, int, int], in Inputs) (string, error) {
	t.Helper()
	var rows []string
	for row, err := range m.Run(t.Context(), n, in) {
		if err != nil {
			return strings.Join(rows, ", "), err
		}
		rows = append(rows, fmt.Sprintf("%s %d", row.Key, row.Value))
	}
	return strings.Join(rows, ", "), nil
}

func file(t *testing.T, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func zipped(t *testing.T, text string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Files, plain or compressed, values under a prefix and keys are read alike, and what cannot be read is an error.
func TestMapReduceInputs(t *testing.T) { virtual(t, testMapReduceInputs) }

func testMapReduceInputs(t *testing.T) {
	words := countWords("words/v1")
	cfg := Config{Workers: 1, Funcs: []AnyFunc{words}}
	a := joinTest(t, nil, cfg)
	b := joinTest(t, a, cfg)
	if _, err := a.ChangeNamespace(t.Context(), Namespace{Name: "log", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	for key, value := range map[string]string{"log/a1": "re mi", "log/a2": "mi", "log/b": "fa", "songs/1": "la la\nla", "songs/2": "", "songs/3": "do la", "tune": "so"} {
		if _, err := a.Put(t.Context(), key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.PutStream(t.Context(), "long", strings.NewReader(strings.Repeat("word\n", 300_000))); err != nil {
		t.Fatal(err)
	}
	plain, empty := file(t, "a.txt", []byte("one two\r\ntwo")), file(t, "b.txt", nil)
	gz, half := file(t, "c.gz", zipped(t, "two three\n")), file(t, "d.gz", zipped(t, strings.Repeat("many words ", 1000))[:40])
	const zstd, utf16 = "\x28\xb5\x2f\xfd\x20\x08\x41\x00\x00fox fox\n", "\xff\xfe\xe9\x00 \x00a\x00\r\x00\n\x00a\x00"
	zst, cutZst := file(t, "e.zst", []byte(zstd)), file(t, "f.zst", []byte(zstd[:12]))
	wide, wideGz := file(t, "g.txt", []byte(utf16)), file(t, "h.gz", zipped(t, utf16))
	parquet, noise := file(t, "i.txt", []byte("PAR1 rows")), file(t, "j.gz", zipped(t, "some \x00\x93 bytes"))
	for key, value := range map[string]string{"packed/1": zstd, "packed/2": utf16, "pdf": "%PDF-1.7"} {
		if _, err := a.Put(t.Context(), key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, want, wrong string
		in                Inputs
	}{
		{"files", "one 1, three 1, two 3", "", Inputs{Files: []string{plain, empty, gz}}},
		{"an empty file", "", "", Inputs{Files: []string{empty}}},
		{"a prefix", "do 1, la 4", "", Inputs{Prefix: "songs/"}},
		{"keys and a file", "do 1, la 1, one 1, so 1, two 2", "", Inputs{Files: []string{plain}, Keys: []string{"songs/3", "tune"}}},
		{"ordered keys", "fa 1, mi 2, re 1", "", Inputs{Prefix: "log/a", Keys: []string{"log/b"}}},
		{"no such ordered keys", "", "no key begins with", Inputs{Prefix: "log/c"}},
		{"a large value", "word 300000", "", Inputs{Keys: []string{"long"}}},
		{"zstd and UTF-16", "a 4, fox 2, é 2", "", Inputs{Files: []string{zst, wide, wideGz}}},
		{"such values", "a 2, fox 2, é 1", "", Inputs{Prefix: "packed/"}},
		{"two stars, and a file that matches twice", "one 1, two 2", "", Inputs{Files: []string{plain, filepath.Dir(filepath.Dir(plain)) + "/**/a.txt"}}},
		{"all folders", "fox 2", "", Inputs{Files: []string{filepath.Dir(zst) + "/**/*.zst"}}},
		{"half of a zstd file", "", "damaged zstd file", Inputs{Files: []string{cutZst}}},
		{"Parquet", "", "i.txt\" is a Parquet file", Inputs{Files: []string{parquet}}},
		{"Parquet as a whole", "PAR1 1, rows 1", "", Inputs{Files: []string{parquet}, Whole: true}},
		{"binary data", "", "j.gz\" is binary data", Inputs{Files: []string{noise}}},
		{"a binary value", "", "is a PDF document", Inputs{Keys: []string{"pdf"}}},
		{"no inputs", "", "needs inputs", Inputs{}},
		{"no such file", "", "no file matches", Inputs{Files: []string{filepath.Join(t.TempDir(), "*.txt")}}},
		{"a folder", "", "is a folder", Inputs{Files: []string{filepath.Dir(plain)}}},
		{"no such key", "", "no such key", Inputs{Keys: []string{"nothing"}}},
		{"no such prefix", "", "no key begins with", Inputs{Prefix: "nothing/"}},
		{"half of a compressed file", "", "d.gz", Inputs{Files: []string{half}}},
	} {
		got, err := runWords(t, b, words, c.in)
		if got != c.want || (err != nil) != (c.wrong != "") || err != nil && !strings.Contains(err.Error(), c.wrong) {
			t.Errorf("%s: got %q, %v", c.name, got, err)
		}
	}
	in := Inputs{Files: []string{plain}, Progress: func(s MapReduceStats) {
		if s.Step == "map" && s.Done == 0 {
			if err := os.WriteFile(plain, []byte("six six six"), 0o600); err != nil {
				t.Error(err)
			}
		}
	}}
	if got, err := runWords(t, b, words, in); err == nil || !strings.Contains(err.Error(), "was changed") {
		t.Errorf("a file that changes: got %q, %v", got, err)
	}
}

// A function that fails or panics ends the run, and the error says at which record or key.
func TestMapReduceNamesRecord(t *testing.T) { virtual(t, testMapReduceNamesRecord) }

func testMapReduceNamesRecord(t *testing.T) {
	failing := func(name string, mapper func(string) error, reduce func(string) error) *MapReducer[string, int, int] {
		return MapReduce(name, func(_ context.Context, line Line, emit func(string, int)) error {
			emit(line.Text(), 1)
			return mapper(line.Text())
		}, func(_ context.Context, key string, counts iter.Seq[int], emit func(int)) error {
			emit(addUp(counts))
			return reduce(key)
		})
	}
	well := func(string) error { return nil }
	on := func(what string, do func()) func(string) error {
		return func(text string) error {
			if text == what {
				do()
				return errors.New("it is bad")
			}
			return nil
		}
	}
	boom := func() { panic("boom") }
	funcs := []*MapReducer[string, int, int]{
		failing("map-fails/v1", on("bad", func() {}), well), failing("reduce-fails/v1", well, on("bad", func() {})),
		failing("map-panics/v1", on("bad", boom), well), failing("reduce-panics/v1", well, on("bad", boom)),
	}
	cfg := Config{Workers: 1}
	for _, f := range funcs {
		cfg.Funcs = append(cfg.Funcs, f)
	}
	a := joinTest(t, nil, cfg)
	joinTest(t, a, cfg)
	path := file(t, "lines.txt", []byte("good\nbad\n"))
	for i, want := range []string{"lines.txt, at byte 5: it is bad", `key "bad": it is bad`, "panic: boom, at byte 5 of " + path, `panic: boom, at key "bad"`} {
		got, err := runWords(t, a, funcs[i], Inputs{Files: []string{path}})
		if err == nil || !strings.Contains(err.Error(), want) || codeOf(err) != string(client.CodeTaskFailed) {
			t.Errorf("%s: got %q, %v", funcs[i].Name(), got, err)
		}
		t.Log(err)
	}
}

// Peers without room give their tasks back, and others run them. If nobody has room, the error says so.
func TestMapReduceWithoutRoom(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testMapReduceWithoutRoom)
}

func testMapReduceWithoutRoom(t *testing.T) {
	words := countWords("words/v1")
	pattern, want := books(t, 3, 50<<10)
	cfg := Config{Workers: 1, Funcs: []AnyFunc{words}, Scratch: 1}
	full := joinTest(t, nil, cfg)
	makeSmall(full)
	if got, err := runWords(t, full, words, Inputs{Files: []string{pattern}}); err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("nobody has room: %.80q, %v", got, err)
	}
	cfg.Scratch = 0
	joinTest(t, full, cfg)
	if d := cmp.Diff(want, rowsOf(t, words.Run(t.Context(), full, Inputs{Files: []string{pattern}}))); d != "" {
		t.Error(d)
	}
}

// One key has nine of ten values, and its part is several times as large as what tasks have in memory. Its values come in the order of the
// inputs, and all rows are right.
func TestMapReduceHeavyKey(t *testing.T) { virtual(t, testMapReduceHeavyKey) }

func testMapReduceHeavyKey(t *testing.T) {
	long := strings.Repeat("x", 1000)
	const lines, each = 1500, 9
	order := MapReduce("order/v1", func(_ context.Context, line Line, emit func(string, string)) error {
		for i := range each {
			emit("heavy", fmt.Sprintf("%s %d %s", line.Text(), i, long))
		}
		emit(line.Text(), long)
		return nil
	}, func(_ context.Context, key string, values iter.Seq[string], emit func(int)) error {
		n := 0
		for v := range values {
			if want := fmt.Sprintf("line %06d %d %s", n/each, n%each, long); key == "heavy" && v != want {
				return fmt.Errorf("value %d is %.20q, want %.20q", n, v, want)
			}
			n++
		}
		emit(n)
		return nil
	})
	a := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{order}})
	makeSmall(a)
	a.steps.Sizes = steps.Sizes{Piece: 1 << 20, Least: 1 << 20, Part: 1 << 20} // a single map task, which has to spill
	var text strings.Builder
	want := []Pair[string, int]{{"heavy", lines * each}}
	for i := range lines {
		fmt.Fprintf(&text, "line %06d\n", i)
		want = append(want, Pair[string, int]{fmt.Sprintf("line %06d", i), 1})
	}
	var stats MapReduceStats
	in := Inputs{Files: []string{file(t, "lines.txt", []byte(text.String()))}, Progress: func(s MapReduceStats) { stats = s }}
	if d := cmp.Diff(want, rowsOf(t, order.Run(t.Context(), a, in))); d != "" {
		t.Error(d)
	}
	if stats.Steps[0].Spilled == 0 {
		t.Error("nothing was spilled, so this shows little")
	}
}

// When a run has ended, nothing of it is left at any peer.
func TestMapReduceLeavesNothing(t *testing.T) { virtual(t, testMapReduceLeavesNothing) }

func testMapReduceLeavesNothing(t *testing.T) {
	words := countWords("words/v1")
	pattern, _ := books(t, 3, 50<<10)
	cfg := Config{Workers: 1, Funcs: []AnyFunc{words}}
	a := joinTest(t, nil, cfg)
	makeSmall(a)
	b := joinTest(t, a, cfg)
	for range words.Run(t.Context(), a, Inputs{Files: []string{pattern}}) {
		if _, size := a.blocks.Size(); size == 0 {
			t.Error("there are no blocks while rows are read")
		}
		break // who has enough of the rows ends the run as well
	}
	wait.Until(t, "all blocks are gone", func() error {
		for _, n := range []*Node{a, b} {
			if runs, size := n.blocks.Size(); runs+int(size) != 0 {
				return fmt.Errorf("%s has %d bytes of %d runs", n.Name(), size, runs)
			}
		}
		return nil
	})
}

// Lines end with CR where most of them do, in files and in values. Elsewhere a CR is a byte of its line.
func TestMapReduceOfCRLines(t *testing.T) { virtual(t, testMapReduceOfCRLines) }

func testMapReduceOfCRLines(t *testing.T) {
	lines := MapReduce("lines/v1", func(_ context.Context, line Line, emit func(string, int)) error {
		emit(line.Text(), 1)
		return nil
	}, func(_ context.Context, _ string, counts iter.Seq[int], emit func(int)) error {
		emit(addUp(counts))
		return nil
	})
	n := joinTest(t, nil, Config{Workers: 1, Funcs: []AnyFunc{lines}})
	for text, want := range map[string]string{
		strings.Repeat("a,x\rb,y\r", 5000): "a,x 5000, b,y 5000", // it is cut into several pieces
		"a\rb\r\nb\ra":                     "a 2, b 2",
		"a\r\nb\rb\n":                      "a 1, b\rb 1",
	} {
		if _, err := n.Put(t.Context(), "text", []byte(text)); err != nil {
			t.Fatal(err)
		}
		for _, in := range []Inputs{{Keys: []string{"text"}}, {Files: []string{file(t, "a.txt", []byte(text))}}, {Files: []string{file(t, "a.gz", zipped(t, text))}}} {
			if got, err := runWords(t, n, lines, in); got != want || err != nil {
				t.Errorf("%.20q in %v%v: got %.40q, %v", text, in.Keys, in.Files, got, err)
			}
		}
	}
}
