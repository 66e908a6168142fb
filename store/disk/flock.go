package disk

import (
	"errors"
	"os"
	"time"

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

// childTime bounds the wait for a child process to get from its fork to its exec.
const childTime = 5 * time.Second

// awaitEngineLock waits until nobody holds Badger's own lock on dir. Badger closes that lock without unlocking it, so a child process
// that was starting at that moment keeps it a little longer. If somebody else holds it, Badger reports that when it opens.
func awaitEngineLock(dir string) {
	f, err := os.Open(dir)
	if err != nil {
		return
	}
	for begun := time.Now(); errors.Is(flock(f), errHeld) && time.Since(begun) < childTime; {
		time.Sleep(5 * time.Millisecond)
	}
	_ = unlockAndClose(f) // it was only read
}
