package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"os"
	"path/filepath"
)

// Files are verified here before an engine opens them, because neither Badger handles damaged files well.
// Badger 1.6 stops the process if a block of a table fails its checksum during opening, and later reports
// the keys of such a block as missing. Both take a damaged place in their log for its end. The engines' own
// checks are off. Package sst checks the tables of Badger 4.

// damagedAdvice is what the user can do about damaged files. It ends the text of the errors.
const damagedAdvice = "keep the folder, which may have the last copy of some keys, and start with an empty one"

// verifyTables calls check with the content of each table in dir, by its number. It returns an ErrCorrupt
// if a table is missing, cannot be read, or does not pass.
func verifyTables(dir string, ids []uint64, check func(id uint64, data []byte) error) error {
	for _, id := range ids {
		path := filepath.Join(dir, fmt.Sprintf("%06d.sst", id))
		data, err := os.ReadFile(path)
		if err != nil && !unreadable(err) && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err != nil {
			return fmt.Errorf("%w: %w: %s", ErrCorrupt, err, damagedAdvice)
		}
		if err := recoverPanic(func() error { return check(id, data) }); err != nil {
			return fmt.Errorf("%w: table %s: %w: %s", ErrCorrupt, path, err, damagedAdvice)
		}
	}
	return nil
}

// checkAccess opens each file in dir for reading and writing, and returns the first error. Badger reports a file that it may
// not open as a damaged one, or ends the process.
func checkAccess(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		f, err := os.OpenFile(filepath.Join(dir, e.Name()), os.O_RDWR, 0)
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// recoverPanic calls check and returns an error if it panics, as the code of Badger may do with damaged bytes.
func recoverPanic(check func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = errors.New("malformed")
		}
	}()
	return check()
}

// newest returns the path of the file with the highest number in dir whose name ends with suffix, or "".
func newest(dir, suffix string) (string, error) {
	files, err := filesIn(dir, suffix)
	if err != nil || len(files) == 0 {
		return "", err
	}
	return files[len(files)-1], nil
}

// logHead reads the header of an entry in a Badger log. It returns the length of the header, the lengths of
// key and value, and the byte meta. n is 0 if b does not begin with a header.
type logHead func(b []byte) (n int, key, value uint64, meta byte)

const (
	finBit = 1 << 7 // set in meta for the last entry of a transaction
	maxKey = 65000  // length of a key in either Badger, in bytes
	// maxItem is how many bytes a value may have. This package writes none that is larger.
	maxItem = 2 << 20
)

// verifyLog returns an ErrCorrupt if a log is damaged other than by a torn tail.
//
// When a process dies, its log ends in the middle of the last transaction, which was not acknowledged. But
// if entries of later transactions follow a damaged place, that place was synced once. Badger would take it
// for the end, and lose everything after it.
//
// skip is the length of the file's header. Transactions up to flushed are in tables. Their logs are
// removed, and a power failure may leave parts of them.
func verifyLog(path string, skip int, flushed uint64, head logHead) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	data = bytes.TrimRight(data, "\x00") // the files are longer than their content
	at, torn := skip, uint64(0)          // torn is the number of the transaction that may be incomplete
	for at < len(data) {
		ts, end, fin, ok := logEntry(data, at, head)
		if !ok {
			break
		}
		if at = end; fin {
			ts++
		}
		torn = max(torn, ts) // Badger 1.6 also copies older entries to the end of its log, when it collects garbage
	}
	for i := at + 1; i < len(data); i++ {
		ts, _, _, ok := logEntry(data, i, head)
		if ok && torn == 0 {
			torn = ts // it is the first of the log
		}
		if ok && ts > max(torn, flushed) {
			return fmt.Errorf("%w: log %s is damaged at byte %d of %d: %s", ErrCorrupt, path, at, len(data), damagedAdvice)
		}
	}
	return nil
}

// logVersions returns the versions of the first transaction in a log, and of the last that is complete and
// before any damage. They are 0 if there is none.
func logVersions(path string, skip int, head logHead) (first, last uint64, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, 0, err
	}
	for at := skip; at < len(data); {
		ts, end, fin, ok := logEntry(data, at, head)
		if !ok {
			break
		}
		if first == 0 {
			first = ts
		}
		if at = end; fin {
			last = ts
		}
	}
	return first, last, nil
}

// logEntry reads the entry at an offset of a log. It consists of a header, the key with a time stamp at its
// end, the value, and a CRC-32C. It returns the time stamp, which is the version of the transaction, the
// offset after the entry, and whether it is the last of its transaction.
func logEntry(data []byte, at int, head logHead) (ts uint64, end int, fin, ok bool) {
	n, key, value, meta := head(data[at:])
	if n == 0 || key <= 8 || key > maxKey || value > maxItem || uint64(len(data)-at-n) < key+value {
		return 0, 0, false, false
	}
	name := data[at+n:][:key]
	if name[0] != '/' && name[0] != '!' { // begins the keys of this package, and those of Badger itself
		return 0, 0, false, false
	}
	end = at + n + int(key+value)
	sum := make([]byte, crc32.Size) // zeros at the end of data may have been trimmed
	copy(sum, data[end:])
	if crc32.Checksum(data[at:end], castagnoli) != binary.BigEndian.Uint32(sum) {
		return 0, 0, false, false
	}
	ts = math.MaxUint64 - binary.BigEndian.Uint64(name[key-8:])
	return ts, min(end+crc32.Size, len(data)), meta&finBit != 0, true
}
