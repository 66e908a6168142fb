package unpack

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// Lines says how a file can be read as lines of text.
type Lines struct {
	Compression string // "gzip", "zstd" or ""
	UTF16       bool
	CR          bool  // most of its first lines end with a carriage return alone, as in the files of old Macs
	Binary      *Kind // not nil if the file has no lines
}

// Examine reads the beginning of a file. A damaged compressed file is no error here: whoever reads its lines reports that.
func Examine(file io.Reader) (Lines, error) {
	first := make([]byte, HeadSize)
	n, err := io.ReadFull(file, first)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return Lines{}, err
	}
	r, _ := Open(io.MultiReader(bytes.NewReader(first[:n]), file), HeadSize) // after an error it has no Head
	defer r.Close()
	l := Lines{Compression: r.Compression, UTF16: r.Mark == "UTF-16"}
	l.CR = bytes.Count(r.Head, []byte{'\r'}) > 2*bytes.Count(r.Head, []byte{'\n'})
	if l.Binary = r.Binary(); l.Binary == nil && (r.ManyZeros() || r.Mark == "" && isNoise(r.Head)) {
		l.Binary = &Kind{Name: "binary data, or UTF-16 without a byte-order mark", Fix: "convert it to UTF-8"}
	}
	return l, nil
}

// isNoise reports whether bytes have zeros and are not UTF-8. Text may have one of the two: a log after a crash, or Latin-1.
func isNoise(head []byte) bool {
	if len(head) == HeadSize { // the last character may be cut
		for n := 1; n < utf8.UTFMax && !utf8.Valid(head); n++ {
			head = head[:len(head)-1]
		}
	}
	return bytes.IndexByte(head, 0) >= 0 && !utf8.Valid(head)
}

// Refusal says that a file or a value of this kind cannot be read as lines.
func (k *Kind) Refusal(name string) string {
	return fmt.Sprintf("%q is %s, and has no lines of text", name, k.Name)
}

// Remedy says what the user of a MapReduce can do about that.
func (k *Kind) Remedy() string {
	return k.Fix + "; or --whole, which gives the map function all its bytes as one record"
}
