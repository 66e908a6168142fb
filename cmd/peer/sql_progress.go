package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// readingDelay is how long files are read before their progress shows, and how often it changes.
const readingDelay = 200 * time.Millisecond

// reading tells how far the files of a query have been read.
type reading struct {
	show func(format string, args ...any)
	next time.Time // when it may show something again

	path   string
	bytes  int64
	passes map[string]int // a text file is read to recognize it, to find its types, and to convert it
}

// reading returns a function for tabular.Options.Progress.
func (c *console) reading() func(path string, bytes int64) {
	r := &reading{show: c.progress, next: time.Now().Add(readingDelay), passes: make(map[string]int)}
	return func(path string, bytes int64) { r.tell(time.Now(), path, bytes) }
}

func (r *reading) tell(now time.Time, path string, bytes int64) {
	if path == "" {
		r.show("")
		return
	}
	if path != r.path || bytes <= r.bytes {
		r.passes[path]++
	}
	if r.path, r.bytes = path, bytes; now.Before(r.next) {
		return
	}
	r.next = now.Add(readingDelay)
	text := fmt.Sprintf("reading %s: %s", visible(filepath.Base(path)), byteCount(bytes))
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		text += " of " + byteCount(info.Size())
	}
	if pass := r.passes[path]; pass > 1 {
		text += fmt.Sprintf(", pass %d", pass)
	}
	r.show("%s", text)
}
