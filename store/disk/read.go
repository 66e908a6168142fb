package disk

import (
	"bytes"
	"errors"
	"iter"
	"slices"

	"github.com/chorus-net/chorus/store"
)

// View calls fn with the record of a key, without copying it. The record is valid until fn returns, and fn
// must not write to the store. View reports whether there is a record. That may be a tombstone, or have
// expired. For a record that fails its checksum it returns a CorruptError. So it does for a key without a record in the
// range of a Doubt. A record that it finds there is a true one, but may be old.
func (s *Store) View(shard store.ShardID, ns, key string, fn func(store.View) error) (bool, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.view(shard, ns, key, fn)
}

// TryView is View for a caller that must not wait while the engine is being opened again. It returns ErrReopening
// then, or ErrChecking.
func (s *Store) TryView(shard store.ShardID, ns, key string, fn func(store.View) error) (bool, error) {
	if !s.mu.TryRLock() {
		if s.checking.Load() {
			return false, ErrChecking
		}
		return false, ErrReopening
	}
	defer s.mu.RUnlock()
	return s.view(shard, ns, key, fn)
}

// view is View for a caller that holds the lock.
func (s *Store) view(shard store.ShardID, ns, key string, fn func(store.View) error) (bool, error) {
	if s.engine == nil {
		return false, s.engineErr
	}
	name := recordKey(shard, ns, key)
	v, seen, ok := s.cache.get(name)
	if ok {
		return true, fn(v)
	}
	var refused error
	found, err := s.engine.view(name, func(b []byte) error {
		v, err := new(opener).open(name, b)
		if err == nil && !v.Is(ns, key) {
			err = errMisplaced
		}
		if err != nil {
			return err
		}
		s.cache.add(name, v.Raw(), seen)
		refused = fn(v)
		return nil
	})
	if err != nil {
		s.damage.Add(1)
		return false, s.corruptKey(name, err)
	}
	if !found && s.recordInDoubt(shard, Records, ns, key) {
		return false, &CorruptError{Key: store.JoinKey(ns, key), Err: ErrInDoubt}
	}
	return found, refused
}

// Get returns a copy of the record of a key, as View finds it.
func (s *Store) Get(shard store.ShardID, ns, key string) (store.Record, bool, error) {
	var r store.Record
	found, err := s.View(shard, ns, key, func(v store.View) error {
		r = v.Record()
		r.Value, r.Owner = bytes.Clone(r.Value), bytes.Clone(r.Owner)
		return nil
	})
	return r, found, err
}

// Query selects records of a shard. They are ordered by their full keys, compared as byte strings.
type Query struct {
	Prefix string // of the full keys
	After  string // only keys after this full key; "" selects all
	// Paths selects the keys with these paths, see store.PathOf. It has to be in ascending order. nil
	// selects all.
	Paths []uint64
	Limit int // how many entries a page has at most; 0 means store.MaxPage, which is the maximum
	Bytes int // how many bytes the entries of a page have, about; 0 means store.MaxPageBytes
	// Heads leaves the values in the value log unread, and so unchecked. See WalkHeads.
	Heads bool
}

// Page is a part of the answer to a Query.
type Page struct {
	Entries []store.Entry // includes tombstones and expired records
	// Corrupt has the full keys of records in the page's range that fail their checksum.
	Corrupt []string
	// InDoubt is set if a Doubt touches the page's range, so that entries may be missing or old.
	InDoubt bool
	// Last is the last key that the page covers. It is Query.After for the next page.
	Last string
	// More is set if the shard may have more records after this page.
	More bool
}

// entryOverhead is how many bytes an entry has beside its key: version, expiry and flags.
const entryOverhead = 32

