package launch

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// waitAll makes wait4 see children that were cloned with another signal than SIGCHLD.
const waitAll = unix.WALL

// executable returns the path of this program, also if its file was replaced since it was started.
func executable() (string, error) { return "/proc/self/exe", nil }

// prepare makes this process the parent of its orphaned descendants, and closes its memory to them.
func prepare() error {
	// When memory ends, the kernel kills programs first, and launchers before the peer. A program inherits this figure, and gets
	// a higher one at once.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("900"), 0)
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("adopt orphans: %w", err)
	}
	return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
}

// startLimited calls start, and bounds the size of each file that the process which it starts may write.
func startLimited(limit int64, start func() (int, error)) (int, error) {
	var size unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_FSIZE, &size); err != nil {
		return 0, fmt.Errorf("limit files: %w", err)
	}
	// The launcher could not raise its hard limit again for the next program. So the program inherits only the soft one.
	if size.Cur = size.Max; limit > 0 {
		size.Cur = min(uint64(limit)+1, size.Max)
	}
	if err := unix.Setrlimit(unix.RLIMIT_FSIZE, &size); err != nil {
		return 0, fmt.Errorf("limit files: %w", err)
	}
	pid, err := start()
	if err != nil {
		return 0, err
	}
	// Both fail if the program has ended already.
	_ = unix.Prlimit(pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size.Cur, Max: size.Cur}, nil)
	if fd, err := unix.Open(proc(pid, "oom_score_adj"), unix.O_WRONLY|unix.O_CLOEXEC, 0); err == nil {
		_, _ = unix.Write(fd, []byte("1000"))
		unix.Close(fd)
	}
	return pid, nil
}

// killAll kills the launcher's children and their process groups. The children of these then become the launcher's, for the next
// call. No other process can be in those groups, since the program began a session of its own.
func killAll(int) {
	var info unix.Siginfo
	if unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT|unix.WALL, nil) != nil {
		return // there is no child
	}
	children, _ := childrenOf(os.Getpid())
	for _, pid := range children {
		if group, err := unix.Getpgid(pid); err == nil && group > 1 && group != unix.Getpgrp() {
			_ = unix.Kill(-group, unix.SIGKILL)
		}
		_ = unix.Kill(pid, unix.SIGKILL)
	}
}

func proc(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

// names returns the entries of a folder, or none if it cannot be read.
func names(dir string) []string {
	f, err := os.Open(dir)
	if err != nil {
		return nil
	}
	defer f.Close()
	list, _ := f.Readdirnames(-1)
	return list
}

// childrenOf returns the children of a process, and the number of its threads.
func childrenOf(pid int) (children []int, threads int) {
	tasks := names(proc(pid, "task"))
	for _, task := range tasks {
		list, _ := os.ReadFile(proc(pid, "task/"+task+"/children"))
		for field := range bytes.FieldsSeq(list) {
			if child, _ := strconv.Atoi(string(field)); child > 1 {
				children = append(children, child)
			}
		}
	}
	return children, len(tasks)
}

func readGauge() gauge {
	var info unix.Sysinfo_t
	_ = unix.Sysinfo(&info) // without it the watcher looks by the clock alone
	return gauge{threads: int(info.Procs), free: int64(info.Freeram) * int64(info.Unit)}
}

// lookAtProcesses returns the processes of the program, or the limit that they exceed.
func lookAtProcesses(limits Limits) ([]int, Limit) {
	pids, _ := childrenOf(os.Getpid())
	threads, memory := 0, int64(0)
	for i := 0; i < len(pids); i++ {
		children, n := childrenOf(pids[i])
		pids, threads = append(pids, children...), threads+n
		if limits.Processes > 0 && (len(pids) > limits.Processes || threads > threadsEach*limits.Processes) {
			return nil, Processes
		}
		memory += resident(pids[i])
	}
	if limits.Memory == 0 || memory <= limits.Memory {
		return pids, ""
	}
	// That sum has counted pages that processes share once for each of them. The exact one takes longer.
	memory = 0
	for _, pid := range pids {
		share, ok := sumFields(proc(pid, "smaps_rollup"), "Pss_Anon:", "Pss_Shmem:", "SwapPss:")
		if !ok {
			share = resident(pid) >> 10
		}
		if memory += share << 10; memory > limits.Memory {
			return nil, Memory
		}
	}
	return pids, ""
}

// resident returns the bytes of memory of a process that no file backs.
func resident(pid int) int64 {
	kib, _ := sumFields(proc(pid, "status"), "RssAnon:", "RssShmem:", "VmSwap:")
	return kib << 10
}

// sumFields adds up the numbers that follow the names in a file of /proc. It reports whether there was any.
func sumFields(path string, names ...string) (sum int64, ok bool) {
	text, _ := os.ReadFile(path)
	for _, name := range names {
		_, rest, _ := bytes.Cut(text, []byte("\n"+name))
		line, _, _ := bytes.Cut(rest, []byte("\n"))
		if fields := bytes.Fields(line); len(fields) > 0 {
			n, _ := strconv.ParseInt(string(fields[0]), 10, 64)
			sum, ok = sum+n, true
		}
	}
	return sum, ok
}

// unlinkedBytes returns the size of the files without a name that processes hold open.
func unlinkedBytes(pids []int) (used int64) {
	seen := make(map[uint64]bool)
	for _, pid := range pids {
		for _, fd := range names(proc(pid, "fd")) {
			info, err := os.Stat(proc(pid, "fd/"+fd))
			if err != nil || !info.Mode().IsRegular() {
				continue
			}
			if stat := info.Sys().(*syscall.Stat_t); stat.Nlink == 0 && !seen[stat.Ino] {
				seen[stat.Ino] = true
				used += stat.Blocks * 512
			}
		}
	}
	return used
}
