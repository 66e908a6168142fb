package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// extent is the entries that one commit appends to one segment. They have to be on disk when the commit is answered. Without a
// journal the segment is synced first. With one, the commit's frame describes each extent in one of two ways:
//
//   - A long extent is synced at the same time as the frame, which has its length and checksum. So its values are written once.
//     Open takes back a last frame whose extent is not whole, see parallelSyncer.
//   - A short extent is copied into the frame, so that the commit waits for one sync. The segment is synced before the journal
//     forgets the frame, and until then Open writes the copy to the segment again.
//
// The description is a change that never reaches the engine. Its numbers have 4 bytes, big-endian:
//
//	key    extentSpace, 'r' for records or 'p' for plain values, segment, offset, and then 'c' or 's'
//	value  with 'c' the copy; with 's' the length, and the checksum that foldEntry makes of the entries
type extent struct {
	segment  *segment
	from     int64  // offset of its first entry
	sum      uint32 // of its entries, see foldEntry
	values   int    // how many of its entries have a value
	gathered []byte // its last bytes, which writeOut writes
	moved    int64  // how many of its bytes are records that the collection has moved
	copied   bool   // the frame has it
}

const (
	// directBytes is from how many bytes on an extent is long. For fewer bytes a second sync costs more than a copy.
	directBytes = 32 << 10
	// loneBytes takes its place for an extent with a single plain value. That is most likely the entry of one caller, who
	// would wait longer for two syncs than for the copy. Many callers share the second sync.
	loneBytes = 128 << 10
)

// isShort reports whether the frame gets a copy of the extent. A few moved records do not make a lone caller wait for a second sync.
func (x *extent) isShort(kind logKind) bool {
	length := x.segment.size - x.from
	return length == int64(len(x.gathered)) && length < loneBytes && (length-x.moved < directBytes || kind == ofPlain && x.values == 1)
}

// foldEntry adds an entry to the checksum of an extent. head is its header and key, and value the CRC-32C of its value.
func foldEntry(sum uint32, head []byte, value uint32) uint32 {
	return crc32.Update(sum^value, castagnoli, head)
}

// logKind tells the two value logs apart.
type logKind byte

const (
	ofRecords logKind = 'r'
	ofPlain   logKind = 'p'
)

func (e *splitEngine) kind() logKind {
	if e.plain {
		return ofPlain
	}
	return ofRecords
}

// segmentName names a segment of either value log.
type segmentName struct {
	kind   logKind
	number uint32
}

// open opens the segment in the store's folder dir. It returns nil if there is none.
func (n segmentName) open(dir string) (*os.File, error) {
	folder := valueLogDir
	if n.kind == ofPlain {
		folder = plainDir
	}
	f, err := os.OpenFile(segmentPath(filepath.Join(dir, folder), n.number), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return f, err
}

// copies keeps track of the segments of which the journal has copies. The committer calls describe, and the applier sync.
type copies struct {
	dir    string // the store's folder
	noSync bool
	step   func(what string) error // Options.step, for tests
	// restored has the highest number of a segment to which Open had a copy, by value log. Another crash may have it written
	// again, so nothing else may take its place.
	restored map[logKind]uint32

	mu       sync.Mutex
	unsynced map[segmentName]bool
}

// describe returns the change that describes an extent, which is written to its file.
func (c *copies) describe(kind logKind, x *extent) op {
	key := append(append(make([]byte, 0, 16), extentSpace...), byte(kind))
	key = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(key, x.segment.number), uint32(x.from))
	if x.copied = x.isShort(kind); !x.copied {
		length := x.segment.size - x.from
		return op{key: string(append(key, 's')), value: binary.BigEndian.AppendUint64(nil, uint64(length)<<32|uint64(x.sum))}
	}
	c.note(segmentName{kind, x.segment.number})
	return op{key: string(append(key, 'c')), value: x.gathered}
}

// note has the next sync include a segment.
func (c *copies) note(n segmentName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unsynced == nil {
		c.unsynced = make(map[segmentName]bool)
	}
	c.unsynced[n] = true
}

// sync returns when the segments have all that was copied so far on disk. After an error the journal must forget nothing more.
func (c *copies) sync() error {
	c.mu.Lock()
	names := c.unsynced
	c.unsynced = nil
	c.mu.Unlock()
	for n := range names {
		if err := c.step("sync copied"); err != nil {
			return err
		}
		if c.noSync {
			continue
		}
		f, err := n.open(c.dir)
		if f != nil {
			err = errors.Join(datasyncAsync(f), f.Close())
		}
		if err != nil {
			return fmt.Errorf("sync segment: %w", err)
		}
	}
	return nil
}

// restore writes the copies in some frames to their segments. A segment that is gone had no live values.
func (c *copies) restore(frames []frame) (err error) {
	c.restored = make(map[logKind]uint32)
	files := make(map[segmentName]*os.File)
	defer func() {
		for _, f := range files {
			if f != nil {
				err = errors.Join(err, f.Close())
			}
		}
	}()
	for _, frame := range frames {
		ops, err := frame.ops()
		if err != nil {
			return err
		}
		for _, o := range ops {
			x, ok := parseExtent(o)
			if !ok || !x.copied {
				continue
			}
			f, seen := files[x.segmentName]
			if !seen {
				if f, err = x.open(c.dir); err != nil {
					return err
				}
				files[x.segmentName], c.restored[x.kind] = f, max(c.restored[x.kind], x.number)
				c.note(x.segmentName)
			}
			if f == nil {
				continue
			}
			if _, err := f.WriteAt(x.value, x.from); err != nil {
				return err
			}
		}
	}
	return nil
}

// described is an extent as a frame describes it.
type described struct {
	segmentName
	from   int64
	copied bool
	value  []byte // of the change
}

// parseExtent undoes copies.describe. ok is false for any other change.
func parseExtent(o op) (x described, ok bool) {
	key, ok := strings.CutPrefix(o.key, extentSpace)
	if !ok || len(key) != 10 {
		return x, false
	}
	b := []byte(key)
	x = described{segmentName{logKind(b[0]), binary.BigEndian.Uint32(b[1:])}, int64(binary.BigEndian.Uint32(b[5:])), b[9] == 'c', o.value}
	return x, x.copied || len(o.value) == 8
}

// recover does for one extent what recoverValues does for all of a frame. dir is the store's folder.
func (x described) recover(dir string) (whole bool, err error) {
	if x.copied {
		return true, nil
	}
	f, err := x.open(dir)
	if f == nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	b := make([]byte, binary.BigEndian.Uint32(x.value))
	if _, err := f.ReadAt(b, x.from); err != nil && !unreadable(err) {
		return false, err
	} else if err != nil || !hasSum(b, binary.BigEndian.Uint32(x.value[4:])) {
		return false, nil
	}
	if _, err := f.WriteAt(b, x.from); err != nil {
		return false, err
	}
	return true, datasync(f)
}

// hasSum reports whether b is a sequence of entries of which foldEntry makes the checksum want.
func hasSum(b []byte, want uint32) bool {
	sum := uint32(0)
	for len(b) >= entryHead {
		head := entryHead + int64(binary.BigEndian.Uint32(b[4:]))
		end := head + int64(binary.BigEndian.Uint32(b[8:]))
		if end > int64(len(b)) {
			return false
		}
		sum, b = foldEntry(sum, b[:head], crc32.Checksum(b[head:end], castagnoli)), b[end:]
	}
	return len(b) == 0 && sum == want
}
