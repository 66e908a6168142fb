package disk

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/ristretto/v2/z"
	badgerds "github.com/ipfs/go-ds-badger4"

	"github.com/chorus-net/chorus/store"
)

// Load makes a store in a new folder and fills it with the records that each yields. They may belong to any
// shards, and are valid until yield returns. The result is the same as that of Open and Apply. If the
// records of each shard come in the order of their keys, as from Walk, it takes a fraction of the time,
// because Load writes Badger's tables directly.
//
// each is called once or twice, and has to yield the same records each time. If Load fails, or the process
// ends before it returns, the folder has a part of the records, and the caller has to remove it.
func Load(ctx context.Context, dir string, o Options, each func(yield func(store.ShardID, []byte) error) error) (*Store, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	whole, err := loadTables(ctx, dir, o, each)
	if err != nil {
		return nil, fmt.Errorf("load store %s: %w", dir, classify(err, dir))
	}
	s, err := Open(ctx, dir, o)
	if err != nil || whole {
		return s, err
	}
	if err := s.loadRest(ctx, each); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Bounds of a load.
const (
	// tableRun is how many bytes of a shard become one table.
	tableRun = 2 << 20
	// maxHeld is how many bytes of all shards may wait in memory for that.
	maxHeld = 16 << 20
	// maxLoadShards is for how many shards tables are written, since each table is an open file. Other
	// records are stored like Apply does it. Badger merges the tables when more is written.
	maxLoadShards = 4096
	// maxLoadBytes is how many bytes of records go into tables.
	maxLoadBytes = 16 << 30
)

// inOrder decides which records go into tables: small ones that come in the order of their keys. It decides
// the same each time it is asked about the same sequence of records.
type inOrder struct {
	last  map[store.ShardID]string // the last key of each shard that went into a table
	bytes int64                    // size of all records that went into tables
}

// goesToTable reports whether the next record goes into a table.
func (l *inOrder) goesToTable(shard store.ShardID, key string, size int) bool {
	last, has := l.last[shard]
	if key <= last || size >= minLargeRecord || !has && len(l.last) >= maxLoadShards || l.bytes+int64(size) > maxLoadBytes {
		return false
	}
	l.last[shard] = key
	l.bytes += int64(size)
	return true
}

// loader writes tables of Badger 4. Each has records of one shard only, in order, so no two tables overlap.
type loader struct {
	s       *Store
	w       *badger.StreamWriter
	order   inOrder
	totals  totals
	runs    map[store.ShardID]*run
	held    int    // size of all runs, in bytes
	streams uint32 // number of the last stream
	packed  []byte // memory for one record after the other
}

// run is a part of a shard's records that will become a table. For Badger it is a stream: the keys of one
// must be in order, and no two may overlap.
type run struct {
	stream uint32
	kvs    *z.Buffer
}

// loadTables makes the folder, and an engine with the records that come in order. whole reports whether
// these were all records. It does nothing for engines other than Badger 4.
func loadTables(ctx context.Context, dir string, o Options, each func(yield func(store.ShardID, []byte) error) error) (whole bool, err error) {
	if o.Engine != "" && o.Engine != Badger4 {
		return false, nil
	}
	s := &Store{opts: o.withDefaults()}
	if err := s.lock(ctx, dir); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, s.unlock()) }()
	if s.opts.Engine != Badger4 {
		return false, nil
	}
	if entries, err := os.ReadDir(s.engineDir()); err != nil {
		return false, err
	} else if len(entries) > 0 {
		return false, errors.New("the folder has a store already")
	}
	opts := badger4Options()
	opts.BaseTableSize, opts.TableSizeMultiplier = tableRun+tableRun/4, 1 // so that a run fits into one table
	d, err := badgerds.NewDatastore(s.engineDir(), &opts)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	l := &loader{
		s: s, w: d.DB.NewStreamWriter(), order: inOrder{last: make(map[store.ShardID]string)}, runs: make(map[store.ShardID]*run),
	}
	if err := l.w.Prepare(); err != nil {
		l.w.Cancel()
		return false, err
	}
	whole = true
	err = each(func(shard store.ShardID, record []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		v, err := s.openNew(shard, record)
		if err != nil {
			return err
		}
		key := viewKey(shard, v)
		if !l.order.goesToTable(shard, key, len(record)) {
			whole = false
			return nil
		}
		return l.add(shard, key, v)
	})
	if err == nil {
		err = l.flush()
	}
	if err != nil {
		l.w.Cancel()
		return false, err
	}
	if b := l.totals.encode(); b != nil {
		return whole, commitTxn(d, []op{{key: totalsKey, value: seal(b)}})
	}
	return whole, nil // the totals are counted when the store is opened
}

// add adds a record to the run of its shard. It writes a run that is complete, or the longest one if too
// much waits in memory.
func (l *loader) add(shard store.ShardID, key string, v store.View) error {
	r := l.runs[shard]
	if r == nil {
		l.streams++
		r = &run{stream: l.streams, kvs: z.NewBuffer(tableRun/16, "load")}
		l.runs[shard] = r
	}
	before := r.kvs.LenNoPadding()
	value := v.Raw()
	if packs(v) {
		l.packed = appendPacked(l.packed[:0], v)
		value = l.packed
	}
	badger.KVToBuffer(&pb.KV{Key: []byte(key), Value: value, Version: 1, StreamId: r.stream}, r.kvs)
	l.held += r.kvs.LenNoPadding() - before
	l.totals.apply([]change{{record: true, shard: shard, view: v, now: heldOf(v)}})
	if r.kvs.LenNoPadding() >= tableRun {
		return l.write(shard)
	}
	if l.held < maxHeld {
		return nil
	}
	for id, other := range l.runs {
		if other.kvs.LenNoPadding() > l.runs[shard].kvs.LenNoPadding() {
			shard = id
		}
	}
	return l.write(shard)
}

// write makes a table of a shard's run.
func (l *loader) write(shard store.ShardID) error {
	r := l.runs[shard]
	delete(l.runs, shard)
	l.held -= r.kvs.LenNoPadding()
	if err := l.s.checkSpace(l.s.opts.Reserve + maxHeld); err != nil {
		return err
	}
	badger.KVToBuffer(&pb.KV{StreamId: r.stream, StreamDone: true}, r.kvs)
	return errors.Join(l.w.Write(r.kvs), r.kvs.Release())
}

// flush writes all runs.
func (l *loader) flush() error {
	for shard := range l.runs {
		if err := l.write(shard); err != nil {
			return err
		}
	}
	return l.w.Flush()
}

// loadRest stores the records that loadTables left out.
func (s *Store) loadRest(ctx context.Context, each func(yield func(store.ShardID, []byte) error) error) error {
	order := inOrder{last: make(map[store.ShardID]string)}
	w := window{ctx: ctx}
	err := each(func(shard store.ShardID, record []byte) error {
		v, err := s.openNew(shard, record)
		if err != nil {
			return err
		}
		if s.opts.Engine == Badger4 && order.goesToTable(shard, viewKey(shard, v), len(record)) {
			return nil
		}
		w.outcomes = w.outcomes[:0]
		return w.add(func() (Ticket, error) { return s.Queue(shard, record) })
	})
	if _, late := w.wait(); err == nil {
		err = late
	}
	return err
}
