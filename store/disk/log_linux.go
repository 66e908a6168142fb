package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// journaled is whether commits of Badger 4 go to a journal first, and Badger's own logs are synced only now
// and then. Badger writes its logs through memory maps. Only on Linux is it known that syncing a file also
// writes what was changed through a map of it.
const journaled = true

// syncLogs returns when everything that Badger 4 has written to its logs is on disk, and the names of the
// logs, too.
func syncLogs(dir string) error {
	logs, err := filesIn(dir, ".mem")
	if err != nil {
		return err
	}
	for _, path := range logs {
		f, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it has become a table
		}
		if err != nil {
			return err
		}
		if err := errors.Join(datasync(f), f.Close()); err != nil {
			return fmt.Errorf("sync log: %w", err)
		}
	}
	return syncFolder(dir)
}

// datasync returns when the content and the length of f are on disk.
func datasync(f *os.File) error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// reserve lets the file system reserve n bytes for f and makes it that long, if it can. Syncing is faster
// then.
func reserve(f *os.File, n int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, 0, n)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return nil
	}
	return err
}

// reserveAfter lets the file system reserve n bytes for f after the offset from, and reports whether it did.
// The length of f stays as it is. Truncate releases what lies beyond it.
func reserveAfter(f *os.File, from, n int64) bool {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, from, n) == nil
}

// writesInPlace reports whether the file system of dir is known to write into the blocks that a file has. Those that copy on
// write need free space for any write.
func writesInPlace(dir string) bool {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return false
	}
	return st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.XFS_SUPER_MAGIC || st.Type == unix.TMPFS_MAGIC
}

// uncache drops what was read of f from the system's cache. A file that is read from start to end is cached in pieces of up
// to 2 MiB, and a small write to such a piece, with its sync, takes work in proportion to the whole piece.
func uncache(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) } // it is only advice
