package disk

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chorus-net/chorus/internal/dev/bubble"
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

// A store opens although Badger's own lock lasts a moment longer, as in a child process before its exec.
func TestOpenWaitsForEngineLock(t *testing.T) {
	for _, engine := range []Engine{Badger4, Badger} {
		t.Run(string(engine), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) { // not beside the tests that start children
				h := valueLogHome(t, engine)
				s := h.open()
				dir := s.engineDir()
				s.Close()
				copied, err := os.Open(dir)
				if err == nil {
					err = flock(copied)
				}
				if err != nil {
					t.Fatal(err)
				}
				time.AfterFunc(300*time.Millisecond, func() { copied.Close() })
				h.open().Close()
			})
		})
	}
}
