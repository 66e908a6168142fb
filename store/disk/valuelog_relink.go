package disk

import (
	"errors"
	"hash/crc32"
	"maps"
	"path/filepath"
	"slices"

	"github.com/chorus-net/chorus/store"
)

// relink gives the engine of the store in dir the pointers back that the mending of its tables has lost. The value log has each record
// with its key, and it may be the last copy. It also has garbage, so a record that comes back may be old or removed. Its key is in doubt
// anyway. relink is called before the value log is counted, which would take these records for garbage.
func relink(e engine, dir string, o Options) error {
	m, err := readMended(dir)
	if err != nil || !m.touches(recordSpace) {
		return err
	}
	log, err := openValueLog(filepath.Join(dir, valueLogDir), o)
	if err != nil {
		return err
	}
	defer log.close()
	// version returns that of the record in a value of the engine, or zero if it is damaged.
	version := func(key string, b []byte) store.Version {
		if p, far := decodePointer(b); far {
			b, _ = log.read(p, nil) // after an error there is no record to open
		}
		if v, err := new(opener).open(key, b); err == nil && isRecord(key, b) {
			return v.Version()
		}
		return store.Version{}
	}
	found := make(map[string][]byte) // pointers that are not committed yet
	for _, number := range slices.Sorted(maps.Keys(log.segments)) {
		for s, at := log.segments[number], int64(0); err == nil; {
			key, p, ok := log.entry(s, at)
			if !ok {
				break
			}
			if at = p.end(); !m.has(key) {
				continue
			}
			b := make([]byte, p.length)
			_, _ = log.readAt(s, b, int64(p.offset)) // the record's checksum tells
			p.sum = crc32.Checksum(b, castagnoli)
			var held store.Version
			if found[key] != nil {
				held = version(key, found[key])
			} else {
				_, err = e.view(key, func(b []byte) error { held = version(key, b); return nil })
			}
			if version(key, b).Compare(held) > 0 {
				found[key] = p.encode()
			}
		}
		for part := range groups(opsOf(found)) {
			err = errors.Join(err, e.commit(part))
		}
		clear(found)
	}
	return err
}
