package bootstrap

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// HomeInUse reports whether a process has the home in dir open. It returns false if it cannot tell.
func HomeInUse(dir string) bool {
	f, err := os.Open(filepath.Join(dir, LockFile))
	if err != nil {
		return false
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size() == 0 { // the holder writes its process ID, and Close removes it
		return false
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if err == nil {
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // Close does it too, unless a child process has the descriptor
	}
	return errors.Is(err, syscall.EWOULDBLOCK)
}

// lockHome locks the lock file of a home. HomeInUse takes a shared lock for a moment, so it tries again for up to a second
// while nobody has the exclusive one.
func lockHome(f *os.File) (err error) {
	fd := int(f.Fd())
	for range 100 {
		if err = syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
			return err
		}
		if err := syscall.Flock(fd, syscall.LOCK_SH|syscall.LOCK_NB); err != nil {
			return err
		}
		_ = syscall.Flock(fd, syscall.LOCK_UN) // the next attempt tells
		time.Sleep(10 * time.Millisecond)
	}
	return err
}
