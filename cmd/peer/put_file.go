package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// unchangedFile reads a file, and returns an error at its end if the file was truncated or written anew
// meanwhile. What was read could then be a mix of two versions. It is no error if something was appended.
type unchangedFile struct {
	*os.File
	path  string
	begun os.FileInfo // state of the file before the first read
	read  int64       // how many bytes were read
}

// Read implements io.Reader.
func (f *unchangedFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	f.read += int64(n)
	if errors.Is(err, io.EOF) {
		if changed := f.changed(); changed != nil {
			return n, changed
		}
	}
	return n, err
}

// changed returns an error if the bytes that were read may not be one version of the file. It relies on the
// size and the time of the last change. Files in /sys, whose size means nothing, count as unchanged.
func (f *unchangedFile) changed() error {
	size := f.begun.Size()
	now, err := f.Stat()
	if err != nil {
		return cli.ReadError(f.path, err)
	}
	same := now.Size() == size && now.ModTime().Equal(f.begun.ModTime())
	if same || f.read > size || f.read == size && now.Size() != size {
		return nil
	}
	return &client.Error{
		Code:    client.CodeNoFile,
		Message: fmt.Sprintf("read %s: the file changed meanwhile: %d bytes of %d were read", f.path, f.read, size),
		Fix:     "the same command again, or with a copy of the file that nobody writes to",
	}
}
