package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/chorus-net/chorus/overlay/client"
)

// badRows writes rows that do not fit to a file.
type badRows struct {
	name string
	file *os.File
	w    *bufio.Writer
	rows int
}

// openBad makes the file of --bad, or returns nil if there is no such flag.
func openBad(name string) (*badRows, error) {
	if name == "" {
		return nil, nil
	}
	f, err := os.Create(name)
	if err != nil {
		return nil, &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("write bad rows: %v", err)}
	}
	return &badRows{name: name, file: f, w: bufio.NewWriter(f)}, nil
}

func (b *badRows) add(row []byte) error {
	b.rows++
	_, err := b.w.Write(append(bytes.TrimSuffix(row, []byte{'\n'}), '\n'))
	return err
}

// discard closes the file after an error.
func (b *badRows) discard() {
	if b != nil {
		_ = b.file.Close()
	}
}

// close finishes the file, and says how many rows are in it.
func (b *badRows) close(c *console) error {
	if b == nil {
		return nil
	}
	if err := errors.Join(b.w.Flush(), b.file.Close()); err != nil {
		return &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("write bad rows: %v", err)}
	}
	fmt.Fprintf(c.err, "%s did not fit and did not count; see %s\n", count(b.rows, "row"), visible(b.name))
	return nil
}
