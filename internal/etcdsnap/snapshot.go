package etcdsnap

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"os"
	"runtime/debug"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Summary says what a snapshot has, and what Snapshot.Events leaves out.
type Summary struct {
	Revision int64 `json:"revision"`
	Keys     int64 `json:"keys"`
	Bytes    int64 `json:"bytes"` // of the keys and their values
	Leases   int   `json:"leases"`
	Hashed   bool  `json:"hashed"` // false for member/snap/db, in whose values damage can go unnoticed
	LeftOut  struct {
		History int64 `json:"history"` // earlier versions and deletions of keys
		Users   int   `json:"users"`
		Roles   int   `json:"roles"`
		// Leases counts the keys whose lease the snapshot lacks. They never expire, here as in etcd.
		Leases int64 `json:"missing_leases"`
	} `json:"left_out"`
}

// Snapshot is a file that was checked. It keeps a hash of each key in memory.
type Snapshot struct {
	Summary
	leases []mvcc.Lease
	leased map[int64]bool   // the IDs of leases
	last   map[digest]int64 // for each key, the number of its last change in the file

	db *bolt.DB
	tx *bolt.Tx
}

// digest stands for a key, which may be long.
type digest [16]byte

func digestOf(key []byte) digest {
	sum := sha256.Sum256(key)
	return digest(sum[:len(digest{})])
}

// Open reads a snapshot to its end. The error is a *client.Error that names the cause if the file is no whole snapshot, or
// has something that a namespace does not take. Close closes the file too.
func Open(f *os.File) (_ *Snapshot, err error) {
	s := &Snapshot{leased: make(map[int64]bool), last: make(map[digest]int64)}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped, and may shrink or fail
	defer func() {
		if r := recover(); r != nil {
			err = damaged(fmt.Errorf("%v", r))
		}
		if err != nil {
			s.Close()
		}
	}()
	if err := s.openFile(f); err != nil {
		return nil, err
	}
	if s.tx.Bucket([]byte(keyBucket)) == nil || s.tx.Bucket([]byte(metaBucket)) == nil {
		return nil, bad(saveAgain, "the file is a database of bbolt, but not that of an etcd")
	}
	if err := cmp.Or(s.readLeases(), s.readChanges()); err != nil {
		return nil, damaged(err)
	}
	for range s.values(userBucket) {
		s.LeftOut.Users++
	}
	for range s.values(roleBucket) {
		s.LeftOut.Roles++
	}
	if err := s.checkLimits(); err != nil {
		return nil, err
	}
	return s, nil
}

// Close releases the file. It may be called repeatedly.
func (s *Snapshot) Close() {
	if s.tx != nil {
		_ = s.tx.Rollback() // it has only read
	}
	if s.db != nil {
		s.db.Close()
	}
}

// Import returns the keys and leases for a namespace. They can be read until Close.
func (s *Snapshot) Import(ns string) client.Import {
	return client.Import{Namespace: ns, Revision: s.Revision, Leases: s.leases, Events: s.Events(), Bytes: s.Bytes + s.Keys*mvcc.KeyOverhead}
}

