package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/overlay/client"
)

// Engine answers the query of a stream about windows.
type Engine interface {
	// Ready reports whether this peer can answer queries.
	Ready() bool
	// Prepare is told that Answer will be called within a second.
	Prepare()
	// Answer returns the rows of each window as JSON objects. The same windows have the same rows.
	Answer(ctx context.Context, s client.StreamSpec, q *live.Question, c *live.Columns, windows []window.Window) ([][][]byte, error)
	// Forget is told that a stream has ended.
	Forget(s client.StreamSpec)
	// Close removes what the engine has kept on disk.
	Close()
}

var _ Engine = (*DuckDB)(nil)

// DuckDB is the engine in the program peer-sql.
type DuckDB struct {
	ring   Ring
	path   string        // of peer-sql; "" has sql.Find look for it
	parent func() string // of the folder; "": where the system keeps temporary files

	mu     sync.Mutex
	folder string            // "" until it is needed
	files  map[string]string // that streams join, by their keys in the ring
}

// NewDuckDB returns the engine. It makes a folder for its files in another one when it needs it.
func NewDuckDB(ring Ring, path string, parent func() string) *DuckDB {
	return &DuckDB{ring: ring, path: path, parent: parent, files: make(map[string]string)}
}

// open returns the folder. It removes those that processes left behind which were killed.
func (d *DuckDB) open() (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.folder != "" {
		return d.folder, nil
	}
	parent := d.parent()
	if parent != "" {
		if err := errors.Join(os.RemoveAll(parent), os.MkdirAll(parent, 0o700)); err != nil {
			return "", err
		}
	}
	var err error
	d.folder, err = os.MkdirTemp(parent, "chorus-streams-")
	return d.folder, err
}

// Close implements Engine.
func (d *DuckDB) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.folder != "" {
		_ = os.RemoveAll(d.folder)
	}
	d.folder = ""
	clear(d.files)
}

// Ready implements Engine.
func (d *DuckDB) Ready() bool {
	if d.path != "" {
		return true
	}
	_, err := sql.Find()
	return err == nil
}

// Prepare implements Engine. Starting the program takes longer than most answers.
func (*DuckDB) Prepare() {
	_ = sql.Prepare() // otherwise Answer starts it
}

// study has the engine tell a query how it uses its columns.
func (d *DuckDB) study(ctx context.Context, q *live.Question) error {
	folder, err := d.open()
	if err != nil {
		return err
	}
	return q.Study(ctx, live.Engine{Path: d.path, Folder: folder})
}

// Answer implements Engine.
func (d *DuckDB) Answer(ctx context.Context, s client.StreamSpec, q *live.Question, c *live.Columns, windows []window.Window) ([][][]byte, error) {
	folder, err := d.open()
	if err != nil {
		return nil, err
	}
	e := live.Engine{Path: d.path, Folder: folder, Files: func(name string) ([]string, error) {
		if len(s.Files[name]) == 0 {
			return nil, &live.Error{Problem: fmt.Sprintf("the stream has no file %q", name), Fix: "start it by peer stream run, which takes the files along"}
		}
		var paths []string
		for _, key := range s.Files[name] {
			path, err := d.fetch(ctx, folder, key)
			if err != nil {
				return nil, err
			}
			paths = append(paths, path)
		}
		return paths, nil
	}}
	return q.Answer(ctx, e, c, windows)
}

// fetch returns the path of a file that a stream joins, which the ring has under a key.
func (d *DuckDB) fetch(ctx context.Context, folder, key string) (string, error) {
	d.mu.Lock()
	path := d.files[key]
	d.mu.Unlock()
	if path != "" {
		return path, nil
	}
	from, err := d.ring.GetStream(ctx, key)
	if err != nil {
		return "", fmt.Errorf("fetch a file that the stream joins: %w", err)
	}
	defer from.Close()
	f, err := os.CreateTemp(folder, "joined-*.parquet")
	if err != nil {
		return "", err
	}
	if _, err = io.Copy(f, from); err == nil {
		err = f.Close()
	}
	if err != nil {
		return "", errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	path, err = filepath.Abs(f.Name())
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files[key] = path
	return path, err
}

// Forget implements Engine. It removes the files that the stream has joined.
func (d *DuckDB) Forget(s client.StreamSpec) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, keys := range s.Files {
		for _, key := range keys {
			if path := d.files[key]; path != "" {
				_ = os.Remove(path)
				delete(d.files, key)
			}
		}
	}
}

// lasting reports whether an error comes from the query or its events, so that any other peer would hit it too.
func lasting(err error) bool {
	var of *live.Error
	var engine *sql.Error
	switch {
	case errors.As(err, &of), errors.Is(err, window.ErrFull):
		return true
	case errors.As(err, &engine):
		return slices.Contains([]sql.Kind{sql.KindQuestion, sql.KindRefused}, engine.Kind)
	}
	var e *client.Error
	return errors.As(err, &e) && slices.Contains([]client.ErrorCode{
		client.CodeEventsGone, client.CodeNotFound, client.CodeValueTooLarge, client.CodeValueDamaged, client.CodeWrongClass,
	}, e.Code)
}

// noteOf says what is wrong to those who list the streams.
func noteOf(err error) (problem, fix string) {
	var of *live.Error
	var e *client.Error
	switch {
	case errors.As(err, &of):
		return of.Problem, of.Fix
	case errors.Is(err, window.ErrFull):
		return err.Error(), "take shorter windows or a shorter delay, and name fewer columns"
	case errors.Is(err, client.ErrEventsGone):
		return err.Error(), "have the table keep its events for longer than a window and the delay (peer table keep), then stop the stream and start it again"
	case errors.As(err, &e):
		return e.Message, e.Fix
	}
	return err.Error(), ""
}
