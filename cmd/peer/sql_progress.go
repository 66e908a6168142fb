package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/tabular"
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

// readingProgress returns a function for tabular.Options.Progress.
func readingProgress(c *cli.Console) func(path string, bytes int64) {
	r := &reading{show: c.Progress, next: time.Now().Add(readingDelay), passes: make(map[string]int)}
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
	text := fmt.Sprintf("reading %s: %s", cli.Visible(filepath.Base(path)), cli.ByteCount(bytes))
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		text += " of " + cli.ByteCount(info.Size())
	}
	if pass := r.passes[path]; pass > 1 {
		text += fmt.Sprintf(", pass %d", pass)
	}
	r.show("%s", text)
}

// cellNotes returns a function for tabular.Options.Note, which tells the user about cells that are read with a loss.
func cellNotes(c *cli.Console) func(*tabular.Error) {
	return func(e *tabular.Error) { c.Note("note: %s; %s", cli.Visible(e.Error()), cli.Visible(e.Fix)) }
}
