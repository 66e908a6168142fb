package bootstrap

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// The lock file of a process that crashed does not count, and whoever looks at it does not keep a peer from starting.
func TestHomeInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := filepath.Join(dir, LockFile)
		if err := os.WriteFile(path, []byte("1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if HomeInUse(dir) {
			t.Error("in use after a crash")
		}
		looking, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Flock(int(looking.Fd()), syscall.LOCK_SH); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(100*time.Millisecond, func() { looking.Close() })
		home, err := OpenHome(dir)
		if err != nil {
			t.Fatal(err)
		}
		if !HomeInUse(dir) {
			t.Error("not in use while it is open")
		}
		if err := home.Close(); err != nil || HomeInUse(dir) {
			t.Errorf("in use after Close, or %v", err)
		}
	})
}
