package tabular

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/chorus-net/chorus/internal/unpack"
)

// source reads a file as UTF-8 text, whatever it was saved as.
type source struct {
	path        string
	text        io.Reader
	compression string // "gzip", "zstd" or ""
	encoding    string // "UTF-8", "UTF-16" or the name that was given
	foreign     bool   // the text was decoded, so U+FFFD in it marks bytes that the encoding does not allow
	utf8Mark    bool

	file  *os.File
	raw   *bufio.Reader
	sum   hash.Hash
	close func()
}

// openSource opens a file. The caller has to close it.
func openSource(path string, o Options) (*source, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	s := &source{path: path, file: f, sum: sha256.New()}
	s.raw = bufio.NewReaderSize(io.TeeReader(upTo(f, o.size), io.MultiWriter(s.sum, &meter{tell: o.tell, path: path})), 256<<10)
	if err := s.decode(s.raw, o); err != nil {
		s.Close()
		return nil, s.explain(err)
	}
	return s, nil
}

// Decode returns the text of a file or a pipe in UTF-8, as [Open] reads it: decompressed, and without a byte-order mark. Line ends stay
// as they are. name is for errors, and of the options only Encoding counts. Decode waits for no more than the first bytes. Closing the
// text does not close r.
func Decode(r io.Reader, name string, o Options) (*Text, error) {
	s := &source{path: name}
	if err := s.decode(r, o); err != nil {
		s.close()
		return nil, s.explain(err)
	}
	return &Text{s}, nil
}

// Text is what [Decode] returns.
type Text struct{ s *source }

// Converted reports whether the text had another encoding than UTF-8. Then U+FFFD in it marks bytes that the encoding does not allow.
func (d *Text) Converted() bool { return d.s.foreign }

// Read implements io.Reader.
func (d *Text) Read(p []byte) (int, error) {
	n, err := d.s.text.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = d.s.explain(err)
	}
	return n, err
}

// Close implements io.Closer.
func (d *Text) Close() error {
	d.s.close()
	return nil
}

// Close closes the file.
func (s *source) Close() {
	s.close()
	_ = s.file.Close()
}

// hash returns the SHA-256 of the file as it is on disk. The text must have been read to its end.
func (s *source) hash() ([sha256.Size]byte, error) {
	if _, err := io.Copy(io.Discard, s.raw); err != nil {
		return [sha256.Size]byte{}, err
	}
	return [sha256.Size]byte(s.sum.Sum(nil)), nil
}

// decode sets the text to the content of a file, in UTF-8.
func (s *source) decode(file io.Reader, o Options) error {
	r, err := unpack.Open(file, 256<<10)
	if s.compression, s.close = r.Compression, r.Close; err != nil {
		return err
	}
	if kind := r.Binary(); kind != nil {
		return &Error{Problem: "the file is " + kind.Name + ", not text", Fix: kind.Fix}
	}
	if bytes.HasPrefix(r.Head, []byte("<!DOCTYPE")) || bytes.HasPrefix(r.Head, []byte("<html")) {
		return &Error{Problem: "the file is a web page, not text", Fix: "save the table as CSV"}
	}
	s.text, s.encoding = r.Text(), cmp.Or(r.Mark, "UTF-8")
	if r.Mark != "" {
		s.utf8Mark, s.foreign = r.Mark == "UTF-8", r.Mark == "UTF-16"
		return nil
	}
	switch e, err := encodingOf(o.Encoding); {
	case err != nil:
		return err
	case e != nil:
		s.text, s.encoding, s.foreign = e.NewDecoder().Reader(s.text), strings.ToLower(o.Encoding), true
	case r.ManyZeros():
		fix := "--encoding utf-16le"
		if r.Head[0] == 0 {
			fix = "--encoding utf-16be"
		}
		return &Error{Problem: "many bytes are 0, as in UTF-16 without a byte-order mark, or in a file that holds no text", Fix: fix}
	}
	return nil
}

// explain returns an error of reading with the file's name, and says what damage it stands for.
func (s *source) explain(err error) error {
	var e *Error
	switch {
	case errors.As(err, &e):
		if e.File == "" {
			e.File = s.path
		}
		return e
	case errors.Is(err, io.ErrUnexpectedEOF) && s.compression != "":
		return &Error{File: s.path, Problem: "the " + s.compression + " file is cut short: its end is missing", Fix: "copy the file again"}
	case s.compression != "":
		return &Error{File: s.path, Problem: fmt.Sprintf("the compressed file is damaged: %v", err), Fix: "copy the file again"}
	}
	return err
}

// lineEnds reads a text and replaces CR LF, and CR alone, by LF.
type lineEnds struct {
	r  io.Reader
	cr bool // the last byte was a CR, for which an LF was returned
}

// Read implements io.Reader.
func (l *lineEnds) Read(p []byte) (int, error) {
	for {
		n, err := l.r.Read(p)
		out := p[:n]
		if l.cr && n > 0 {
			l.cr = false
			if out[0] == '\n' {
				out = out[1:]
			}
		}
		if at := bytes.IndexByte(out, '\r'); at >= 0 {
			to := at
			for i := at; i < len(out); i++ {
				if out[i] == '\r' {
					if i+1 == len(out) {
						l.cr = true
					} else if out[i+1] == '\n' {
						continue
					}
					out[to] = '\n'
				} else {
					out[to] = out[i]
				}
				to++
			}
			out = out[:to]
		}
		n = copy(p, out)
		if n > 0 || err != nil {
			return n, err
		}
	}
}

// formatOf returns the format that the name of a file promises, or "".
func formatOf(path string) string {
	name := strings.ToLower(filepath.Base(path))
	for _, packed := range []string{".gz", ".zst", ".zstd"} {
		name = strings.TrimSuffix(name, packed)
	}
	switch filepath.Ext(name) {
	case ".csv", ".tsv", ".tab", ".psv":
		return "csv"
	case ".jsonl", ".ndjson", ".json":
		return "jsonl"
	case ".parquet":
		return "parquet"
	case ".log", ".md":
		return "lines"
	}
	return ""
}

// meter counts the bytes that are read of a file.
type meter struct {
	tell  func(path string, bytes int64)
	path  string
	bytes int64
}

// Write implements io.Writer.
func (m *meter) Write(p []byte) (int, error) {
	m.bytes += int64(len(p))
	m.tell(m.path, m.bytes)
	return len(p), nil
}

// tell calls Progress, if there is one.
func (o Options) tell(path string, bytes int64) {
	if o.Progress != nil {
		o.Progress(path, bytes)
	}
}
