package disk

import (
	"errors"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// freeBytes returns how many more bytes can be written to the file system of dir. It reports false if the
// system does not tell.
func freeBytes(dir string) (int64, bool) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, false
	}
	return int64(st.Bavail) * blockSize(&st), true
}

// Capacity returns the size of the store's file system in bytes. It is 0 for Memory, and where the system does not tell.
func (s *Store) Capacity() int64 {
	var st unix.Statfs_t
	if s.folder == nil || unix.Statfs(s.folder.dir, &st) != nil {
		return 0
	}
	return int64(st.Blocks) * blockSize(&st)
}

// allocated returns how many bytes the files under dir take on the file system. Their lengths would not
// tell that, since both Badgers keep files with holes.
func allocated(dir string) (n int64, err error) {
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err == nil {
			err = unix.Lstat(path, &st)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the engine removed it meanwhile
		}
		n += st.Blocks * 512
		return err
	})
	return n, err
}
