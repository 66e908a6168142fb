package shuffle

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/chorus-net/chorus/internal/unpack"
)

// Input is what records are read from, a file for example.
type Input struct {
	Name   string // for errors
	Reader io.ReaderAt
	Size   int64
}

// Record is one record of an input.
type Record struct {
	Offset int64  // where it begins in the input; if that is compressed or UTF-16, in the text that it gives
	Data   []byte // without the end of the line; valid until the next record
}

// RecordError is the error for a place in an input that cannot be read.
type RecordError struct {
	Input  string
	Offset int64 // of the record
	Err    error // wraps ErrTooLarge, ErrDamaged or what the reader returned
}

func (e *RecordError) Error() string {
	return fmt.Sprintf("%s: record at byte %d: %v", e.Input, e.Offset, e.Err)
}

func (e *RecordError) Unwrap() error { return e.Err }

// IsGzip reports whether an input that begins with these bytes is compressed by gzip.
func IsGzip(first []byte) bool { return bytes.HasPrefix(first, []byte{0x1f, 0x8b, 8}) }

// Records reads the records of one piece of an input. A line ends with LF or CRLF (see also [Format.CR]), or where the input ends; it belongs
// to the piece in which it begins, and is read beyond that piece if it is longer. A byte-order mark is no part of the
// first line. After an error, a [RecordError], there are no more records.
func Records(in Input, p Piece, f Format) iter.Seq2[Record, error] {
	if f.MaxRecord <= 0 {
		f.MaxRecord = defaultMaxRecord
	}
	f.MaxRecord = min(f.MaxRecord, MaxRecord)
	return func(yield func(Record, error) bool) {
		at, err := int64(0), error(nil)
		if f.Whole {
			err = yieldWhole(in, f, yield)
		} else {
			at, err = yieldLines(in, p, f, yield)
		}
		if err != nil {
			yield(Record{}, &RecordError{Input: in.Name, Offset: at, Err: err})
		}
	}
}

func yieldWhole(in Input, f Format, yield func(Record, error) bool) error {
	var r io.Reader = &section{in: in}
	if f.Gzip {
		u, err := open(in, f)
		if err != nil {
			return err
		}
		defer u.content.Close()
		r = u
	}
	b, err := io.ReadAll(io.LimitReader(r, int64(f.MaxRecord)+1))
	if err != nil {
		return err
	}
	if len(b) > f.MaxRecord {
		return tooLong(f.MaxRecord)
	}
	yield(Record{Data: b}, nil)
	return nil
}

func tooLong(limit int) error {
	return fmt.Errorf("%w: it has more than the %d bytes that are allowed", ErrTooLarge, limit)
}

// unpacker reads an input that is compressed or in UTF-16. Its errors tell a damaged input from one that cannot be read.
type unpacker struct {
	file    section
	content *unpack.Reader
	r       io.Reader
}

// open begins to read an input. The caller has to close the content.
func open(in Input, f Format) (_ *unpacker, err error) {
	u := &unpacker{file: section{in: in}}
	u.content, err = unpack.Open(&u.file, int(min(in.Size, maxRead)))
	if err == nil && f.Gzip && u.content.Compression == "" {
		if err = gzip.ErrHeader; len(u.content.Head) < 3 {
			err = io.ErrUnexpectedEOF
		}
	}
	if err != nil {
		u.content.Close()
		return nil, u.explain(err)
	}
	if u.r = u.content.Bytes(); !f.Whole && u.content.Mark == "UTF-16" {
		u.r = u.content.Text()
	}
	return u, nil
}

func (u *unpacker) Read(b []byte) (int, error) {
	n, err := u.r.Read(b)
	if err != nil && err != io.EOF { //nolint:errorlint // io.Reader returns it as it is
		err = u.explain(err)
	}
	return n, err
}

func (u *unpacker) explain(err error) error {
	compression := cmp.Or(u.content.Compression, "gzip")
	switch {
	case u.file.failed != nil:
		return u.file.failed
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w %s file: it ends too early", ErrDamaged, compression)
	}
	return fmt.Errorf("%w %s file: %w", ErrDamaged, compression, err)
}

// section reads an input from at on.
type section struct {
	in     Input
	at     int64
	failed error // why the input could not be read
}

func (s *section) Read(b []byte) (int, error) {
	rest := s.in.Size - s.at
	if rest <= 0 {
		return 0, io.EOF
	}
	n, err := s.in.Reader.ReadAt(b[:min(int64(len(b)), rest)], s.at)
	s.at += int64(n)
	if n > 0 {
		return n, nil // an error comes again
	}
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("the input ends after %d bytes instead of %d: it was changed meanwhile", s.at, s.in.Size)
	}
	s.failed = err
	return 0, err
}
