package query

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	maxDisk   = 16 << 30 // bytes of a query's rows and temporary files
	maxCopies = 20 << 30 // bytes of the copies of all tables
	// trimEvery is the least pause between two measurements of the copies.
	trimEvery = 100 * time.Millisecond
	// clockSlack is by how much the time of a file may lag behind the clock.
	clockSlack = time.Second
)

// room says how many bytes may lie in the folder of queries.
type room struct {
	folder string
	query  int64 // in the subfolder of one query
	copies int64 // in the files of the folder itself
}

// room makes the folder, and returns the bounds for the next query. The peer may need the same disk.
func (r *Runner) room() (_ room, err error) {
	m := room{folder: r.config.Cache, query: cmp.Or(r.config.Disk, maxDisk), copies: maxCopies}
	if m.folder == "" {
		if m.folder, err = os.UserCacheDir(); err != nil {
			return m, fmt.Errorf("find a folder for the rows of queries: %w", err)
		}
		m.folder = filepath.Join(m.folder, "chorus", "tables")
	}
	if err := os.MkdirAll(m.folder, 0o700); err != nil {
		return m, err
	}
	var st unix.Statfs_t
	if unix.Statfs(m.folder, &st) == nil {
		free := int64(st.Bavail) * int64(st.Bsize) //nolint:unconvert // the types differ by system
		_, kept := listCopies(m.folder)
		m.query, m.copies = min(m.query, free/10), min(m.copies, (free+kept)/4)
	}
	if r.config.Room != nil {
		half := r.config.Room() / 2
		m.query, m.copies = min(m.query, half/AtOnce), min(m.copies, half)
	}
	m.query = max(m.query, 1) // 0 would be no limit
	return m, nil
}

// copies keeps the copies of tables within their room. The time of such a file is when it was used last, so one that is older than
// all queries under way is not in use.
type copies struct {
	mu    sync.Mutex
	began []time.Time // of the queries under way, the oldest first
}

// watch removes old copies while a query runs. The context that it returns ends if those in use take more than their room.
// stop returns the error for that case.
func (c *copies) watch(ctx context.Context, m room) (_ context.Context, stop func() error) {
	c.mu.Lock()
	began := time.Now()
	c.began = append(c.began, began)
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	full := make(chan error, 1)
	go func() {
		defer close(full)
		for pause := trimEvery; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
			start := time.Now()
			if !c.trim(m) {
				full <- &client.Error{
					Code: client.CodeDiskFull, Message: fmt.Sprintf("the copies of the tables that queries are reading take more than their %d MiB of disk", m.copies>>20),
					Fix: "give the peer more disk or a larger --quota, ask another peer, or run the query with peer sql",
				}
				cancel()
				return
			}
			pause = max(trimEvery, 4*time.Since(start))
		}
	}()
	return ctx, func() error {
		cancel()
		err := <-full
		c.mu.Lock()
		i := slices.Index(c.began, began)
		c.began = slices.Delete(c.began, i, i+1)
		c.mu.Unlock()
		c.trim(m)
		return err
	}
}

// trim removes the copies that were used longest ago and are not in use, until the others fit. It reports whether they do.
func (c *copies) trim(m room) bool {
	c.mu.Lock()
	unused := time.Now()
	if len(c.began) > 0 {
		unused = c.began[0].Add(-clockSlack)
	}
	c.mu.Unlock()
	files, size := listCopies(m.folder)
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	for _, f := range files {
		if size <= m.copies {
			break
		}
		// A query may have begun to use the file since it was listed.
		path := filepath.Join(m.folder, f.Name())
		if now, err := os.Stat(path); err != nil || !now.ModTime().After(unused) && os.Remove(path) == nil {
			size -= f.Size()
		}
	}
	return size <= m.copies
}

// listCopies returns the files of a folder, without its subfolders, and their bytes.
func listCopies(folder string) (files []fs.FileInfo, size int64) {
	entries, _ := os.ReadDir(folder) // the query reports a folder that cannot be read
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			files, size = append(files, info), size+info.Size()
		}
	}
	return files, size
}
