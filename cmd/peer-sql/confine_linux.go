package main

import (
	"fmt"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// overhead is how many bytes the process may use beyond DuckDB's memory limit.
const overhead = 1 << 30

// confine limits the memory of the process, and forbids sockets and core dumps.
func confine(memory int64) error {
	limit := uint64(memory + overhead)
	if err := unix.Setrlimit(unix.RLIMIT_DATA, &unix.Rlimit{Cur: limit, Max: limit}); err != nil {
		return fmt.Errorf("limit memory: %w", err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("forbid core dumps: %w", err)
	}
	return forbidSockets()
}

// architectures are those whose calls the filter knows, by their numbers in linux/audit.h.
var architectures = map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}

// forbidSockets installs a seccomp filter that refuses socket(2) in all threads.
func forbidSockets() error {
	arch, known := architectures[runtime.GOARCH]
	if !known {
		return nil // only DuckDB's settings keep it off the network
	}
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	equal := func(value uint32, yes, no uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jt: yes, Jf: no, K: value}
	}
	answer := func(value uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: value}
	}
	refuse := uint32(unix.SECCOMP_RET_ERRNO) | uint32(syscall.EPERM)
	const numberAt, archAt = 0, 4 // in struct seccomp_data
	filter := []unix.SockFilter{
		load(archAt),
		equal(arch, 1, 0),
		answer(refuse), // a call of another architecture, which has other numbers
		load(numberAt),
		{Code: unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K, Jt: 1, K: 0x40000000}, // the numbers of x32 programs
		equal(unix.SYS_SOCKET, 0, 1),
		answer(refuse),
		answer(unix.SECCOMP_RET_ALLOW),
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("give up privileges: %w", err)
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program)))
	runtime.KeepAlive(filter)
	if errno != 0 && errno != unix.ENOSYS && errno != unix.EINVAL { // the last two mean no seccomp, as in some containers
		return fmt.Errorf("forbid sockets: %w", errno)
	}
	return nil
}
