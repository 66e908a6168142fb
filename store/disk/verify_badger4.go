package disk

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/chorus-net/chorus/store/disk/internal/sst"
)

// verifyBadger4 checks and mends the files of a folder before Badger opens them. Tables and logs together must have all
// transactions up to last.version: the last frame of the journal says that these were synced. If they have not, all keys are in doubt.
//
// What came later is in the journal, so it does not matter what the logs have of it. A log that does not
// continue where those before it end is removed. Without a journal (last.number is 0) the logs themselves
// have to be whole, but for a torn tail.
//
// It adds the keys in the tables to filter, unless the value log will. learned reports whether it has added all that Badger has,
// as after Close: there are no logs then.
func verifyBadger4(tables *sst.Folder, last frame, filter *keyFilter) (learned bool, err error) {
	learned = !countsRecords(filepath.Dir(tables.Dir))
	tables.Each = func(t *table.Table) { learned = learned && filter.learnTable(t) }
	logs, err := filesIn(tables.Dir, ".mem")
	if err != nil {
		return false, err
	}
	for merge := false; ; merge = true {
		found, err := tables.Mend(merge)
		if err != nil {
			return false, err
		}
		if found.Lost { // the newest transaction may have been among it
			found.Newest = max(found.Newest, last.version)
		}
		covered, beyond, err := readLogs(logs, found.Newest, last.number != 0)
		if err != nil && !errors.Is(err, ErrCorrupt) {
			return false, err
		}
		if covered < last.version && found.Unlisted {
			continue // the manifest has lost its end
		}
		if covered < last.version || err != nil {
			err = tables.Note(lostAll("the newest table or log"))
		}
		// Badger would continue after these logs. The transactions that are missing before them would then be
		// found missing at the next opening.
		for i := 0; i < len(beyond) && err == nil; i++ {
			err = os.Remove(beyond[i])
		}
		return learned && len(logs) == 0, err
	}
}

// readLogs returns up to which version the logs continue tables that end with the version newest, and the logs that do not. Without
// a journal it returns an ErrCorrupt if one is damaged.
func readLogs(logs []string, newest uint64, journaled bool) (covered uint64, beyond []string, err error) {
	covered = newest
	for _, path := range logs {
		if !journaled {
			if err := verifyLog(path, badger4LogHead, newest, badger4Head); err != nil {
				return 0, nil, err
			}
			continue
		}
		from, to, err := logVersions(path, badger4LogHead, badger4Head)
		if err != nil {
			return 0, nil, err
		}
		if from <= covered+1 {
			covered = max(covered, to)
		} else {
			beyond = append(beyond, path)
		}
	}
	return covered, beyond, nil
}

// badger4LogHead is the length in bytes of the header of a Badger 4 log file.
const badger4LogHead = 20

// removeUnusable removes the files at which Badger 4 would not open, and which have nothing that is needed. A power failure leaves a
// log of no length if the file had just been made. The vlog stays empty, and Badger makes it again. So it does with its list of
// encryption keys, of which there are none.
func removeUnusable(dir string) error {
	logs, err := filesIn(dir, ".mem")
	values, bad := filesIn(dir, ".vlog")
	err = errors.Join(err, bad)
	for _, path := range append(logs, values...) {
		err = errors.Join(err, repairLogHead(path))
	}
	keys, bad := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: dir, ReadOnly: true})
	if bad == nil {
		_ = keys.Close() // it was only read
	} else if !scarce(bad, dir) {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, badger.KeyRegistryFileName)))
	}
	if info, bad := os.Stat(filepath.Join(dir, "DISCARD")); bad == nil && info.Size() != 1<<20 {
		err = errors.Join(err, os.Remove(filepath.Join(dir, "DISCARD"))) // statistics of the vlog
	}
	return err
}

// repairLogHead removes a log that is shorter than its header. In any other it clears the number of the encryption key, which is
// in the first 8 bytes.
func repairLogHead(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var head [badger4LogHead]byte
	if _, err = f.ReadAt(head[:], 0); errors.Is(err, io.EOF) {
		err = os.Remove(path)
	} else if err == nil && binary.BigEndian.Uint64(head[:]) != 0 {
		_, err = f.WriteAt(make([]byte, 8), 0)
	}
	return errors.Join(err, f.Close())
}

// badger4Head reads the header of an entry in Badger 4's log: meta and user's meta, one byte each, then the
// length of the key, that of the value, and the expiry as varints.
func badger4Head(b []byte) (n int, key, value uint64, meta byte) {
	if len(b) < 5 {
		return 0, 0, 0, 0
	}
	n = 2
	var expires uint64
	for _, x := range []*uint64{&key, &value, &expires} {
		v, k := binary.Uvarint(b[n:])
		if k <= 0 {
			return 0, 0, 0, 0
		}
		*x = v
		n += k
	}
	return n, key, value, b[0]
}
