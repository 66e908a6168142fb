package program

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/program/launch"
)

// maxIdleSets is how many sets of shared files stay although no task uses them.
const maxIdleSets = 4

// sharedFiles keeps the shared files of requests, so that they travel to this peer once.
type sharedFiles struct {
	mu   sync.Mutex
	sets map[digest]*sharedSet
}

// sharedSet is a folder with the shared files of one request.
type sharedSet struct {
	dir      string
	fetching chan struct{} // holds a token while a task looks at complete, or fetches the files
	complete bool

	users int       // guarded by the lock of sharedFiles
	since time.Time // when the last one left
}

// path returns the set's folder, or "" for a nil set.
func (s *sharedSet) path() string {
	if s == nil {
		return ""
	}
	return s.dir
}

// take returns the shared files of an order, or nil if it has none. The caller must release them.
func (c *sharedFiles) take(ctx context.Context, r *Runner, o *Order, io IO) (*sharedSet, error) {
	if len(o.request.Shared) == 0 {
		return nil, nil
	}
	c.mu.Lock()
	s := c.sets[o.files]
	if s == nil {
		s = &sharedSet{dir: r.newPath("shared-"), fetching: make(chan struct{}, 1)}
		if c.sets == nil {
			c.sets = make(map[digest]*sharedSet)
		}
		c.sets[o.files] = s
	}
	s.users++
	c.mu.Unlock()

	var err error
	select {
	case s.fetching <- struct{}{}:
		if !s.complete { // if the task before has failed to fetch them, this one tries
			c.trim(time.Time{})
			if err = s.fetch(ctx, o, io); err != nil {
				_ = launch.RemoveAll(s.dir)
			}
			s.complete = err == nil
		}
		<-s.fetching
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		c.release(s)
		return nil, err
	}
	return s, nil
}

func (s *sharedSet) fetch(ctx context.Context, o *Order, io IO) error {
	total := int64(0)
	for _, f := range o.request.Shared {
		total += f.Size
	}
	if err := o.checkRoom(filepath.Dir(s.dir), total); err != nil {
		return err
	}
	for _, f := range o.request.Shared {
		path := filepath.Join(s.dir, f.Name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return hostError(err)
		}
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o500) // it may be the program
		if err != nil {
			return hostError(err)
		}
		if err := fetch(ctx, io, f, true, file); err != nil {
			return err
		}
	}
	return nil
}

// release ends one use of a set, which may be nil.
func (c *sharedFiles) release(s *sharedSet) {
	if s != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		s.users, s.since = s.users-1, time.Now()
	}
}

// trim removes the sets that nobody has used since a time, and the oldest beyond maxIdleSets.
func (c *sharedFiles) trim(before time.Time) {
	var idle []digest
	var gone []string
	c.mu.Lock()
	for key, s := range c.sets {
		if s.users == 0 {
			idle = append(idle, key)
		}
	}
	slices.SortFunc(idle, func(a, b digest) int { return c.sets[b].since.Compare(c.sets[a].since) })
	for i, key := range idle {
		if s := c.sets[key]; i >= maxIdleSets || s.since.Before(before) {
			gone = append(gone, s.dir)
			delete(c.sets, key)
		}
	}
	c.mu.Unlock()
	for _, dir := range gone {
		_ = launch.RemoveAll(dir) // what is left goes with the runner's folder
	}
}
