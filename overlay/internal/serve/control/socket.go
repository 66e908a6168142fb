package control

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/chorus-net/chorus/internal/sockets"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxSocketPath is the longest path that every Unix takes as the address of a
// socket: 104 bytes on the BSDs, one of them for the end.
const maxSocketPath = 103

// socketListener listens on the control socket of a home, and knows the files that it made for that.
type socketListener struct {
	net.Listener
	paths []string // to remove, in order
}

// listenSocket listens on the control socket of a home. Only the owner of the home may connect. The
// caller has locked the home. So a socket that is there already belongs to a dead process, and is
// replaced.
//
// Some homes cannot have a socket: the path is too long for one, or the file system has no sockets or no
// modes, as some network shares. The socket is in a private folder for temporary files then. A symbolic
// link in the home leads there or, where links do not work either, a file that has the path.
func listenSocket(home string) (*socketListener, error) {
	return listenSocketBy(home, client.SocketName, listenPrivate, os.Symlink)
}

// ListenHTTP listens on the socket HTTPSocketName of a home, as the control socket does. Close removes it.
func ListenHTTP(home string) (net.Listener, error) {
	s, err := listenSocketBy(home, HTTPSocketName, listenPrivate, os.Symlink)
	if err != nil {
		return nil, err
	}
	made := make([]fs.FileInfo, len(s.paths))
	for i, path := range s.paths {
		made[i], _ = os.Lstat(path) // not every path has a file
	}
	return removedSocket{s, made}, nil
}

// HTTPSocketName is the name of the socket in a home that serves the HTTP API.
const HTTPSocketName = "http.sock"

// removedSocket is a listener whose files go when it is closed. By then the home may be another process's, which has made
// files of its own at the same paths. Those stay.
type removedSocket struct {
	*socketListener
	made []fs.FileInfo // at each path; nil if there is no file
}

// Close implements net.Listener.
func (s removedSocket) Close() error {
	var own socketListener
	for i, path := range s.paths {
		// As long as the socket is open, no other file can have its number.
		if is, err := os.Lstat(path); err == nil && s.made[i] != nil && os.SameFile(is, s.made[i]) {
			own.paths = append(own.paths, path)
		}
	}
	return errors.Join(own.Remove(), s.Listener.Close())
}

// listenSocketBy is listenSocket for a socket of any name, with the two system calls that may not work in a home.
func listenSocketBy(home, name string, listen func(path string) (net.Listener, error), symlink func(old, new string) error) (*socketListener, error) {
	link := filepath.Join(home, name)
	if network := sockets.Mounted(link); network != nil {
		l, err := network.Listen("unix", link)
		return &socketListener{Listener: l}, err
	}
	place := link + strings.TrimPrefix(client.SocketPlaceName, client.SocketName)
	if err := removeStale(link, place); err != nil {
		return nil, err
	}
	var refused error
	if len(link) <= maxSocketPath {
		l, err := listen(link)
		if err == nil {
			return &socketListener{Listener: l, paths: []string{link}}, nil
		}
		refused = errors.Join(err, (&socketListener{paths: []string{link}}).Remove())
	}

	dir, err := os.MkdirTemp(socketFolder(), socketFolderName)
	if err != nil {
		return nil, errors.Join(refused, fmt.Errorf("listen on control socket: %w", err))
	}
	path := filepath.Join(dir, name)
	s := &socketListener{paths: []string{link, place, path, dir}}
	if s.Listener, err = listenPrivate(path); err == nil && symlink(path, link) != nil {
		err = os.WriteFile(place, []byte(path+"\n"), 0o600)
	}
	if err != nil {
		if s.Listener != nil {
			err = errors.Join(err, s.Close())
		}
		return nil, errors.Join(refused, fmt.Errorf("listen on control socket: %w", err), s.Remove())
	}
	return s, nil
}

// socketFolderName begins the names of folders for sockets that have no place in their home.
const socketFolderName = "chorus-"

// socketFolder returns the folder for temporary files, or /tmp where that has too long a path itself.
func socketFolder() string {
	if dir := os.TempDir(); len(dir)+len("/"+socketFolderName+"4294967295/"+client.SocketName) <= maxSocketPath {
		return dir
	}
	return "/tmp"
}

// removeStale removes the socket that a dead process left, and the link or the file that led to it.
func removeStale(link, place string) error {
	stale := socketListener{paths: []string{link, place}}
	path, err := os.Readlink(link)
	if err != nil {
		b, _ := os.ReadFile(place) // most homes have none
		path = strings.TrimSuffix(string(b), "\n")
	}
	// Somebody else may have written the link or the file. Only what can be such a socket is removed.
	if dir := filepath.Dir(path); filepath.Base(path) == filepath.Base(link) && strings.HasPrefix(filepath.Base(dir), socketFolderName) {
		stale.paths = append(stale.paths, path, dir)
	}
	return stale.Remove()
}

// listenPrivate listens on a socket that only its owner may connect to. The mode is set before the
// socket has a name, so that it is never open to others. On systems that refuse that, the mode is
// set right after.
func listenPrivate(path string) (net.Listener, error) {
	const mode = 0o600
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), mode) })
	}}
	l, err := config.Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on control socket: %w", err)
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	err = os.Chmod(path, mode)
	if info, bad := os.Lstat(path); err == nil && bad == nil && info.Mode().Perm()&^mode != 0 {
		err = errors.New("its file system lets others use it")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("listen on control socket: %w", err), l.Close())
	}
	return l, nil
}

// Remove removes the files of the socket. It is no error if they are gone.
func (s *socketListener) Remove() error {
	var errs []error
	for _, path := range s.paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("remove control socket: %w", err))
		}
	}
	return errors.Join(errs...)
}
