package disk

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	ds "github.com/ipfs/go-datastore"
	badgerds "github.com/ipfs/go-ds-badger4"

	"github.com/chorus-net/chorus/store/disk/internal/sst"
)

// badger4Engine is the engine on Badger 4, over go-ds-badger4.
type badger4Engine struct {
	*badgerds.Datastore
	guard *sst.Guard // checks what Badger reads
	// applier brings commits from the journal to Badger. It is nil where there is no journal, and Badger
	// syncs by itself.
	applier *applier
	copied  *copies // the bytes of segments that the journal has; nil without a journal
	// logSyncer completes Badger's own sync. It is nil with a journal, or if nothing is synced.
	logSyncer  *logSyncer
	log        memtableLog
	snaps      snapshots[*badger.Txn]
	inTables   uint64 // version up to which the tables, and their names, are known to be on disk
	compacting bool   // Badger was opened with its compactors
	written    int    // bytes written since the tables were last counted
}

var _ engine = (*badger4Engine)(nil)

// compactFrom is from how many tables on Badger 4 is opened with its compactors, the goroutines that merge
// tables. They poll 40 times a second, also when the engine is idle. So a store does without them until
// there are tables to merge.
//
// A compaction writes the level below anew, too. So the more tables it takes at once, the less is written. More
// than 8 gain little, and each takes room on the disk, see needs.
const compactFrom = 8

// baseLevel is the size in bytes of the level into which level 0 is merged, which is a little more than that has. Records are
// spread evenly, so each such merge writes the whole level anew. A smaller one would pass all of it on at once, and have the
// next level written anew as well. A larger one takes more room on the disk, see needs.
const baseLevel = 64 << 20

// openBadger4 opens the engine in dir, with its journal beside it. verify has the files checked first.
// Commits that are in the journal and not in Badger, as after a crash, are applied before it returns.
func openBadger4(dir string, o Options, verify bool) (_ engine, err error) {
	var (
		log     *journal
		missing []frame
		last    frame
		copied  *copies
	)
	journaled := journaled && !o.noJournal
	if journaled {
		copied = &copies{dir: filepath.Dir(dir), noSync: o.NoSync, step: o.step}
		if log, missing, last, err = recoverJournal(filepath.Dir(dir)); err != nil {
			return nil, err
		}
		log.noSync = o.NoSync
		defer func() {
			if err != nil {
				err = errors.Join(err, log.close())
			}
		}()
		if err := copied.restore(missing); err != nil {
			return nil, err
		}
	}
	folder := tablesIn(dir, o)
	if verify {
		learned, err := verifyBadger4(folder, last, o.filter)
		if err != nil {
			return nil, err
		}
		if err := removeUnusable(dir); err != nil {
			return nil, err
		}
		if learned && log != nil && len(missing) == 0 { // without a journal, tables may still have been made of logs
			o.filter.learnedAll()
		}
	}
	tables, err := filesIn(dir, ".sst")
	if err != nil {
		return nil, err
	}
	e := &badger4Engine{copied: copied, compacting: len(tables) >= compactFrom && hasRoomToCompact(dir, o)}
	opts := badger4Options()
	opts.SyncWrites = !o.NoSync && !journaled
	if e.compacting {
		opts.NumCompactors = 2
	} else {
		opts.NumLevelZeroTablesStall = math.MaxInt32 // nobody would end a stall
	}
	e.Datastore = new(badgerds.Datastore) // NewDatastore would replace the guard by a log of its own
	if e.DB, e.guard, err = folder.Open(opts.Options, o.Logger, o.damaged); err != nil {
		return nil, err
	}
	if err := e.log.open(dir, o); err != nil {
		return nil, errors.Join(err, e.DB.Close())
	}
	e.snaps.begin = func() *badger.Txn { return e.DB.NewTransaction(false) }
	version := e.publish()
	if log == nil {
		if !o.NoSync {
			e.logSyncer = &logSyncer{dir: dir, step: o.step}
		}
		return e, nil
	}
	if last.number == 0 || last.version > version {
		last.version = version // an engine without a journal had synced everything, and a mended one may have lost its end
	}
	var has uint64
	_, err = e.view(commitKey, func(b []byte) error { has = openNumber(b); return nil })
	missing, lost := framesToApply(missing, last, has)
	if err == nil && lost {
		err = folder.Note(lostAll(journalDir))
	}
	if err == nil {
		e.applier, err = newApplier(log, missing, last, e)
	}
	if err != nil {
		e.snaps.clear()
		return nil, errors.Join(err, e.DB.Close())
	}
	return e, nil
}

