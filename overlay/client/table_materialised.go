package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
)

// MadeTable describes a materialised table: the stored result of a query, or a saved dataset.
type MadeTable struct {
	Name     string          `json:"name"`
	Question string          `json:"question"`
	Folder   string          `json:"folder"`          // where the names of files in the query begin
	Setup    json.RawMessage `json:"setup,omitempty"` // how the files are read: whoever asks the query knows it
	Rows     int64           `json:"rows"`
	Made     time.Time       `json:"made"`
	Parts    int             `json:"parts"`           // of the query that were asked of peers; 0: it was answered in one piece
	Fresh    int             `json:"fresh"`           // of them: those whose files had changed
	Key      string          `json:"key"`             // of the value that has the rows, as a Parquet file
	Bytes    int64           `json:"bytes,omitempty"` // of that file; 0: an earlier release has made the table
	// Files has the rows of a saved dataset. Such a table has no query, and its Key only tells its versions apart.
	Files []TableFile `json:"files,omitempty"`
}

// TableFile is a Parquet file with some rows of a table.
type TableFile struct {
	Key   string `json:"key"`
	Rows  int64  `json:"rows"`
	Bytes int64  `json:"bytes"`
}

// MadeTable describes a materialised table. The error is [ErrNotFound] if there is none.
func (c *Client) MadeTable(ctx context.Context, name string) (t MadeTable, err error) {
	err = c.callNamed(ctx, wire.MethodCtlMadeTable, name, &t)
	return t, err
}

// DropMadeTable deletes a materialised table.
func (c *Client) DropMadeTable(ctx context.Context, name string) error {
	return c.callNamed(ctx, wire.MethodCtlDropMadeTable, name, nil)
}

// TableMaker writes a version of a materialised table. It caches the results of the query's tasks.
type TableMaker struct {
	c     *Client
	name  string
	last  wire.ControlTableVersion
	kept  []string
	fresh int
}

// MakeRows begins a new version of a materialised table. With anew, the table must not exist yet.
func (c *Client) MakeRows(ctx context.Context, name string, anew bool) (*TableMaker, error) {
	m := &TableMaker{c: c, name: name}
	err := checkTable(name)
	if err == nil {
		_, err = c.call(ctx, wire.MethodCtlMakeRows, wire.ControlMakeRows{Table: name, Anew: anew}, nil, &m.last)
	}
	return m, err
}

// Recall writes what a part has answered to a file, if it was kept and is not damaged.
func (m *TableMaker) Recall(ctx context.Context, name, file string) (ok bool, err error) {
	part := m.last.Prefix + name
	at := slices.IndexFunc(m.last.Parts, func(key string) bool { return key == part || strings.HasPrefix(key, part+".") })
	if at < 0 {
		return false, nil
	}
	key := m.last.Parts[at]
	switch err := saveRows(ctx, m.c, key, file); {
	case errors.Is(err, ErrNotFound), errors.Is(err, ErrDamaged):
		return false, nil
	case err != nil:
		return false, err
	}
	m.kept = append(m.kept, key)
	return true, nil
}

// Keep keeps what a part has answered for the next version. Its key is a new one each time, so that nobody deletes it who took it for
// what an earlier version had.
func (m *TableMaker) Keep(ctx context.Context, name, file string) error {
	key, err := m.put(ctx, name+".", file)
	if err != nil {
		return err
	}
	m.kept, m.fresh = append(m.kept, key), m.fresh+1
	return nil
}

// put stores a file under a new key, whose name begins with start and ends with the file's checksum.
func (m *TableMaker) put(ctx context.Context, start, file string) (key string, err error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var sum tablefmt.RowsSum
	if _, err := io.Copy(&sum, f); err != nil {
		return "", err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return "", err
	}
	key = m.last.Prefix + start + rand.Text() + sum.Suffix()
	_, err = m.c.PutStream(ctx, key, f, WithoutTTL())
	return key, err
}

// Publish makes the rows of a Parquet file the table. Others see all of them from then on, or none if there is an error.
func (m *TableMaker) Publish(ctx context.Context, t MadeTable, file string) (MadeTable, error) {
	t.Name, t.Fresh = m.name, m.fresh
	stat, err := os.Stat(file)
	if err != nil {
		return t, err
	}
	t.Bytes = stat.Size()
	if t.Key, err = m.put(ctx, "", file); err != nil {
		return t, err
	}
	in := wire.ControlPublish[MadeTable]{Table: t, Version: wire.ControlTableVersion{Follows: m.last.Follows, Parts: m.kept}}
	_, err = m.c.call(ctx, wire.MethodCtlPublish, in, nil, &t)
	return t, err
}
