package program

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/machine"
	"github.com/chorus-net/chorus/internal/program/launch"
	"github.com/chorus-net/chorus/internal/resource"
)

// systemFiles are the patterns of what each program may read. /etc and /proc are not open as a whole: the first has secrets that
// a peer of root could read, and the second shows the command lines of all processes.
const systemFiles = `/usr /bin /sbin /lib /lib32 /lib64 /nix/store /var/cache/fontconfig
	/etc/ld.so.* /etc/ld-musl-* /etc/alternatives /etc/localtime /etc/timezone /etc/locale.alias /etc/os-release /etc/passwd /etc/group
	/etc/nsswitch.conf /etc/hosts /etc/host.conf /etc/resolv.conf /etc/gai.conf /etc/services /etc/protocols /etc/mime.types /etc/magic
	/etc/ssl/certs /etc/ssl/cert.pem /etc/ssl/openssl.cnf /etc/pki/ca-trust /etc/pki/tls/certs /etc/pki/tls/openssl.cnf /etc/crypto-policies
	/etc/fonts /etc/python3* /etc/perl /etc/R /etc/java* /etc/ImageMagick* /etc/matplotlibrc /etc/OpenCL
	/proc/cpuinfo /proc/meminfo /proc/stat /proc/loadavg /proc/uptime /proc/version /proc/filesystems /proc/sys/vm
	/sys/devices/system/cpu /sys/devices/system/node /sys/kernel/mm/transparent_hugepage /dev/random /dev/urandom`

// These are the patterns of the devices that each program may write to, and of those for a task that was given a GPU.
const (
	systemDevices = "/dev/null /dev/zero /dev/full"
	gpuDevices    = "/dev/nvidia* /dev/dri /dev/kfd"
)

// glob returns the paths that match the patterns in a text.
func glob(patterns string) (paths []string) {
	for pattern := range strings.FieldsSeq(patterns) {
		found, _ := filepath.Glob(pattern) // the patterns are well formed
		paths = append(paths, found...)
	}
	return paths
}

// allowed is an entry, prepared for this machine.
type allowed struct {
	Entry
	patterns   map[string]*regexp.Regexp
	command    command      // unless it is Any
	jail       *launch.Jail // nil if it is unconfined
	path       []string     // the folders in which to look for its program
	searchPath string       // those of them that it may read, as its PATH
	problem    *Problem     // why it is not offered
	found      atomic.Pointer[lookup]
}

// lookup is where a program was found last. Searching the PATH costs about as much as running a small program.
type lookup struct {
	name, path string
	at         time.Time
}

// Problem says why an entry cannot run on this machine.
type Problem struct {
	Entry     string // its name
	What, Fix string
}

// allow prepares a checked entry. hide lists the folders that no program may see.
func allow(e Entry, cfg Config, hide []string) (*allowed, error) {
	a := &allowed{Entry: e}
	a.patterns, _ = e.patterns()
	l := &a.Limits
	l.Disk, l.Output, l.Processes, l.Tasks = cmp.Or(l.Disk, cfg.Disk), cmp.Or(l.Output, 4<<30), cmp.Or(l.Processes, 256), cmp.Or(l.Tasks, 100_000)
	for _, path := range slices.Concat(e.Read, e.Write) {
		if within(launch.Resolve(path), hide) {
			return nil, fmt.Errorf("%s lies in the peer's home, which no program may see; move it elsewhere", path)
		}
	}
	a.path = filepath.SplitList(cmp.Or(e.Env["PATH"], os.Getenv("PATH")+":/usr/local/bin:/usr/bin:/bin"))
	a.path = slices.DeleteFunc(a.path, func(dir string) bool { return !filepath.IsAbs(dir) })
	if !e.Unconfined {
		a.jail = &launch.Jail{Read: slices.Concat(glob(systemFiles), e.Read), Write: slices.Concat(glob(systemDevices), e.Write), Hide: hide, Network: e.Network}
		// The owner has named these files: the program, and perhaps its script.
		for _, arg := range e.Run {
			if info, err := os.Stat(arg); err == nil && filepath.IsAbs(arg) && info.Mode().IsRegular() {
				a.jail.Read = append(a.jail.Read, arg)
			}
		}
	}
	if e.Name != Any {
		a.command, _ = parseCommand(e.Run, func(string) bool { return true }, e.Warm)
	}
	var visible []string
	for _, dir := range a.path {
		if a.readable(dir) && !slices.Contains(visible, dir) {
			visible = append(visible, dir)
		}
	}
	a.searchPath, a.problem = strings.Join(visible, ":"), a.diagnose()
	return a, nil
}

