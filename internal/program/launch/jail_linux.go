//go:build amd64 || arm64

package launch

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/chorus-net/chorus/internal/seccomp"
)

// Confinable returns why programs cannot be confined on this machine, or nil.
func Confinable() error {
	if _, err := landlock(); err != nil {
		return err
	}
	if _, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("the kernel has no seccomp: %w", err)
	}
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		return errors.New("/proc does not list the children of processes (CONFIG_PROC_CHILDREN)")
	}
	return nil
}

// jailer starts programs. It keeps the paths of the last one open, since the next one mostly has the same.
type jailer struct{ paths openPaths }

// start starts a program, confined if its Spec says so. The caller calls release when the program's processes have ended.
func (j *jailer) start(spec *Spec, fds []int) (pid int, release func(), err error) {
	start, listener := func() (int, error) { return forkExec(spec, fds) }, -1
	if spec.Jail != nil {
		kernel, err := landlock()
		if err != nil {
			return 0, nil, err
		}
		ruleset, err := j.paths.ruleset(kernel, spec)
		if err != nil {
			return 0, nil, err
		}
		defer unix.Close(ruleset)
		start = func() (pid int, err error) {
			onOwnThread(func() {
				if listener, err = restrictThread(kernel, ruleset, spec.Jail.Network); err == nil {
					pid, err = forkExec(spec, fds)
				}
			})
			return pid, err
		}
	}
	pid, err = startLimited(spec.Limits.Disk, start)
	switch {
	case listener < 0:
		return pid, func() {}, err
	case err != nil:
		unix.Close(listener)
		return 0, nil, err
	}
	return pid, supervise(listener, spec), nil
}

// onOwnThread calls do on a thread that ends afterwards.
func onOwnThread(do func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		if unix.Gettid() != unix.Getpid() {
			do()
			return // the thread is still locked, so the runtime ends it
		}
		// The first thread never ends, and stands for the whole process when the kernel checks a signal.
		onOwnThread(do)
		runtime.UnlockOSThread()
	}()
	<-done
}

// restrictThread confines the present thread for good. It returns the listener of its seccomp filter, or -1 if it has none.
func restrictThread(kernel features, ruleset int, network bool) (listener int, err error) {
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		return -1, fmt.Errorf("give up capabilities: %w", err)
	}
	// Without SPEC_ALLOW, older kernels slow every filtered program down.
	const flags = unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW
	listener, err = seccomp.Install(filter(kernel, network, seccomp.Notify), flags|unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
	if errors.Is(err, unix.EBUSY) { // a process has one listener at most, and some containers have taken it
		_, err = seccomp.Install(filter(kernel, network, seccomp.Fail(unix.EPERM)), flags)
	}
	if err != nil {
		return -1, err
	}
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, uintptr(ruleset), 0, 0); errno != 0 {
		return listener, fmt.Errorf("restrict files: %w", errno)
	}
	return listener, nil
}

// signalCalls send a signal to the process or thread in their first argument, or get a handle by which to do so.
var signalCalls = []uint32{unix.SYS_KILL, unix.SYS_TKILL, unix.SYS_TGKILL, unix.SYS_RT_SIGQUEUEINFO, unix.SYS_RT_TGSIGQUEUEINFO, unix.SYS_PIDFD_OPEN}