// hasRoomToCompact reports whether the disk surely has room for a compaction of the tables in dir. If not, Badger opens without
// its compactors, and settle has it opened again when there is room.
func hasRoomToCompact(dir string, o Options) bool {
	const most = 250 << 20 // that a compaction takes, about
	tables, err := allocated(dir)
	return o.Reserve <= 0 || err != nil || checkSpace(dir, min(tables+openReserve, most)) == nil
}

// badger4Options returns the options of the datastore, without compactors and without synced writes.
func badger4Options() badgerds.Options {
	opts := badgerds.DefaultOptions
	opts.GcInterval = 0 // the vlog stays empty, see ValueThreshold
	opts.Options = opts.Options.
		WithSyncWrites(false).
		WithDetectConflicts(false). // there is one writer
		WithMetricsEnabled(false).
		WithMemTableSize(memtable).
		WithNumMemtables(2).
		WithNumCompactors(0).
		WithBaseLevelSize(baseLevel).
		WithNumLevelZeroTables(compactFrom).
		WithNumLevelZeroTablesStall(compactFrom + 4). // bounds what one compaction takes
		WithValueThreshold(1 << 20).                  // every record lies in the tables
		WithValueLogFileSize(4 << 20).
		WithBlockCacheSize(0).                               // and the tables are mapped and not
		WithCompression(options.None).                       // compressed: the system caches them
		WithChecksumVerificationMode(options.NoVerification) // see package sst
	return opts
}

// commit implements engine.commit. With a journal it returns when the changes are synced there.
func (e *badger4Engine) commit(ops []op) error {
	if e.applier != nil {
		return e.applier.commit(ops, nil)
	}
	_, err := e.apply(ops)
	return err
}

var _ parallelSyncer = (*badger4Engine)(nil)

// commitWith implements parallelSyncer. Without a journal flush runs first, and the commit after it.
func (e *badger4Engine) commitWith(ops []op, flush func() error) error {
	if e.applier != nil {
		return e.applier.commit(ops, flush)
	}
	if err := flush(); err != nil {
		return err
	}
	return e.commit(ops)
}

// copies implements parallelSyncer.
func (e *badger4Engine) copies() *copies { return e.copied }

// apply implements applied. Where there is a journal it syncs nothing, reorders ops, and makes several
// transactions of them. Until it has returned, readers find these keys in the applier. Without a journal it returns
// when everything is on disk.
func (e *badger4Engine) apply(ops []op) (version uint64, err error) {
	if e.copied == nil {
		err = e.commitTxn(ops)
	} else {
		for piece := range pieces(ops) {
			if err = e.commitTxn(piece); err != nil {
				break
			}
		}
	}
	if err == nil && e.logSyncer != nil {
		err = e.logSyncer.sync()
	}
	if err != nil {
		return 0, err
	}
	return e.publish(), nil
}

// commitTxn gives Badger one transaction.
func (e *badger4Engine) commitTxn(ops []op) error {
	return e.log.write(ops, func() error { return commitTxn(e.Datastore, ops) })
}

// tabled implements applied. Badger has synced a table and its manifest before it lists the table. It makes tables of
// whole transactions, in their order. The segments that these point into are synced here.
func (e *badger4Engine) tabled() (version uint64, err error) {
	if err := e.copied.sync(); err != nil {
		return 0, err
	}
	for _, t := range e.DB.Tables() {
		version = max(version, t.MaxVersion)
	}
	if version > e.inTables && !e.copied.noSync {
		if err := syncFolder(e.DB.Opts().Dir); err != nil {
			return 0, err
		}
	}
	e.inTables = max(e.inTables, version)
	return e.inTables, nil
}

// sync implements applied.
func (e *badger4Engine) sync() error {
	if err := e.copied.sync(); err != nil || e.copied.noSync {
		return err
	}
	return syncLogs(e.DB.Opts().Dir)
}

// publish lets all later readers see what is committed now. It returns the version of the last transaction.
func (e *badger4Engine) publish() (version uint64) {
	e.snaps.publish()
	sn := e.snaps.acquire()
	defer e.snaps.release(sn)
	return sn.txn.ReadTs()
}

// view implements engine.view. A value that Badger does not have yet comes from the journal's queue.
func (e *badger4Engine) view(key string, fn func([]byte) error) (bool, error) {
	if e.applier != nil {
		if value, ok := e.applier.get(key); ok && value != nil {
			return true, fn(value)
		} else if ok {
			return false, nil
		}
	}
	sn := e.snaps.acquire()
	defer e.snaps.release(sn)
	name, found := []byte(key), false
	err := e.guard.Get(name, sn.txn.ReadTs(), func() error {
		item, err := sn.txn.Get(name)
		if errors.Is(err, badger.ErrKeyNotFound) {
			return nil
		}
		if found = err == nil; !found {
			return err
		}
		return item.Value(fn)
	})
	return found, err
}

