package etcdsnap

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// sortMemory is the memory in which a Writer sorts. A sixteenth of it must hold the largest key with its value.
	sortMemory = 32 << 20
	// commitBytes is about how much a transaction of the database holds in memory.
	commitBytes = 2 << 20
	// entryOverhead is what bbolt and the encoding add to a key and its value, at most.
	entryOverhead = 100
)

// Writer makes the database of a snapshot. Its files have no names, so nothing is left of them if the process dies.
//
// It sorts the changes by revision first. The database then only grows at its end, has full pages, and is hardly read, so that
// little of it is in memory.
type Writer struct {
	folder   string
	revision int64
	sorter   *shuffle.Sorter
	whole    bool // a change of the last revision was added

	db      *bolt.DB
	tx      *bolt.Tx
	pending int // bytes in tx
}

// Room returns about how many bytes of disk a Writer takes for so many keys, of so many bytes with their values. The sorted
// changes take one part, and the database up to two, since each value may leave most of a page empty.
func Room(keys, bytes int64) int64 { return 3 * (bytes + keys*entryOverhead) }

// NewWriter returns a Writer for a store at a revision. It works in folder; "" is the system's folder for temporary files.
func NewWriter(folder string, revision int64) (*Writer, error) {
	sorter, err := shuffle.NewSorter(shuffle.Options{Memory: sortMemory, Dir: folder})
	if err != nil {
		return nil, err
	}
	return &Writer{folder: folder, revision: revision, sorter: sorter}, nil
}

// Add adds the last change of a key. Revisions may come in any order. The changes of one revision keep theirs.
func (w *Writer) Add(e mvcc.Event) error {
	kv := &mvccpb.KeyValue{Key: e.KV.Key}
	mark := byte(1) // of a deletion
	if !e.Deleted {
		mark = 0
		kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease = e.KV.Value, e.KV.Create, e.KV.Mod, e.KV.Version, e.KV.Lease
	}
	value, err := proto.MarshalOptions{}.MarshalAppend([]byte{mark}, kv)
	if err != nil {
		return err
	}
	w.whole = w.whole || e.KV.Mod == w.revision
	return w.sorter.Add(binary.BigEndian.AppendUint64(nil, uint64(e.KV.Mod)), value)
}

// Finish returns the database, which can be read until Close. A snapshot is that and its SHA-256.
func (w *Writer) Finish(ctx context.Context, leases []mvcc.Lease) (*io.SectionReader, error) {
	f, err := w.create()
	if err != nil {
		return nil, err
	}
	if err := w.putChanges(ctx); err != nil {
		return nil, err
	}
	for _, l := range leases {
		value, err := proto.Marshal(&leasepb.Lease{ID: l.ID, TTL: l.TTL})
		if err == nil {
			err = w.put(leaseBucket, binary.BigEndian.AppendUint64(nil, uint64(l.ID)), value)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := w.putRevision(); err != nil {
		return nil, err
	}
	if err := errors.Join(w.commit(), w.sorter.Close()); err != nil {
		return nil, err
	}
	return io.NewSectionReader(f, 0, w.tx.Size()), nil
}

// Close frees the memory and the disk space. It may be called repeatedly.
func (w *Writer) Close() {
	if w.tx != nil {
		_ = w.tx.Rollback() // it may have ended
	}
	if w.db != nil {
		w.db.Close()
	}
	w.sorter.Close()
}

// create makes the database with its buckets, and returns its file.
func (w *Writer) create() (*os.File, error) {
	f, err := os.CreateTemp(w.folder, ".snapshot-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	open := func(string, int, os.FileMode) (*os.File, error) { return f, nil }
	if w.db, err = bolt.Open("", 0, &bolt.Options{NoSync: true, NoGrowSync: true, OpenFile: open}); err != nil {
		return nil, err
	}
	w.tx, err = w.db.Begin(true)
	for i := 0; err == nil && i < len(buckets); i++ {
		_, err = w.tx.CreateBucket([]byte(buckets[i]))
	}
	return f, err
}

func (w *Writer) putChanges(ctx context.Context) error {
	sources, err := w.sorter.Sources(0)
	if err != nil {
		return err
	}
	var revision, sub int64
	return shuffle.Read(sources, func(key, value []byte) error {
		sub++
		if mod := int64(binary.BigEndian.Uint64(key)); mod != revision {
			revision, sub = mod, 0
		}
		// bbolt keeps the value until the commit.
		return errors.Join(ctx.Err(), w.put(keyBucket, place(revision, sub, value[0] != 0), append([]byte(nil), value[1:]...)))
	})
}

// putRevision marks the history before the last revision as compacted.
func (w *Writer) putRevision() error {
	if w.revision == 1 {
		return nil // as in a new etcd
	}
	at := place(w.revision, 0, false)
	for _, name := range []string{compactionBegun, compactionDone} {
		if err := w.put(metaBucket, []byte(name), at); err != nil {
			return err
		}
	}
	if w.whole {
		return nil
	}
	// "snapshot status" shows the revision of the last change. No client can see the deletion of the empty key.
	return w.put(keyBucket, place(w.revision, 0, true), nil)
}

func (w *Writer) put(bucket string, name, value []byte) error {
	if w.pending > commitBytes {
		if err := w.commit(); err != nil {
			return err
		}
	}
	w.pending += len(value) + entryOverhead
	b := w.tx.Bucket([]byte(bucket))
	b.FillPercent = 1
	return b.Put(name, value)
}

// commit ends the transaction, and begins the next one.
func (w *Writer) commit() error {
	if err := w.tx.Commit(); err != nil {
		return err
	}
	tx, err := w.db.Begin(true)
	if err == nil {
		w.tx, w.pending = tx, 0
	}
	return err
}
