package disk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk/internal/sst"
)

// These are the errors of this package. An error that it returns wraps one of them where the cause has a
// name, so that callers can use errors.Is.
var (
	// ErrClosed means that the store was closed, or that Crash was called.
	ErrClosed = errors.New("store is closed")
	// ErrFull means that the file system has less free space than Options.Reserve. Reads go on, and deletes
	// until nearly nothing is free. Writes succeed again as soon as there is space.
	ErrFull = errors.New("disk is full")
	// ErrQuota means that the records would take more than Options.Quota bytes.
	ErrQuota = errors.New("storage quota is used up")
	// ErrReadOnly means that the folder, or a file in it, may not be read or written.
	ErrReadOnly = errors.New("disk is read-only")
	// ErrLocked means that another process, or another Store of this process, has the folder open. The text
	// names the process if it is known.
	ErrLocked = errors.New("folder is in use")
	// ErrCorrupt means that stored bytes fail their checksum. It is store.ErrCorrupt.
	ErrCorrupt = store.ErrCorrupt
	// ErrInDoubt is the cause in a CorruptError whose key lies in the range of a Doubt.
	ErrInDoubt = errors.New("the disk may have lost changes of this key")
	// ErrNewerFormat means that a newer version of this program wrote the folder.
	ErrNewerFormat = errors.New("folder was written by a newer version of this program")
	// ErrEngine means that the folder was made with another engine than the one asked for, or that there is
	// no engine of that name.
	ErrEngine = errors.New("wrong storage engine")
	// ErrBusy means that the queue of writes is full.
	ErrBusy = errors.New("too many writes are waiting")
	// ErrTooLarge means that a value has more than MaxMeta bytes, or a batch more than MaxBatch.
	ErrTooLarge = errors.New("value is too large")
	// ErrReopening means that reads have to wait for a moment, until the engine was opened again.
	ErrReopening = errors.New("storage engine is being opened again")
	// ErrChecking is the same after a fault of the disk, or when a read has met a damaged table. All files are read first, which can take minutes.
	ErrChecking = errors.New("storage engine is being checked after a fault")
	// ErrTimeout means that the engine did not close in time.
	ErrTimeout = errors.New("timed out")
)

// CorruptError is an ErrCorrupt with the key whose stored bytes fail their checksum.
type CorruptError struct {
	Key string // full key of a record, or the engine's key of another value
	Err error  // what is wrong
}

// Error implements error.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("read %q: %v: %v", e.Key, ErrCorrupt, e.Err)
}

// Unwrap lets errors.Is find ErrCorrupt and the cause.
func (e *CorruptError) Unwrap() []error { return []error{ErrCorrupt, e.Err} }

// classify wraps an error of the engine or the system in the one of this package that names its cause, if
// there is one. dir is the store's folder.
func classify(err error, dir string) error {
	if err == nil || named(err) {
		return err
	}
	for _, c := range []struct {
		is   bool
		name error
	}{
		{errors.Is(err, sst.ErrDamaged), ErrChecking},
		{errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT), ErrFull},
		{errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission), ErrReadOnly},
		{looksCorrupt(err, dir), ErrCorrupt},
	} {
		if c.is {
			return fmt.Errorf("%w: %w", c.name, err)
		}
	}
	return err
}

// named reports whether an error already wraps one that callers know.
func named(err error) bool {
	for _, e := range []error{
		ErrClosed, ErrFull, ErrQuota, ErrReadOnly, ErrLocked, ErrCorrupt, ErrNewerFormat, ErrEngine,
		ErrBusy, ErrTooLarge, ErrTimeout, ErrChecking, context.Canceled, context.DeadlineExceeded,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// looksCorrupt reports whether an error of either Badger means that a file is damaged. It searches the
// text, because Badger wraps some of these errors as text only.
func looksCorrupt(err error, dir string) bool {
	if scarce(err, dir) {
		return false
	}
	s := strings.ToLower(withoutFolder(err, dir))
	for _, sign := range []string{
		"checksum", "bad magic", "corrupt", "malformed", "file does not exist for table",
		"encryption key mismatch", "magic number doesn't match", "unsupported version", "key registry", "sanity text", "invalid datakey id",
	} {
		if strings.Contains(s, sign) {
			return true
		}
	}
	return false
}

// scarce reports whether an error means that the process or the system had no resources left to open or
// read a file. That does not mean that the file is damaged. If it were taken for damage, a peer could set a
// whole store aside.
func scarce(err error, dir string) bool {
	for _, cause := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if err != nil && (errors.Is(err, cause) || strings.Contains(withoutFolder(err, dir), cause.Error())) {
			return true
		}
	}
	return false
}

// withoutFolder returns the text of an error without the path of the store's folder. The names in that path
// may contain any words, such as "corrupt". The names of the files in it contain none of those that
// looksCorrupt searches for.
func withoutFolder(err error, dir string) string {
	text := err.Error()
	for _, name := range []string{absolute(dir), dir} {
		if name == "" {
			continue
		}
		for _, shown := range []string{name, strings.Trim(strconv.Quote(name), `"`)} {
			text = strings.ReplaceAll(text, shown, "")
		}
	}
	return text
}

// absolute returns the absolute path of dir, as engines print it. It returns dir if the system does not
// tell.
func absolute(dir string) string {
	if path, err := filepath.Abs(dir); err == nil && dir != "" {
		return path
	}
	return dir
}

// unreadable reports whether an error of reading an open file means that the file does not have the bytes
// that were written. Any other error means only that it cannot be read now.
func unreadable(err error) bool {
	for _, cause := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.EIO, syscall.EBADMSG} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return false
}
