package launch

import (
	"path/filepath"
	"strings"
	"syscall"
)

// Spec says how to run a program. All paths are absolute.
type Spec struct {
	Path   string
	Args   []string // with the program's name first
	Env    []string
	Dir    string // its working folder, which counts against Limits.Disk
	Limits Limits
	Jail   *Jail // nil: it is not confined
}

// Limits bound all processes of a program together. Zero is no limit.
type Limits struct {
	Memory    int64 // bytes, without those of files that are mapped
	Disk      int64 // bytes
	Processes int   // at once; each may have threadsEach threads on average
}

// threadsEach is how many threads a program may have for each process of its limit.
const threadsEach = 8

// Jail says what a confined program may use besides its working folder. Paths that do not exist are passed over.
type Jail struct {
	Read    []string // files and folders that it may read and execute
	Write   []string // and those that it may change as well
	Hide    []string // folders that it may not use although they lie below Read or Write; without symbolic links
	Shared  string   // a folder that it may read although it lies below Hide
	Network bool
}

// Limit names a limit that a program has exceeded.
type Limit string

// These are the limits that a launcher watches.
const (
	Memory    Limit = "memory"
	Processes Limit = "processes"
	Disk      Limit = "disk"
	Reserve   Limit = "reserve" // the program is within its limit, but the disk is almost full
)

// End says how a program ended. None of its processes is left, unless Failure says so.
type End struct {
	Status   int            // its exit status, if it exited
	Signal   syscall.Signal // what ended it otherwise
	Exceeded Limit
	Exec     syscall.Errno // why the system did not execute it
	Failure  string        // what went wrong with the launcher
}

// order is a message of the peer to a launcher. One without a field asks it to kill the program, if that still runs.
type order struct {
	Start *Spec
	Quit  bool
}

// news is a message of a launcher to the peer.
type news struct {
	Started int // the program's process ID
	End     *End
}

// Within reports whether path is dir, or lies below it. Both are clean and absolute.
func Within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// Resolve returns a path without symbolic links, or as it is if it does not exist.
func Resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return filepath.Clean(path)
}
