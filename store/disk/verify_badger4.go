package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
)

// verifyBadger4 checks the files of a folder before Badger opens them. Every table has to be whole. Tables
// and logs together must have all transactions up to last.version: the last frame of the journal says that
// these were synced.
//
// What came later is in the journal, so it does not matter what the logs have of it. A log that does not
// continue where those before it end is removed. Without a journal (last.number is 0) the logs themselves
// have to be whole, but for a torn tail.
//
// It adds the keys in the tables to filter, unless the value log will. learned reports whether it has added all that Badger has,
// as after Close: there are no logs then.
func verifyBadger4(dir string, last frame, filter *keyFilter) (learned bool, err error) {
	newest := uint64(0) // version of the tables that the manifest lists
	learned = !countsRecords(filepath.Dir(dir))
	f, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if err == nil {
		manifest, _, err := badger.ReplayManifestFile(f, 0, badger.DefaultOptions(dir))
		if err = errors.Join(err, f.Close()); err != nil {
			return false, err
		}
		err = verifyTables(dir, slices.Sorted(maps.Keys(manifest.Tables)), func(id uint64, data []byte) error {
			t, err := openTable4(data, id)
			if err != nil {
				return err
			}
			newest = max(newest, t.MaxVersion())
			if err := t.VerifyChecksum(); err != nil {
				return err
			}
			learned = learned && filter.learnTable(t)
			return nil
		})
		if err != nil {
			return false, err
		}
	}
	logs, err := filesIn(dir, ".mem")
	if err != nil {
		return false, err
	}
	covered, beyond := newest, []string(nil)
	for _, path := range logs {
		if last.number == 0 {
			if err := verifyLog(path, badger4LogHead, newest, badger4Head); err != nil {
				return false, err
			}
			continue
		}
		from, to, err := logVersions(path, badger4LogHead, badger4Head)
		if err != nil {
			return false, err
		}
		if from <= covered+1 {
			covered = max(covered, to)
		} else {
			beyond = append(beyond, path)
		}
	}
	if covered < last.version {
		return false, fmt.Errorf("%w: tables and logs end with transaction %d of %d: %s", ErrCorrupt, covered, last.version, damagedAdvice)
	}
	// Badger would continue after these logs. The transactions that are missing before them would then be
	// found missing at the next opening.
	for _, path := range beyond {
		if err := os.Remove(path); err != nil {
			return false, err
		}
	}
	return learned && len(logs) == 0, nil
}

// openTable4 opens the bytes of a table file of Badger 4.
func openTable4(data []byte, id uint64) (*table.Table, error) {
	return table.OpenInMemoryTable(data, id, &table.Options{BlockSize: 4 << 10})
}

// badger4LogHead is the length in bytes of the header of a Badger 4 log file.
const badger4LogHead = 20

// removeEmptyLogs removes log files of length 0. A power failure leaves one if the file had just been made,
// and Badger 4 does not open with it.
func removeEmptyLogs(dir string) error {
	logs, err := filesIn(dir, ".mem")
	values, bad := filesIn(dir, ".vlog")
	err = errors.Join(err, bad)
	for _, path := range append(logs, values...) {
		if info, bad := os.Stat(path); bad != nil {
			err = errors.Join(err, bad)
		} else if info.Size() == 0 {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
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
