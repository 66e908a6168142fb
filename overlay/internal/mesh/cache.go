package mesh

import (
	"maps"
	"sync"
)

// Cache remembers values that can be found again once they are forgotten. The zero value is empty and
// ready for use, from any goroutine.
type Cache[K comparable, V any] struct {
	mu      sync.Mutex
	entries map[K]V
}

// Get returns the value of a key. known is false if the cache has none.
func (c *Cache[K, V]) Get(key K) (value V, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, known = c.entries[key]
	return value, known
}

// Clone returns a copy of all entries.
func (c *Cache[K, V]) Clone() map[K]V {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.entries)
}

// Put remembers the value of a key. If that makes more than limit entries, it forgets others, whichever
// they are.
func (c *Cache[K, V]) Put(key K, value V, limit int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = make(map[K]V)
	}
	c.entries[key] = value
	for other := range c.entries {
		if len(c.entries) <= limit {
			break
		}
		if other != key {
			delete(c.entries, other)
		}
	}
}
