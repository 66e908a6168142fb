package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/chorus-net/chorus/overlay/client"
)

// ReadFile returns the content of a file. If it has more than limit bytes, that is an error.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, ReadError(path, err)
	}
	defer f.Close()
	return ReadAll(f, path, limit)
}

// ReadAll returns everything in r. If that is more than limit bytes, it returns an error in which what
// names the source.
func ReadAll(r io.Reader, what string, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, ReadError(what, err)
	}
	if int64(len(b)) > limit {
		return nil, &client.Error{
			Code:    client.CodeValueTooLarge,
			Message: fmt.Sprintf("%s holds more than the %d bytes that are allowed", what, limit),
		}
	}
	return b, nil
}

// ReadError returns the error for a file that cannot be read. The path is named once, although err may have it
// as well.
func ReadError(path string, err error) error {
	var pathErr *os.PathError
	if errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	return &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("read %s: %v", path, err)}
}

// WriteError returns the error for a file that cannot be written.
func WriteError(path string, err error) error {
	var pathErr *os.PathError
	if errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return &client.Error{
			Code: client.CodeNoFile, Message: fmt.Sprintf("write %s: the disk is full: %v", path, err),
			Fix: "free some space there (df -h " + filepath.Dir(path) + " shows it), or name a file on another disk",
		}
	}
	return &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("write %s: %v", path, err)}
}

// FileError returns err with the code of a file error, if it is one. An error of the peer has its own code.
func FileError(path string, err error) error {
	var pathErr *os.PathError
	if errors.As(err, &pathErr) {
		return WriteError(path, err)
	}
	return err
}
