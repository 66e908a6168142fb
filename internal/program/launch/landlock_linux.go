//go:build amd64 || arm64

package launch

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// These are sets of Landlock's rights.
const (
	mayRead = unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_READ_DIR
	// mayWrite is all but making devices.
	mayWrite = (unix.LANDLOCK_ACCESS_FS_RESOLVE_UNIX<<1 - 1) &^ (unix.LANDLOCK_ACCESS_FS_MAKE_CHAR | unix.LANDLOCK_ACCESS_FS_MAKE_BLOCK)
	// mayShare is what POSIX semaphores and shared memory need of /dev/shm. It does not show the names of others.
	mayShare = unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_WRITE_FILE | unix.LANDLOCK_ACCESS_FS_TRUNCATE |
		unix.LANDLOCK_ACCESS_FS_MAKE_REG | unix.LANDLOCK_ACCESS_FS_REMOVE_FILE
	// ofFiles are the rights that a rule for a single file may have.
	ofFiles = unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_WRITE_FILE |
		unix.LANDLOCK_ACCESS_FS_TRUNCATE | unix.LANDLOCK_ACCESS_FS_IOCTL_DEV | unix.LANDLOCK_ACCESS_FS_RESOLVE_UNIX
)

// features is what the kernel's Landlock can restrict.
type features struct{ files, scopes uint64 }

// landlock returns the features of this kernel. Tests replace it, to run as on an older one.
var landlock = sync.OnceValues(func() (features, error) {
	version, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return features{}, fmt.Errorf("the kernel's Landlock is missing, switched off, or forbidden to this process (%w)", errno)
	}
	if version < 3 {
		return features{}, errors.New("the kernel's Landlock cannot keep a program from emptying files, which takes Linux 6.2")
	}
	f := features{files: unix.LANDLOCK_ACCESS_FS_TRUNCATE<<1 - 1}
	for _, more := range []features{
		{files: unix.LANDLOCK_ACCESS_FS_IOCTL_DEV},
		{scopes: unix.LANDLOCK_SCOPE_SIGNAL | unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET},
		{files: unix.LANDLOCK_ACCESS_FS_RESOLVE_UNIX},
	} {
		if fd, err := more.newRuleset(); err == nil {
			unix.Close(fd)
			f.files, f.scopes = f.files|more.files, f.scopes|more.scopes
		}
	}
	return f, nil
})

// newRuleset returns a ruleset that forbids all that f can restrict.
func (f features) newRuleset() (int, error) {
	attr := unix.LandlockRulesetAttr{Handled_access_fs: f.files, Scoped: f.scopes}
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&attr)), unsafe.Sizeof(attr), 0)
	if errno != 0 {
		return -1, fmt.Errorf("make rules for files: %w", errno)
	}
	return int(fd), nil
}

// rule gives rights below an open path.
type rule = unix.LandlockPathBeneathAttr

// openPaths holds the rules of a Jail.
type openPaths struct {
	jail   *Jail
	opened time.Time
	rules  []rule
}

// reopenAfter is how long rules are used again. A rule is about a file, not about its name, so it does not follow a file that is
// replaced.
const reopenAfter = time.Second

// ruleset returns the Landlock ruleset for a program. The caller closes it.
func (p *openPaths) ruleset(kernel features, spec *Spec) (int, error) {
	if time.Since(p.opened) > reopenAfter || !p.jail.samePaths(spec.Jail) {
		closeRules(p.rules)
		*p = openPaths{jail: spec.Jail, opened: time.Now(), rules: openRules(spec.Jail)}
	}
	own := appendRule(appendRule(nil, spec.Dir, mayWrite), spec.Jail.Shared, mayRead)
	defer closeRules(own)
	ruleset, err := kernel.newRuleset()
	if err != nil {
		return -1, err
	}
	for _, r := range slices.Concat(p.rules, own) {
		r.Allowed_access &= kernel.files
		_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, uintptr(ruleset), unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&r)), 0, 0, 0)
		if errno != 0 && errno != unix.EBADFD { // that is a file of the kernel's own, for which there are no rules
			unix.Close(ruleset)
			return -1, fmt.Errorf("add a rule for files: %w", errno)
		}
	}
	return ruleset, nil
}

func (j *Jail) samePaths(k *Jail) bool {
	return slices.Equal(j.Read, k.Read) && slices.Equal(j.Write, k.Write) && slices.Equal(j.Hide, k.Hide)
}

// openRules opens the paths of a Jail.
func openRules(j *Jail) (rules []rule) {
	var allow func(path string, rights uint64)
	allow = func(path string, rights uint64) {
		switch {
		case slices.ContainsFunc(j.Hide, func(hidden string) bool { return Within(path, hidden) }):
		case slices.ContainsFunc(j.Hide, func(hidden string) bool { return Within(hidden, path) }):
			for _, name := range names(path) {
				allow(filepath.Join(path, name), rights)
			}
		default:
			rules = appendRule(rules, path, rights)
		}
	}
	for _, path := range j.Read {
		allow(Resolve(path), mayRead)
	}
	for _, path := range j.Write {
		allow(Resolve(path), mayWrite)
	}
	allow(Resolve("/dev/shm"), mayShare)
	return rules
}

// appendRule appends the rule for a path, unless that is missing or a symbolic link.
func appendRule(rules []rule, path string, rights uint64) []rule {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return rules
	}
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil || stat.Mode&unix.S_IFMT == unix.S_IFLNK {
		unix.Close(fd)
		return rules
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFDIR {
		rights &= ofFiles
	}
	return append(rules, rule{Allowed_access: rights, Parent_fd: int32(fd)})
}

func closeRules(rules []rule) {
	for _, r := range rules {
		unix.Close(int(r.Parent_fd))
	}
}
