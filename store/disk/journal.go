package disk

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
)

// journal is the log in which commits are on disk first. Each commit is a frame, which is appended and
// synced. There are two files: when one is full, the other is written again from its start.
//
// A frame consists of these fields, in big endian:
//
//	salt     8  a random number of the journal, so that no stored value can look like a frame
//	check    4  CRC-32C of all that follows
//	length   4  of the changes, in bytes
//	number   8  one more than that of the frame before it
//	durable  8  the engine has the frames up to this number on disk,
//	version  8  which is all of its own transactions up to this version
//	changes     for each: length of the key, key, length of the value plus 1, value;
//	            lengths are varints, and 0 instead of the second means that the key is removed
//
// A frame begins at a multiple of 8. The invariant is that all frames after last.durable are in the files,
// where last is the last frame. A file is written again only when the last frame on disk says that the
// engine needs none of the frames in it. One frame is written at a time, so only the one after the last can
// be torn.
type journal struct {
	files       [2]journalFile
	size        int64 // of each file, in bytes
	current     int   // files[current] is the one that is written
	at          int64 // offset for the next frame
	salt        uint64
	last        uint64 // number of the last frame
	lastDurable uint64 // the field durable of the last frame
	failed      bool   // a write or sync failed, so it is not known how the files end
	noSync      bool   // nothing is synced, see Options.NoSync
}

// journalFile is one of the two files.
type journalFile struct {
	*os.File
	last uint64 // number of its last frame, 0 if there is none
	used int64  // offset up to which it was written since it was opened
}

const (
	journalDir = "journal"
	frameHead  = 40 // length of a frame before its changes
	frameAlign = 8  // frames begin at multiples of this
)

const (
	// journalSize is the size of each file, in bytes. One takes about two memtables. So when it is full, the engine has
	// made tables of all frames in the other one, see type checkpoints.
	journalSize = 2 * memtable
	// shortJournal is the size on a nearly full disk. The engine has to sync its logs then.
	shortJournal = memtable
)

// journalSizeIn returns the size for the files of the journal of the store in the folder dir. They do not
// grow beyond shortJournal if the engine would lack room to open then.
func journalSizeIn(dir string) int64 {
	free, known := freeBytes(dir)
	has, _ := allocated(filepath.Join(dir, journalDir)) // an error shows when the files are opened
	if known && has < 2*journalSize && free+has < 2*journalSize+openReserve {
		return shortJournal
	}
	return journalSize
}

// frame is a frame that was read from a journal. See journal for number, durable, version and changes.
type frame struct {
	number, durable, version uint64
	changes                  []byte
	file                     int   // index in journal.files
	at, end                  int64 // offsets in that file
}

// openJournal opens the journal in dir, or makes one with files of size bytes. It returns the frames that
// the engine may not have on disk, in order, and the last frame, which is zero if there is none. Frames that are
// damaged are left out, see framesToApply.
func openJournal(dir string, size int64) (j *journal, missing []frame, last frame, err error) {
	j = &journal{size: size}
	if err := j.open(dir); err != nil {
		return nil, nil, last, errors.Join(err, j.close())
	}
	for i, f := range j.files {
		err := readFrames(f.File, j.salt, func(f frame) {
			f.file = i
			j.files[i].last = max(j.files[i].last, f.number)
			if f.number > last.number {
				last = f
			}
			if f.number > last.durable {
				missing = append(missing, f)
			}
		})
		if err != nil {
			return nil, nil, last, errors.Join(err, j.close())
		}
	}
	j.current, j.at, j.last, j.lastDurable = last.file, last.end, last.number, last.durable
	missing = slices.DeleteFunc(missing, func(f frame) bool { return f.number <= last.durable })
	if err := j.readChanges(&last, missing); err != nil {
		return nil, nil, last, errors.Join(err, j.close())
	}
	slices.SortFunc(missing, func(a, b frame) int { return cmp.Compare(a.number, b.number) })
	if last.number > 0 {
		err = j.rewriteLast(last)
	}
	if err != nil {
		return nil, nil, last, errors.Join(err, j.close())
	}
	for _, f := range j.files {
		uncache(f.File)
	}
	return j, missing, last, nil
}

