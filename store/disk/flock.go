package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	_ "github.com/chorus-net/chorus/internal/system" // says where this does not build, and why
)

// errHeld means that another open file holds the lock.
var errHeld = errors.New("lock is held")

// flock locks f until unlockAndClose. It does not wait, and returns errHeld if the lock is taken.
func flock(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return errHeld
	}
	return err
}

// unlockAndClose closes a file that may be locked. To close it would not do: a child process has a copy of each descriptor
// between its fork and its exec, and the lock would last as long as that copy.
func unlockAndClose(f *os.File) error {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN) // if this fails, closing unlocks
	return f.Close()
}
