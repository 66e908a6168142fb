package disk

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/chorus-net/chorus/store"
)

// Store is what one peer keeps on disk: records, the states of its shards, and named values of its own. All
// methods may be called from any goroutine.
type Store struct {
	opts        Options
	folder      *folder        // nil for Memory
	incarnation uint64         // random number of this store, see Incarnation
	commits     atomic.Uint64  // see Commits
	queue       *queue         // requests that wait for the committer
	totals      totals         // what each shard holds, kept current with each write
	filter      *keyFilter     // tells for most keys without a record that there is none
	cache       *recordCache   // has the small records that are in use
	doubts      doubts         // the ranges of keys in which changes may be lost
	needed      atomic.Int64   // how much room the engine needed when that was looked at last
	crashed     atomic.Bool    // Crash was called
	checking    atomic.Bool    // the engine is being opened again after a fault
	refused     atomic.Value   // a fault: why the last commit failed
	damage      atomic.Uint64  // how often damaged bytes were met, see Damage
	harmed      atomic.Bool    // a read has met a damaged table, see metDamage
	harm        atomic.Value   // see Harm
	spare       spare          // belongs to the committer
	checkSpare  atomic.Bool    // the committer is to compare the second copy with the engine
	replaced    atomic.Int64   // see Replaced
	stopped     chan struct{}  // closed when the committer has ended
	learning    sync.WaitGroup // of the goroutines that run learn

	missingRecords, missingValues []store.ShardID // see Missing

	// mu is held for reading while the engine is read, so that it is not closed in the middle and its
	// memory maps do not go away. It guards nothing else: a writer of mu waits for all reads, see exclude.
	mu        sync.RWMutex
	awaited   atomic.Bool // somebody waits for the reads that are under way
	engine    engine      // nil while it is closed: engineErr says why
	engineErr error       // returned to readers while engine is nil

	gone      chan struct{} // closed when no file is in use any more, see Gone
	closing   sync.Once     // Close or Crash runs once
	closeErr  error         // what Close returned
	committer *committer
}

// Open opens the store in dir, and makes one there if there is none. Its error wraps ErrLocked,
// ErrReadOnly, ErrFull, ErrCorrupt, ErrNewerFormat or ErrEngine where one of those is the cause.
//
// After a crash it reads all records once, to count what each shard holds. ctx does not cut that short. It
// only bounds the wait for a store of this process that has crashed and is still being closed.
func Open(ctx context.Context, dir string, o Options) (*Store, error) {
	s, err := open(ctx, dir, o)
	if err != nil {
		return nil, fmt.Errorf("open store %s: %w", dir, classify(err, dir))
	}
	return s, nil
}

// open is Open without the folder's name in its errors. It locks the folder, opens the engine, loads what
// the store keeps about itself, and starts the committer.
func open(ctx context.Context, dir string, o Options) (_ *Store, err error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	s := &Store{opts: o.withDefaults(), queue: newQueue(), stopped: make(chan struct{}), gone: make(chan struct{})}
	if err := s.lock(ctx, dir); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.unlock())
		}
	}()
	if err := s.checkSpace(min(s.opts.Reserve, openReserve)); err != nil {
		return nil, err
	}
	s.filter, s.cache = newKeyFilter(s.opts.Engine), newRecordCache(s.opts)
	s.opts.filter, s.opts.damaged = s.filter, s.metDamage
	if s.opts.Engine == Badger4 {
		s.spare = spare{path: filepath.Join(s.folder.dir, spareFile), o: &s.opts}
	}
	if s.engine, err = openEngine(s.engineDir(), s.opts, true); err != nil {
		return nil, err
	}
	number, err := s.load()
	if err != nil {
		return nil, errors.Join(err, closeEngine(s.engine))
	}
	s.noteMissing()
	s.committer = &committer{s: s, engine: s.engine, number: number, index: make(map[string]int), recount: make(map[store.ShardID]bool)}
	s.commits.Store(number)
	s.committer.reader.readFunc = s.committer.reader.read
	if s.filter.wanting() {
		s.startLearning()
	}
	go s.committer.run()
	return s, nil
}

