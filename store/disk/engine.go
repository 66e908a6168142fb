package disk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"

	ds "github.com/ipfs/go-datastore"
)

// engine is what the store needs of a datastore. It adds to a go-datastore an atomic write of many keys
// that is never split, a read that does not copy, and a scan that can start in the middle.
//
// view and walk see every commit that has returned, and do not wait for one that is under way. One
// goroutine calls commit and settle, and Close last.
type engine interface {
	io.Closer
	// Sync returns when all commits are on disk, whatever the prefix.
	Sync(ctx context.Context, prefix ds.Key) error

	// commit applies ops as one transaction. When it returns nil, all of them are on disk. After an error
	// there may be all or none.
	commit(ops []op) error
	// view calls fn with the value of key, which is valid until fn returns. It reports whether the key has
	// a value.
	view(key string, fn func(value []byte) error) (bool, error)
	// walk calls fn for each key that begins with prefix, in order, until fn returns false. It starts with
	// the first key that is not below from. Keys and values are as they were when the walk began. The arguments
	// of fn are valid until it returns.
	walk(prefix, from string, fn func(key []byte, value func() ([]byte, error)) bool) error
	// settle does housekeeping that is due after n more bytes were written. It reports whether the engine
	// has to be closed and opened again.
	settle(n int) (reopen bool)
	// needs returns how many bytes the engine may write for its own work before it frees any, if it can tell. soon says
	// that the next file which it writes starts that work. Any goroutine may call it.
	needs() (bytes int64, soon bool)
	// headroom returns how many more bytes, as op.size counts them, fit into files that have their blocks already. Small
	// changes up to that size need no free space. Any goroutine may call it.
	headroom() int64
}

// openEngine opens the engine that o names in dir, with its value log beside it. verify has the files checked
// first. That can be left out for files that this process wrote a moment ago.
func openEngine(dir string, o Options, verify bool) (engine, error) {
	var e engine
	var err error
	if verify {
		clear(o.counted.segments)
	}
	if verify && o.Engine != Memory {
		if err := checkAccess(dir); err != nil {
			return nil, err
		}
	}
	if o.Engine != Memory {
		awaitEngineLock(dir)
	}
	switch o.Engine {
	case Badger4:
		if e, err = openBadger4(dir, o, verify); err == nil && verify {
			if err = relink(e, filepath.Dir(dir), o); err != nil {
				err = errors.Join(err, e.Close())
			}
		}
		if err == nil {
			e, err = openPlain(e, filepath.Join(filepath.Dir(dir), plainDir), o)
		}
	case Badger:
		e, err = openBadger(dir, o, verify)
	case Memory:
		return o.Memory.open(), nil
	default:
		return nil, fmt.Errorf("engine %q: %w", o.Engine, ErrEngine)
	}
	if err != nil {
		return nil, err
	}
	return openSplitEngine(e, filepath.Join(filepath.Dir(dir), valueLogDir), o)
}

// op is one change of a transaction: it writes value at key, or removes key if value is nil.
type op struct {
	key   string
	value []byte
	// replacesLarge says that the present value of key may lie in the value log, where it becomes garbage.
	replacesLarge bool
	// replaced is the pointer to that value, if it is known. Otherwise it is zero, and the engine is asked.
	replaced pointer
	// medium says that the value is a medium record, for which the disk has room in the value log.
	medium bool
	// within, unless it is nil, says where the bytes of a large plain value may lie already. value then lacks its checksum.
	within *source
}

// size returns how many bytes o adds to a transaction, at most.
func (o op) size() int { return len(o.key) + len(o.value) + opOverhead }

