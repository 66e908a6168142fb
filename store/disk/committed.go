package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// committedFile has the number of a commit that is known to be synced. It lies beside the engine's files,
// and tells lost data from a torn last write.
//
// A log whose end was cut off looks like one whose last write was torn. An engine that lost tables, and the
// end of its list of tables, looks as if it never had them. So commits are numbered. Each writes its number
// under commitKey, and once it is synced the number goes into this file. If the engine ends before the
// commit that the file names, it has lost what was acknowledged.
//
// The file itself is not synced. After the death of the process it names the last commit or the one before.
// After a power failure it may name an earlier one. It never names a commit that was not synced.
const committedFile = "COMMITTED"

// openCommitted opens the file committedFile, or makes it.
func (d *folder) openCommitted() (err error) {
	d.committed, err = os.OpenFile(filepath.Join(d.dir, committedFile), os.O_RDWR|os.O_CREATE, 0o600)
	return err
}

// sealNumber returns the number of a commit as it is stored under commitKey and in the file, with a
// checksum.
func sealNumber(number uint64) []byte { return seal(binary.BigEndian.AppendUint64(nil, number)) }

// noteCommitted writes the number of a commit that is synced to the file. number comes from sealNumber.
func (d *folder) noteCommitted(number []byte) error {
	_, err := d.committed.WriteAt(number, 0)
	return err
}

// lastCommitted returns the number in the file, or 0 if there is none or it is damaged.
func (d *folder) lastCommitted() (uint64, error) { return readCommitted(d.dir) }

// readCommitted is lastCommitted for the store in the folder dir, which need not be open.
func readCommitted(dir string) (uint64, error) {
	b, err := os.ReadFile(filepath.Join(dir, committedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return openNumber(b), nil // if it is damaged, only this check is lost
}

// openNumber undoes sealNumber. It returns 0 if the checksum is wrong.
func openNumber(sealed []byte) uint64 {
	b, err := unseal(sealed)
	if err != nil || len(b) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// loadCommit returns the number of the engine's last commit. It returns an ErrCorrupt if that is lower than
// one that is known to have been synced.
func (s *Store) loadCommit(e engine) (number uint64, err error) {
	b, found, err := getSealed(e, commitKey)
	if err != nil {
		return 0, err
	}
	if found {
		if len(b) != 8 {
			return 0, &CorruptError{Key: commitKey, Err: fmt.Errorf("%d bytes", len(b))}
		}
		number = binary.BigEndian.Uint64(b)
	}
	if s.folder == nil {
		return number, nil
	}
	synced, err := s.folder.lastCommitted()
	if err != nil {
		return 0, err
	}
	if number < synced {
		cause := errors.New(damagedAdvice)
		return number, fmt.Errorf("%w: the files end with commit %d, and commit %d was synced: %w", ErrCorrupt, number, synced, cause)
	}
	return number, nil
}
