package disk

import (
	"testing"

	"golang.org/x/sys/unix"
)

// A folder that was closed opens again, although there is a copy of its lock's descriptor, as in a child process before its exec.
func TestLockEndsBeforeItsCopies(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		d, err := openFolder(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		copied, err := unix.FcntlInt(d.lock.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Close(copied) })
		if err := d.close(); err != nil {
			t.Fatal(err)
		}
	}
}
