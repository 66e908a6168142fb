package control

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// Where a home can have no socket, and perhaps no link, clients find the socket all the same.
func TestSocketElsewhere(t *testing.T) {
	noSocket := func(string) (net.Listener, error) { return nil, syscall.EOPNOTSUPP }
	noLink := func(string, string) error { return syscall.EPERM }
	for name, symlink := range map[string]func(string, string) error{"by a link": os.Symlink, "by a file": noLink} {
		t.Run(name, func(t *testing.T) {
			home := t.TempDir()
			var left string // by a process that died
			for range 2 {
				socket, err := listenSocketBy(home, client.SocketName, noSocket, symlink)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { socket.Close() })
				if _, err := os.Stat(left); left != "" && err == nil {
					t.Errorf("%s is still there", left)
				}
				left = socket.Addr().String()
				accepted := make(chan error, 1)
				go func() {
					conn, err := socket.Accept()
					if err == nil {
						err = conn.Close()
					}
					accepted <- err
				}()
				c, err := client.Dial(t.Context(), home)
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(<-accepted, c.Close()); err != nil {
					t.Error(err)
				}
			}
			if info, err := os.Stat(filepath.Join(home, client.SocketPlaceName)); err == nil && info.Mode().Perm() != 0o600 {
				t.Errorf("others may read where the socket is: %v", info.Mode())
			}
		})
	}
}

// The path of a home may be too long for a socket.
func TestSocketOfLongHome(t *testing.T) {
	home := filepath.Join(t.TempDir(), strings.Repeat("long", 30))
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", t.TempDir())
	socket, err := listenSocket(home)
	if err != nil {
		t.Fatal(err)
	}
	path, err := os.Readlink(filepath.Join(home, client.SocketName))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]fs.FileMode{path: 0o600, filepath.Dir(path): 0o700} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: mode %v, %v, want %v", path, info.Mode(), err, want)
		}
	}
	if err := errors.Join(socket.Close(), socket.Remove()); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(os.Getenv("TMPDIR")); err != nil || len(left) > 0 {
		t.Errorf("left behind in the temporary folder: %v, %v", left, err)
	}
}

// What a home names as the place of its socket is not removed unless it can be one, and not spoken
// to if it is another user's.
func TestSocketPlaceIsChecked(t *testing.T) {
	home, other := t.TempDir(), t.TempDir()
	file := filepath.Join(other, "letters")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	place := filepath.Join(home, client.SocketPlaceName)
	if err := os.WriteFile(place, []byte(file+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	socket, err := listenSocket(home)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
	if err := errors.Join(socket.Close(), socket.Remove()); err != nil {
		t.Fatal(err)
	}

	if os.Getuid() != 0 {
		t.Skip("only root can make a socket of another user")
	}
	theirs, err := listenSocketBy(home, client.SocketName, func(string) (net.Listener, error) { return nil, syscall.EPERM }, os.Symlink)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = errors.Join(theirs.Close(), theirs.Remove()) }()
	if err := os.Lchown(theirs.Addr().String(), 12345, -1); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Dial(t.Context(), home); err == nil || !strings.Contains(err.Error(), "another user") {
		t.Errorf("dialled the socket of another user: %v", err)
	}
}

// A peer that stops leaves the socket of the next one in its home alone.
func TestHTTPSocketOfNextPeer(t *testing.T) {
	home := t.TempDir()
	path := filepath.Join(home, HTTPSocketName)
	first, err := ListenHTTP(home)
	if err != nil {
		t.Fatal(err)
	}
	next, err := ListenHTTP(home)
	if err != nil {
		t.Fatal(err)
	}
	if err := first.Close(); err != nil {
		t.Error(err)
	}
	if _, err := os.Lstat(path); err != nil {
		t.Errorf("the next peer has no socket: %v", err)
	}
	if err := next.Close(); err != nil {
		t.Error(err)
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("its socket stays: %v", err)
	}
}
