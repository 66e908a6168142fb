// Package compat runs real programs that use etcd or ZooKeeper, unchanged, against a ring of three servers of which each is killed
// in turn. Each test checks what the users of its program rely on. The package has only tests, and they need Linux and root.
//
//	make programs                      # all that are installed; it says how to get the others
//	make programs PROGRAMS=patroni     # those whose names match a pattern
//	make programs PROGRAMS=cost        # what three peers use under Kubernetes, beside three members of etcd
//
// The tests take the programs' settings from docs/programs.md, and their commands from docs/kubernetes.md. So those pages say what
// was run.
//
// The tests deploy-compose and deploy-kubernetes go the other way: they run Chorus as the files in the folder deploy say. Compose and
// a real API server read those files, and the test stands in for the container engine.
//
// # Where a program runs
//
// Each test has four hosts, which are network namespaces without a way out: the servers at 10.0.0.1 to 10.0.0.3, and the program at
// 10.0.0.10. So all use their usual ports. The test runs a second time on the program's host, in a namespace of processes, and does
// its work there. When that process ends, in whatever way, the kernel ends all that it has started, daemons too.
//
// A new program is a row in the list of compat_linux_test.go, a file with its test, and a row in docs/programs.md.
package compat
