package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// maxEntryKey is more than the length of any key in the engine, in bytes.
const maxEntryKey = 4 << 10

// entry reads the header and the key of the entry at an offset of a segment. It returns the key, and a
// pointer to the value without its checksum. ok is false if they cannot be read or are damaged.
func (a *valueLog) entry(s *segment, at int64) (key string, p pointer, ok bool) {
	if a.readBuffer == nil {
		a.readBuffer = make([]byte, entryHead+maxEntryKey)
	}
	n, err := a.readAt(s, a.readBuffer, at)
	if err != nil && !errors.Is(err, io.EOF) || n < entryHead || string(a.readBuffer[:4]) != entryMark {
		return "", p, false
	}
	size := int(binary.BigEndian.Uint32(a.readBuffer[4:]))
	if size > n-entryHead {
		return "", p, false
	}
	b := a.readBuffer[:entryHead+size]
	if entrySum(b, b[entryHead:]) != binary.BigEndian.Uint32(b[12:]) {
		return "", p, false
	}
	p = pointer{segment: s.number, offset: uint32(at) + uint32(len(b)), length: binary.BigEndian.Uint32(b[8:])}
	return string(b[entryHead:]), p, true
}

// entrySum returns the checksum of an entry's header and key.
func entrySum[T string | []byte](head []byte, key T) uint32 {
	return crc32.Update(crc32.Checksum(head[:entryHead-4], castagnoli), castagnoli, []byte(key))
}

// read returns the value that p names, in buf if that is large enough. Its error wraps errNoSegment,
// errUnopened or ErrCorrupt. Only after ErrCorrupt may a copy from another replica replace the value.
func (a *valueLog) read(p pointer, buf []byte) ([]byte, error) {
	a.mu.RLock()
	s := a.segments[p.segment]
	a.mu.RUnlock()
	if s == nil {
		return nil, errNoSegment
	}
	if cap(buf) < int(p.length)+crc32.Size {
		buf = make([]byte, int(p.length)+crc32.Size)
	}
	buf = buf[:p.length]
	switch _, err := a.readAt(s, buf, int64(p.offset)); {
	case errors.Is(err, errNoSegment), errors.Is(err, errUnopened):
		return nil, err
	case err != nil && !unreadable(err):
		return nil, fmt.Errorf("%w: %w", errUnopened, err)
	case err != nil:
		return nil, fmt.Errorf("%w: read %s: %w", ErrCorrupt, a.name(p.segment), err)
	case crc32.Checksum(buf, castagnoli) != p.sum:
		return nil, fmt.Errorf("%w: checksum of the value at %d in %s", ErrCorrupt, p.offset, a.name(p.segment))
	}
	if p.bare {
		buf = binary.BigEndian.AppendUint32(buf, p.sum)
	}
	return buf, nil
}

// name returns the path of a segment within the store's folder.
func (a *valueLog) name(number uint32) string { return segmentPath(filepath.Base(a.dir), number) }

// readAt reads from a segment at an offset, like io.ReaderAt.
func (a *valueLog) readAt(s *segment, b []byte, at int64) (int, error) {
	for {
		f, err := a.file(s)
		if err != nil {
			return 0, err
		}
		// Another goroutine may close the file meanwhile, because too many are open or because the segment
		// was removed. The next call of file tells which.
		if n, err := f.ReadAt(b, at); !errors.Is(err, os.ErrClosed) {
			return n, err
		}
	}
}

// file returns the file of a segment, and opens it if need be.
func (a *valueLog) file(s *segment) (*os.File, error) {
	a.mu.RLock()
	f := s.file
	a.mu.RUnlock()
	if f != nil {
		return f, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if s.file != nil {
		return s.file, nil
	}
	if a.segments[s.number] != s {
		return nil, errNoSegment
	}
	f, err := os.OpenFile(a.path(s.number), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoSegment
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnopened, err)
	}
	a.keepOpen(s, f)
	return f, nil
}

// keepOpen notes that f is the open file of s. If too many files are open it closes another one. The caller
// holds mu.
func (a *valueLog) keepOpen(s *segment, f *os.File) {
	if a.openFiles >= maxOpenFile {
		for _, other := range a.segments {
			if other.file != nil && !a.isActive(other) && other != a.writing.Load() {
				a.closeFile(other)
				break
			}
		}
	}
	s.file, a.openFiles = f, a.openFiles+1
}

// closeFile closes the file of a segment if it is open. An error loses nothing, because what was acknowledged is
// synced. The caller holds mu.
func (a *valueLog) closeFile(s *segment) {
	if s.file != nil {
		s.file.Close()
		s.file, a.openFiles = nil, a.openFiles-1
	}
}

// close closes all files.
func (a *valueLog) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.segments {
		a.closeFile(s)
	}
}
