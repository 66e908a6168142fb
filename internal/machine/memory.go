package machine

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/pbnjay/memory"
)

// Memory returns how many bytes of memory the process can use. That is the memory of the machine, or the
// smallest limit of the control groups (cgroups) that the process is in, as in a container. It is 0 if the
// system does not tell.
func Memory() int64 {
	total := int64(min(memory.TotalMemory(), math.MaxInt64))
	if limit := groupLimit(os.DirFS("/")); limit > 0 && (total == 0 || limit < total) {
		return limit
	}
	return total
}

// Usable returns how many bytes the process should use at most. That is Memory, unless the program has set a lower limit for Go's
// runtime, as `peer run --memory` does. Then limited is true.
func Usable() (bytes int64, limited bool) {
	bytes, limit := Memory(), debug.SetMemoryLimit(-1)
	if bytes == 0 || limit < bytes {
		return limit, limit < math.MaxInt64
	}
	return bytes, false
}

// hierarchy is the place where control groups of one version are mounted, and the name of the file with the
// memory limit.
type hierarchy struct{ mount, file string }

// Version 2 has one hierarchy. If version 1 is in use as well, that is mounted in another place.
var (
	groups2 = []hierarchy{{"sys/fs/cgroup", "memory.max"}, {"sys/fs/cgroup/unified", "memory.max"}}
	groups1 = []hierarchy{{"sys/fs/cgroup/memory", "memory.limit_in_bytes"}}
)

// groupLimit returns the smallest memory limit of the control groups around the process, or 0 if there is
// none. root is the root of the file system.
func groupLimit(root fs.FS) int64 {
	b, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0
	}
	least := int64(0)
	for line := range strings.Lines(string(b)) { // ID:CONTROLLERS:PATH
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		var places []hierarchy
		switch {
		case parts[0] == "0" && parts[1] == "":
			places = groups2
		case slices.Contains(strings.Split(parts[1], ","), "memory"):
			places = groups1
		}
		for _, h := range places {
			if n := limitAbove(root, h, parts[2]); n > 0 && (least == 0 || n < least) {
				least = n
			}
		}
	}
	return least
}

// limitAbove returns the smallest limit of a group and of those that contain it. In a container, the path
// of the group may be the one that the host sees. Then the files of the group are at the top of the mount.
func limitAbove(root fs.FS, h hierarchy, group string) int64 {
	least := int64(0)
	for group = path.Clean("/" + group); ; group = path.Dir(group) {
		if n := readLimit(root, path.Join(h.mount, group, h.file)); n > 0 && (least == 0 || n < least) {
			least = n
		}
		if group == "/" {
			return least
		}
	}
}

// readLimit returns the number in a file, or 0 if it says "max" or cannot be read. In version 1, a number
// larger than any memory means that there is no limit. That needs no special care.
func readLimit(root fs.FS, name string) int64 {
	b, err := fs.ReadFile(root, name)
	if err != nil {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	if err != nil {
		return 0
	}
	return n
}
