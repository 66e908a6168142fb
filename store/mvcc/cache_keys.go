package mvcc

import (
	"bytes"
	"slices"
	"sort"
)

// A busy count caches the current versions of all its keys, deletions too. So the cache also knows that a key does not exist, which
// a put of a new key asks, and scans of the interval need no storage.

const (
	// cacheAfter is how many misses make a count busy. Reading all its keys costs less than these did.
	cacheAfter = 32
	// readWeight is how many misses a call of NoteRead stands for.
	readWeight = 8
	// maxCachedKeys bounds the cached keys of a count, which can have any number of deletions.
	maxCachedKeys = 4 * maxCount
	// keyOverhead is about how many bytes a cached key takes beside its data.
	keyOverhead = 48
)

// cachedKeys has all that lies under atCurrent in a count's interval, without the changes of the running command.
type cachedKeys struct {
	use
	count *count // nil once the count has dropped them
	keys  []cachedKey
}

// cachedKey is a key, followed by its encoded version. The bytes never change.
type cachedKey struct {
	b []byte
	n int // length of the key
}

func newCachedKey(key, value []byte) cachedKey { return cachedKey{slices.Concat(key, value), len(key)} }

func (k cachedKey) key() []byte   { return k.b[:k.n:k.n] }
func (k cachedKey) value() []byte { return slices.Clip(k.b[k.n:]) }
func (k cachedKey) size() int     { return cap(k.b) + keyOverhead }

// mod returns the revision of the key's version, or 0 if that is damaged.
func (k cachedKey) mod() int64 {
	r := reader{b: k.value()}
	r.byte()
	return int64(r.uint())
}

// find returns the index of a key, and whether it is there.
func (k *cachedKeys) find(key []byte) (int, bool) {
	i := sort.Search(len(k.keys), func(i int) bool { return bytes.Compare(k.keys[i].key(), key) >= 0 })
	return i, i < len(k.keys) && bytes.Equal(k.keys[i].key(), key)
}

// set replaces the encoded version of a key, or removes the key if value is nil.
func (k *cachedKeys) set(c *cache, key, value []byte) {
	k.used = true
	i, found := k.find(key)
	end := i
	if found {
		c.grow(&k.use, -k.keys[i].size())
		end++
	}
	if value == nil {
		k.keys = slices.Delete(k.keys, i, end)
		return
	}
	k.keys = slices.Replace(k.keys, i, end, newCachedKey(key, value))
	if c.grow(&k.use, k.keys[i].size()); len(k.keys) > maxCachedKeys {
		c.dropKeys(k.count)
	}
}

func (k *cachedKeys) evict(c *cache) {
	if k.count == nil {
		return
	}
	k.count.cached = nil
	if c.evicted += k.bytes; c.evicted > c.limit {
		c.period, c.evicted = c.period+1, 0
	}
}

// addKeys caches all keys of a count.
func (c *cache) addKeys(of *count, keys []cachedKey) {
	size := 0
	for _, k := range keys {
		size += k.size()
	}
	of.cached, of.misses = &cachedKeys{count: of, keys: keys}, 0
	c.add(of.cached, size)
}

// dropKeys takes the keys of a count out of the cache, and returns them if they were there.
func (c *cache) dropKeys(of *count) (keys []cachedKey, ok bool) {
	k := of.cached
	if k == nil {
		return nil, false
	}
	c.grow(&k.use, cacheOverhead-k.bytes)
	keys, k.keys, k.count, k.used, of.cached = k.keys, nil, nil, false, nil
	return keys, true
}

// joinKeys follows the merge of a count into the one before it.
func (c *cache) joinKeys(before, gone *count) {
	first, ok := c.dropKeys(before)
	if second, both := c.dropKeys(gone); ok && both && len(first)+len(second) <= maxCachedKeys {
		c.addKeys(before, slices.Concat(first, second))
	}
}