// Scan returns a page of keys of a shard, without their values.
func (s *Store) Scan(shard store.ShardID, q Query) (Page, error) {
	limit, room := q.Limit, orDefault(q.Bytes, store.MaxPageBytes)
	if limit <= 0 || limit > store.MaxPage {
		limit = store.MaxPage
	}
	p := Page{Last: q.After}
	err := s.walk(shard, q.Prefix, q.After, q.Heads, func(full string, v store.View, err error) bool {
		if q.Paths != nil {
			if _, wanted := slices.BinarySearch(q.Paths, store.PathOf(full)); !wanted {
				return true
			}
		}
		if len(p.Entries)+len(p.Corrupt) >= limit || room <= 0 {
			p.More = true
			return false
		}
		room -= len(full) + entryOverhead
		p.Last = full
		if err != nil {
			p.Corrupt = append(p.Corrupt, full)
			return true
		}
		p.Entries = append(p.Entries, store.Entry{
			Key: full, Version: v.Version(), Expires: v.Expires(), Deleted: v.Tombstone(),
		})
		return true
	})
	from := q.After
	if from != "" {
		from += "\x00"
	}
	first, found := s.doubts.first(shard, Records, q.Prefix, from)
	p.InDoubt = found && (!p.More || first <= p.Last)
	return p, err
}

// Pages returns an iterator over the pages of a query, up to the last one. The engine is not held between two
// pages, so the loop may use the store. An error ends the iteration.
func (s *Store) Pages(shard store.ShardID, q Query) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		for next := q; ; {
			p, err := s.Scan(shard, next)
			if !yield(p, err) || err != nil || !p.More {
				return
			}
			next.After = p.Last
		}
	}
}

// walk calls fn for each record of a shard whose full key begins with prefix and sorts after the key after,
// until fn returns false. For a damaged record fn gets an error instead. With heads it is WalkHeads.
func (s *Store) walk(shard store.ShardID, prefix, after string, heads bool, fn func(string, store.View, error) bool) error {
	return s.read(func(e engine) error {
		if split, ok := e.(*splitEngine); ok && heads {
			e = headEngine{split}
		}
		from := ""
		if after != "" {
			from = recordPrefix(shard, after) + "\x00" // the first key that sorts after it
		}
		return walkRecords(e, recordPrefix(shard, prefix), from, func(_ store.ShardID, full string, v store.View, err error) bool {
			if err != nil {
				s.cache.forget(recordPrefix(shard, full))
				s.damage.Add(1)
			}
			return fn(full, v, err)
		})
	})
}

// walkRecords calls fn for each record whose key in the engine begins with prefix, until fn returns false.
// It starts with the first key that is not below from.
func walkRecords(e engine, prefix, from string, fn func(store.ShardID, string, store.View, error) bool) error {
	var bad error
	var records opener
	err := e.walk(prefix, from, func(k []byte, value func() ([]byte, error)) bool {
		name := string(k)
		shard, full, err := recordName(name)
		if err != nil {
			bad = &CorruptError{Key: name, Err: err}
			return false
		}
		var v store.View
		b, err := value()
		if err == nil {
			v, err = records.open(name, b)
		}
		if errors.Is(err, errUnopened) {
			bad = err
			return false
		}
		if err == nil {
			if ns, key := store.SplitKey(full); !v.Is(ns, key) {
				err = errMisplaced
			}
		}
		return fn(shard, full, v, err)
	})
	if err == nil {
		err = bad
	}
	return err
}

// errMisplaced means that a key has the record of another key, which is a kind of damage.
var errMisplaced = errors.New("record lies at the key of another")

// corruptKey makes a CorruptError of err if it says that the bytes at an engine's key are damaged. Other
// errors are only classified.
func (s *Store) corruptKey(name string, err error) error {
	if err = s.classify(err); !errors.Is(err, ErrCorrupt) && !errors.Is(err, errMisplaced) {
		return err
	}
	if _, full, bad := recordName(name); bad == nil {
		name = full
	}
	return &CorruptError{Key: name, Err: err}
}

// countShard counts the records of a shard. Damaged ones are left out, since the other replicas treat them
// as missing.
func countShard(e engine, shard store.ShardID) (total, error) {
	var t total
	err := walkRecords(e, recordPrefix(shard, ""), "", func(_ store.ShardID, _ string, v store.View, err error) bool {
		if err == nil {
			t.replace(v, held{}, heldOf(v))
		}
		return true
	})
	return t, err
}

// countAll does for all shards what countShard does for one.
func countAll(e engine) (shards sums, err error) {
	err = walkRecords(e, recordSpace, "", func(shard store.ShardID, _ string, v store.View, err error) bool {
		if err == nil {
			shards.at(shard).replace(v, held{}, heldOf(v))
		}
		return true
	})
	return shards, err
}