// lock locks the folder, or the MemoryDisk. It then completes the options with the engine and the number of
// shards that the folder was made with.
func (s *Store) lock(ctx context.Context, dir string) error {
	if s.opts.Engine == Memory {
		s.opts.Shards = orDefault(s.opts.Shards, defaultShards)
		return s.opts.Memory.lock(ctx)
	}
	f, err := openFolder(ctx, dir)
	if err != nil {
		return err
	}
	s.folder = f
	if s.opts, err = f.loadFormat(s.opts); err == nil {
		err = makeFolder(s.engineDir())
	}
	if err != nil {
		return errors.Join(err, f.close())
	}
	return nil
}

// unlock undoes lock.
func (s *Store) unlock() error {
	if s.opts.Engine == Memory {
		s.opts.Memory.unlock()
		return nil
	}
	return s.folder.close()
}

// engineDir returns the folder of the engine's own files, or "" for Memory.
func (s *Store) engineDir() string {
	if s.folder == nil {
		return ""
	}
	return filepath.Join(s.folder.dir, string(s.opts.Engine))
}

// load reads what the store keeps about itself: its incarnation and the totals of its shards. A new store
// draws its incarnation here. Totals that are missing, as after a crash, are counted from the records. It
// returns the number of the last commit.
func (s *Store) load() (commit uint64, err error) {
	if _, commit, err = s.settleEngine(s.engine); err != nil {
		return 0, err
	}
	if err := s.loadDoubts(); err != nil {
		return 0, err
	}
	b, found, err := getSealed(s.engine, incarnationKey)
	if err != nil {
		return 0, err
	}
	if !found {
		b = make([]byte, 8)
		for binary.BigEndian.Uint64(b) == 0 {
			rand.Read(b) // it does not fail
		}
		if err := s.engine.commit([]op{{key: incarnationKey, value: seal(b)}}); err != nil {
			return 0, err
		}
	}
	if len(b) != 8 {
		return 0, &CorruptError{Key: incarnationKey, Err: fmt.Errorf("%d bytes", len(b))}
	}
	s.incarnation = binary.BigEndian.Uint64(b)

	b, found, err = getSealed(s.engine, totalsKey)
	if err != nil {
		return 0, err
	}
	var shards sums
	if found && !oldTotals(b) {
		shards, err = decodeTotals(b)
	} else {
		shards, err = countAll(s.engine)
	}
	if err != nil {
		return 0, err
	}
	s.totals.fill(shards)
	return commit, s.spare.renew(s.engine)
}

// Incarnation returns a random number that is drawn when the store is made, and is never 0. A peer whose
// disk was lost has another one, which tells its votes before the loss from those after it.
func (s *Store) Incarnation() uint64 { return s.incarnation }

// Commits returns the number of the last commit that was synced. It only grows, also from one opening to the next, unless
// the folder is replaced by an older one.
func (s *Store) Commits() uint64 { return s.commits.Load() }

// Engine returns the name of the engine in use.
func (s *Store) Engine() Engine { return s.opts.Engine }

// Shards returns the number of shards that the store was made for.
func (s *Store) Shards() int { return s.opts.Shards }

// Fingerprint returns a sum over the keys and versions of a shard, tombstones included. Two replicas with
// the same fingerprint hold the same records. It is kept current with each write.
func (s *Store) Fingerprint(shard store.ShardID) store.Fingerprint {
	return s.totals.of(shard).fingerprint
}

// Counts returns how many records and bytes a shard holds.
func (s *Store) Counts(shard store.ShardID) Counts {
	return s.totals.of(shard).counts
}

// Damage returns how often a record was met that fails its checksum, by a read or by a write that replaced
// it. While the number stays the same, the fingerprints, counts and trees are true of the records that were
// read.
func (s *Store) Damage() uint64 { return s.damage.Load() }