// splitKeys follows the split of a count into parts, of which it is the first. If the newest keys are all in the upper half, they
// seem to ascend. Then only the last part with one of them stays cached, since nobody will use the others again.
func (c *cache) splitKeys(parts []*count) {
	keys, ok := c.dropKeys(parts[0])
	if !ok || len(keys) == 0 {
		return
	}
	mods := make([]int64, len(keys))
	for i, k := range keys {
		mods[i] = k.mod()
	}
	slices.Sort(mods)
	isNew := func(k cachedKey) bool { return k.mod() >= mods[len(mods)*7/8] }
	ascend := !slices.ContainsFunc(keys[:len(keys)/2], isNew)
	for _, p := range slices.Backward(parts) {
		i, _ := (&cachedKeys{keys: keys}).find(p.from)
		if !ascend || slices.ContainsFunc(keys[i:], isNew) {
			if c.addKeys(p, slices.Clone(keys[i:])); ascend {
				return
			}
		}
		keys = keys[:i]
	}
}

// missed counts lookups for which a count was not cached.
func (m *Machine) missed(c *count, n int32) {
	if c.period != m.cache.period {
		c.period, c.misses = m.cache.period, 0
	}
	if c.misses += n; c.misses >= m.cacheAfter {
		m.cache.wanted = c
	}
}

// cacheWanted reads the keys of the count that has become busy, unless they are too many. It passes over a count that cannot be read,
// as tidy does.
func (m *Machine) cacheWanted() {
	c := m.cache.wanted
	if m.cache.wanted = nil; c == nil {
		return
	}
	sp := c.space
	if c.misses = 0; c.gone || sp.gone || c.cached != nil || int(c.keys)*keyOverhead >= m.cache.limit/2 {
		return
	}
	var keys []cachedKey
	room := m.cache.limit / 2
	err := m.currents(false, sp, c.from, sp.endOf(sp.block(c.from)), func(key, value []byte) bool {
		keys = append(keys, newCachedKey(key, value))
		room -= keys[len(keys)-1].size()
		return room >= 0 && len(keys) <= maxCachedKeys
	})
	if err != nil || room < 0 || len(keys) > maxCachedKeys {
		c.misses = -maxCachedKeys // so that it is not read again soon
		return
	}
	m.cache.addKeys(c, keys)
	m.cache.trim()
}

// getCurrent is get for a storage key under atCurrent.
func (m *Machine) getCurrent(sp *space, key []byte) ([]byte, error) {
	if m.cache.limit == 0 {
		return m.get(key)
	}
	c := sp.counts[sp.block(key[spaceKey:])]
	if m.applying { // other reads must change nothing
		if c.cached == nil {
			m.missed(c, 1)
		} else {
			c.cached.used = true
		}
	}
	if c.cached == nil {
		return m.get(key)
	}
	if value, found := m.layers[0].get(key); found {
		return value, nil
	}
	if i, found := c.cached.find(key[spaceKey:]); found {
		return c.cached.keys[i].value(), nil
	}
	return nil, nil
}

// walkCached is Storage.Walk for the keys under atCurrent from start to end, which is that of a range. It takes them from the cache
// until it comes to a count that is not cached. It may pass keys beyond end, and fn must stop there.
func (m *Machine) walkCached(sp *space, prefix, start, end []byte, fn func(key, value []byte) bool) error {
	var key []byte
	from := start[spaceKey:]
	for i, c := range sp.counts[sp.block(from):] {
		if i > 0 && !isOpen(end) && bytes.Compare(c.from, end) >= 0 {
			break
		}
		if c.cached == nil {
			if i > 0 {
				start = currentKey(sp, c.from)
			}
			return m.storage.Walk(prefix, start, fn)
		}
		at, _ := c.cached.find(from)
		for _, k := range c.cached.keys[at:] {
			if key = append(append(key[:0], start[:spaceKey]...), k.key()...); !fn(key, k.value()) {
				return nil
			}
		}
	}
	return nil
}
