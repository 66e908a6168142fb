package main

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/chorus-net/chorus/internal/seccomp"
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

// forbidSockets refuses socket(2) in all threads. Where there is no seccomp, only DuckDB's settings keep it off the network.
func forbidSockets() error {
	rules := []seccomp.Rule{{Call: unix.SYS_SOCKET, Action: seccomp.Fail(unix.EPERM)}}
	if _, err := seccomp.Install(rules, unix.SECCOMP_FILTER_FLAG_TSYNC); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("forbid sockets: %w", err)
	}
	return nil
}
