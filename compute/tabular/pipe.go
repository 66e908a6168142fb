package tabular

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Save copies what can be read only once, such as a pipe, into a new file below a folder, and returns its path for [Open]. name is for errors
// and for Options.Progress. If neither the name nor Options.Format gives the format, the first bytes do: Parquet, JSON, or else CSV.
func Save(r io.Reader, name, folder string, o Options) (string, error) {
	folder, err := os.MkdirTemp(folder, "input-")
	if err != nil {
		return "", err
	}
	path := filepath.Join(folder, filepath.Base(name))
	f, err := os.Create(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if _, err := io.Copy(io.MultiWriter(f, &meter{tell: o.tell, path: name}), r); err != nil {
		return "", err
	}
	if o.Format != "" || formatOf(name) != "" {
		return path, f.Close()
	}
	ending, err := sniff(f, name, o)
	if err != nil {
		return "", err
	}
	return path + ending, errors.Join(f.Close(), os.Rename(path, path+ending))
}

// sniff returns the ending of a name that fits the content of a file.
func sniff(f *os.File, name string, o Options) (string, error) {
	var first [len(magic)]byte
	if n, _ := f.ReadAt(first[:], 0); string(first[:n]) == magic {
		return ".parquet", nil
	}
	text, err := Decode(io.NewSectionReader(f, 0, 1<<62), name, o)
	if err != nil {
		return "", err
	}
	defer text.Close()
	head, err := io.ReadAll(io.LimitReader(text, 64<<10))
	if err != nil {
		return "", err
	}
	head = bytes.TrimSpace(head)
	_, rest, _ := bytes.Cut(head, []byte("\n"))
	second, _, _ := bytes.Cut(rest, []byte("\n"))
	switch second = bytes.TrimSpace(second); {
	case bytes.HasPrefix(head, []byte("{")), bytes.HasPrefix(head, []byte("[")):
		return ".jsonl", nil
	case len(head) == 0, o.Separator+o.Header != "", bytes.ContainsAny(head, ",;|\t"), len(second) > 0 && looksTyped(cell{text: second}):
		return ".csv", nil
	}
	return "", &Error{File: name, Problem: "the text has one column, and does not show whether its first line is a header", Fix: "--format csv if it is, --format lines if it is a row"}
}
