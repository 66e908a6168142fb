package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/chorus-net/chorus/internal/tablefmt"
)

// maxSaved bounds the values that SaveTable writes.
const maxSaved = 100_000

// TableSource is what [SaveTable] reads from: a Client, or an overlay.Node.
type TableSource interface {
	TableInfo(ctx context.Context, name string) (TableInfo, error)
	ReadTable(ctx context.Context, s ReadTableSpec) iter.Seq2[TableEvent, error]
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
	GetStream(ctx context.Context, key string, opts ...GetOption) (*Stream, error)
}

// SaveTable is the function [SaveTable] with this client as its source.
func (c *Client) SaveTable(ctx context.Context, name, folder string) ([]string, error) {
	return SaveTable(ctx, c, name, folder)
}

// SaveTable writes a table into files in a folder, so that SQL queries can read it: the events of one that grows as JSON Lines.
// A name that ends with a slash stands for the values under that prefix, of which each is a file that the last part of its key
// names. There are no files if there is nothing to write.
func SaveTable(ctx context.Context, from TableSource, name, folder string) ([]string, error) {
	if strings.HasSuffix(name, "/") {
		return saveValues(ctx, from, name, folder)
	}
	if info, err := from.TableInfo(ctx, name); err != nil {
		return nil, err
	} else if info.Made != nil {
		return saveMade(ctx, from, *info.Made, folder)
	}
	file := filepath.Join(folder, name+".jsonl")
	rows := 0
	err := writeFile(file, func(w *bufio.Writer) error {
		for e, err := range from.ReadTable(ctx, ReadTableSpec{Table: name}) {
			if err != nil {
				return err
			}
			rows++
			if _, err := w.Write(append(e.Data, '\n')); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || rows == 0 {
		return nil, err
	}
	return []string{file}, nil
}

// saveMade writes the rows of a materialised table to files.
func saveMade(ctx context.Context, from TableSource, t MadeTable, folder string) ([]string, error) {
	for {
		files, err := saveVersion(ctx, from, t, folder)
		if errors.Is(err, ErrNotFound) || errors.Is(err, ErrDamaged) {
			now, bad := from.TableInfo(ctx, t.Name)
			if bad != nil {
				return nil, bad
			}
			if now.Made != nil && now.Made.Key != t.Key { // two versions came since
				t = *now.Made
				continue
			}
			why := "its rows are missing"
			if errors.Is(err, ErrDamaged) {
				why = AsError(err).Message
			}
			again := "peer table refresh " + t.Name
			if len(t.Files) > 0 {
				again = "save the dataset again"
			}
			err = &Error{
				Code: CodeValueDamaged, Message: fmt.Sprintf("table %q is damaged: %s", t.Name, why),
				Fix: again + "; or drop the table, and restore it from a backup",
			}
		}
		if err != nil {
			return nil, err
		}
		return files, nil
	}
}

// saveVersion writes the files of one version of a materialised table.
func saveVersion(ctx context.Context, from TableSource, t MadeTable, folder string) (files []string, err error) {
	if len(t.Files) == 0 {
		file := filepath.Join(folder, t.Name+".parquet")
		return []string{file}, saveRows(ctx, from, t.Key, file)
	}
	for i, f := range t.Files {
		files = append(files, filepath.Join(folder, fmt.Sprintf("%s-%05d.parquet", t.Name, i)))
		if err := saveRows(ctx, from, f.Key, files[i]); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// saveValues writes the values under a prefix.
func saveValues(ctx context.Context, from TableSource, prefix, folder string) (files []string, err error) {
	const page = 1000
	for after := ""; ; {
		keys, err := from.List(ctx, prefix, after, page)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			after = key
			if len(files) == maxSaved {
				return nil, &Error{Code: CodeOverloaded, Message: fmt.Sprintf("there are more than %d values under %q", maxSaved, prefix), Fix: "name a longer prefix"}
			}
			// Folders keep values apart whose keys end alike.
			dir := filepath.Join(folder, fmt.Sprintf("%05d", len(files)))
			if err := os.Mkdir(dir, 0o700); err != nil {
				return nil, err
			}
			file := filepath.Join(dir, path.Base(key))
			if err := saveValue(ctx, from, key, file, io.Discard); errors.Is(err, ErrNotFound) {
				continue // it was deleted meanwhile
			} else if err != nil {
				return nil, err
			}
			files = append(files, file)
		}
		if len(keys) < page {
			return files, nil
		}
	}
}

// saveRows writes the rows of a materialised table, or the answer of a part, to a file. The error is [ErrDamaged] if the key has another value
// than the one that was stored.
func saveRows(ctx context.Context, from TableSource, key, file string) error {
	var sum tablefmt.RowsSum
	if err := saveValue(ctx, from, key, file, &sum); err != nil || sum.Fits(key) {
		return err
	}
	return &Error{Code: CodeValueDamaged, Message: fmt.Sprintf("the key %s, which had its rows, was overwritten", key)}
}

// saveValue writes a value to a file, and to sum.
func saveValue(ctx context.Context, from TableSource, key, file string, sum io.Writer) error {
	value, err := from.GetStream(ctx, key)
	if err != nil {
		return err
	}
	defer value.Close()
	return writeFile(file, func(w *bufio.Writer) error {
		_, err := io.Copy(io.MultiWriter(w, sum), value)
		return err
	})
}

// writeFile makes a file.
func writeFile(name string, write func(*bufio.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, 256<<10)
	return errors.Join(write(w), w.Flush(), f.Close())
}
