package backupfmt

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"flag"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

type block struct {
	Kind    Kind
	Content string
}

var sample = []block{
	{KindInfo, `{"ring":"demo"}`},
	{KindFile, string(AppendFile(nil, "ring.json", []byte("{}")))},
	{KindRecords, string(AppendItem(AppendItem(AppendShardNumber(nil, 258), []byte("one")), []byte("two")))},
	{KindChunk, string(AppendChunk(nil, Chunk{Shard: 3, Key: []byte("film"), Version: []byte("v1"), Data: []byte("bytes")}))},
	{KindEnd, `{"keys":2}`},
}

// ordered is a file with an ordered namespace.
var ordered = []block{
	{KindInfo, `{"ring":"demo"}`},
	{KindLog, string(append(AppendShardNumber(nil, 512), "config"...))},
	{KindOrdered, string(AppendOrdered(nil, Ordered{512, []byte("bank"), 300, AppendEntry(AppendEntry(nil, Entry{[]byte("ada"), []byte("7"), 299}), Entry{[]byte("eve"), nil, 4})}))},
	{KindKeys, string(AppendOrdered(nil, Ordered{512, []byte("bank"), 300, AppendKey(nil, Key{Entry{[]byte("ivy"), []byte("8"), 298}, 5, 6, 7, 1800000000000})}))},
	{KindGuards, string(AppendOrdered(nil, Ordered{512, []byte("bank"), 300, AppendEntry(nil, Entry{[]byte("a"), []byte("lock"), 0})}))},
	{KindOrderedDone, string(AppendOrdered(nil, Ordered{512, []byte("bank"), 300, nil}))},
	{KindEnd, `{"ordered":{"keys":2}}`},
}