// IsChecking reports whether the engine is being opened again after a fault of the disk, as ErrChecking says. Reads wait until
// that has ended.
func (s *Store) IsChecking() bool { return s.checking.Load() }

// Totals returns how many records and bytes the store holds in all shards. The bytes include those of Charge.
func (s *Store) Totals() Counts { return s.totals.sum() }

// Bytes returns how many bytes a shard counts for in Totals: its records, and its Charge.
func (s *Store) Bytes(shard store.ShardID) int64 { return s.totals.bytes(shard) }

// Charge says how many bytes the plain values of a shard count for in Totals, and so against the quota. It replaces the
// shard's earlier figure. Only the writer knows what these values mean, so it tells the figure again after each Open.
func (s *Store) Charge(shard store.ShardID, bytes int64) { s.totals.charge(int(shard), bytes) }

// ChargeMeta is Charge for all named values together.
func (s *Store) ChargeMeta(bytes int64) { s.totals.charge(-1, bytes) }

// DiskUsage returns how many bytes the store's files take on the file system. For Memory that is the size
// of the records.
func (s *Store) DiskUsage() (int64, error) {
	if s.folder == nil {
		return s.Totals().Bytes, nil
	}
	n, err := allocated(s.folder.dir)
	return n, s.classify(err)
}

// Free returns how many bytes are free on the store's file system. known is false where the system does not
// tell, and for Memory unless MemoryDisk.SetFree was called.
func (s *Store) Free() (bytes int64, known bool) {
	if s.folder == nil {
		return s.opts.Memory.freeBytes()
	}
	return freeBytes(s.folder.dir)
}

// fault is an error, or none.
type fault struct{ err error }

// Fault returns why the last writes failed. It is nil if they are on disk.
func (s *Store) Fault() error {
	f, _ := s.refused.Load().(fault)
	return f.err
}

// Reserve returns how many bytes have to be free for records to be accepted, see Options.Reserve.
func (s *Store) Reserve() int64 {
	if s.opts.Reserve <= 0 {
		return s.opts.Reserve
	}
	return max(s.opts.Reserve, s.needed.Load())
}

// openReserve is how many bytes an engine may need while it opens or closes: it writes out a memtable, and
// begins the log of the next.
const openReserve = 4 * memtable

// probe returns an error if the folder does not take a write now. It writes a small file and removes it.
func (s *Store) probe() error {
	if s.folder == nil {
		return nil
	}
	if err := s.checkSpace(min(s.opts.Reserve, openReserve)); err != nil {
		return err
	}
	path := filepath.Join(s.folder.dir, "probe")
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 64<<10))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(path))
}

// closeTimeout is how long Close may take.
const closeTimeout = 8 * time.Second

// Close commits and answers what is queued, and closes the engine. It takes at most 8 s. After that it
// returns ErrTimeout, and everything that was acknowledged is on disk all the same. The folder stays locked
// until the engine has written the rest, see Gone. Calling it again returns the same error.
func (s *Store) Close() error {
	s.closing.Do(func() {
		ended := make(chan error, 1)
		go func() {
			defer close(s.gone)
			ended <- s.close()
		}()
		select {
		case s.closeErr = <-ended:
		case <-time.After(s.opts.closeWithin):
			s.closeErr = fmt.Errorf("close store: %w", ErrTimeout)
		}
	})
	return s.closeErr
}

// close is Close without its time limit. It also saves the totals of the shards, so that the next Open need
// not count them.
func (s *Store) close() error {
	s.queue.close(false)
	<-s.stopped
	s.detachEngine(ErrClosed)
	s.learning.Wait()
	c := s.committer
	if c.engine == nil {
		return s.unlock()
	}
	if err := s.checkSpace(min(s.opts.Reserve, flushReserve)); err != nil {
		// Closing writes memtables out, for which there is no room. They are in the
		// log, from which the next process restores them.
		return fmt.Errorf("close store: %w", err)
	}
	var err error
	if !c.failed && c.totalsRemoved && len(c.recount) == 0 { // or the next Open counts
		if b := s.totals.encode(); b != nil {
			err = c.engine.commit([]op{{key: totalsKey, value: seal(b)}})
		}
	}
	if err = errors.Join(err, c.engine.Close(), s.unlock()); err != nil {
		return fmt.Errorf("close store: %w", s.classify(err))
	}
	return nil
}

