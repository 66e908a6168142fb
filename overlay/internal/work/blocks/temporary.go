package blocks

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// A peer without a home has its blocks in a temporary folder. If its process is killed, or exits without closing the peer, the folder
// stays. So the process locks a file in it, and whoever makes the next such folder removes those whose lock is free.
const (
	temporaryPattern = "chorus-blocks-*"
	lockName         = "lock"
)

// temporary is the folder of a peer without a home.
type temporary struct {
	path string
	lock *os.File
}

// newTemporary makes a folder within parent.
func newTemporary(parent string) (*temporary, error) {
	path, err := os.MkdirTemp(parent, temporaryPattern)
	if err != nil {
		return nil, err
	}
	lock, err := os.Create(filepath.Join(path, lockName+".new"))
	if err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	t := &temporary{path, lock}
	if err := os.Mkdir(t.blocks(), 0o700); err != nil {
		return nil, errors.Join(err, t.remove())
	}
	// The file gets its name only once it is locked. Without that name, as on a file system that has no locks, nobody removes the folder.
	if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
		if err := os.Rename(lock.Name(), filepath.Join(path, lockName)); err != nil {
			return nil, errors.Join(err, t.remove())
		}
	}
	return t, nil
}

// blocks returns the folder for the blocks, which has no other files.
func (t *temporary) blocks() string { return filepath.Join(t.path, "blocks") }

func (t *temporary) remove() error { return errors.Join(os.RemoveAll(t.path), t.lock.Close()) }

// removeAbandoned removes the folders within parent that dead processes of this user have left.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent) // the next peer tries again
	for _, entry := range entries {
		if ours, _ := filepath.Match(temporaryPattern, entry.Name()); !ours || !entry.IsDir() {
			continue
		}
		path := filepath.Join(parent, entry.Name())
		if info, err := entry.Info(); err != nil || int(info.Sys().(*syscall.Stat_t).Uid) != os.Getuid() {
			continue
		}
		if lock, err := os.Open(filepath.Join(path, lockName)); err == nil {
			if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
				_ = os.RemoveAll(path)
			}
			lock.Close()
		}
	}
}
