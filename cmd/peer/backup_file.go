package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// partFile is a file that gets its name only when it is complete. While it is written, a goroutine syncs it
// again and again, so that little is left to sync at the end.
type partFile struct {
	*os.File
	name  string        // the final name
	force bool          // an existing file of that name may be replaced
	wake  chan struct{} // holds a token when there is something to sync
	ended chan struct{} // closed when the goroutine has ended
	done  bool          // stop was called
}

// createPart creates the file, under a temporary name in the same folder.
func createPart(name string, force bool) (*partFile, error) {
	if _, err := os.Lstat(name); err == nil && !force {
		return nil, existsError(name)
	}
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".part-*") // with mode 0600
	if err != nil {
		return nil, cli.WriteError(name, err)
	}
	p := &partFile{File: f, name: name, force: force, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		for range p.wake {
			_ = f.Sync() // keep syncs again and returns the error
		}
	}()
	return p, nil
}

// existsError returns the error for a file that must not be replaced.
func existsError(name string) error {
	return &client.Error{Code: client.CodeNoFile, Message: name + " exists", Fix: "another name, or --force to replace it"}
}

// Write implements io.Writer.
func (p *partFile) Write(b []byte) (int, error) {
	n, err := p.File.Write(b)
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return n, err
}

// keep gives the file its final name, after everything is on disk.
func (p *partFile) keep() error {
	p.stop()
	err := p.Sync()
	if err = errors.Join(err, p.Close()); err != nil {
		return err
	}
	if p.force {
		err = os.Rename(p.File.Name(), p.name)
	} else if err = os.Link(p.File.Name(), p.name); errors.Is(err, fs.ErrExist) { // unlike Rename, Link does not replace a file
		return existsError(p.name)
	} else if err != nil { // the file system has no hard links
		err = os.Rename(p.File.Name(), p.name)
	}
	if err != nil {
		return cli.WriteError(p.name, err)
	}
	dir, err := os.Open(filepath.Dir(p.name))
	if err != nil {
		return cli.WriteError(p.name, err)
	}
	defer dir.Close()
	return dir.Sync()
}

// stop ends the goroutine.
func (p *partFile) stop() {
	if !p.done {
		p.done = true
		close(p.wake)
		<-p.ended
	}
}

// drop closes the file and removes its temporary name. After keep it does nothing that matters.
func (p *partFile) drop() {
	p.stop()
	_ = p.Close()
	_ = os.Remove(p.File.Name())
}
