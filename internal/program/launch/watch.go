package launch

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"syscall"
	"time"
)

const (
	glanceEvery = 20 * time.Millisecond  // between cheap looks at the whole machine
	lookEvery   = 250 * time.Millisecond // between looks at the program, if the machine is calm

	reserve   = 1 << 30  // bytes that stay free on the disk, or a twentieth of a small disk
	smallUse  = 16 << 20 // bytes that a program may use of a disk that is almost full
	entrySize = 4096     // the least that a file or folder counts
)

// MaxEntries is how many files and folders a program may have in its folder.
const MaxEntries = 100_000

// watcher holds one program to its limits.
type watcher struct {
	spec     *Spec
	machine  gauge     // at the last look
	looked   time.Time // at the processes
	nextWalk time.Time // of the folder
}

// gauge is what the whole machine uses.
type gauge struct {
	threads int
	free    int64 // bytes of memory
}

// glance returns the limit that the program exceeds, or "". It looks at the program only if it is time, or if the machine's
// use has jumped.
func (w *watcher) glance(now time.Time) Limit {
	g := readGauge()
	if now.Sub(w.looked) < lookEvery && g.threads < w.machine.threads+16 && g.free > w.machine.free-16<<20 {
		return ""
	}
	w.machine, w.looked = g, now
	pids, exceeded := lookAtProcesses(w.spec.Limits)
	if exceeded != "" || now.Before(w.nextWalk) {
		return exceeded
	}
	began := time.Now()
	exceeded = w.disk(unlinkedBytes(pids))
	w.nextWalk = time.Now().Add(min(10*time.Since(began), 2*time.Second)) // a large folder takes long to walk
	return exceeded
}

// disk returns the limit that the program's folder exceeds together with further bytes, or "".
func (w *watcher) disk(further int64) Limit {
	limit := w.spec.Limits.Disk
	if limit == 0 {
		return ""
	}
	used := further + folderBytes(w.spec.Dir, limit)
	if used > limit {
		return Disk
	}
	if used > smallUse && !HasRoom(w.spec.Dir, 0) {
		return Reserve
	}
	return ""
}

// HasRoom reports whether the disk of a folder can take so many bytes more, and keep its reserve.
func HasRoom(dir string, bytes int64) bool {
	var disk syscall.Statfs_t
	if syscall.Statfs(dir, &disk) != nil {
		return true // a write will tell
	}
	block := int64(disk.Bsize) //nolint:unconvert // the types differ between systems
	return int64(disk.Bavail)*block-bytes >= min(reserve, int64(disk.Blocks)*block/20)
}

// folderBytes returns the size of what is in a folder. It stops counting beyond limit. More than MaxEntries are beyond it too.
func folderBytes(dir string, limit int64) (used int64) {
	entries := 0
	walk(dir, func(info fs.FileInfo) bool {
		used += min(fileBytes(info), limit+1)
		if entries++; entries > MaxEntries {
			used += limit
		}
		return used <= limit
	})
	return used
}

// fileBytes returns the length of a file, or the room that it takes if that is more.
func fileBytes(info fs.FileInfo) int64 {
	return max(info.Size(), info.Sys().(*syscall.Stat_t).Blocks*512, entrySize)
}

// walk visits what is below a folder until visit returns false. It follows no links. It opens folders that the program has
// closed to their owner, and passes over what vanishes meanwhile.
func walk(dir string, visit func(fs.FileInfo) bool) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return
	}
	defer root.Close()
	for todo := []string{"."}; len(todo) > 0; {
		name := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
		if err != nil {
			continue
		}
		infos, _ := f.Readdir(-1)
		f.Close()
		for _, info := range infos {
			if !visit(info) {
				return
			}
			if info.IsDir() {
				todo = append(todo, path.Join(name, info.Name()))
				if info.Mode().Perm()&0o700 != 0o700 {
					_ = root.Chmod(todo[len(todo)-1], 0o700)
				}
			}
		}
	}
}

// RemoveAll removes a folder that programs have used, whatever permissions they have left in it.
func RemoveAll(dir string) error {
	if syscall.Rmdir(dir) == nil {
		return nil
	}
	err := os.RemoveAll(dir)
	if errors.Is(err, fs.ErrPermission) {
		_ = os.Chmod(dir, 0o700)
		walk(dir, func(fs.FileInfo) bool { return true })
		err = os.RemoveAll(dir)
	}
	return err
}
