package mvcc

import "bytes"

// The cache holds copies of what storage and the layers have: the keys of busy counts (cache_keys.go), and the new blocks and long
// values of namespaces that are being read. It is no part of the state, so replicas differ in it, and read the same.
//
// Reads run concurrently and change nothing. So only Apply and NoteRead add to the cache.

const (
	// cacheOverhead is about how many bytes an item of the cache takes beside its data.
	cacheOverhead = 160
	// maxCachedValue bounds a cached value, in bytes. It is below valuePart, so such a value lies under one key.
	maxCachedValue = 256 << 10
	// readAges is for how many calls of AgeCache a namespace counts as being read.
	readAges = 2
)

// cache evicts by the clock algorithm: the oldest item goes, unless it was used since its last turn.
type cache struct {
	limit, bytes int
	items        []cached // oldest first
	values       map[valueID]*cachedValue

	// A count earns its place by the misses of one period. A period ends when the keys that were evicted would fill the cache. So a
	// load that touches all of many keys evenly reads few counts in vain.
	period  uint32
	evicted int    // bytes of keys in this period
	wanted  *count // has earned its place, and tidy is to read it
}

// cached is an item of the cache.
type cached interface {
	usage() *use
	// evict removes all references to the item, except that in cache.items.
	evict(c *cache)
}

// use is what the cache knows of each item.
type use struct {
	bytes int
	used  bool
}

func (u *use) usage() *use { return u }

// SetCacheLimit sets about how many bytes the cache may take, and evicts what exceeds that. The limit is 0 after Open.
func (m *Machine) SetCacheLimit(bytes int) {
	m.cache.limit = max(bytes, 0)
	m.cache.trim()
}

// CacheBytes returns about how many bytes the cache takes.
func (m *Machine) CacheBytes() int { return m.cache.bytes }

// AgeCache evicts all that was not used since the previous call. So two calls empty the cache of an idle machine.
func (m *Machine) AgeCache() {
	for range len(m.cache.items) {
		m.cache.turn()
	}
	m.cache.period++
	for _, sp := range m.spaces {
		sp.read = max(sp.read-1, 0)
	}
}

// NoteRead tells the cache that a key was read, or the history of the namespace if key is empty. A sample of the reads is enough.
// The cache then keeps the namespace's new events and long values, and a key that is noted a few times.
func (m *Machine) NoteRead(ns string, key []byte) {
	sp := m.spaces[ns]
	if sp == nil {
		return
	}
	if sp.read = readAges; len(key) == 0 {
		return
	}
	c := sp.counts[sp.block(key)]
	if c.cached == nil {
		m.missed(c, readWeight)
		m.cacheWanted()
		return
	}
	c.cached.used = true
	v, err := m.current(sp, currentKey(sp, key))
	if err != nil || !v.far || !m.cache.takes(v.size) {
		return
	}
	if known := m.cache.values[valueID{sp.id, v.at}]; known != nil {
		known.used = true
	} else if m.fetch(sp.id, &v) == nil { // the next read reports an error
		m.cache.addValue(valueID{sp.id, v.at}, v.Value)
		m.cache.trim()
	}
}

// cacheChange updates the cache for a committed change of a namespace's storage key.
func (m *Machine) cacheChange(sp *space, key, value []byte) {
	switch {
	case m.cache.limit == 0:
	case key[0] == atCurrent:
		if k := sp.counts[sp.block(key[spaceKey:])].cached; k != nil {
			k.set(&m.cache, key[spaceKey:], value)
		}
	case key[0] == atValue && value != nil && sp.read > 0 && m.cache.takes(len(value)):
		if p, err := cutPlace(key); err == nil { // else it is the rest of a value
			m.cache.addValue(valueID{sp.id, p}, value)
		}
	}
}

// takes reports whether a value or a block of so many bytes is small enough for the cache.
func (c *cache) takes(size int) bool { return size <= min(c.limit/4, maxCachedValue) }

// add adds an item whose data has so many bytes. The caller calls trim later.
func (c *cache) add(item cached, size int) {
	*item.usage() = use{size + cacheOverhead, true}
	c.items, c.bytes = append(c.items, item), c.bytes+size+cacheOverhead
}

// grow records that an item takes more bytes, or fewer.
func (c *cache) grow(u *use, by int) { u.bytes, c.bytes = u.bytes+by, c.bytes+by }

// trim evicts items until the cache is within its limit.
func (c *cache) trim() {
	for c.bytes > c.limit {
		c.turn()
	}
}

// turn evicts the oldest item, or makes it the newest if it was used.
func (c *cache) turn() {
	item := c.items[0]
	c.items[0], c.items = nil, c.items[1:]
	u := item.usage()
	if u.used {
		u.used, c.items = false, append(c.items, item)
		return
	}
	item.evict(c)
	if c.bytes -= u.bytes; len(c.items) == 0 {
		c.items, c.values = nil, nil // neither shrinks by itself
	}
}

// valueID names a long value. That never changes, since no place and no ID of a namespace is used twice.
type valueID struct {
	space uint32
	at    place
}

type cachedValue struct {
	use
	id   valueID
	data []byte
}

// addValue adds a copy of a value, since the value itself may keep a much larger entry alive.
func (c *cache) addValue(id valueID, value []byte) {
	if c.values == nil {
		c.values = map[valueID]*cachedValue{}
	}
	v := &cachedValue{id: id, data: bytes.Clone(value)}
	c.values[id] = v
	c.add(v, cap(v.data))
}

func (v *cachedValue) evict(c *cache) { delete(c.values, v.id) }

// cachedBlock is one of space.recent.
type cachedBlock struct {
	use
	space *space
	block
}

// evict also takes the older blocks out of space.recent, which must have no gap.
func (b *cachedBlock) evict(*cache) {
	sp := b.space
	for len(sp.recent) > 0 && !b.last.less(sp.recent[0].last) {
		sp.recent[0], sp.recent = nil, sp.recent[1:]
	}
	if len(sp.recent) == 0 {
		sp.recent = nil
	}
}
