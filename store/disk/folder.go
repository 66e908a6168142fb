package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/store/disk/internal/sst"
)

// A store's folder has these files:
//
//	FORMAT     what this is: lines of "name value", written once for each format
//	COMMITTED  the number of a commit that was synced, see committed.go
//	SPARE      a second copy of the states of shards and of named values, see spare.go
//	MENDED     what was damaged, while that is being mended, see mend.go
//	lock       locked with flock while the store is open; has the number of the process
//	<engine>/  the engine's own files
//	journal/   what Badger 4 may not have on disk yet, see journal.go
//	annex/     large records, see valuelog.go
//	values/    large plain values, see engine_plain.go
//
// Folders of format 1 have no journal and no value log. Those of format 2 have no packed records, no extents in the journal,
// and no bare pointers.
const (
	formatFile = "FORMAT"
	lockFile   = "lock"
	format     = 3
)

// folder is the locked folder of a store.
type folder struct {
	dir       string
	lock      *os.File // the open lock file
	committed *os.File // the open file COMMITTED
}

// openFolder makes dir if need be, and locks it.
func openFolder(ctx context.Context, dir string) (*folder, error) {
	if err := makeFolder(dir); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	d := &folder{dir: dir, lock: f}
	if err := d.acquire(ctx); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := errors.Join(d.writeHolder(""), d.openCommitted()); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// acquire takes the lock. If another store has it, it returns ErrLocked at once. Only for a Store of this
// process that has crashed, and whose engine is being closed, it waits until ctx ends.
func (d *folder) acquire(ctx context.Context) error {
	for {
		err := flock(d.lock)
		if err == nil || !errors.Is(err, errHeld) {
			return err
		}
		pid, leaving := d.holder()
		if pid != os.Getpid() || !leaving {
			if pid == 0 {
				return ErrLocked
			}
			return fmt.Errorf("%w by process %d", ErrLocked, pid)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w by a crashed store of this process: %w", ErrLocked, ctx.Err())
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// writeHolder writes the number of this process into the lock file, followed by a word.
func (d *folder) writeHolder(word string) error {
	text := strings.TrimSpace(fmt.Sprint(os.Getpid(), " ", word)) + "\n"
	if err := d.lock.Truncate(0); err != nil {
		return err
	}
	_, err := d.lock.WriteAt([]byte(text), 0)
	return err
}

// crashedWord in the lock file means that the store has crashed on purpose, and will let go of the folder
// soon.
const crashedWord = "leaving"

// holder returns what writeHolder wrote into the lock file. pid is 0 if that cannot be read.
func (d *folder) holder() (pid int, leaving bool) {
	b, err := os.ReadFile(d.lock.Name())
	if err != nil {
		return 0, false
	}
	number, word, _ := strings.Cut(strings.TrimSpace(string(b)), " ")
	if pid, err = strconv.Atoi(number); err != nil {
		return 0, false
	}
	return pid, word == crashedWord
}

// close unlocks the folder. It leaves the text of the lock file as it is, because the next holder may be
// writing it already.
func (d *folder) close() error {
	var err error
	if d.committed != nil {
		err = d.committed.Close()
	}
	return errors.Join(err, unlockAndClose(d.lock))
}

// loadFormat completes o with the engine and the number of shards in FORMAT, and returns an error if o asks
// for others. It writes FORMAT if the folder is new, or has an older format.
func (d *folder) loadFormat(o Options) (Options, error) {
	b, err := os.ReadFile(filepath.Join(d.dir, formatFile))
	text, check, checked := strings.Cut(string(b), checkWord)
	if checked = checked && check == checkOf(text); !checked && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		if _, f, ok, _ := readFrameFile(filepath.Join(d.dir, spareFile)); ok && f.version == format { // it says the same
			was := Options{Engine: Badger4, Shards: int(f.durable)}
			if err := errors.Join(noteHarm(d.dir, o, sst.Harm{File: formatFile, Corrected: 1}), d.writeFormat(was)); err != nil {
				return o, err
			}
			return d.loadFormat(o)
		}
	}
	if errors.Is(err, fs.ErrNotExist) || !checked && o.Salvage && o.Shards != 0 {
		o.Engine, o.Shards = Engine(orDefault(string(o.Engine), string(Badger4))), orDefault(o.Shards, defaultShards)
		return o, d.writeFormat(o)
	}
	if err != nil {
		return o, err
	}
	if !checked {
		return o, &CorruptError{Key: formatFile, Err: fmt.Errorf("%q", b)}
	}
	var version, shards int
	var engine Engine
	if _, err := fmt.Sscanf(text, "format %d\nengine %s\nshards %d\n", &version, &engine, &shards); version > format {
		return o, fmt.Errorf("%w: format %d, this one knows %d: run the newer program, or start with an empty folder",
			ErrNewerFormat, version, format)
	} else if err != nil || version < 1 {
		return o, &CorruptError{Key: formatFile, Err: fmt.Errorf("%q", b)}
	}
	switch {
	case o.Engine != "" && o.Engine != engine:
		return o, fmt.Errorf("%w: the folder was made with %s, not %s: ask for %[2]s, or start with an empty folder",
			ErrEngine, engine, o.Engine)
	case o.Shards != 0 && o.Shards != shards:
		return o, fmt.Errorf("the folder was made for a ring of %d shards, not %d: start with an empty folder", shards, o.Shards)
	}
	o.Engine, o.Shards = engine, shards
	if err := o.validate(); err != nil || version == format {
		return o, err
	}
	// With format 2 the pointers to plain values that were moved are in no journal. They must be on disk before the
	// segments that they have left are removed, also if the older program was killed before its sync.
	if err := syncLogs(filepath.Join(d.dir, string(engine))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return o, err
	}
	return o, d.writeFormat(o) // so that an older program does not open the folder any more
}

// checkWord begins the last line of FORMAT, which has the checksum.
const checkWord = "check "

// checkOf returns the rest of the last line: the CRC-32C of the lines before it.
func checkOf(text string) string {
	return fmt.Sprintf("%08x\n", crc32.Checksum([]byte(text), castagnoli))
}

// writeFormat writes FORMAT. After a crash the file is whole or not there.
func (d *folder) writeFormat(o Options) error {
	text := fmt.Sprintf("format %d\nengine %s\nshards %d\n", format, o.Engine, o.Shards)
	text += checkWord + checkOf(text)
	return replaceFile(filepath.Join(d.dir, formatFile), []byte(text), true)
}

// replaceFile writes a file. With sync, it has its old content or the new one after a loss of power.
func replaceFile(path string, content []byte, sync bool) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(content); err == nil && sync {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path+".new"))
	}
	if err := os.Rename(path+".new", path); err != nil || !sync {
		return err
	}
	return syncFolder(filepath.Dir(path))
}

// makeFolder is os.MkdirAll, and returns when the names of the new folders are on disk. A file that is
// synced in a folder whose name is not on disk would be lost with the folder.
func makeFolder(dir string) error {
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		return nil
	}
	parent := filepath.Dir(dir)
	if parent != dir {
		if err := makeFolder(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncFolder(parent)
}

// filesIn returns the paths of the files in dir whose names end with suffix, in the order of the numbers in
// their names.
//
// filepath.Glob would not do. It takes special characters in the folder's own name for a pattern. It also
// returns nothing for a folder that cannot be read, for example because the process has too many files
// open.
func filesIn(dir, suffix string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	slices.SortFunc(paths, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b)) })
	return paths, err
}

// syncFolder returns when the names of the files in dir are on disk.
func syncFolder(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// orDefault returns v, or other if v is zero.
func orDefault[T comparable](v, other T) T {
	var zero T
	if v == zero {
		return other
	}
	return v
}