func within(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return launch.Within(path, dir) })
}

// diagnose returns what keeps the entry from running now, or nil.
func (a *allowed) diagnose() *Problem {
	if err := launch.Confinable(); err != nil && a.jail != nil {
		return &Problem{
			Entry: a.Name, What: "it cannot be confined: " + err.Error(),
			Fix: fmt.Sprintf("to run it with all rights of the peer's user, set confine = false under [program.%s] in config.toml, and restart the peer", a.Name),
		}
	}
	if len(a.Run) == 0 || strings.Contains(a.Run[0], "/") && !filepath.IsAbs(a.Run[0]) {
		return nil
	}
	a.found.Store(nil)
	if _, err := a.find(a.Run[0], ""); err != nil {
		return &Problem{Entry: a.Name, What: err.Error(), Fix: fmt.Sprintf("install it, or correct [program.%s] in config.toml, and restart the peer", a.Name)}
	}
	return nil
}

// readable reports whether the program may read a path.
func (a *allowed) readable(path string) bool {
	if a.jail == nil {
		return true
	}
	path = launch.Resolve(path)
	listed := func(dir string) bool { return launch.Within(path, dir) }
	resolved := func(dir string) bool { return listed(launch.Resolve(dir)) }
	open := slices.Concat(a.jail.Read, a.jail.Write)
	return !within(path, a.jail.Hide) && (slices.ContainsFunc(open, listed) || slices.ContainsFunc(open, resolved))
}

// find returns the path of a program. dir is the task's folder. Programs on the PATH that the task may not read are passed over.
func (a *allowed) find(name, dir string) (string, error) {
	if last := a.found.Load(); last != nil && last.name == name && time.Since(last.at) < time.Second {
		return last.path, nil
	}
	var candidates []string
	switch {
	case filepath.IsAbs(name):
		candidates = []string{name}
	case strings.Contains(name, "/"):
		return filepath.Join(dir, name), nil // a shared file
	default:
		for _, dir := range a.path {
			candidates = append(candidates, filepath.Join(dir, name))
		}
	}
	err := fail(Missing, "the program %q is not installed at this peer", name)
	for _, path := range candidates {
		if info, statErr := os.Stat(path); statErr != nil || !info.Mode().IsRegular() {
			continue
		} else if info.Mode()&0o111 == 0 {
			err = fail(Missing, "%s is not executable at this peer", path)
		} else if a.readable(path) {
			a.found.Store(&lookup{name, path, time.Now()})
			return path, nil
		} else {
			err = fail(Missing, "programs may not read %s at this peer; its owner can list the folder under read, or --allow-read", launch.Resolve(path))
		}
	}
	return "", err
}

// spec returns how to run a command line in a folder. shared is the folder of its shared files, or "".
func (a *allowed) spec(args []string, dir, shared string, share resource.Share) (*launch.Spec, error) {
	path, err := a.find(args[0], dir)
	if err != nil {
		return nil, err
	}
	s := &launch.Spec{Path: path, Args: args, Dir: dir, Env: a.environment(dir, share)}
	s.Limits = launch.Limits{Memory: cmp.Or(a.Limits.Memory, share.Memory, machineMemory()/2), Disk: a.Limits.Disk, Processes: a.Limits.Processes}
	if a.jail != nil {
		jail := *a.jail
		if jail.Shared = shared; len(share.Units["gpu"]) > 0 {
			jail.Write = slices.Concat(jail.Write, glob(gpuDevices))
		}
		s.Jail = &jail
	}
	return s, nil
}

var machineMemory = sync.OnceValue(machine.Memory)

// environment returns the variables of a program. Of the peer's own it has only the PATH.
func (a *allowed) environment(dir string, share resource.Share) (list []string) {
	cores := strconv.Itoa(max(share.Cores, 1))
	env := map[string]string{
		"PATH": a.searchPath, "HOME": dir, "TMPDIR": dir, "LANG": "C.UTF-8",
		"CHORUS_CORES": cores, "OMP_NUM_THREADS": cores, "CUDA_VISIBLE_DEVICES": "",
	}
	for name, units := range share.Units {
		numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(units), "[]"), " ", ",")
		if env["CHORUS_"+strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(name))] = numbers; name == "gpu" {
			env["CUDA_VISIBLE_DEVICES"] = numbers
		}
	}
	maps.Copy(env, a.Env)
	for name, value := range env {
		list = append(list, name+"="+value)
	}
	return list
}
