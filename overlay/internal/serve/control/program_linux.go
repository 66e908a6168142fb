package control

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
)

// programAt names the program at the other end of a control socket; "" if that is not known.
func programAt(stream net.Conn) string {
	s, ok := stream.(*net.UnixConn)
	if !ok {
		return ""
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return ""
	}
	var cred *syscall.Ucred
	// The kernel knows which process is at the other end.
	if raw.Control(func(fd uintptr) {
		cred, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	}) != nil || err != nil {
		return ""
	}
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", cred.Pid))
	if err != nil {
		return fmt.Sprintf("process %d", cred.Pid)
	}
	return fmt.Sprintf("process %d (%s)", cred.Pid, strings.TrimSpace(string(name)))
}
