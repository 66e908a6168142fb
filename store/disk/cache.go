package disk

import (
	"bytes"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/store"
)

// recordCache keeps small records in memory that were read or replaced lately. Badger searches its memtables, all of level 0 and
// each further level for every key, however often it is asked for that key.
//
// The cache never differs from the engine. The committer calls begin before it replaces or removes a record, and end after the commit.
// In between the cache does not have that record. A reader adds what it has read only if no change in the same set has begun or
// ended since it missed. The absence of a record is not kept, so a new key needs neither call.
//
// Keys are hashed to sets, each with its own lock and share of the memory. A record enters its set in the middle, moves to the
// front when it is used again, and leaves at the end. So keys that are used once do not push out the busy ones.
//
// A nil cache keeps nothing. Any goroutine may call its methods.
type recordCache struct {
	seed maphash.Seed
	sets []cacheSet
}

// cacheSet has the records of some keys.
type cacheSet struct {
	mu       sync.Mutex
	entries  []cacheEntry
	changes  uint64 // how often a change has begun or ended
	changing int    // how many are under way
}

// cacheEntry is a record whose checksum was right. Its bytes never change.
type cacheEntry struct {
	hash   uint64
	key    string // in the engine
	record []byte // nil while it is being changed: the entry only keeps its place
}

const (
	// defaultCache is Options.Cache where that is 0, in bytes.
	defaultCache = 16 << 20
	// setBytes is how much memory a set takes, and maxCached the size of the largest record in it.
	setBytes  = 4 << 10
	maxCached = setBytes / 2
	// cacheOverhead is about how many bytes an entry takes beside its key and record.
	cacheOverhead = 80
)

// newRecordCache returns the cache for a store, or nil. Only Badger 4 gains by it.
func newRecordCache(o Options) *recordCache {
	if o.Engine != Badger4 || o.Cache < setBytes {
		return nil
	}
	return &recordCache{seed: maphash.MakeSeed(), sets: make([]cacheSet, o.Cache/setBytes)}
}

// lock locks the set of a key. at is the index of the key's entry there, or -1.
func (c *recordCache) lock(key string) (s *cacheSet, hash uint64, at int) {
	hash = maphash.String(c.seed, key)
	s = &c.sets[hash%uint64(len(c.sets))]
	s.mu.Lock()
	for i := range s.entries {
		if e := &s.entries[i]; e.hash == hash && e.key == key {
			return s, hash, i
		}
	}
	return s, hash, -1
}

// get returns the record of a key, if the cache has it. Otherwise the caller may pass seen to add.
func (c *recordCache) get(key string) (v store.View, seen uint64, ok bool) {
	if c == nil {
		return v, 0, false
	}
	s, _, at := c.lock(key)
	defer s.mu.Unlock()
	if at < 0 || s.entries[at].record == nil {
		return v, s.changes, false
	}
	e := s.entries[at]
	copy(s.entries[1:], s.entries[:at])
	s.entries[0] = e
	v, err := store.OpenRecord(e.record)
	return v, s.changes, err == nil
}

// add keeps a copy of a record that was read from the engine after get had returned seen.
func (c *recordCache) add(key string, record []byte, seen uint64) {
	if c == nil || len(record) > maxCached {
		return
	}
	s, hash, at := c.lock(key)
	defer s.mu.Unlock()
	if at < 0 && s.changes == seen && s.changing == 0 {
		s.put(at, cacheEntry{hash, key, bytes.Clone(record)})
	}
}

// begin notes that the record of a key is about to be replaced or removed.
func (c *recordCache) begin(key string) {
	if c == nil {
		return
	}
	s, _, at := c.lock(key)
	defer s.mu.Unlock()
	s.changes, s.changing = s.changes+1, s.changing+1
	if at >= 0 {
		s.entries[at].record = nil
	}
}

// end follows begin. record is what the engine has now, or nil if it has none or that is not known.
func (c *recordCache) end(key string, record []byte) {
	if c == nil {
		return
	}
	s, hash, at := c.lock(key)
	defer s.mu.Unlock()
	s.changes, s.changing = s.changes+1, s.changing-1
	if record != nil && len(record) <= maxCached {
		s.put(at, cacheEntry{hash, key, bytes.Clone(record)})
	} else if at >= 0 {
		s.entries = slices.Delete(s.entries, at, at+1)
	}
}

// forget drops the record of a key that is damaged on disk. The committer would not let a good copy replace it otherwise.
func (c *recordCache) forget(key string) {
	c.begin(key)
	c.end(key, nil)
}

// clear drops all records.
func (c *recordCache) clear() {
	if c == nil {
		return
	}
	for i := range c.sets {
		s := &c.sets[i]
		s.mu.Lock()
		s.entries, s.changes = nil, s.changes+1
		s.mu.Unlock()
	}
}

// put replaces the entry at an index, or adds one if that is -1. It drops those for which there is no room then.
func (s *cacheSet) put(at int, e cacheEntry) {
	if at >= 0 {
		s.entries[at] = e
	} else {
		s.entries = slices.Insert(s.entries, (len(s.entries)+1)/2, e)
	}
	size := 0
	for i := range s.entries {
		if size += len(s.entries[i].key) + len(s.entries[i].record) + cacheOverhead; size > setBytes {
			s.entries = slices.Delete(s.entries, i, len(s.entries))
			return
		}
	}
}
