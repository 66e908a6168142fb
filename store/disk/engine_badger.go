package disk

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/dgraph-io/badger"
	"github.com/dgraph-io/badger/options"
	badgerds "github.com/ipfs/go-ds-badger"
)

// badgerEngine is the engine on Badger 1.6, over go-ds-badger.
type badgerEngine struct {
	*badgerds.Datastore
	log        *slog.Logger
	snaps      snapshots[*badger.Txn]
	written    int         // bytes written since the last garbage collection
	collecting atomic.Bool // a garbage collection is running
}

var _ engine = (*badgerEngine)(nil)

// badgerLog is the size in bytes of a file of the vlog. Badger 1.6 writes a copy of everything to this
// log, which stays until it is collected.
const badgerLog = 32 << 20

// openBadger opens the engine in dir, after a check of its files if verify is set.
func openBadger(dir string, o Options, verify bool) (engine, error) {
	if verify {
		if err := verifyBadger(dir); err != nil {
			return nil, err
		}
	}
	opts := badgerds.DefaultOptions // not nil: that would be Badger's own, which a torn tail keeps from opening
	opts.GcInterval = 0             // collected after so many bytes, not after so much time
	opts.Options = opts.Options.
		WithSyncWrites(!o.NoSync).
		WithTruncate(true).
		WithVerifyValueChecksum(true).
		WithEventLogging(false).
		WithMaxTableSize(memtable).
		WithNumMemtables(2).
		WithNumCompactors(2). // these poll once a second
		WithLevelOneSize(32 << 20).
		WithValueLogFileSize(badgerLog).
		WithTableLoadingMode(options.MemoryMap).
		WithValueLogLoadingMode(options.FileIO)
	d, err := badgerds.NewDatastore(dir, &opts)
	if err != nil {
		return nil, err
	}
	e := &badgerEngine{Datastore: d, log: o.Logger}
	_, logs := e.DB.Size() // what other processes left, each of which may have written little
	e.written = int(logs)
	e.snaps.begin = func() *badger.Txn { return d.DB.NewTransaction(false) }
	e.snaps.publish()
	return e, nil
}

// verifyBadger checks the tables that the manifest lists, and the newest log file. It returns an ErrCorrupt
// if one of them is damaged.
func verifyBadger(dir string) error {
	f, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it is new
	}
	if err != nil {
		return err
	}
	manifest, _, err := badger.ReplayManifestFile(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	err = verifyTables(dir, slices.Sorted(maps.Keys(manifest.Tables)), func(id uint64, data []byte) error {
		if sum := sha256.Sum256(data); !bytes.Equal(sum[:], manifest.Tables[id].Checksum) {
			return errors.New("checksum")
		}
		return nil
	})
	if err != nil {
		return err
	}
	path, err := newest(dir, ".vlog")
	if err != nil || path == "" {
		return err
	}
	return verifyLog(path, 0, 0, badgerHead)
}

// badgerHead reads the header of an entry in Badger 1.6's log: the length of the key, that of the value,
// the expiry, meta, and user's meta.
func badgerHead(b []byte) (n int, key, value uint64, meta byte) {
	if len(b) < 18 {
		return 0, 0, 0, 0
	}
	return 18, uint64(binary.BigEndian.Uint32(b)), uint64(binary.BigEndian.Uint32(b[4:])), b[16]
}

// commit implements engine.commit.
func (e *badgerEngine) commit(ops []op) error {
	if err := commitTxn(e.Datastore, ops); err != nil {
		return err
	}
	e.snaps.publish()
	return nil
}

// view implements engine.view.
func (e *badgerEngine) view(key string, fn func([]byte) error) (bool, error) {
	sn := e.snaps.acquire()
	defer e.snaps.release(sn)
	item, err := sn.txn.Get([]byte(key))
	if errors.Is(err, badger.ErrKeyNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, item.Value(fn)
}

// walk implements engine.walk.
func (e *badgerEngine) walk(prefix, from string, fn func([]byte, func() ([]byte, error)) bool) error {
	sn := e.snaps.acquire()
	defer e.snaps.release(sn)
	opts := badger.DefaultIteratorOptions
	opts.PrefetchValues = false
	opts.Prefix = []byte(prefix)
	it := sn.txn.NewIterator(opts)
	defer it.Close()
	for it.Seek([]byte(max(prefix, from))); it.Valid(); it.Next() {
		item := it.Item()
		value := func() (b []byte, err error) {
			err = item.Value(func(v []byte) error { b = v; return nil })
			return b, err
		}
		if !fn(item.Key(), value) {
			break
		}
	}
	return nil
}

// settle starts a garbage collection of the vlog in the background, once two files of it were written.
// The datastore ends a collection when it is closed.
func (e *badgerEngine) settle(n int) bool {
	if e.written += n; e.written < 2*badgerLog || !e.collecting.CompareAndSwap(false, true) {
		return false
	}
	e.written = 0
	go func() {
		defer e.collecting.Store(false)
		if err := e.CollectGarbage(context.Background()); err != nil && !errors.Is(err, badgerds.ErrClosed) {
			e.log.Debug("collect the vlog of Badger", "err", err)
		}
	}()
	return false
}

// Close closes the datastore. There must be no readers.
func (e *badgerEngine) Close() error {
	e.snaps.clear()
	return e.Datastore.Close()
}

// needs implements engine.needs. Badger 1.6 does not tell.
func (e *badgerEngine) needs() (bytes int64, soon bool) { return 0, false }

// headroom implements engine.headroom: each commit makes a file longer.
func (e *badgerEngine) headroom() int64 { return 0 }