// written returns the file of some blocks; the last one closes it.
func written(t testing.TB, passphrase string, blocks []block) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := NewWriter(&file, []byte(passphrase))
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range blocks[:len(blocks)-1] {
		if err := w.Block(b.Kind, []byte(b.Content)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close([]byte(blocks[len(blocks)-1].Content)); err != nil {
		t.Fatal(err)
	}
	if w.Written() != int64(file.Len()) {
		t.Errorf("Written says %d of %d bytes", w.Written(), file.Len())
	}
	return file.Bytes()
}

// readAll reads a file to its end.
func readAll(file []byte, passphrase string) (blocks []block, err error) {
	r, err := NewReader(bytes.NewReader(file), func() ([]byte, error) { return []byte(passphrase), nil })
	if err != nil {
		return nil, err
	}
	for {
		kind, content, err := r.Next()
		if errors.Is(err, io.EOF) {
			return blocks, nil
		}
		if err != nil {
			return blocks, err
		}
		blocks = append(blocks, block{kind, string(content)})
	}
}

func TestRoundTrip(t *testing.T) {
	for _, passphrase := range []string{"", "open sesame"} {
		file := written(t, passphrase, sample)
		got, err := readAll(file, passphrase)
		if diff := cmp.Diff(sample, got); diff != "" || err != nil {
			t.Errorf("passphrase %q: %v (-want +got):\n%s", passphrase, err, diff)
		}
		if passphrase != "" && bytes.Contains(file, []byte("demo")) {
			t.Error("an encrypted file shows what it holds")
		}
	}
}

func TestGolden(t *testing.T) {
	golden(t, "plain.hex", sample)
	golden(t, "ordered.hex", ordered)
}

func golden(t *testing.T, name string, blocks []block) {
	t.Helper()
	path := filepath.Join("testdata", name)
	got := hex.Dump(written(t, "", blocks))
	if *rewrite {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if diff := cmp.Diff(string(want), got); diff != "" || err != nil {
		t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
	}
}

// TestDamage cuts a file at each byte, and changes each.
func TestDamage(t *testing.T) {
	file := written(t, "", sample)
	for i := range file {
		if _, err := readAll(file[:i], ""); !errors.Is(err, ErrCut) && (i >= len(magic) || !errors.Is(err, ErrNoBackup)) {
			t.Errorf("cut to %d bytes: %v", i, err)
		}
		harmed := slices.Clone(file)
		harmed[i] ^= 0x10
		_, err := readAll(harmed, "")
		if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrCut) && !errors.Is(err, ErrNewer) && !errors.Is(err, ErrNoBackup) {
			t.Errorf("byte %d changed: %v", i, err)
		}
	}
	if _, err := readAll(append(slices.Clone(file), 0), ""); !errors.Is(err, ErrDamaged) {
		t.Errorf("something follows the end: %v", err)
	}
}

// TestMovedBlocks puts blocks that are right in other places.
func TestMovedBlocks(t *testing.T) {
	two := []block{{KindInfo, "{}"}, {KindRecords, "aa"}, {KindRecords, "bb"}, {KindEnd, "{}"}}
	file := written(t, "", two)
	a := headerSize + blockHeader + 2
	b := a + blockHeader + 2
	c := b + blockHeader + 2
	for name, parts := range map[string][][]byte{
		"swapped":  {file[:a], file[b:c], file[a:b], file[c:]},
		"missing":  {file[:a], file[b:]},
		"repeated": {file[:b], file[a:]},
	} {
		if _, err := readAll(bytes.Join(parts, nil), ""); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestEncrypted(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds under the race detector")
	}
	file := written(t, "right", sample)
	if _, err := readAll(file, "wrong"); !errors.Is(err, ErrPassphrase) {
		t.Errorf("another passphrase: %v", err)
	}
	if _, err := NewReader(bytes.NewReader(file), nil); !errors.Is(err, ErrEncrypted) {
		t.Errorf("no passphrase: %v", err)
	}
	// Whoever changes a block can mend its checksum, and not its seal.
	at := headerSize
	for number := range uint64(2) {
		length := int(binary.BigEndian.Uint32(file[at+4:]))
		if number == 1 {
			harmed := slices.Clone(file)
			content := harmed[at+blockHeader:][:length]
			content[0] ^= 1
			binary.BigEndian.PutUint32(harmed[at+8:], blockSum(number, harmed[at:], content))
			if _, err := readAll(harmed, "right"); !errors.Is(err, ErrDamaged) {
				t.Errorf("a block that was changed with its checksum: %v", err)
			}
		}
		at += blockHeader + length
	}
	if again := written(t, "right", sample); bytes.Equal(file[headerSize:], again[headerSize:]) {
		t.Error("two files under one passphrase have the same bytes")
	}
}

func TestHeader(t *testing.T) {
	sum := func(h []byte) []byte {
		binary.BigEndian.PutUint32(h[sumAt:], crc32.Checksum(h[:sumAt], castagnoli))
		return h
	}
	newer := sum(append(newHeader(kdf{}, nil)[:9:9], newHeader(kdf{}, nil)[9:]...))
	newer[9] = format + 1
	if _, err := readAll(sum(newer), ""); !errors.Is(err, ErrNewer) {
		t.Errorf("a newer format: %v", err)
	}
	greedy := newHeader(kdf{passes: 1, memory: 1 << 30, lanes: 1}, make([]byte, saltSize))
	if _, err := readAll(greedy, ""); !errors.Is(err, ErrDamaged) {
		t.Errorf("a header that asks for a TiB of memory: %v", err)
	}
	if _, err := readAll([]byte("PK\x03\x04 and more of a zip archive that is long enough to be a header....."), ""); !errors.Is(err, ErrNoBackup) {
		t.Errorf("another file: %v", err)
	}
}

func TestWriterErrors(t *testing.T) {
	w, err := NewWriter(io.Discard, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Block(KindRecords, make([]byte, MaxBlock+1)); err == nil {
		t.Error("a block beyond its bound was taken")
	}
	if err := errors.Join(w.Block(KindInfo, nil), w.Close(nil)); err != nil {
		t.Fatal(err)
	}
	if err := w.Block(KindRecords, nil); err == nil {
		t.Error("a block was taken behind the end")
	}
}

func FuzzReader(f *testing.F) {
	f.Add(written(f, "", sample))
	f.Add(written(f, "", sample)[headerSize:])
	f.Add(written(f, "", ordered))
	f.Fuzz(func(_ *testing.T, file []byte) {
		r, err := NewReader(bytes.NewReader(file), nil)
		for err == nil {
			var kind Kind
			var content []byte
			if kind, content, err = r.Next(); err != nil {
				break
			}
			switch kind {
			case KindChunk:
				_, _ = ParseChunk(content)
			case KindFile:
				_, _, _ = ParseFile(content)
			case KindOrdered, KindGuards, KindOrderedDone, KindKeys:
				if o, err := ParseOrdered(content); err == nil {
					for range o.Keys(kind) {
					}
				}
			default:
				if _, rest, err := ShardNumber(content); err == nil {
					for range Items(rest) {
					}
				}
			}
		}
	})
}

func FuzzContent(f *testing.F) {
	for _, b := range slices.Concat(sample, ordered) {
		f.Add([]byte(b.Content))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		if c, err := ParseChunk(content); err == nil {
			if d, err := ParseChunk(AppendChunk(nil, c)); err != nil || cmp.Diff(c, d) != "" {
				t.Errorf("chunk %+v came back as %+v, %v", c, d, err)
			}
		}
		if o, err := ParseOrdered(content); err == nil {
			var entries []byte
			for e, err := range o.Each() {
				if err == nil {
					entries = AppendEntry(entries, e)
				}
			}
			o.Entries = entries
			p, err := ParseOrdered(AppendOrdered(nil, o))
			if err != nil || !bytes.Equal(p.Entries, entries) || p.Revision != o.Revision || !bytes.Equal(p.Namespace, o.Namespace) {
				t.Errorf("part %+v came back as %+v, %v", o, p, err)
			}
		}
		if name, data, err := ParseFile(content); err == nil {
			if n, d, err := ParseFile(AppendFile(nil, name, data)); err != nil || n != name || !bytes.Equal(d, data) {
				t.Errorf("file %q came back as %q, %v", name, n, err)
			}
		}
	})
}