const (
	// memtable is the size in bytes of a memtable, the part of an LSM tree that is in memory, for both
	// Badgers. A store has up to two: one that is filled, and one that is being written out.
	memtable = 8 << 20
	// maxGroupBytes is how many bytes one transaction may have. Both Badgers refuse one of more than 15% of
	// a memtable.
	maxGroupBytes = 1 << 20
	// maxGroupLarge is how many bytes of large values a transaction may add to the value log. They do not count
	// for maxGroupBytes.
	maxGroupLarge = 8 << 20
	// maxGroupOps is how many changes one transaction may have.
	maxGroupOps = 4096
	// opOverhead is how many bytes an engine adds to an operation, at most.
	opOverhead = 64
)

// commitTxn commits ops with a transaction of go-datastore, which is atomic. A batch of go-datastore may be
// split into several commits.
func commitTxn(d ds.TxnDatastore, ops []op) error {
	ctx := context.Background() // neither engine looks at it
	txn, err := d.NewTransaction(ctx, false)
	if err != nil {
		return err
	}
	defer txn.Discard(ctx)
	for _, o := range ops {
		if o.value == nil {
			err = txn.Delete(ctx, ds.RawKey(o.key))
		} else {
			err = txn.Put(ctx, ds.RawKey(o.key), o.value)
		}
		if err != nil {
			return err
		}
	}
	return txn.Commit(ctx)
}

// snapshots keeps transactions ready that read what an engine has. Badger allows one reader at a time for
// each.
//
// To begin a transaction takes as long as the commits that are under way, so a read would have to wait for
// a sync. Therefore the writer begins some between two commits: as many as there were readers at the same
// time. Only a reader who finds none left begins one itself.
type snapshots[T interface{ Discard() }] struct {
	begin func() T // begins a transaction that reads

	mu         sync.Mutex
	idle       []snapshot[T] // ready for a reader; of the newest commit, or newer
	generation uint64        // counts the calls of publish and clear, to tell old snapshots from new ones
	inUse      int           // how many readers have one now
	maxInUse   int           // the highest value of inUse since the last publish
}

// snapshot is a transaction that reads.
type snapshot[T interface{ Discard() }] struct {
	txn        T
	generation uint64 // snapshots.generation when it was begun
}

// maxSnapshots is how many transactions are kept ready.
const maxSnapshots = 64

// publish replaces the transactions that are ready, so that every later reader sees what is committed now.
// The writer calls it between two commits.
func (s *snapshots[T]) publish() {
	s.mu.Lock()
	n := min(max(s.maxInUse, s.inUse, 1), maxSnapshots)
	generation := s.generation + 1
	s.mu.Unlock()
	next := make([]snapshot[T], n)
	for i := range next {
		next[i] = snapshot[T]{s.begin(), generation}
	}
	s.replace(next)
}

// clear discards the transactions that no reader has. No reader may come after that.
func (s *snapshots[T]) clear() { s.replace(nil) }

// replace makes next the transactions that are ready, and discards those that were.
func (s *snapshots[T]) replace(next []snapshot[T]) {
	s.mu.Lock()
	old := s.idle
	s.idle, s.maxInUse = next, s.inUse
	s.generation++
	s.mu.Unlock()
	for _, sn := range old {
		sn.txn.Discard()
	}
}

// acquire returns a transaction for one reader, who has to release it. It sees the newest commit that was
// published, or more.
func (s *snapshots[T]) acquire() snapshot[T] {
	s.mu.Lock()
	s.inUse++
	s.maxInUse = max(s.maxInUse, s.inUse)
	generation := s.generation
	if last := len(s.idle) - 1; last >= 0 {
		sn := s.idle[last]
		s.idle = s.idle[:last]
		s.mu.Unlock()
		return sn
	}
	s.mu.Unlock()
	return snapshot[T]{s.begin(), generation}
}

// release takes a transaction back from a reader. It is kept for the next one if no commit was published
// since it was begun.
func (s *snapshots[T]) release(sn snapshot[T]) {
	s.mu.Lock()
	s.inUse--
	keep := sn.generation == s.generation && len(s.idle) < maxSnapshots
	if keep {
		s.idle = append(s.idle, sn)
	}
	s.mu.Unlock()
	if !keep {
		sn.txn.Discard()
	}
}
