package shuffle

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

// All peers agree on the part of a key, whatever their release.
func TestPartOf(t *testing.T) {
	for _, test := range []struct {
		key  string
		want [4]int // with 1, 2, 7 and 4,096 parts
	}{
		{"", [4]int{0, 1, 6, 3828}},
		{"the", [4]int{0, 0, 2, 1201}},
		{"\x00", [4]int{0, 1, 6, 3731}},
		{"a longer key, which takes more than 32 bytes", [4]int{0, 1, 4, 2593}},
	} {
		for i, parts := range []int{1, 2, 7, MaxParts} {
			if got := PartOf([]byte(test.key), parts); got != test.want[i] {
				t.Errorf("part %d of %d for %q, want %d", got, parts, test.key, test.want[i])
			}
		}
	}
}

// goldenFile returns a file of two parts, of which the second has several blocks.
func goldenFile(t testing.TB) ([]byte, Index) {
	t.Helper()
	s, err := NewSorter(Options{Parts: 2, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	add := func(key, value string) {
		if err := s.Add([]byte(key), []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 5000 {
		add(fmt.Sprintf("key %03d", i%700), fmt.Sprintf("value %d of many", i))
	}
	add("", "")
	add("\x00", "\xff")
	return file(t, s)
}

// Files and indexes that an earlier release has written are read by this one. Compressed bytes may change, rows and sums not.
func TestGolden(t *testing.T) {
	now, index := goldenFile(t)
	const fileName, indexName = "testdata/file.golden", "testdata/index.golden"
	if *rewrite {
		for name, b := range map[string][]byte{fileName: now, indexName: []byte(hex.Dump(index.AppendTo(nil)))} {
			if err := os.WriteFile(name, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	golden, err := os.ReadFile(fileName)
	if err != nil {
		t.Fatal(err)
	}
	dump, err := os.ReadFile(indexName)
	if err != nil {
		t.Fatal(err)
	}
	old, err := DecodeIndex(undump(t, string(dump)))
	if err != nil {
		t.Fatal(err)
	}
	for part := range index {
		if old[part].Sum != index[part].Sum || old[part].Records != index[part].Records {
			t.Errorf("part %d has other records than before", part)
		}
		if got, want := rows(t, sourceOf(golden, old[part])), rows(t, sourceOf(now, index[part])); !slices.Equal(got, want) {
			t.Errorf("part %d: %d rows, want %d", part, len(got), len(want))
		}
	}
}

// undump reads what hex.Dump has written.
func undump(t *testing.T, dump string) []byte {
	t.Helper()
	var all []byte
	for line := range strings.Lines(dump) {
		b, err := hex.DecodeString(strings.ReplaceAll(line[8:58], " ", ""))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	return all
}

// rows returns the keyed values of a source.
func rows(t testing.TB, source Source) []pair {
	t.Helper()
	got, err := readRows(source)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func readRows(source Source) (got []pair, err error) {
	err = Merge([]Source{source}, joined, func(key, value []byte) error {
		got = append(got, pair{string(key), string(value)})
		return nil
	})
	return got, err
}

// Whichever byte of a file changes, and wherever it is cut: the rows up to there are right, and the error names the source.
func TestDamage(t *testing.T) {
	r := seeded.Rand(t)
	b, index := goldenFile(t)
	p := index[1]
	section := b[p.Offset:][:p.Length]
	want := rows(t, Source{Reader: bytes.NewReader(section)})
	check := func(what string, damaged []byte) {
		t.Helper()
		got, err := readRows(Source{Reader: bytes.NewReader(damaged), Name: "task 7 of peer x"})
		var source *SourceError
		if !errors.As(err, &source) || !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "task 7 of peer x") {
			t.Fatalf("%s: %d rows, error %v", what, len(got), err)
		}
		if len(got) > len(want) || !slices.Equal(got, want[:len(got)]) {
			t.Fatalf("%s: %d rows, some of them wrong", what, len(got))
		}
	}
	places := []int{0, 8, 9, 12, 13, 16, len(section) - 1, len(section) - 8, len(section) - 9, len(section) - 13, len(section) - 24}
	for range 300 {
		places = append(places, r.IntN(len(section)))
	}
	for _, i := range places {
		damaged := bytes.Clone(section)
		damaged[i] ^= 1 << r.IntN(8)
		check(fmt.Sprintf("byte %d of %d changed", i, len(section)), damaged)
		check(fmt.Sprintf("cut after %d bytes of %d", i, len(section)), section[:i])
	}
	// A whole block that is missing, or the rows of another file, leave nothing damaged.
	first := headerSize + int(section[8]) + int(section[9])<<8 + int(section[10])<<16
	check("first block missing", section[first:])
	if _, err := readRows(Source{Reader: bytes.NewReader(section), Sum: index[0].Sum}); !errors.Is(err, ErrDamaged) {
		t.Errorf("other rows than those of the sum: %v", err)
	}
}

// sectionOf returns a section of one block, whose hash and length are right, whatever it holds.
func sectionOf(block []byte, raw int, records uint64) []byte {
	var b bytes.Buffer
	w := newSectionWriter()
	w.reset(&b, true)
	_ = w.write(append(make([]byte, headerSize), block...), raw)
	_ = w.write(binary.LittleEndian.AppendUint64(make([]byte, headerSize), records), 0)
	return b.Bytes()
}

// FuzzMerge reads sections that anything may have written.
func FuzzMerge(f *testing.F) {
	f.Add([]byte("\x04\x01key1\x00\x012\x02\x00k"), 12, uint64(3), false)
	f.Add([]byte("\x10\x3c\x04\x01key1\x00\x012"), 16, uint64(2), false)
	f.Add(sectionOf([]byte("\x04\x01key1"), 6, 1), 0, uint64(0), true)
	f.Fuzz(func(t *testing.T, b []byte, raw int, records uint64, whole bool) {
		if !whole {
			b = sectionOf(b, raw, records)
		}
		rows := uint64(0)
		err := Merge([]Source{{Reader: bytes.NewReader(b)}, {Reader: bytes.NewReader(b)}}, each, func(_, _ []byte) error {
			rows++
			return nil
		})
		var source *SourceError
		if err != nil && !errors.As(err, &source) || err == nil && !whole && raw != 0 && rows != 2*records {
			t.Errorf("%d rows of %d records: %v", rows, records, err)
		}
	})
}

func FuzzIndex(f *testing.F) {
	_, index := goldenFile(f)
	f.Add(index.AppendTo(nil))
	f.Add([]byte{indexFormat, 0xff, 0x1f})
	f.Fuzz(func(t *testing.T, b []byte) {
		index, err := DecodeIndex(b)
		if err != nil {
			return
		}
		end := int64(0)
		for _, p := range index {
			if p.Offset != end || p.Length < 0 || p.Records < 0 || p.Bytes < 0 || len(p.Heaviest.Key) > maxWeightKey {
				t.Fatalf("impossible part %+v", p)
			}
			end += p.Length
		}
		again, err := DecodeIndex(index.AppendTo(nil))
		if err != nil || fmt.Sprint(again) != fmt.Sprint(index) {
			t.Errorf("%v becomes %v, %v", index, again, err)
		}
	})
}

// A damaged index is an error, never a panic, nor an allocation that it asks for.
func TestDamagedIndex(t *testing.T) {
	_, index := goldenFile(t)
	b := index.AppendTo(nil)
	for i := range b {
		if _, err := DecodeIndex(b[:i]); !errors.Is(err, ErrDamaged) {
			t.Errorf("%d bytes of %d: %v", i, len(b), err)
		}
	}
	if _, err := DecodeIndex(append(b, 0)); !errors.Is(err, ErrDamaged) {
		t.Errorf("a byte too many: %v", err)
	}
	if _, err := DecodeIndex([]byte{99}); err == nil || !strings.Contains(err.Error(), "format 99") {
		t.Errorf("another format: %v", err)
	}
}