// Events yields the last change of each key that exists, and the deletions of the last revision, in the order of revisions.
func (s *Snapshot) Events() iter.Seq2[mvcc.Event, error] {
	return func(yield func(mvcc.Event, error) bool) {
		for e, err := range s.kept() {
			if !s.leased[e.KV.Lease] {
				e.KV.Lease = 0
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// kept is Events with the leases that the file names.
func (s *Snapshot) kept() iter.Seq2[mvcc.Event, error] {
	return func(yield func(mvcc.Event, error) bool) {
		number := int64(0)
		for name, value := range s.values(keyBucket) {
			number++
			e, err := parseChange(name, value)
			if err == nil && (s.last[digestOf(e.KV.Key)] != number || e.Deleted && e.KV.Mod < s.Revision) {
				continue
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// values yields the content of a bucket, which may be missing.
func (s *Snapshot) values(bucket string) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		if b := s.tx.Bucket([]byte(bucket)); b != nil {
			c := b.Cursor()
			for name, value := c.First(); name != nil && yield(name, value); name, value = c.Next() {
			}
		}
	}
}

func (s *Snapshot) readLeases() error {
	for _, value := range s.values(leaseBucket) {
		var l leasepb.Lease
		if err := proto.Unmarshal(value, &l); err != nil || l.ID == 0 || s.leased[l.ID] {
			return errors.New("a lease is malformed")
		}
		s.leases, s.leased[l.ID] = append(s.leases, mvcc.Lease{ID: l.ID, TTL: min(max(l.TTL, 1), mvcc.MaxTTL)}), true
	}
	s.Leases = len(s.leases)
	return nil
}

// readChanges finds the revision, and the last change of each key.
func (s *Snapshot) readChanges() error {
	s.Revision = 1
	for _, name := range []string{compactionBegun, compactionDone} {
		if b := s.tx.Bucket([]byte(metaBucket)).Get([]byte(name)); b != nil {
			revision, _, err := parsePlace(b)
			if err != nil {
				return err
			}
			s.Revision = max(s.Revision, revision)
		}
	}
	var before []byte
	number := int64(0)
	for name, value := range s.values(keyBucket) {
		e, err := parseChange(name, value)
		if err != nil {
			return err
		}
		if bytes.Compare(before, name) >= 0 {
			return fmt.Errorf("revision %d is out of order", e.KV.Mod)
		}
		before, s.Revision = name, max(s.Revision, e.KV.Mod)
		if number++; len(e.KV.Key) > 0 { // a change without a key only raises the revision
			s.last[digestOf(e.KV.Key)] = number
			s.LeftOut.History++
		}
	}
	return nil
}

// parseChange reads an entry of keyBucket.
func parseChange(name, value []byte) (mvcc.Event, error) {
	revision, deleted, err := parsePlace(name)
	if err != nil {
		return mvcc.Event{}, err
	}
	var kv mvccpb.KeyValue
	switch err := proto.Unmarshal(value, &kv); {
	case err == nil && (len(value) == 0 || deleted && len(kv.Key) > 0):
		return mvcc.Event{Deleted: true, KV: mvcc.KV{Key: kv.Key, Mod: revision}}, nil
	case err != nil || len(kv.Key) == 0 || kv.ModRevision != revision || kv.CreateRevision < 1 || kv.CreateRevision > revision || kv.Version < 1:
		return mvcc.Event{}, fmt.Errorf("a change of revision %d is malformed", revision)
	}
	return mvcc.Event{KV: mvcc.KV{Key: kv.Key, Value: kv.Value, Create: kv.CreateRevision, Mod: revision, Version: kv.Version, Lease: kv.Lease}}, nil
}

// checkLimits counts the keys, and refuses what a namespace does not take.
func (s *Snapshot) checkLimits() error {
	beyond := func(what, format string, args ...any) error {
		return bad(what+" in etcd, and save a new snapshot", "the snapshot has "+format, args...)
	}
	if len(s.leases) > mvcc.MaxLeases {
		return beyond("revoke some", "%d leases, and a namespace takes %d", len(s.leases), mvcc.MaxLeases)
	}
	for _, l := range s.leases {
		if l.ID < 0 {
			return beyond("revoke it", "the lease %d, and a namespace takes no ID below 0", l.ID)
		}
	}
	for e, err := range s.kept() {
		switch kv := &e.KV; {
		case err != nil:
			return damaged(err)
		case len(kv.Key) > mvcc.MaxKey && e.Deleted:
			delete(s.last, digestOf(kv.Key)) // so that deleting the key is the way out
			continue
		case len(kv.Key) > mvcc.MaxKey:
			return beyond("delete that key", "a key of %d bytes that begins with %.60q, and a namespace takes %d", len(kv.Key), kv.Key, mvcc.MaxKey)
		case len(kv.Value) > mvcc.MaxValue:
			return beyond("delete that key", "a value of %d bytes under the key %.200q, and a namespace takes %d", len(kv.Value), kv.Key, mvcc.MaxValue)
		case !e.Deleted:
			s.Keys++
			s.Bytes += int64(len(kv.Key) + len(kv.Value))
			if kv.Lease != 0 && !s.leased[kv.Lease] {
				s.LeftOut.Leases++
			}
		}
		s.LeftOut.History--
	}
	return nil
}