// open opens, locks and extends the two files. Their names contain the salt.
func (j *journal) open(dir string) error {
	if err := makeFolder(dir); err != nil {
		return err
	}
	names, err := filesIn(dir, "-0")
	if len(names) == 0 && err == nil {
		names, err = filesIn(dir, "-1")
	}
	if err != nil {
		return err
	}
	if len(names) == 0 {
		j.salt = rand.Uint64()
	} else if _, err := fmt.Sscanf(filepath.Base(names[0]), "%x-", &j.salt); err != nil {
		return fmt.Errorf("%w: %s is no journal", ErrCorrupt, names[0])
	}
	for i := range j.files {
		path := filepath.Join(dir, fmt.Sprintf("%016x-%d", j.salt, i))
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		j.files[i].File = f
		if err := flock(f); err != nil { // an engine that takes too long to close may still write to it
			return fmt.Errorf("lock journal: %w", err)
		}
		if err := reserve(f, j.size); err != nil {
			return err
		}
	}
	return syncFolder(dir)
}

// rewriteLast writes the last frame again and syncs it. Its sync may have failed before, and after that the
// system would not write it again by itself.
func (j *journal) rewriteLast(last frame) error {
	f, b := j.files[last.file], make([]byte, last.end-last.at)
	if _, err := f.ReadAt(b, last.at); err != nil {
		return err
	}
	if _, err := f.WriteAt(b, last.at); err != nil {
		return err
	}
	return datasync(f.File)
}

// dropLast removes the last frame from the disk. After that the journal has to be opened again.
func (j *journal) dropLast(last frame) error {
	f := j.files[last.file]
	if _, err := f.WriteAt(make([]byte, frameHead), last.at); err != nil {
		return err
	}
	return datasync(f.File)
}

// readFrame reads the frame at the start of b. Its end is relative to that.
func readFrame(b []byte) (f frame, ok bool) {
	n := uint64(binary.BigEndian.Uint32(b[12:]))
	if n > uint64(len(b)-frameHead) || crc32.Checksum(b[12:frameHead+n], castagnoli) != binary.BigEndian.Uint32(b[8:]) {
		return f, false
	}
	return frame{
		number:  binary.BigEndian.Uint64(b[16:]),
		durable: binary.BigEndian.Uint64(b[24:]),
		version: binary.BigEndian.Uint64(b[32:]),
		changes: b[frameHead : frameHead+n],
		end:     frameHead + int64(n),
	}, true
}

// aligned returns n, rounded up to the next place where a frame can begin.
func aligned(n int) int { return (n + frameAlign - 1) / frameAlign * frameAlign }

// newFrame returns a frame with these changes, and an empty header that append fills in. It lets the
// values of ops refer to the frame, so that the caller may reuse their former memory.
func newFrame(ops []op) []byte {
	size := frameHead + frameAlign
	for _, o := range ops {
		size += len(o.key) + len(o.value) + 2*binary.MaxVarintLen32
	}
	b := make([]byte, frameHead, size)
	for i, o := range ops {
		b = binary.AppendUvarint(b, uint64(len(o.key)))
		b = append(b, o.key...)
		if o.value == nil {
			b = append(b, 0)
			continue
		}
		b = binary.AppendUvarint(b, uint64(len(o.value))+1)
		b = append(b, o.value...)
		ops[i].value = b[len(b)-len(o.value) : len(b) : len(b)]
	}
	return b
}

// ops returns the changes of a frame. Their values refer to its memory.
func (f frame) ops() (ops []op, err error) {
	b := f.changes
	bytes := func(less uint64) []byte {
		n, k := binary.Uvarint(b)
		if k <= 0 || n < less || n-less > uint64(len(b)-k) {
			err = fmt.Errorf("%w: malformed frame %d in the journal", ErrCorrupt, f.number)
			return nil
		}
		v := b[k:][: n-less : n-less]
		b = b[k+len(v):]
		return v
	}
	for len(b) > 0 && err == nil {
		o := op{key: string(bytes(0))}
		if len(b) > 0 && b[0] == 0 {
			b = b[1:]
		} else {
			o.value = bytes(1)
		}
		ops = append(ops, o)
	}
	return ops, err
}

// needsDurable returns the number of the frame up to which the engine must have everything on disk, before a new
// frame can be appended. It is 0 if the frame fits into the file that is written, and otherwise the last
// frame in the file that will be written again.
func (j *journal) needsDurable(frame []byte) uint64 {
	if j.fits(frame) {
		return 0
	}
	return j.files[1-j.current].last
}

