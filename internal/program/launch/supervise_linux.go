//go:build amd64 || arm64

package launch

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// call is a system call that waits for the launcher's answer: struct seccomp_notif of linux/seccomp.h.
type call struct {
	id     uint64
	thread uint32
	_      uint32
	number int32
	_      uint32
	_      uint64
	args   [6]uint64
}

// verdict is the answer to a call: struct seccomp_notif_resp.
type verdict struct {
	id    uint64
	_     int64
	errno int32 // negative
	flags uint32
}

// supervise answers the calls that a program's filter hands to the launcher. It returns the function that ends this.
func supervise(listener int, spec *Spec) (stop func()) {
	_ = unix.SetNonblock(listener, true) // so that the runtime's poller waits for it
	file := os.NewFile(uintptr(listener), "seccomp")
	conn, _ := file.SyscallConn() // it fails only for a nil file
	go func() {
		_ = conn.Read(func(uintptr) bool {
			// Receiving blocks even so, if no call waits.
			for waits(listener) {
				var c call
				if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&c)) == nil {
					v := c.decide(spec)
					_ = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&v)) // the caller may be dead by now
				}
			}
			return false
		})
	}()
	return func() { file.Close() }
}

// waits reports whether a call waits at a listener.
func waits(listener int) bool {
	poll := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
	for {
		if _, err := unix.Poll(poll, 0); !errors.Is(err, unix.EINTR) {
			return poll[0].Revents&unix.POLLIN != 0
		}
	}
}

func ioctl(fd int, request uintptr, arg unsafe.Pointer) error {
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(arg)); errno != 0 {
		return errno
	}
	return nil
}

// decide lets a signal to the program's own processes pass, and carries out a chmod of its own files.
func (c *call) decide(spec *Spec) verdict {
	err := error(unix.EPERM)
	if !slices.Contains(signalCalls, uint32(c.number)) {
		err = c.chmod(spec)
	} else if target := int(int32(c.args[0])); target == 0 || descends(max(target, -target)) {
		return verdict{id: c.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	} else if target != -1 && errors.Is(unix.Kill(target, 0), unix.ESRCH) {
		err = unix.ESRCH
	}
	v := verdict{id: c.id}
	if errno := unix.EPERM; err != nil {
		errors.As(err, &errno)
		v.errno = -int32(errno)
	}
	return v
}

// descends reports whether a process or thread is a descendant of the launcher.
func descends(pid int) bool {
	for pid > 1 {
		parent, _ := sumFields(proc(pid, "status"), "PPid:")
		if pid = int(parent); pid == os.Getpid() {
			return true
		}
	}
	return false
}

// chmod changes the permissions of a file in the caller's place, if the program may write there. It opens the file first and
// checks what it has opened, so the program gains nothing by changing the path meanwhile.
func (c *call) chmod(spec *Spec) error {
	path, mode, follow, err := c.chmodArgs()
	if err != nil {
		return err
	}
	flags := unix.O_PATH | unix.O_CLOEXEC
	if !follow {
		flags |= unix.O_NOFOLLOW
	}
	fd, err := unix.Open(path, flags, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	opened := "/proc/self/fd/" + strconv.Itoa(fd)
	where, err := os.Readlink(opened)
	if err != nil {
		return err
	}
	below := func(dir string) bool { return where != dir && Within(where, dir) }
	listed := slices.ContainsFunc(spec.Jail.Write, func(dir string) bool { return below(Resolve(dir)) })
	hidden := slices.ContainsFunc(spec.Jail.Hide, func(dir string) bool { return Within(where, dir) || Within(dir, where) })
	if !below(spec.Dir) && (!listed || hidden) {
		return unix.EPERM
	}
	return unix.Chmod(opened, uint32(mode)&0o777)
}

// chmodArgs returns what a call of the chmod family asks for. The path is one by which the launcher finds the same file.
func (c *call) chmodArgs() (path string, mode uint64, follow bool, err error) {
	thread := int(c.thread)
	dir, address, mode, flags := int32(c.args[0]), c.args[1], c.args[2], uint64(0)
	switch c.number {
	case unix.SYS_FCHMOD:
		return proc(thread, "fd/"+strconv.Itoa(int(dir))), c.args[1], true, nil
	case unix.SYS_FCHMODAT2:
		flags = c.args[3]
	case unix.SYS_FCHMODAT:
	default:
		dir, address, mode = unix.AT_FDCWD, c.args[0], c.args[1]
	}
	memory, err := os.Open(proc(thread, "mem"))
	if err != nil {
		return "", 0, false, err
	}
	defer memory.Close()
	buffer := make([]byte, unix.PathMax)
	n, _ := memory.ReadAt(buffer, int64(address)) // the memory may end after the path
	name, _, whole := bytes.Cut(buffer[:n], []byte{0})
	path, follow = string(name), flags&unix.AT_SYMLINK_NOFOLLOW == 0
	base := proc(thread, "fd/"+strconv.Itoa(int(dir)))
	if dir == unix.AT_FDCWD {
		base = proc(thread, "cwd")
	}
	switch rest, own := strings.CutPrefix(path, "/proc/self/"); {
	case !whole:
		err = unix.EFAULT
	case path == "" && flags&unix.AT_EMPTY_PATH != 0:
		path, follow = base, true
	case own: // C libraries do this for a file that they have opened
		path = proc(thread, rest)
	case path != "" && path[0] != '/':
		path = base + "/" + path
	}
	return path, mode, follow, err
}
