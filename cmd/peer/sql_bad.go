package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/csvtext"
)

// badRows writes rows that do not fit to a temporary file. The file gets its name at the end, when it is certain that this replaces no input.
type badRows struct {
	name     string
	file     *os.File // in the folder for temporary files
	w        *bufio.Writer
	rows     int
	formulas *formulas // nil if the name is not that of a CSV file
}

// openBad prepares the file of --bad, or returns nil if there is no such flag. escape is --escape-formulas.
func openBad(name string, escape bool) (*badRows, error) {
	if name == "" {
		return nil, nil
	}
	if err := checkTarget(name); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp("", "chorus-bad-")
	if err != nil {
		return nil, cli.WriteError(os.TempDir(), err)
	}
	b := &badRows{name: name, file: f, w: bufio.NewWriter(f)}
	if slices.Contains([]string{".csv", ".tsv"}, strings.ToLower(filepath.Ext(name))) {
		b.formulas = &formulas{csvtext.Formulas{Escape: escape}}
	}
	return b, nil
}

func (b *badRows) add(row []byte) error {
	b.rows++
	row = append(bytes.TrimSuffix(row, []byte{'\n'}), '\n')
	if b.formulas != nil {
		in := csvtext.NewReader(bytes.NewReader(row), ",;|\t") // the rows come from files with any separators
		for row = nil; in.Next(); {
			row = append(row, b.formulas.Raw(in)...)
		}
	}
	_, err := b.w.Write(row)
	return err
}

// discard removes the rows after an error.
func (b *badRows) discard() {
	if b != nil {
		_ = b.file.Close()
		_ = os.Remove(b.file.Name())
	}
}

// close finishes the file, and says how many rows are in it.
func (b *badRows) close(c *cli.Console) error {
	if b == nil {
		return nil
	}
	defer b.discard()
	if err := errors.Join(b.w.Flush(), b.file.Close()); err != nil {
		return cli.WriteError(b.file.Name(), err)
	}
	if err := moveFile(b.file.Name(), b.name); err != nil {
		return cli.WriteError(b.name, err)
	}
	fmt.Fprintf(c.Err, "%s did not fit and did not count; see %s\n", cli.Count(b.rows, "row"), cli.Visible(b.name))
	if b.formulas != nil {
		b.formulas.tell(c, b.name)
	}
	return nil
}