// look returns a snapshot of Badger, and the changes that it may not have yet of keys that begin with
// prefix and are not below from, in order. Both together are the state at one moment.
func (e *badger4Engine) look(prefix, from string) (sn snapshot[*badger.Txn], ahead []op) {
	if e.applier == nil {
		return e.snaps.acquire(), nil
	}
	e.applier.mu.Lock()
	sn, ahead = e.snaps.acquire(), e.applier.list(prefix, from)
	e.applier.mu.Unlock()
	slices.SortFunc(ahead, func(a, b op) int { return strings.Compare(a.key, b.key) })
	return sn, ahead
}

// walkTables calls fn for the keys that Badger has, like engine.walk.
func (e *badger4Engine) walkTables(txn *badger.Txn, prefix, from string, fn func([]byte, func() ([]byte, error)) bool) error {
	opts := badger.DefaultIteratorOptions
	opts.PrefetchValues = false // they lie beside the keys
	opts.Prefix = []byte(prefix)
	start := []byte(max(prefix, from))
	return e.guard.Walk(opts.Prefix, start, txn.ReadTs(), func(check func(key []byte) error) error {
		it := txn.NewIterator(opts)
		defer it.Close()
		for it.Seek(start); it.Valid(); it.Next() {
			item := it.Item()
			value := func() (b []byte, err error) {
				err = item.Value(func(v []byte) error { b = v; return nil })
				return b, err
			}
			if err := check(item.Key()); err != nil || !fn(item.Key(), value) {
				return err
			}
		}
		return check(nil)
	})
}

// walk implements engine.walk. It merges the keys of Badger with the changes that Badger does not have yet.
func (e *badger4Engine) walk(prefix, from string, fn func([]byte, func() ([]byte, error)) bool) error {
	sn, ahead := e.look(prefix, from)
	defer e.snaps.release(sn)
	// pass calls fn for the pending changes up to key, or for all if key is nil. It reports whether key
	// itself is among them, in which case Badger's value is old, and whether the walk goes on.
	pass := func(key []byte) (same, more bool) {
		for ; len(ahead) > 0 && (key == nil || ahead[0].key <= string(key)); ahead = ahead[1:] {
			o := ahead[0]
			if o.value != nil && !fn([]byte(o.key), func() ([]byte, error) { return o.value, nil }) {
				return false, false
			}
			same = o.key == string(key)
		}
		return same, true
	}
	ended := false
	err := e.walkTables(sn.txn, prefix, from, func(key []byte, value func() ([]byte, error)) bool {
		same, more := pass(key)
		ended = !more || !same && !fn(key, value)
		return !ended
	})
	if err != nil || ended {
		return err
	}
	pass(nil)
	return nil
}

// settle reports whether there are enough tables for the compactors, with which Badger has to be opened
// again.
func (e *badger4Engine) settle(n int) bool {
	if e.written += n; e.compacting || e.written < memtable {
		return false
	}
	e.written = 0
	return e.DB.Levels()[0].NumTables >= compactFrom
}

// needs implements engine.needs. A compaction removes the tables that it took when it has written new ones. At most it
// takes all of level 0 and of the level into which that is merged. Meanwhile the memtables become tables, and their
// logs begin.
func (e *badger4Engine) needs() (bytes int64, soon bool) {
	bytes = openReserve
	for _, l := range e.DB.Levels() {
		if l.Level == 0 || l.IsBaseLevel {
			bytes += l.Size
		}
		soon = soon || e.compacting && l.Level == 0 && l.NumTables+1 >= compactFrom
	}
	return bytes, soon
}

// headroom implements engine.headroom. The journal has its blocks from the start.
func (e *badger4Engine) headroom() int64 {
	if e.applier == nil {
		return 0
	}
	e.applier.mu.RLock()
	defer e.applier.mu.RUnlock()
	return e.log.headroom() - int64(e.applier.bytes+e.applier.applyingBytes)
}

// Sync implements engine.Sync.
func (e *badger4Engine) Sync(ctx context.Context, prefix ds.Key) error {
	if e.applier == nil {
		return e.Datastore.Sync(ctx, prefix)
	}
	return errors.Join(e.applier.drain(), syncLogs(e.DB.Opts().Dir)) // what the segments lack is in the journal
}

// Close applies what is in the journal, closes Badger, and notes in the journal that Badger has everything.
// The next opening then has nothing to apply.
func (e *badger4Engine) Close() error {
	err := e.guard.Preserve()
	if e.applier == nil {
		e.snaps.clear()
		return errors.Join(err, e.DB.Close())
	}
	err = errors.Join(err, e.applier.close(), e.copied.sync())
	e.snaps.clear()
	if err = errors.Join(err, e.DB.Close()); err == nil {
		err = e.applier.markClosed()
	}
	return errors.Join(err, e.applier.journal.close())
}