// fits reports whether a frame fits into the file that is written, with room for an empty one after it.
func (j *journal) fits(frame []byte) bool {
	return int64(aligned(int(j.at)))+int64(aligned(len(frame))) <= j.size-frameHead
}

// append completes and writes a frame that newFrame made. It returns when the frame is on disk, and flush
// has returned, unless that is nil. See journal for durable and version. After an error the journal has to be
// opened again.
func (j *journal) append(b []byte, durable, version uint64, flush func() error) error {
	if j.failed {
		return errJournal
	}
	if j.fits(b) {
		return j.write(b, j.current, j.at, durable, version, flush)
	}
	if int64(aligned(len(b))) > j.size-frameHead {
		return fmt.Errorf("%w: a commit of %d bytes", errJournal, len(b))
	}
	// The last frame on disk still says that frames in the other file are needed. If the new frame were
	// torn there, nothing would say otherwise. So an empty frame in this file says it first.
	if j.files[1-j.current].last > j.lastDurable { // or a torn frame would leave none that says what is needed
		if err := j.write(make([]byte, frameHead), j.current, j.at, durable, version, nil); err != nil {
			return err
		}
	}
	return j.write(b, 1-j.current, 0, durable, version, flush)
}

// completeFrame fills in the header of a frame.
func completeFrame(b []byte, salt, number, durable, version uint64) {
	binary.BigEndian.PutUint64(b, salt)
	binary.BigEndian.PutUint32(b[12:], uint32(len(b)-frameHead))
	binary.BigEndian.PutUint64(b[16:], number)
	binary.BigEndian.PutUint64(b[24:], durable)
	binary.BigEndian.PutUint64(b[32:], version)
	binary.BigEndian.PutUint32(b[8:], crc32.Checksum(b[12:], castagnoli))
}

// errJournal means that the journal cannot take a frame: an earlier write failed, or the frame is too
// large.
var errJournal = errors.New("the journal takes no more")

// write completes a frame, and writes and syncs it at an offset of files[file].
func (j *journal) write(b []byte, file int, at int64, durable, version uint64, flush func() error) error {
	completeFrame(b, j.salt, j.last+1, durable, version)
	f, at := &j.files[file], int64(aligned(int(at)))
	_, err := f.WriteAt(b, at)
	if err == nil && !j.noSync {
		err = f.zeroAhead(at+int64(len(b)), j.size)
	}
	if err == nil {
		err = j.sync(f.File, flush)
	}
	if err != nil {
		j.failed = true
		return err
	}
	j.last++
	f.last, j.current, j.at, j.lastDurable = j.last, file, at+int64(len(b)), durable
	return nil
}

// zeros is what zeroAhead writes at a time.
var zeros [32 << 10]byte

// maxAhead is how many bytes zeroAhead writes at most.
const maxAhead = 512 << 10

// zeroAhead writes zeros after a frame that ends at an offset, unless the file was written there since it was opened. size
// is that of the file. The frames that lie there are from an earlier turn, and the engine needs none of them.
//
// The first write to a reserved block changes the file system's own records, and a sync has to wait for these, too. A write
// to part of a block that is not cached has to read the block first. With the zeros both happen once for many frames.
// There are no more zeros than bytes before them, so that a store with few writes pays little.
func (f *journalFile) zeroAhead(end, size int64) error {
	if end <= f.used {
		return nil
	}
	f.used = end
	for until := min(end+min(end, maxAhead), size); f.used < until; {
		n, err := f.WriteAt(zeros[:min(int64(len(zeros)), until-f.used)], f.used)
		if err != nil {
			return err
		}
		f.used += int64(n)
	}
	return nil
}

// sync returns when f is on disk, and flush, unless that is nil, has returned. Both run at the same time.
func (j *journal) sync(f *os.File, flush func() error) error {
	switch {
	case j.noSync && flush == nil:
		return nil
	case j.noSync:
		return flush()
	case flush == nil:
		return datasync(f)
	}
	done := make(chan error, 1)
	go func() { done <- datasyncAsync(f) }()
	return errors.Join(flush(), <-done)
}

// close unlocks and closes the files.
func (j *journal) close() (err error) {
	for _, f := range j.files {
		if f.File != nil {
			err = errors.Join(err, unlockAndClose(f.File))
		}
	}
	return err
}
