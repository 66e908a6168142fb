package client

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/chorus-net/chorus/internal/glob"
	"github.com/chorus-net/chorus/internal/unpack"
)

// InputFile is a local file that a MapReduce reads. This process reads it, as its user; peers get the parts that they
// ask for.
type InputFile struct {
	Name  string `json:"name"` // its path
	Size  int64  `json:"size"`
	Gzip  bool   `json:"gzip,omitempty"`  // it is compressed, by gzip or by zstd
	UTF16 bool   `json:"utf16,omitempty"` // it is text in UTF-16, with a byte-order mark
	CR    bool   `json:"cr,omitempty"`    // a carriage return alone ends a line of it too
	// Table is the name in a query whose rows the file has, and Shared says that each task reads it: see QuestionPart.
	Table  string `json:"table,omitempty"`
	Shared bool   `json:"shared,omitempty"`
	// Task, if not 0, has files with the same number read by one task. Those of a task follow each other.
	Task int `json:"task,omitempty"`
	// Offer, if not "", is the name by which other processes of this user find the file on this machine.
	Offer string `json:"offer,omitempty"`

	// Read, if not nil, reads it in place of this process: fills p with the bytes from at on.
	Read func(ctx context.Context, p []byte, at int64) error `json:"-"`

	changed time.Time // when it was changed last
	lines   unpack.Lines
}

// OpenInputs finds the files of some paths or patterns such as "books/**/*.txt", in the order of the patterns, and of each in
// that of their names. Patterns mean the same as in SQL, and leave out the files that were found before.
func OpenInputs(patterns ...string) ([]InputFile, error) {
	var pathErr *fs.PathError
	paths, err := glob.Files("", patterns...)
	switch {
	case errors.As(err, &pathErr) && errors.Is(err, fs.ErrNotExist):
		return nil, &Error{Code: CodeNoFile, Message: fmt.Sprintf("no file matches %q", pathErr.Path)}
	case errors.Is(err, filepath.ErrBadPattern):
		return nil, &Error{Code: CodeUsage, Message: err.Error()}
	case err != nil:
		return nil, &Error{Code: CodeNoFile, Message: err.Error(), Err: err}
	}
	var files []InputFile
	for _, path := range paths {
		f, err := openInput(path)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

func openInput(path string) (InputFile, error) {
	none := func(why string, err error) (InputFile, error) {
		return InputFile{}, &Error{Code: CodeNoFile, Message: fmt.Sprintf("read %q: %s", path, why), Err: err}
	}
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe must not make it wait for a writer
	var pathErr *fs.PathError
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return InputFile{}, &Error{Code: CodeNoFile, Message: fmt.Sprintf("no file matches %q", path), Err: err}
	case errors.As(err, &pathErr):
		return none(pathErr.Err.Error(), err)
	case err != nil:
		return none(err.Error(), err)
	}
	defer file.Close()
	info, err := file.Stat()
	switch {
	case err != nil:
		return none(err.Error(), err)
	case info.IsDir():
		return none(fmt.Sprintf("it is a folder; name its files, as in %q", filepath.Join(path, "*")), nil)
	case !info.Mode().IsRegular():
		return none("it is no regular file, and inputs are read in parts; save it to a file first", nil)
	}
	lines, err := unpack.Examine(file)
	if err != nil {
		return none(err.Error(), err)
	}
	return InputFile{Name: path, Size: info.Size(), Gzip: lines.Compression != "", UTF16: lines.UTF16, CR: lines.CR, changed: info.ModTime(), lines: lines}, nil
}

// CheckFiles returns an error if the MapReduce would read lines of a file that OpenInputs found to hold no text, such as Parquet.
// Starting a MapReduce calls it.
func (s *MapReduceSpec) CheckFiles() error {
	for i := range s.Files {
		if kind := s.Files[i].lines.Binary; kind != nil && !s.Whole {
			return &Error{Code: CodeBadFile, Message: kind.Refusal(s.Files[i].Name), Fix: kind.Remedy()}
		}
	}
	return nil
}

// explainZstd adds the remedy to the error with which a peer of an earlier release answers a file that is compressed by zstd.
func (s *MapReduceSpec) explainZstd(err error) error {
	var e *Error
	if !errors.As(err, &e) || !strings.Contains(e.Message, "gzip: invalid header") ||
		!slices.ContainsFunc(s.Files, func(f InputFile) bool { return f.lines.Compression == "zstd" && strings.Contains(e.Message, f.Name) }) {
		return err
	}
	explained := *e
	explained.Fix = "a peer of an earlier release cannot read zstd: upgrade all peers, or unpack the file"
	return &explained
}

// ReadRange fills p with the bytes from at on. It fails if the file was changed since OpenInputs.
func (f *InputFile) ReadRange(ctx context.Context, p []byte, at int64) error {
	if f.Read != nil {
		return f.Read(ctx, p, at)
	}
	file, err := os.Open(f.Name)
	if err != nil {
		return err
	}
	defer file.Close()
	_, failed := file.ReadAt(p, at)
	// The look comes after the read, so that what was written before the read is noticed.
	if info, err := file.Stat(); err != nil || info.Size() != f.Size || !info.ModTime().Equal(f.changed) {
		return &Error{Code: CodeConflict, Message: fmt.Sprintf("%q was changed while it was read", f.Name), Fix: "start again once nobody writes to it, or copy it first", Err: err}
	}
	if failed != nil {
		return fmt.Errorf("read %q: %w", f.Name, failed)
	}
	return nil
}