// detachEngine takes the engine away from readers, who get the error why from now on. It waits for the reads that
// are under way.
func (s *Store) detachEngine(why error) {
	s.exclude()
	defer s.mu.Unlock()
	s.engine, s.engineErr = nil, why
}

// exclude locks mu, and has long reads end for that.
func (s *Store) exclude() {
	s.awaited.Store(true)
	s.mu.Lock()
	s.awaited.Store(false)
}

// Gone returns a channel that is closed when the store uses none of its files any more. That is so after
// Close, and some time after Crash.
func (s *Store) Gone() <-chan struct{} { return s.gone }

// Crash ends the store as the death of its process would. It is for simulations. Requests in the queue are
// dropped. No write is answered with success any more, although the group that is being committed may
// arrive on disk. Totals are not saved, and the next Open finds what was synced.
//
// Crash returns at once. An Open of the same folder in this process waits until the engine has closed its
// files.
//
// It is not a power failure. The engine closes its files in the background, so there is no torn tail, and
// with NoSync nothing is lost.
func (s *Store) Crash() {
	s.closing.Do(func() {
		s.closeErr = ErrClosed
		s.crashed.Store(true)
		if s.folder == nil {
			s.opts.Memory.crashed.Store(true)
		} else if err := s.folder.writeHolder(crashedWord); err != nil {
			s.opts.Logger.Debug("crash store", "err", err)
		}
		s.queue.close(true)
		s.detachEngine(ErrClosed)
		go func() {
			defer close(s.gone)
			<-s.stopped
			s.learning.Wait()
			if s.committer.engine != nil {
				s.committer.engine.Close()
			}
			s.unlock() //nolint:errcheck // nor this
		}()
	})
}

// closeEngine closes e, and gives up with ErrTimeout after 7 s: an engine whose disk does not take its last
// writes may never return.
func closeEngine(e engine) error {
	ended := make(chan error, 1)
	go func() { ended <- e.Close() }()
	select {
	case err := <-ended:
		return err
	case <-time.After(closeTimeout - time.Second):
		return fmt.Errorf("close storage engine: %w", ErrTimeout)
	}
}

// Flush returns when everything that was queued before it is on disk. Without NoSync that is so as soon as
// a write has been answered.
func (s *Store) Flush(ctx context.Context) error {
	if err := s.waitCommitted(ctx); err != nil {
		return err
	}
	return s.read(func(e engine) error { return e.Sync(ctx, ds.NewKey("/")) })
}

// Stall has the disk stand still, for simulations. Further writes are taken, but neither synced nor answered until resume
// is called. Reads go on. Call resume before Close; it may be called repeatedly.
func (s *Store) Stall() (resume func(), err error) {
	r := newRequest(barrier, 0, "", nil)
	resumed := make(chan struct{})
	r.until = resumed
	_, err = s.enqueue(r)
	return sync.OnceFunc(func() { close(resumed) }), err
}

// waitCommitted returns when everything that was queued before it is committed.
func (s *Store) waitCommitted(ctx context.Context) error {
	t, err := s.enqueue(newRequest(barrier, 0, "", nil))
	if err != nil {
		return err
	}
	_, err = t.Wait(ctx)
	return err
}

// classify wraps an error in the one of this package that names its cause. See the function of the same
// name.
func (s *Store) classify(err error) error {
	if s.folder == nil {
		return classify(err, "")
	}
	return classify(err, s.folder.dir)
}

// read calls fn with the engine, which stays open until fn returns. If there is none, it returns why.
func (s *Store) read(fn func(engine) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.engine == nil {
		return s.engineErr
	}
	return s.classify(fn(s.engine))
}
