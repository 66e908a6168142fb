package main

import (
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// As a service of Type=notify a peer tells systemd when it is ready and when it stops.
func TestNotify(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s := newShell(t)
	path := filepath.Join(t.TempDir(), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	heard := func(want string) {
		t.Helper()
		b := make([]byte, 100)
		_ = manager.SetReadDeadline(time.Now().Add(readyWithin))
		if n, err := manager.Read(b); err != nil || string(b[:n]) != want {
			t.Fatalf("heard %q, %v; want %q", b[:n], err, want)
		}
	}
	s.ok("init")
	s.env = []string{"NOTIFY_SOCKET=" + path}
	p := s.start()
	heard("READY=1")
	if code := p.signal(syscall.SIGTERM); code != 0 {
		t.Errorf("exit status %d", code)
	}
	heard("STOPPING=1")
}
