package disk

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// parallelSyncer is an engine that can sync a commit and its large values at the same time.
//
// With a journal, a commit is a frame in the journal, with pointers to large values in the value log. Both
// files are synced in parallel, and the commit is answered when both are on disk. If the power fails in
// between, the frame may be on disk and a value may not.
//
// This can be true of the last frame only. A frame is written after all frames before it were answered, and
// after an error the journal takes nothing until it is opened again. So recoverJournal checks the last frame:
// if one of its values is missing, the frame is removed before anybody reads it, like a torn one. Nobody
// was told that it was committed. Until a frame is answered, Badger gets nothing of it, and no segment is
// removed because of it.
//
// A frame that was answered must stay. If a value of it is missing then, it was damaged, and reading it
// returns an error. The number in the file COMMITTED tells whether a frame was answered. After a power
// failure this number may be older than the last frame. So damage to a value of the very last commit cannot
// be told from a write that the power failure cut off.
type parallelSyncer interface {
	// commitWith is engine.commit, and calls flush while the commit is synced. It succeeds only if both
	// do.
	commitWith(ops []op, flush func() error) error
	// copies returns what the journal has of the segments, or nil if there is no journal.
	copies() *copies
}

// recoverJournal opens the journal of the store in the folder dir, and removes its last frame if a large value
// of it is missing. It returns what openJournal returns.
func recoverJournal(dir string) (*journal, []frame, frame, error) {
	path, size := filepath.Join(dir, journalDir), journalSizeIn(dir)
	j, missing, last, err := openJournal(path, size)
	if err != nil {
		return nil, nil, last, err
	}
	whole, err := recoverValues(dir, last)
	if err == nil && whole {
		return j, missing, last, nil
	}
	if err == nil {
		err = j.dropLast(last)
	}
	if err = errors.Join(err, j.close()); err != nil {
		return nil, nil, last, fmt.Errorf("settle the last commit: %w", err)
	}
	return openJournal(path, size) // this time the last frame is one that was answered
}

// recoverValues reports whether the large values of the last frame are in the value log. It does not look at
// those of a frame that is known to have been answered.
//
// It also writes the values again and syncs them. The process may have died before they were synced, or the
// sync may have failed, and after that the system would not write them again by itself.
func recoverValues(dir string, f frame) (whole bool, err error) {
	ops, err := f.ops()
	if err != nil {
		return false, err
	}
	values := make(map[string]pointer) // of a frame of format 2, which describes no extents
	var extents []described
	for _, o := range ops {
		if p, ok := decodePointer(o.value); ok && strings.HasPrefix(o.key, recordSpace) {
			values[o.key] = p
		} else if x, ok := parseExtent(o); ok {
			extents = append(extents, x)
		}
	}
	if len(extents) > 0 {
		clear(values)
	} else if len(values) == 0 {
		return true, nil
	}
	committed, err := readCommitted(dir)
	if err != nil {
		return false, err
	}
	if number := commitOf(f); number != 0 && number <= committed {
		return true, nil
	}
	for _, x := range extents {
		if whole, err = x.recover(dir); err != nil || !whole {
			return false, err
		}
	}
	for key, p := range values {
		if whole, err = recoverValue(segmentPath(filepath.Join(dir, valueLogDir), p.segment), key, p); err != nil || !whole {
			return false, err
		}
	}
	return true, nil
}

// recoverValue does for one value what recoverValues does for all of a frame. path is that of its segment.
func recoverValue(path, key string, p pointer) (whole bool, err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	entry := appendEntry(nil, key, int(p.length))
	at, head := int64(p.offset)-int64(len(entry)), len(entry)
	entry = append(entry, make([]byte, p.length)...)
	if _, err := f.ReadAt(entry[head:], int64(p.offset)); err != nil && !unreadable(err) {
		return false, err
	} else if err != nil || at < 0 || crc32.Checksum(entry[head:], castagnoli) != p.sum {
		return false, nil
	}
	if _, err := f.WriteAt(entry, at); err != nil {
		return false, err
	}
	return true, datasync(f)
}

// commitOf returns the number of the commit in a frame, or 0 if it has none.
func commitOf(f frame) uint64 {
	ops, _ := f.ops() // applying it gives the error
	for _, o := range ops {
		if o.key == commitKey {
			return openNumber(o.value)
		}
	}
	return 0
}

// framesToApply returns those of the missing frames that an engine is to get, which has all commits up to the number has. lost is set if
// the journal is damaged, and the engine lacks what was there.
func framesToApply(missing []frame, last frame, has uint64) (_ []frame, lost bool) {
	from := len(missing) // those from here on have no gap, up to the last frame
	for from > 0 && missing[from-1].number == last.number-uint64(len(missing)-from) {
		from--
	}
	var first, newest uint64 // commits of these
	for i := from; i < len(missing) && first == 0; i++ {
		first = commitOf(missing[i])
	}
	for i := len(missing) - 1; i >= from && newest == 0; i-- {
		newest = commitOf(missing[i])
	}
	switch {
	case newest != 0 && newest < has: // the journal has lost its end, and would bring old values back
		return nil, false
	case uint64(len(missing)-from) == last.number-last.durable:
		return missing, false
	case first != 0 && first <= has+1:
		return missing[from:], false
	default:
		return slices.DeleteFunc(missing, func(f frame) bool { return commitOf(f) != 0 && commitOf(f) <= has }), true
	}
}
