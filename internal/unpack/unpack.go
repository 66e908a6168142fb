package unpack

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
)

// maxWindow bounds the memory that a zstd file may ask for.
const maxWindow = 128 << 20

// HeadSize is how many bytes at the beginning of a content tell what it is.
const HeadSize = 4096

// Reader has the content of a file.
type Reader struct {
	Compression string // "gzip", "zstd" or ""
	Mark        string // the encoding that a byte-order mark names: "UTF-8", "UTF-16" or ""
	Head        []byte // the beginning of the content: what the first read gave, up to HeadSize bytes

	content *bufio.Reader
	zstd    *zstd.Decoder
}

// Open begins to read a file, with buffers of so many bytes. The caller has to close the Reader. It is not nil after an error, and then
// its Compression says whether a compressed file was being read.
func Open(file io.Reader, buffer int) (*Reader, error) {
	buffer = max(buffer, HeadSize)
	r := &Reader{content: bufio.NewReaderSize(file, buffer)}
	first, err := r.content.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return r, err
	}
	switch r.Compression = compressionOf(first); r.Compression {
	case "gzip":
		z, err := gzip.NewReader(r.content)
		if err != nil {
			return r, err
		}
		r.content = bufio.NewReaderSize(z, buffer)
	case "zstd":
		if r.zstd, err = zstd.NewReader(r.content, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderLowmem(true)); err != nil {
			return r, err
		}
		r.content = bufio.NewReaderSize(r.zstd, buffer)
	}
	if r.Compression != "" {
		if _, err := r.content.Peek(4); err != nil && !errors.Is(err, io.EOF) {
			return r, err
		}
	}
	head, _ := r.content.Peek(min(r.content.Buffered(), HeadSize)) // it does not wait for the writer of a pipe
	r.Head = bytes.Clone(head)
	switch {
	case bytes.HasPrefix(head, []byte("\xef\xbb\xbf")):
		r.Mark = "UTF-8"
	case bytes.HasPrefix(head, []byte("\xff\xfe")), bytes.HasPrefix(head, []byte("\xfe\xff")):
		r.Mark = "UTF-16"
	}
	return r, nil
}

// compressionOf returns the compression of a file that begins with these bytes, or "".
func compressionOf(first []byte) string {
	switch {
	case bytes.HasPrefix(first, []byte("\x1f\x8b\x08")):
		return "gzip"
	case bytes.HasPrefix(first, []byte("\x28\xb5\x2f\xfd")):
		return "zstd"
	case len(first) >= 4 && first[0]&0xf0 == 0x50 && string(first[1:4]) == "\x2a\x4d\x18": // a skippable frame, as pzstd writes first
		return "zstd"
	}
	return ""
}

// Bytes returns the decompressed content as it is. Call either Bytes or Text, once.
func (r *Reader) Bytes() io.Reader { return r.content }

// Text returns the decompressed content without its byte-order mark. UTF-16 becomes UTF-8, with U+FFFD for what is no character.
func (r *Reader) Text() io.Reader {
	switch r.Mark {
	case "UTF-8":
		_, _ = r.content.Discard(3) // they are in the buffer
	case "UTF-16":
		return unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(r.content)
	}
	return r.content
}

// Close frees the buffers of the decompression. It does not close the file.
func (r *Reader) Close() {
	if r.zstd != nil {
		r.zstd.Close()
	}
}

// Kind is a format that holds no text.
type Kind struct {
	Name string // such as "a PDF document"
	Fix  string // how to get text from it

	at    int
	magic string
}

// kinds are known by some bytes near their beginning.
var kinds = []Kind{
	{"a workbook or a zip archive", "save the sheet as CSV, or unpack the archive", 0, "PK\x03\x04"},
	{"a workbook of an old format", "save the sheet as CSV", 0, "\xd0\xcf\x11\xe0"},
	{"a PDF document", "export the table as CSV", 0, "%PDF"},
	{"compressed by bzip2", "unpack it: bunzip2", 0, "BZh"},
	{"compressed by xz", "unpack it: unxz", 0, "\xfd7zXZ\x00"},
	{"compressed by lz4", "unpack it: unlz4", 0, "\x04\x22\x4d\x18"},
	{"compressed by Snappy", "unpack it", 0, "\xff\x06\x00\x00sNaPpY"},
	{"a 7z archive", "unpack it", 0, "7z\xbc\xaf"},
	{"a tar archive", "unpack it: tar xf", 257, "ustar\x00"},
	{"a tar archive", "unpack it: tar xf", 257, "ustar  \x00"},
	{"a database of SQLite", "export the table as CSV", 0, "SQLite format 3\x00"},
	{"a database of DuckDB", "export the table as CSV", 8, "DUCK\x40\x00"},
	{"an Avro file", "export the table as CSV", 0, "Obj\x01"},
	{"an Arrow file", "export the table as CSV", 0, "ARROW1\x00"},
	{"an image", "name files of text only", 0, "\x89PNG"},
	{"an image", "name files of text only", 0, "\xff\xd8\xff"},
}

// Binary returns the format of the content if that is known to hold no text, and else nil.
func (r *Reader) Binary() *Kind {
	switch isParquet := bytes.HasPrefix(r.Head, []byte("PAR1")); {
	case isParquet && r.Compression != "":
		return &Kind{Name: "a Parquet file inside a compressed one", Fix: "unpack it"}
	case isParquet:
		return &Kind{Name: "a Parquet file", Fix: "read it by peer sql, which also writes its rows as text: --out rows.jsonl"}
	case compressionOf(r.Head) != "":
		return &Kind{Name: "compressed twice", Fix: "unpack it"}
	}
	for _, k := range kinds {
		if len(r.Head) > k.at && bytes.HasPrefix(r.Head[k.at:], []byte(k.magic)) {
			return &k
		}
	}
	return nil
}

// ManyZeros reports whether more than a quarter of the first bytes are 0 without a byte-order mark, as in UTF-16 or in binary data.
func (r *Reader) ManyZeros() bool {
	return r.Mark == "" && bytes.Count(r.Head, []byte{0}) > len(r.Head)/4
}