// filter returns the rules for the system calls of a program that the present thread starts. ask is the action for calls that
// the launcher decides.
func filter(kernel features, network bool, ask seccomp.Action) (rules []seccomp.Rule) {
	always := func(action seccomp.Action, calls ...uint32) {
		for _, call := range calls {
			rules = append(rules, seccomp.Rule{Call: call, Action: action})
		}
	}
	when := func(action seccomp.Action, call uint32, arg int, value int) {
		rules = append(rules, seccomp.Rule{Call: call, Arg: arg, Mask: ^uint32(0), Value: uint32(value), Action: action})
	}
	refuse := seccomp.Fail(unix.EPERM)

	if network {
		when(seccomp.Allow, unix.SYS_SOCKET, 0, unix.AF_INET)
		when(seccomp.Allow, unix.SYS_SOCKET, 0, unix.AF_INET6)
	}
	if kernel.files&unix.LANDLOCK_ACCESS_FS_RESOLVE_UNIX != 0 { // Landlock then keeps the program to its own sockets
		when(seccomp.Allow, unix.SYS_SOCKET, 0, unix.AF_UNIX)
		when(seccomp.Allow, unix.SYS_SOCKETPAIR, 0, unix.AF_UNIX)
	}
	// Unlike a pair for datagrams, a pair for streams cannot reach a third socket.
	for _, kind := range []uint32{unix.SOCK_STREAM, unix.SOCK_SEQPACKET} {
		rules = append(rules, seccomp.Rule{Call: unix.SYS_SOCKETPAIR, Arg: 1, Mask: 0xf, Value: kind, Action: seccomp.Allow})
	}
	always(refuse, unix.SYS_SOCKET, unix.SYS_SOCKETPAIR)

	// io_uring makes sockets past the filter. The others reach what the peer's user keeps in the kernel.
	always(seccomp.Fail(unix.ENOSYS), unix.SYS_IO_URING_SETUP, unix.SYS_KEYCTL, unix.SYS_ADD_KEY, unix.SYS_REQUEST_KEY,
		unix.SYS_SHMGET, unix.SYS_SHMAT, unix.SYS_SHMCTL, unix.SYS_SEMGET, unix.SYS_SEMOP, unix.SYS_SEMTIMEDOP, unix.SYS_SEMCTL,
		unix.SYS_MSGGET, unix.SYS_MSGSND, unix.SYS_MSGRCV, unix.SYS_MSGCTL, unix.SYS_MQ_OPEN, unix.SYS_MQ_UNLINK)
	when(seccomp.Allow, unix.SYS_PRLIMIT64, 0, 0)
	always(refuse, unix.SYS_PRLIMIT64, unix.SYS_PTRACE, unix.SYS_PROCESS_VM_READV, unix.SYS_PROCESS_VM_WRITEV, unix.SYS_PIDFD_GETFD)

	// Landlock does not cover the permissions of files. Extended attributes hold some of them.
	always(ask, unix.SYS_FCHMOD, unix.SYS_FCHMODAT, unix.SYS_FCHMODAT2)
	if runtime.GOARCH == "amd64" {
		always(ask, sysChmod)
	}
	always(seccomp.Fail(unix.EOPNOTSUPP), unix.SYS_SETXATTR, unix.SYS_LSETXATTR, unix.SYS_FSETXATTR, unix.SYS_SETXATTRAT,
		unix.SYS_REMOVEXATTR, unix.SYS_LREMOVEXATTR, unix.SYS_FREMOVEXATTR, unix.SYS_REMOVEXATTRAT)

	// This thread is in the program's Landlock domain until it has ended.
	for _, call := range signalCalls {
		when(refuse, call, 0, unix.Getpid())
		when(refuse, call, 0, unix.Gettid())
	}
	when(refuse, unix.SYS_FCNTL, 1, unix.F_SETSIG) // it would choose the signal that the owner of a file gets
	if kernel.scopes&unix.LANDLOCK_SCOPE_SIGNAL == 0 {
		when(seccomp.Allow, unix.SYS_TGKILL, 2, int(unix.SIGURG)) // harmless, and programs in Go send it all the time
		always(ask, signalCalls...)
		always(seccomp.Fail(unix.ENOSYS), unix.SYS_PIDFD_SEND_SIGNAL)
		when(refuse, unix.SYS_FCNTL, 1, unix.F_SETOWN)
		when(refuse, unix.SYS_FCNTL, 1, unix.F_SETOWN_EX)
		when(refuse, unix.SYS_IOCTL, 1, fioSetOwn)
		when(refuse, unix.SYS_IOCTL, 1, unix.SIOCSPGRP)
	}
	return rules
}

const (
	sysChmod  = 90     // chmod(2) on amd64; arm64 has none
	fioSetOwn = 0x8901 // FIOSETOWN of asm-generic/sockios.h
)
