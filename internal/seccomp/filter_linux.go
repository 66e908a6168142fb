package seccomp

import (
	"errors"
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Action is what happens to a call.
type Action uint32

// These are the actions besides those of Fail.
const (
	Allow  Action = unix.SECCOMP_RET_ALLOW
	Notify Action = unix.SECCOMP_RET_USER_NOTIF // the holder of the filter's listener answers
)

// Fail returns the action that makes a call fail with an error.
func Fail(errno unix.Errno) Action { return Action(unix.SECCOMP_RET_ERRNO | uint32(errno)) }

// Rule matches a call if the low 32 bits of its argument number Arg, masked by Mask, equal Value. So a rule without
// Mask and Value matches each use of the call.
type Rule struct {
	Call        uint32
	Arg         int
	Mask, Value uint32
	Action      Action
}

// architectures are those whose calls the filter knows, by their numbers in linux/audit.h. Both are little-endian.
var architectures = map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}

// Install gives up new privileges, and filters the calls of the present thread and of all that it starts. flags are
// those of seccomp(2). With SECCOMP_FILTER_FLAG_NEW_LISTENER it returns the listener's file descriptor.
//
// The error is errors.ErrUnsupported on an unknown architecture, and where the kernel or a container has no seccomp.
func Install(rules []Rule, flags uintptr) (listener int, err error) {
	arch, known := architectures[runtime.GOARCH]
	if !known {
		return -1, fmt.Errorf("filter system calls on %s: %w", runtime.GOARCH, errors.ErrUnsupported)
	}
	runtime.LockOSThread() // both calls are about one thread
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return -1, fmt.Errorf("give up privileges: %w", err)
	}
	filter := compile(arch, rules)
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	switch errno {
	case 0:
		return int(fd), nil
	case unix.ENOSYS, unix.EINVAL:
		return -1, fmt.Errorf("filter system calls: %w", errors.ErrUnsupported)
	default:
		return -1, fmt.Errorf("filter system calls: %w", errno)
	}
}

// compile returns the rules as a program of classic BPF.
func compile(arch uint32, rules []Rule) []unix.SockFilter {
	load := func(offset int) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: uint32(offset)}
	}
	equal := func(value uint32, yes, no uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jt: yes, Jf: no, K: value}
	}
	answer := func(a Action) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: uint32(a)}
	}
	const numberAt, archAt, argsAt = 0, 4, 16 // in struct seccomp_data
	filter := []unix.SockFilter{
		load(archAt),
		equal(arch, 1, 0),
		answer(Fail(unix.EPERM)),
		load(numberAt),
		{Code: unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K, Jf: 1, K: 0x40000000}, // the numbers of x32 programs
		answer(Fail(unix.EPERM)),
	}
	for _, r := range rules {
		if r.Mask == 0 {
			filter = append(filter, equal(r.Call, 0, 1), answer(r.Action))
			continue
		}
		filter = append(filter,
			equal(r.Call, 0, 5),
			load(argsAt+8*r.Arg),
			unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: r.Mask},
			equal(r.Value, 0, 1),
			answer(r.Action),
			load(numberAt),
		)
	}
	return append(filter, answer(Allow))
}
