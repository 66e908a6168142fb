// Package seccomp builds and installs filters of Linux system calls. The SQL engine and the programs that tasks run
// are confined by them.
//
// A filter is a list of rules. The first rule that matches a call decides, and a call that matches none is allowed.
// Calls of another architecture, which have other numbers, are always refused.
//
//	_, err := seccomp.Install([]seccomp.Rule{{Call: unix.SYS_SOCKET, Action: seccomp.Fail(unix.EPERM)}}, unix.SECCOMP_FILTER_FLAG_TSYNC)
//
// The package imports nothing of Chorus, and is empty on other systems.
package seccomp
